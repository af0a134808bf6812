import KVBasics

extension KeyRecord {
  func encodedBytesMax(withValue: Bool) -> Int { key.count + (withValue ? value.count : 0) + 64 }

  /// Writes the bytes that ``message(withValue:)`` has in a `RangeResponse`, without copying the
  /// key and the value first.
  func appendToRangeResponse(_ bytes: inout [UInt8], withValue: Bool) {
    let value = withValue ? value : Self.missing
    let length = messageBytes(withValue: withValue)
    bytes.append(addingCapacity: 6 + length) { out in
      out.append(2 << 3 | 2)
      out.append(varint: length)
      out.append(field: 1, key)
      out.append(field: 2, created)
      out.append(field: 3, modified)
      out.append(field: 4, version)
      out.append(field: 5, value)
      out.append(field: 6, lease)
    }
  }

  /// How many bytes ``appendToRangeResponse(_:withValue:)`` writes.
  func encodedBytes(withValue: Bool) -> Int {
    let length = messageBytes(withValue: withValue)
    return Self.size(of: Int64(length)) + length
  }

  @inline(__always)
  private func messageBytes(withValue: Bool) -> Int {
    Self.size(of: key) + Self.size(of: created) + Self.size(of: modified)
      + Self.size(of: version) + (withValue ? Self.size(of: value) : 0) + Self.size(of: lease)
  }

  /// The bytes of a field with its tag. Defaults are not written.
  private static func size(of number: Int64) -> Int {
    number == 0 ? 0 : 1 + (70 - number.leadingZeroBitCount) / 7
  }

  private static func size(of content: UnsafeRawBufferPointer) -> Int {
    size(of: Int64(content.count)) + content.count
  }
}

extension OutputSpan where Element == UInt8 {
  fileprivate mutating func append(field: UInt8, _ number: Int64) {
    if number == 0 { return }
    append(field << 3)
    append(varint: UInt64(bitPattern: number))
  }

  fileprivate mutating func append(field: UInt8, _ content: UnsafeRawBufferPointer) {
    if content.isEmpty { return }
    append(field << 3 | 2)
    append(varint: content.count)
    append(copying: content)
  }
}
