/// Finds fields in a BSON document (bsonspec.org) and skips the others. The input is not trusted: a
/// malformed field counts as missing.
struct BSONDocument {
  enum Kind: UInt8 {
    case double = 0x01
    case string = 0x02
    case document = 0x03
    case objectID = 0x07
    case boolean = 0x08
    case int32 = 0x10
    case int64 = 0x12
  }

  /// A value and the byte for its type.
  private struct Value {
    let kind: UInt8
    let range: Range<Int>
  }

  private let bytes: [UInt8]
  /// The whole document, from its length to the final zero.
  let range: Range<Int>

  /// Reads the document that begins at `offset` and ends at or before `end`.
  init?(_ bytes: [UInt8], at offset: Int, end: Int) {
    guard let length = bytes.int32(at: offset), length >= 5, length <= end - offset,
      end <= bytes.count, bytes[offset + length - 1] == 0
    else { return nil }
    self.bytes = bytes
    range = offset..<offset + length
  }

  /// The document in this field.
  func document(_ name: String) -> BSONDocument? {
    guard let range = value(name, .document) else { return nil }
    return BSONDocument(bytes, at: range.lowerBound, end: range.upperBound)
  }

  func text(_ name: String) -> String? {
    guard let range = value(name, .string) else { return nil }
    return String(decoding: bytes[range.dropFirst(4).dropLast()], as: UTF8.self)
  }

  /// Whether a field is true, or a number other than 0; servers accept both.
  func isTrue(_ name: String) -> Bool {
    guard let value = value(name) else { return false }
    let digits = bytes[value.range]
    switch Kind(rawValue: value.kind) {
    case .boolean, .int32, .int64: return digits.contains { $0 != 0 }
    // Ignores the sign bit, so that -0 is zero.
    case .double: return digits.dropLast().contains { $0 != 0 } || (digits.last ?? 0) & 0x7F != 0
    default: return false
    }
  }

  func has(_ name: String) -> Bool { value(name) != nil }

  private func value(_ name: String, _ kind: Kind) -> Range<Int>? {
    guard let value = value(name), value.kind == kind.rawValue else { return nil }
    return value.range
  }

  /// The first field with this name.
  private func value(_ name: String) -> Value? {
    let end = range.upperBound - 1
    var offset = range.lowerBound + 4
    while offset < end {
      let kind = bytes[offset]
      guard let nameEnd = bytes[(offset + 1)..<end].firstIndex(of: 0),
        let size = size(of: kind, at: nameEnd + 1), size <= end - nameEnd - 1
      else { return nil }
      let value = nameEnd + 1..<nameEnd + 1 + size
      if bytes[(offset + 1)..<nameEnd].elementsEqual(name.utf8) {
        return Value(kind: kind, range: value)
      }
      offset = value.upperBound
    }
    return nil
  }

  /// The length of a value in bytes; `nil` if the type or the length is invalid. It may exceed the
  /// available bytes.
  private func size(of kind: UInt8, at offset: Int) -> Int? {
    func counted(_ more: Int, least: Int) -> Int? {
      bytes.int32(at: offset).flatMap { $0 >= least ? $0 + more : nil }
    }
    switch kind {
    case 0x06, 0x0A, 0x7F, 0xFF: return 0
    case 0x08: return 1
    case 0x10: return 4
    case 0x01, 0x09, 0x11, 0x12: return 8
    case 0x07: return 12
    case 0x13: return 16
    case 0x03, 0x04, 0x0F: return counted(0, least: 5)
    case 0x02, 0x0D, 0x0E: return counted(4, least: 1)
    case 0x05: return counted(5, least: 0)
    // A string and an id.
    case 0x0C: return counted(16, least: 1)
    // Two texts, each with a final zero.
    case 0x0B:
      let rest = bytes[offset..<range.upperBound]
      guard let first = rest.firstIndex(of: 0),
        let second = rest[(first + 1)...].firstIndex(of: 0)
      else { return nil }
      return second + 1 - offset
    default: return nil
    }
  }
}

extension [UInt8] {
  /// A little-endian number; `nil` if there are too few bytes.
  func int32(at offset: Int) -> Int? {
    guard offset >= 0, offset <= count - 4 else { return nil }
    return Int(Int32(bitPattern: uint32(at: offset)))
  }

  /// Reads a little-endian number. The caller has checked the offset.
  func uint32(at offset: Int) -> UInt32 {
    (0..<4).reduce(0) { $0 | UInt32(self[offset + $1]) << UInt32(8 * $1) }
  }

  /// Writes a little-endian number. The caller has checked the offset.
  mutating func set(_ number: UInt32, at offset: Int) {
    for byte in 0..<4 { self[offset + byte] = UInt8(truncatingIfNeeded: number >> (8 * byte)) }
  }
}
