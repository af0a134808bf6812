/// The checksum of RDB files and payloads of DUMP: polynomial ad93d23594c935a9, reflected, without
/// inversions.
package struct CRC64: Hashable, Sendable {
  package private(set) var value: UInt64 = 0

  package init() {}

  private static let table: [UInt64] = (0..<256).map { index in
    var value = UInt64(index)
    for _ in 0..<8 { value = value & 1 == 1 ? value >> 1 ^ 0x95AC_9329_AC4B_C9B5 : value >> 1 }
    return value
  }

  package mutating func add(_ bytes: some Collection<UInt8>) {
    let done: Void? = bytes.withContiguousStorageIfAvailable { bytes in
      Self.table.withUnsafeBufferPointer { table in
        var value = value
        for byte in bytes {
          value = value >> 8 ^ table[Int(UInt8(truncatingIfNeeded: value) ^ byte)]
        }
        self.value = value
      }
    }
    if done == nil { add(Array(bytes)) }
  }
}
