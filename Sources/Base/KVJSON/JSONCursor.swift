/// Reads JSON documents of any shape in one pass, one after the other. It points into its bytes.
package struct JSONCursor {
  /// A value, or the beginning of a container whose members follow.
  package enum Token {
    case object, array, null
    case flag(Bool)
    case string([UInt8])
    /// As it is written.
    case number([UInt8])
  }

  private let frame: FrameBytes
  private var scanner: JSONScanner
  /// Whether the innermost open container has had no member yet.
  private var isAtFirst: Bool = false

  package init(_ bytes: UnsafeRawBufferPointer) {
    frame = FrameBytes(bytes, json: 0..<bytes.count, tail: 0..<0)
    scanner = frame.scanner(from: 0, to: bytes.count)
  }

  /// Whether only white space is left.
  package mutating func isAtEnd() -> Bool {
    scanner.skipSpace()
    return scanner.offset == scanner.end
  }

  package mutating func next() throws(JSONError) -> Token {
    scanner.skipSpace()
    if case let byte = scanner.next, byte == 0x7B || byte == 0x5B {
      (scanner.offset, isAtFirst) = (scanner.offset + 1, true)
      return byte == 0x7B ? .object : .array
    }
    let value: JSONValue = try scanner.value(depth: 0)
    return switch value.kind {
    case .string: .string(frame.stringBytes(value))
    case .integer, .number: .number(frame.copy(value.start..<value.end))
    case .yes, .no: .flag(value.kind == .yes)
    case .null, .object, .array: .null
    }
  }

  /// Checks and skips a whole value.
  package mutating func skip() throws(JSONError) { _ = try scanner.value(depth: 0) }

  /// The name of the next member of the open object, whose value must be read next; `nil`: the
  /// object has ended.
  package mutating func nextName() throws(JSONError) -> [UInt8]? {
    try continues(closing: 0x7D) ? frame.stringBytes(try scanner.memberName()) : nil
  }

  /// Whether the open array has another element, which must be read next.
  package mutating func hasElement() throws(JSONError) -> Bool { try continues(closing: 0x5D) }

  private mutating func continues(closing: UInt8) throws(JSONError) -> Bool {
    guard isAtFirst else { return try scanner.continues(closing: closing) }
    isAtFirst = false
    scanner.skipSpace()
    guard scanner.next == closing else { return true }
    scanner.offset += 1
    return false
  }
}
