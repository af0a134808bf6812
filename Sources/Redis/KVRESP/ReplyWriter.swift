import KVBasics

/// The version of the protocol that a connection uses.
package enum RESPVersion: Int, Hashable, Sendable {
  case two = 2
  case three = 3
}

/// Writes replies into one buffer, byte for byte as Redis 7.0 does (networking.c), in the protocol
/// version of the connection.
package struct ReplyWriter: Sendable {
  package var version: RESPVersion
  /// The bytes that were written and not taken yet.
  package var bytes: [UInt8] = []

  /// Whether another node reads the replies, and writes them in the version of its client.
  private let isForNode: Bool

  package init(version: RESPVersion = .two, isForNode: Bool = false) {
    self.version = version
    self.isForNode = isForNode
  }

  /// Writes a text without line ends.
  package mutating func simple(_ text: [UInt8]) { line(UInt8(ascii: "+"), text) }

  /// Writes an error code and a text. Line ends in it, which may come from a client, are replaced
  /// by blanks, because they would end the reply.
  package mutating func error(_ text: [UInt8]) {
    bytes.append(UInt8(ascii: "-"))
    for byte in text { bytes.append(byte == 0x0D || byte == 0x0A ? 0x20 : byte) }
    endLine()
  }

  package mutating func integer(_ value: Int64) { number(UInt8(ascii: ":"), value) }

  package mutating func bulk(_ content: [UInt8]) { content.withUnsafeBytes { bulk($0) } }

  /// Writes bytes that are not in an array; the caller keeps them alive during the call.
  package mutating func bulk(_ content: UnsafeRawBufferPointer) {
    // In one step, because most answers are values.
    bytes.append(addingCapacity: content.count + Self.numberBytesMax + 2) { out in
      out.append(UInt8(ascii: "$"))
      out.append(decimal: UInt64(content.count))
      out.appendLineEnd()
      out.append(copying: content)
      out.appendLineEnd()
    }
  }

  /// Writes a part of a long string. The parts must follow each other from its first byte on.
  package mutating func bulk(_ content: UnsafeRawBufferPointer, part: Range<Int>) {
    if part.lowerBound == 0 { number(UInt8(ascii: "$"), Int64(content.count)) }
    bytes.append(contentsOf: UnsafeRawBufferPointer(rebasing: content[part]))
    if part.upperBound == content.count { endLine() }
  }

  package mutating func null() { text(version == .two ? "$-1\r\n" : "_\r\n") }

  package mutating func nullArray() {
    text(version == .two || isForNode ? "*-1\r\n" : "_\r\n")
  }

  /// Begins an array; `count` replies must follow.
  package mutating func array(count: Int) { number(UInt8(ascii: "*"), Int64(count)) }

  /// Begins a map; `count` pairs of replies must follow.
  package mutating func map(count: Int) {
    if version == .two { array(count: 2 * count) } else { number(UInt8(ascii: "%"), Int64(count)) }
  }

  /// Begins a set; `count` replies must follow.
  package mutating func set(count: Int) {
    if version == .two { array(count: count) } else { number(UInt8(ascii: "~"), Int64(count)) }
  }

  /// Begins a message that is not an answer to a request; `count` replies must follow.
  package mutating func push(count: Int) {
    if version == .two { array(count: count) } else { number(UInt8(ascii: ">"), Int64(count)) }
  }

  package mutating func double(_ value: Double) { decimal(DoubleText.bytes(value)) }

  /// Writes a floating-point number with these digits.
  package mutating func decimal(_ digits: [UInt8]) {
    if version == .two { bulk(digits) } else { line(UInt8(ascii: ","), digits) }
  }

  package mutating func boolean(_ value: Bool) {
    if version == .two { integer(value ? 1 : 0) } else { text(value ? "#t\r\n" : "#f\r\n") }
  }

  /// Writes a big number, given as decimal digits with an optional sign.
  package mutating func bigNumber(_ digits: [UInt8]) {
    if version == .two { bulk(digits) } else { line(UInt8(ascii: "("), digits) }
  }

  /// Writes a text with a `format` of three bytes, such as `txt`.
  package mutating func verbatim(format: [UInt8], _ content: [UInt8]) {
    guard version == .three else { return bulk(content) }
    number(UInt8(ascii: "="), Int64(content.count + format.count + 1))
    bytes.append(contentsOf: format)
    bytes.append(UInt8(ascii: ":"))
    bytes.append(contentsOf: content)
    endLine()
  }

  package mutating func write(_ reply: RESPReply) {
    switch reply {
    case .simple(let text): simple(text)
    case .error(let text, _): error(text)
    case .integer(let value): integer(value)
    case .bulk(let content): bulk(content)
    case .null: null()
    case .nullArray: nullArray()
    case .array(let elements):
      array(count: elements.count)
      for element in elements { write(element) }
    case .map(let pairs):
      map(count: pairs.count)
      for pair in pairs {
        write(pair.key)
        write(pair.value)
      }
    case .table(let pairs):
      if isForNode {
        number(ReplyParser.tableKind, Int64(pairs.count))
      } else if version == .two {
        array(count: pairs.count)
      } else {
        map(count: pairs.count)
      }
      for pair in pairs {
        if version == .two { array(count: 2) }
        write(pair.key)
        write(pair.value)
      }
    case .pairs(let pairs):
      if isForNode {
        number(ReplyParser.pairsKind, Int64(pairs.count))
      } else {
        array(count: version == .two ? 2 * pairs.count : pairs.count)
      }
      for pair in pairs {
        if version == .three, !isForNode { array(count: 2) }
        write(pair.key)
        write(pair.value)
      }
    case .set(let elements):
      set(count: elements.count)
      for element in elements { write(element) }
    case .double(let value): double(value)
    case .decimal(let digits): decimal(digits)
    case .boolean(let value): boolean(value)
    case .bigNumber(let digits): bigNumber(digits)
    case .verbatim(let format, let content): verbatim(format: format, content)
    case .push(let elements):
      push(count: elements.count)
      for element in elements { write(element) }
    }
  }

  private mutating func line(_ kind: UInt8, _ content: [UInt8]) {
    bytes.append(kind)
    bytes.append(contentsOf: content)
    endLine()
  }

  private mutating func number(_ kind: UInt8, _ value: Int64) {
    bytes.append(addingCapacity: Self.numberBytesMax) { out in
      out.append(kind)
      if value < 0 { out.append(UInt8(ascii: "-")) }
      out.append(decimal: value.magnitude)
      out.appendLineEnd()
    }
  }

  /// The longest line with a number: its kind, a sign, 19 digits and the end, rounded up.
  private static let numberBytesMax = 24

  private mutating func text(_ text: StaticString) {
    text.withUTF8Buffer { bytes.append(contentsOf: $0) }
  }

  private mutating func endLine() {
    bytes.append(0x0D)
    bytes.append(0x0A)
  }
}

extension OutputSpan where Element == UInt8 {
  fileprivate mutating func appendLineEnd() {
    append(0x0D)
    append(0x0A)
  }
}
