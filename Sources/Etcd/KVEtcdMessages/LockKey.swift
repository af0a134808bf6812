/// The keys of etcd's recipe for locks and elections. Each client puts `NAME/LEASE`, with the ID of
/// its lease in hexadecimal, and the oldest key that begins with `NAME/` holds the lock.
package enum LockKey {
  /// What all keys of a lock begin with.
  package static func prefix(of name: [UInt8]) -> [UInt8] { name + [0x2F] }

  /// What the keys of one client end with.
  package static func suffix(of lease: Int64) -> [UInt8] {
    [0x2F] + String(lease, radix: 16).utf8
  }
}
