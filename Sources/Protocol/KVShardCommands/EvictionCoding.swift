import KVBasics

/// The keys that an entry of the log deletes because memory ran out.
extension ByteWriter {
  mutating func evictedKeys(_ tag: UInt8, _ keys: [EvictedKey]) {
    u8(tag)
    varint(keys.count)
    for chosen in keys {
      blob(chosen.key)
      varint(chosen.revision)
    }
  }
}

extension ByteReader {
  mutating func evictedKeys() throws(ByteError) -> [EvictedKey] {
    var keys: [EvictedKey] = []
    for _ in 0..<(try count("number of evicted keys", limit: remaining)) {
      keys.append(EvictedKey(key: try blob("key"), revision: try varint("revision")))
    }
    return keys
  }
}

/// A key that the leader has chosen for deletion. It is kept if it was changed in the meantime.
package struct EvictedKey: Hashable, Sendable {
  package let key: [UInt8]
  /// The revision that the key had.
  package let revision: UInt64

  package init(key: [UInt8], revision: UInt64) {
    self.key = key
    self.revision = revision
  }
}
