/// The elements of Redis' compact encodings, which RDB files contain as strings.
enum PackedElements {
  /// `nil`: the bytes are damaged.
  typealias Elements = [[UInt8]]

  private struct Reader {
    let bytes: [UInt8]
    var place = 0

    mutating func take(_ count: Int) -> ArraySlice<UInt8>? {
      guard count >= 0, count <= bytes.count - place else { return nil }
      defer { place += count }
      return bytes[place..<place + count]
    }

    mutating func byte() -> UInt8? { take(1)?.first }

    mutating func big(_ count: Int) -> Int? {
      take(count).map { $0.reduce(0) { $0 << 8 | Int($1) } }
    }

    /// A signed number with its lowest byte first, as text.
    mutating func number(_ count: Int) -> [UInt8]? {
      guard let bytes = take(count) else { return nil }
      let bits = bytes.reversed().reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
      let unused = Int64(64 - 8 * count)
      return Array(String(Int64(truncatingIfNeeded: bits << UInt64(unused)) >> unused).utf8)
    }

    mutating func text(_ count: Int?) -> [UInt8]? { count.flatMap { take($0) }.map { Array($0) } }
  }

  static func ziplist(_ bytes: [UInt8]) -> Elements? {
    var reader = Reader(bytes: bytes)
    guard reader.take(10) != nil else { return nil }
    var elements: Elements = []
    while let before = reader.byte(), before != 0xFF {
      if before == 0xFE, reader.take(4) == nil { return nil }
      guard let code = reader.byte() else { return nil }
      let element: [UInt8]? =
        switch code {
        case 0..<0x40: reader.text(Int(code))
        case 0x40..<0x80: reader.text(reader.byte().map { Int(code & 0x3F) << 8 | Int($0) })
        case 0x80..<0xC0: reader.text(reader.big(4))
        case 0xC0: reader.number(2)
        case 0xD0: reader.number(4)
        case 0xE0: reader.number(8)
        case 0xF0: reader.number(3)
        case 0xFE: reader.number(1)
        case 0xF1...0xFD: Array(String(code & 0x0F - 1).utf8)
        default: nil
        }
      guard let element else { return nil }
      elements.append(element)
    }
    return reader.place == bytes.count ? elements : nil
  }

  static func listpack(_ bytes: [UInt8]) -> Elements? {
    var reader = Reader(bytes: bytes)
    guard reader.take(6) != nil else { return nil }
    var elements: Elements = []
    while let code = reader.byte(), code != 0xFF {
      let start = reader.place - 1
      let element: [UInt8]? =
        switch code {
        case 0..<0x80: Array(String(code).utf8)
        case 0x80..<0xC0: reader.text(Int(code & 0x3F))
        case 0xC0..<0xE0:
          reader.byte().map { low in
            let value = Int(code & 0x1F) << 8 | Int(low)
            return Array(String(value < 1 << 12 ? value : value - 1 << 13).utf8)
          }
        case 0xE0..<0xF0: reader.text(reader.byte().map { Int(code & 0x0F) << 8 | Int($0) })
        case 0xF0: reader.text(reader.take(4)?.reversed().reduce(0) { $0 << 8 | Int($1) })
        case 0xF1: reader.number(2)
        case 0xF2: reader.number(3)
        case 0xF3: reader.number(4)
        case 0xF4: reader.number(8)
        default: nil
        }
      guard let element, reader.take(lengthBytes(reader.place - start)) != nil else { return nil }
      elements.append(element)
    }
    return reader.place == bytes.count ? elements : nil
  }

  /// How many bytes the length of an element takes behind it.
  private static func lengthBytes(_ size: Int) -> Int {
    switch size {
    case ..<128: 1
    case ..<16_383: 2
    case ..<2_097_151: 3
    case ..<268_435_455: 4
    default: 5
    }
  }

  static func intset(_ bytes: [UInt8]) -> Elements? {
    var reader = Reader(bytes: bytes)
    guard let size = reader.take(4)?.first, [2, 4, 8].contains(size), reader.take(4) != nil else {
      return nil
    }
    var elements: Elements = []
    while let number = reader.number(Int(size)) { elements.append(number) }
    return reader.place == bytes.count ? elements : nil
  }

  /// The oldest encoding of hashes.
  static func zipmap(_ bytes: [UInt8]) -> Elements? {
    var reader = Reader(bytes: bytes, place: 1)
    var elements: Elements = []
    while let first = reader.byte(), first != 0xFF {
      func length(_ first: UInt8, _ reader: inout Reader) -> Int? {
        first < 0xFE ? Int(first) : reader.take(4)?.reversed().reduce(0) { $0 << 8 | Int($1) }
      }
      guard let name = reader.text(length(first, &reader)), let second = reader.byte(),
        let size = length(second, &reader), let unused = reader.byte(),
        let value = reader.text(size), reader.take(Int(unused)) != nil
      else { return nil }
      elements += [name, value]
    }
    return reader.place == bytes.count ? elements : nil
  }

  /// A listpack with these elements. Numbers have their shortest form, because Redis changes some
  /// where they are.
  static func listpack(of elements: Elements) -> [UInt8] {
    var body: [UInt8] = []
    for element in elements {
      let start = body.count
      if let number = Int64(String(decoding: element, as: UTF8.self)),
        Array(String(number).utf8) == element
      {
        body += Self.element(number)
      } else {
        body.append(0xF0)
        withUnsafeBytes(of: UInt32(element.count).littleEndian) { body.append(contentsOf: $0) }
        body += element
      }
      // Seven bits in each byte, the highest first, and a flag in all but that one.
      let size = body.count - start
      let count = lengthBytes(size)
      for index in (0..<count).reversed() {
        body.append(
          UInt8(truncatingIfNeeded: size >> (7 * index) & 0x7F) | (index == count - 1 ? 0 : 0x80))
      }
    }
    var bytes = withUnsafeBytes(of: UInt32(body.count + 7).littleEndian) { Array($0) }
    let number = UInt16(clamping: elements.count)
    bytes += withUnsafeBytes(of: number.littleEndian) { Array($0) }
    return bytes + body + [0xFF]
  }

  private static func element(_ number: Int64) -> [UInt8] {
    func little(_ code: UInt8, _ count: Int) -> [UInt8] {
      [code] + withUnsafeBytes(of: number.littleEndian) { Array($0.prefix(count)) }
    }
    switch number {
    case 0..<1 << 7: return [UInt8(number)]
    case -1 << 12..<1 << 12:
      return [0xC0 | UInt8(number >> 8 & 0x1F), UInt8(truncatingIfNeeded: number)]
    case -1 << 15..<1 << 15: return little(0xF1, 2)
    case -1 << 23..<1 << 23: return little(0xF2, 3)
    case -1 << 31..<1 << 31: return little(0xF3, 4)
    default: return little(0xF4, 8)
    }
  }
}
