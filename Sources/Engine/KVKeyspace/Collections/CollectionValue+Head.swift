/// What the value of a key says about its collection.
extension CollectionValue {
  /// Of a large collection: flags, number of elements, its own number.
  package static let headBytes = 17

  /// The number of a large collection with this value; `nil`: it is small.
  package static func number(ofLarge value: UnsafeRawBufferPointer) -> UInt64? {
    guard value.count >= headBytes, value[0] & Flag.isLarge != 0 else { return nil }
    return UInt64(littleEndian: value.loadUnaligned(fromByteOffset: 9, as: UInt64.self))
  }

  /// The same value for a collection whose runs have another number.
  package static func head(_ value: [UInt8], withNumber number: UInt64) -> [UInt8] {
    value.prefix(headBytes - 8) + withUnsafeBytes(of: number.littleEndian) { Array($0) }
      + value.dropFirst(headBytes)
  }

  /// The number of elements of a collection with this value.
  package static func count(_ value: UnsafeRawBufferPointer) -> Int {
    guard number(ofLarge: value) != nil else { return Run.count(value) }
    return Int(
      clamping: UInt64(littleEndian: value.loadUnaligned(fromByteOffset: 1, as: UInt64.self)))
  }

  /// The earliest deadline of the fields of a hash with this value; `UInt64.max`: there is none.
  package static func firstDeadline(ofHash value: UnsafeRawBufferPointer) -> UInt64 {
    guard value.count >= headBytes + 8, value[0] & Flag.isLarge != 0 else { return .max }
    return UInt64(littleEndian: value.loadUnaligned(fromByteOffset: headBytes, as: UInt64.self))
  }
}
