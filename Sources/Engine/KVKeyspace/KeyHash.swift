/// Stands for a key without copying it. Different keys may have the same one.
package struct KeyHash: Hashable, Sendable {
  private let value: UInt64

  package init(_ key: UnsafeRawBufferPointer) { value = ElementOrder.hash(key) }
  package init(_ key: [UInt8]) { value = key.withUnsafeBytes(ElementOrder.hash) }

  /// Used by dictionaries and sets instead of the standard hash, which takes several times as long.
  package func _rawHashValue(seed: Int) -> Int {
    Int(truncatingIfNeeded: ElementOrder.mixed(value ^ UInt64(truncatingIfNeeded: seed)))
  }
}

/// A key for a `Dictionary`, which would hash an array byte by byte.
package struct HashedKey: Hashable, Sendable {
  package let bytes: [UInt8]

  package init(_ bytes: [UInt8]) { self.bytes = bytes }

  /// Each dictionary has a seed of its own, so clients cannot prepare keys that collide.
  package func _rawHashValue(seed: Int) -> Int {
    let seed = UInt64(truncatingIfNeeded: seed)
    return Int(truncatingIfNeeded: bytes.withUnsafeBytes { ElementOrder.hash($0, seed: seed) })
  }
}
