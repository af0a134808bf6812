import KVBasics
import KVJSON

/// Appends one frame to `bytes`: the header, the JSON document, which is written directly into the
/// buffer, and the tail.
struct FrameWriter {
  /// Longer keys and values go into the tail, where they need no escapes.
  static let inlineBytesMax = 4 << 10

  private var bytes: [UInt8]
  private let start: Int
  private var needsComma = false
  /// The parts of the tail that the document refers to, in this order.
  private var tailParts: [[UInt8]] = []
  private var tailCount = 0

  /// Takes the content of `buffer` until ``finish(into:writeTail:)``, so that its bytes have only
  /// one owner and are never copied.
  init(
    _ kind: FrameHeader.Kind, takingOver buffer: inout [UInt8], reserving capacity: Int
  ) {
    start = buffer.count
    bytes = []
    swap(&bytes, &buffer)
    // Only for a new buffer, because reserving exact sizes repeatedly would copy it each time.
    if start == 0 { bytes.reserveCapacity(capacity + FrameHeader.byteCount) }
    bytes.append(addingCapacity: FrameHeader.byteCount) { FrameHeader.begin(kind, &$0) }
  }

  /// Begins the document with its `type`.
  mutating func open(_ type: StaticString) {
    raw("{\"type\":\"")
    raw(type)
    bytes.append(0x22)
    needsComma = true
  }

  mutating func name(_ name: StaticString) { member(name, room: 0) { _ in } }

  /// Writes a member whose value takes at most `room` bytes in one step, because there are so many
  /// of them.
  @inline(__always)
  private mutating func member(
    _ name: StaticString, room: Int, _ value: (inout OutputSpan<UInt8>) -> Void
  ) {
    let comma = needsComma
    bytes.append(addingCapacity: name.utf8CodeUnitCount + 4 + room) { out in
      if comma { out.append(0x2C) }
      out.append(0x22)
      out.append(text: name)
      out.append(0x22)
      out.append(0x3A)
      value(&out)
    }
    needsComma = true
  }

  mutating func object(_ body: (inout FrameWriter) -> Void) { nested(0x7B, 0x7D, body) }

  mutating func object(_ name: StaticString, _ body: (inout FrameWriter) -> Void) {
    self.name(name)
    nested(0x7B, 0x7D, body)
  }

  /// Writes an array with one value for each element, which `body` writes.
  mutating func array<Elements: Sequence>(
    _ name: StaticString, _ elements: Elements,
    _ body: (inout FrameWriter, Elements.Element) -> Void
  ) {
    self.name(name)
    nested(0x5B, 0x5D) { writer in
      for element in elements {
        if writer.needsComma { writer.bytes.append(0x2C) }
        body(&writer, element)
        writer.needsComma = true
      }
    }
  }

  private mutating func nested(_ open: UInt8, _ close: UInt8, _ body: (inout FrameWriter) -> Void) {
    bytes.append(open)
    needsComma = false
    body(&self)
    bytes.append(close)
    needsComma = true
  }

  private mutating func raw(_ text: StaticString) {
    bytes.append(
      contentsOf: UnsafeBufferPointer(start: text.utf8Start, count: text.utf8CodeUnitCount))
  }

  mutating func number<Number: BinaryInteger>(_ name: StaticString, _ value: Number) {
    self.name(name)
    digits(UInt64(value))
  }

  mutating func number(_ value: UInt32) { digits(UInt64(value)) }

  /// Writes a 64-bit number as a string, because many languages read JSON numbers as doubles.
  mutating func wide(_ name: StaticString, _ value: UInt64) {
    member(name, room: 22) { out in
      out.append(0x22)
      out.append(decimal: value)
      out.append(0x22)
    }
  }

  mutating func flag(_ name: StaticString, _ value: Bool) {
    self.name(name)
    raw(value ? "true" : "false")
  }

  mutating func constant(_ name: StaticString, _ value: StaticString) {
    self.name(name)
    bytes.append(0x22)
    raw(value)
    bytes.append(0x22)
  }

  mutating func identity(_ name: StaticString, _ value: some RandomIdentity) {
    self.name(name)
    identity(value)
  }

  mutating func identity(_ value: some RandomIdentity) {
    bytes.append(addingCapacity: 18) { out in
      out.append(0x22)
      out.append(hexadecimal: value.rawValue)
      out.append(0x22)
    }
  }

  mutating func text(_ name: StaticString, _ value: String) {
    self.name(name)
    text(value)
  }

  mutating func text(_ value: String) { string(Array(value.utf8)) }

  /// Writes two numbers as one string, such as `issued-nonce`.
  mutating func pair(_ name: StaticString, _ first: UInt64, hexadecimal second: UInt64) {
    member(name, room: 39) { out in
      out.append(0x22)
      out.append(decimal: first)
      out.append(0x2D)
      out.append(hexadecimal: second)
      out.append(0x22)
    }
  }

  /// Writes a key or value: a short one as a string if it is UTF-8, otherwise in base64; a long one
  /// in the tail.
  mutating func content(_ name: StaticString, _ value: [UInt8]) {
    if value.count > Self.inlineBytesMax { return tail(name, value) }
    self.name(name)
    let isPlain = value.withUnsafeBytes {
      UTF8Scan.plainEnd($0, from: 0, to: $0.count) == $0.count
    }
    if isPlain {
      bytes.append(0x22)
      bytes.append(contentsOf: value)
      bytes.append(0x22)
    } else if value.withUnsafeBytes({ UTF8Scan.isValid($0) }) {
      string(value)
    } else {
      raw("{\"b64\":\"")
      Base64.append(value, to: &bytes)
      raw("\"}")
    }
  }

  /// The same for a value of a request. Escapes and Base64 take longer than the tail.
  mutating func value(_ name: StaticString, _ value: [UInt8]) {
    let isForTail =
      value.count > 64
      && value.withUnsafeBytes { UTF8Scan.plainEnd($0, from: 0, to: 64) < 64 }
    if isForTail { tail(name, value) } else { content(name, value) }
  }

  /// Writes bytes into the tail, and their position into the document.
  mutating func tail(_ name: StaticString, _ value: [UInt8]) {
    self.name(name)
    raw("{\"tail\":[")
    digits(UInt64(tailCount))
    bytes.append(0x2C)
    digits(UInt64(value.count))
    raw("]}")
    tailParts.append(value)
    tailCount += value.count
  }

  private mutating func digits(_ value: UInt64) {
    bytes.append(addingCapacity: 20) { $0.append(decimal: value) }
  }

  /// Writes a string of valid UTF-8 with the necessary escapes.
  private mutating func string(_ value: [UInt8]) {
    bytes.append(0x22)
    for byte in value {
      switch byte {
      case 0x22, 0x5C:
        bytes.append(0x5C)
        bytes.append(byte)
      case 0x0A: raw("\\n")
      case 0x0D: raw("\\r")
      case 0x09: raw("\\t")
      case 0..<0x20:
        raw(byte < 0x10 ? "\\u000" : "\\u001")
        let digit = byte & 15
        bytes.append(digit < 10 ? 0x30 + digit : 0x57 + digit)
      default: bytes.append(byte)
      }
    }
    bytes.append(0x22)
  }

  /// Ends the document and the frame; `writeTail` appends other content of the tail.
  mutating func finish(
    into buffer: inout [UInt8], writeTail: (inout [UInt8]) -> Void = { _ in }
  ) {
    bytes.append(0x7D)
    let jsonEnd = bytes.count
    if tailCount > 1 << 20 { bytes.reserveToFill(bytes.count + tailCount + (64 << 10)) }
    for part in tailParts { bytes.append(contentsOf: part) }
    writeTail(&bytes)
    FrameHeader.complete(&bytes, frameAt: start, jsonEnd: jsonEnd)
    swap(&bytes, &buffer)
  }

  /// Ends a frame with one part in its tail, without writing that part.
  mutating func finishHead(into buffer: inout [UInt8]) {
    invariant(tailParts.count == 1, "a frame with \(tailParts.count) parts in its tail")
    bytes.append(0x7D)
    FrameHeader.complete(&bytes, frameAt: start, jsonEnd: bytes.count, rest: tailParts.first)
    swap(&bytes, &buffer)
  }
}
