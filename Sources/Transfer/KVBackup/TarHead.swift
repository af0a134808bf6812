/// The header of a member in any tar format: V7, POSIX "ustar" and "pax", or GNU.
struct TarHead {
  enum Kind {
    case file, folder
    /// A hard link to an earlier file.
    case link
    /// A name or link target that is too long for the next member's header.
    case longName, longLink
    /// Extended headers for the next member or all following ones.
    case extended, global
    /// A sparse file from GNU tar's `--sparse`.
    case sparse
    /// Not part of a backup, such as a device or a folder listing of GNU tar's incremental
    /// archives.
    case other
  }

  var path: String
  var link: String
  var kind: Kind
  /// The size of the data after the header.
  var bytes: Int

  /// - Parameter block: 512 bytes, not all 0. `nil`: not a header.
  init?(_ block: [UInt8]) {
    guard block.count == Tar.blockBytes else { return nil }
    var sum = UInt64(8 * 0x20)
    for (index, byte) in block.enumerated() where !(148..<156).contains(index) {
      sum += UInt64(byte)
    }
    guard Self.number(block[148..<156]) == sum, let size = Self.number(block[124..<136]),
      let bytes = Int(exactly: size)
    else { return nil }
    // GNU headers, which have "ustar" with spaces, use this field differently.
    let prefix = block[257..<263].elementsEqual("ustar\0".utf8) ? Self.text(block[345..<500]) : ""
    let name = Self.text(block[0..<100])
    path = prefix.isEmpty ? name : prefix + "/" + name
    link = Self.text(block[157..<257])
    self.bytes = bytes
    kind =
      switch block[156] {
      case 0, UInt8(ascii: "0"), UInt8(ascii: "7"): .file
      case UInt8(ascii: "1"): .link
      case UInt8(ascii: "5"), UInt8(ascii: "D"): .folder
      case UInt8(ascii: "L"): .longName
      case UInt8(ascii: "K"): .longLink
      case UInt8(ascii: "x"), UInt8(ascii: "X"): .extended
      case UInt8(ascii: "g"): .global
      case UInt8(ascii: "S"): .sparse
      default: .other
      }
    // Links and folders have no data whatever size they claim, except for GNU tar's folder
    // listings.
    if kind == .link || block[156] == UInt8(ascii: "5") { self.bytes = 0 }
  }

  /// Octal digits between spaces and zeros. If the first bit is set, the remaining bits are a
  /// binary number (GNU tar, for 8 GiB and more).
  private static func number(_ field: ArraySlice<UInt8>) -> UInt64? {
    if let first = field.first, first & 0x80 != 0 {
      guard first == 0x80, field.dropLast(8).dropFirst().allSatisfy({ $0 == 0 }) else { return nil }
      return field.suffix(8).reduce(0) { $0 << 8 | UInt64($1) }
    }
    let digits = field.drop { $0 == UInt8(ascii: " ") }.prefix { 0x30...0x37 ~= $0 }
    return UInt64(String(decoding: digits, as: UTF8.self), radix: 8)
  }

  /// A text that ends with a zero byte or with its field.
  static func text(_ field: ArraySlice<UInt8>) -> String {
    String(decoding: field.prefix { $0 != 0 }, as: UTF8.self)
  }
}
