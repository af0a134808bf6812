/// Reads the bytes of an RDB file or of a payload of DUMP in order. A copy continues independently.
package struct RDBInput {
  private var bytes: [UInt8]
  private var place = 0
  /// The offset of ``bytes``.
  private var start: UInt64 = 0
  private let more: (_ offset: UInt64) -> [UInt8]
  /// The checksum of everything before this place.
  private var checked = 0
  private var crc = CRC64()
  /// The number of bytes that compressed strings may still expand to.
  private var expandable: Int
  /// The types from 22 on have other meanings in files of Valkey.
  var isOfValkey = false
  /// Whether it reads deadlines of fields, and the streams of Redis 8.
  var readsNewerTypes: Bool = true

  /// Redis accepts no longer strings, unless somebody has raised its limit.
  private static let stringBytesMax: UInt64 = 512 << 20

  /// - Parameters:
  ///   - expandedBytesMax: the size of all compressed strings together.
  ///   - more: returns the bytes from a position on; none at the end.
  package init(
    _ bytes: [UInt8] = [], expandedBytesMax: Int = .max,
    more: @escaping (_ offset: UInt64) -> [UInt8] = { _ in [] }
  ) {
    self.bytes = bytes
    expandable = expandedBytesMax
    self.more = more
  }

  /// The position of the next byte.
  package var offset: UInt64 { start + UInt64(place) }

  /// The checksum of all bytes that were read.
  package mutating func checksum() -> UInt64 {
    crc.add(bytes[checked..<place])
    checked = place
    return crc.value
  }

  package func fault(_ text: String) -> RDBError { RDBError(text, at: offset) }

  private mutating func need(_ count: Int) throws(RDBError) {
    while bytes.count - place < count {
      let next = more(start + UInt64(bytes.count))
      if next.isEmpty { throw fault("the data ends within a value") }
      _ = checksum()
      bytes.removeSubrange(..<place)
      start += UInt64(place)
      (place, checked) = (0, 0)
      bytes += next
    }
  }

  package mutating func byte() throws(RDBError) -> UInt8 {
    if place == bytes.count { try need(1) }
    defer { place += 1 }
    return bytes[place]
  }

  package mutating func raw(_ count: Int) throws(RDBError) -> [UInt8] {
    try need(count)
    defer { place += count }
    return Array(bytes[place..<place + count])
  }

  /// A number with its lowest byte first.
  package mutating func little(_ count: Int) throws(RDBError) -> UInt64 {
    try need(count)
    defer { place += count }
    return bytes[place..<place + count].reversed().reduce(0) { $0 << 8 | UInt64($1) }
  }

  /// Reads past the next string without keeping it, if it has more than `max` bytes.
  /// - Returns: its size; `nil`: it is shorter, and nothing was read.
  mutating func skipString(above max: Int) throws(RDBError) -> UInt64? {
    if place == bytes.count { try need(1) }
    guard [0x80, 0x81, 0xC3].contains(bytes[place]) else { return nil }
    var ahead: RDBInput = self
    var (stored, size): (UInt64, UInt64)
    if case .plain(let length) = try ahead.anyLength() {
      (stored, size) = (length, length)
    } else {
      (stored, size) = (try ahead.length(), try ahead.length())
    }
    guard size > max else { return nil }
    self = ahead
    while stored > 0 {
      if place == bytes.count { try need(1) }
      let step: Int = min(Int(clamping: stored), bytes.count - place)
      (place, stored) = (place + step, stored - UInt64(step))
    }
    return size
  }

  private enum Length {
    case plain(UInt64)
    /// A special encoding of a string.
    case special(UInt8)
  }

  private mutating func anyLength() throws(RDBError) -> Length {
    let first = try byte()
    switch first >> 6 {
    case 0: return .plain(UInt64(first & 0x3F))
    case 1: return .plain(UInt64(first & 0x3F) << 8 | UInt64(try byte()))
    case 2:
      guard first & 0x3F <= 1 else { throw fault("a length has an unknown form") }
      return .plain(try raw(first == 0x80 ? 4 : 8).reduce(0) { $0 << 8 | UInt64($1) })
    default: return .special(first & 0x3F)
    }
  }

  /// A length or another number.
  package mutating func length() throws(RDBError) -> UInt64 {
    guard case .plain(let length) = try anyLength() else { throw fault("a length is missing") }
    return length
  }

  /// The number of elements that follow.
  package mutating func count() throws(RDBError) -> Int {
    let length = try length()
    guard length < 1 << 40 else { throw fault("a value says that it has \(length) elements") }
    return Int(length)
  }

  package mutating func string() throws(RDBError) -> [UInt8] {
    let kind: UInt8
    switch try anyLength() {
    case .plain(let length): return try raw(try checked(length))
    case .special(let found): kind = found
    }
    switch kind {
    case 0...2:
      let size = 1 << Int(kind)
      let bits = try little(size)
      let value = Int64(truncatingIfNeeded: bits << UInt64(64 - 8 * size)) >> Int64(64 - 8 * size)
      return Array(String(value).utf8)
    case 3:
      let packed = try checked(try length())
      let size = try checked(try length())
      guard size <= expandable else { throw fault("the compressed strings are too long") }
      expandable -= size
      let source = try raw(packed)
      guard let text = LZF.expanded(source, count: size) else {
        throw fault("a compressed string is damaged")
      }
      return text
    default: throw fault("a string has the unknown encoding \(kind)")
    }
  }

  private func checked(_ length: UInt64) throws(RDBError) -> Int {
    guard length <= Self.stringBytesMax else {
      throw fault("a string says that it has \(length) bytes")
    }
    return Int(length)
  }
}

/// The compression of strings in RDB files.
enum LZF {
  /// `nil`: the bytes are damaged, or have another length.
  static func expanded(_ source: [UInt8], count: Int) -> [UInt8]? {
    var text: [UInt8] = []
    text.reserveCapacity(min(count, source.count * 128))
    var place = 0
    while place < source.count {
      let control = Int(source[place])
      place += 1
      if control < 32 {
        guard place + control < source.count else { return nil }
        text += source[place...place + control]
        place += control + 1
        continue
      }
      var length = control >> 5
      if length == 7 {
        guard place < source.count else { return nil }
        length += Int(source[place])
        place += 1
      }
      guard place < source.count else { return nil }
      let distance = (control & 0x1F) << 8 + Int(source[place]) + 1
      place += 1
      guard distance <= text.count, text.count + length + 2 <= count else { return nil }
      // The copied bytes may overlap with what they become.
      let start = text.count - distance
      for index in 0..<length + 2 { text.append(text[start + index]) }
    }
    return text.count == count ? text : nil
  }
}
