/// The name of a keyspace of etcd's API, which has its own revisions and leases.
package struct NamespaceName: Hashable, Comparable, Sendable, CustomStringConvertible {
  package let bytes: [UInt8]

  package static let standard: NamespaceName = NamespaceName(checked: Array("default".utf8))
  package static let rule: String = "1 to 64 letters, digits, dots, hyphens and underscores"
  /// Keys that begin like this belong to no database of Redis clients.
  private static let keyPrefix: [UInt8] = Array("\0db16\0etcd:".utf8)

  private init(checked bytes: [UInt8]) { self.bytes = bytes }

  /// `nil` unless it follows the ``rule``.
  package init?(_ name: some Collection<UInt8>) {
    let isPlain: Bool = name.allSatisfy { byte in
      0x61...0x7A ~= byte | 0x20 || 0x30...0x39 ~= byte || "._-".utf8.contains(byte)
    }
    guard isPlain, 1...64 ~= name.count else { return nil }
    bytes = Array(name)
  }

  /// `nil`: this is not the ``key`` of a namespace.
  package init?(key: some Collection<UInt8>) {
    guard key.starts(with: Self.keyPrefix) else { return nil }
    self.init(key.dropFirst(Self.keyPrefix.count))
  }

  /// The key that decides its shard, and under which backups have it.
  package var key: [UInt8] { Self.keyPrefix + bytes }

  /// The key by which a transaction over several groups names and locks a key of this namespace.
  /// Its first byte and its tag put it into the namespace's shard.
  package func fence(of own: [UInt8]) -> [UInt8] { key + [0x7B] + key + [0x7D] + own }

  /// The reverse of ``fence(of:)``; `nil`: this is another key.
  package static func fenced(by fence: [UInt8]) -> (name: NamespaceName, key: [UInt8])? {
    guard fence.starts(with: keyPrefix), let name = Self(key: fence.prefix { $0 != 0x7B }),
      case let prefix = name.fence(of: []), fence.starts(with: prefix)
    else { return nil }
    return (name, Array(fence.dropFirst(prefix.count)))
  }

  package var description: String { String(decoding: bytes, as: UTF8.self) }

  package static func < (left: Self, right: Self) -> Bool {
    left.bytes.lexicographicallyPrecedes(right.bytes)
  }
}
