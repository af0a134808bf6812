/// Reads the lines of a head after the first one, or those of trailers, up to the empty line.
struct FieldReader: Sendable {
  /// What servers may send though they must not: folded lines, blanks before a colon, and control
  /// characters. In requests they are how one is smuggled past a proxy (RFC 9112, section 5).
  private let isLenient: Bool
  private let isTrailer: Bool
  private let limits: HTTPLimits
  private var bytesLeft: Int
  /// Their places count from the start of the head.
  private var lines: [HTTPFields.Line] = []
  private var known = KnownFields()

  init(limits: HTTPLimits, isLenient: Bool, isTrailer: Bool = false) {
    self.isLenient = isLenient
    self.isTrailer = isTrailer
    self.limits = limits
    bytesLeft = limits.fieldBytesMax
  }

  /// The reader for the trailers of the same message.
  var forTrailers: FieldReader {
    FieldReader(limits: limits, isLenient: isLenient, isTrailer: true)
  }

  /// All fields, or `nil` until the empty line has come. They contain the head from its first line
  /// on.
  mutating func next(_ input: inout InputBuffer) throws(HTTPError) -> HTTPFields? {
    while !input.isAtNewLine || !readRegularLines(&input) {
      let line = try input.line(
        bytesMax: max(0, bytesLeft - 2), isStrict: isTrailer,
        orThrow: tooLarge("\(limits.fieldBytesMax) bytes"))
      guard let line else { return nil }
      if line.isEmpty { break }
      bytesLeft -= line.count + 2
      try read(line, of: &input)
    }
    if isTrailer, lines.isEmpty {
      input.drop()
      return HTTPFields()
    }
    let fields = HTTPFields(head: input.endHead(), lines: lines, known: known)
    lines = []
    return fields
  }

  /// Reads lines as nearly all are: complete, valid and within the limits. The next other one is
  /// left to ``read(_:of:)``, which knows what is wrong with it.
  ///
  /// - Returns: whether the empty line has come.
  private mutating func readRegularLines(_ input: inout InputBuffer) -> Bool {
    if lines.isEmpty { lines.reserveCapacity(12) }
    let (start, offset) = (input.start, input.offset)
    let (end, isComplete) = input.bytes.withUnsafeBufferPointer { bytes in
      // Locals stay in registers, and no place in an array can overflow.
      var place = offset
      var left = bytesLeft
      defer { bytesLeft = left }
      while place &+ 1 < bytes.count {
        if bytes[place] == 0x0D, bytes[place &+ 1] == 0x0A { return (place &+ 2, true) }
        let colon = bytes.nameEnd(from: place)
        guard colon > place, colon < bytes.count, bytes[colon] == 0x3A else { break }
        let end = bytes.valueEnd(from: colon &+ 1)
        let count = end &- place &+ 2
        guard end &+ 1 < bytes.count, bytes[end] == 0x0D, bytes[end &+ 1] == 0x0A, count <= left,
          lines.count < limits.fieldsMax
        else { break }
        left &-= count
        let isAsSent =
          end > colon &+ 2 && bytes[colon &+ 1] == 0x20 && !bytes[colon &+ 2].isBlank
          && !bytes[end &- 1].isBlank
        let value = isAsSent ? colon &+ 2..<end : bytes.trimmed(colon &+ 1..<end)
        let field = KnownField(UnsafeBufferPointer(rebasing: bytes[place..<colon]))
        known.formUnion(KnownFields(field))
        lines.append(
          HTTPFields.Line(
            name: place &- start..<colon &- start,
            value: value.lowerBound &- start..<value.upperBound &- start, field: field,
            isAsSent: isAsSent))
        place = end &+ 2
      }
      return (place, false)
    }
    input.read(to: end)
    return isComplete
  }

  /// Reads any line.
  private mutating func read(
    _ line: Range<Int>, of input: inout InputBuffer
  ) throws(HTTPError) {
    if input.bytes[line.lowerBound].isBlank {
      guard isLenient, !lines.isEmpty else {
        throw .badRequest("badField", "a header line begins with a blank")
      }
      return extendLast(by: try value(line, of: input.bytes), of: &input)
    }
    var colon = line.lowerBound
    while colon < line.upperBound, input.bytes[colon].isOfToken { colon += 1 }
    let name = line.lowerBound..<colon
    while isLenient, colon < line.upperBound, input.bytes[colon].isBlank { colon += 1 }
    guard !name.isEmpty, colon < line.upperBound, input.bytes[colon] == UInt8(ascii: ":") else {
      throw .badRequest("badField", "a header line has no colon right after a valid name")
    }
    guard lines.count < limits.fieldsMax else {
      var error = tooLarge("\(limits.fieldsMax)")
      error.hasTooManyFields = true
      throw error
    }
    let value = try value(colon + 1..<line.upperBound, of: input.bytes)
    let field = input.bytes[name].withUnsafeBufferPointer { KnownField($0) }
    known.formUnion(KnownFields(field))
    let start = input.start
    lines.append(
      HTTPFields.Line(
        name: name.lowerBound - start..<name.upperBound - start,
        value: value.lowerBound - start..<value.upperBound - start, field: field, isAsSent: false))
  }

  /// Adds what a folded line has to the value before it, after a blank. There is room for it, since
  /// a line end and a blank stand between them.
  private mutating func extendLast(by value: Range<Int>, of input: inout InputBuffer) {
    guard let last = lines.indices.last, !value.isEmpty else { return }
    let old = lines[last].value
    let end = input.join(input.start + old.upperBound, with: value, byBlank: !old.isEmpty)
    lines[last].value = old.lowerBound..<end - input.start
    lines[last].isAsSent = false
  }

  private func value(_ range: Range<Int>, of bytes: [UInt8]) throws(HTTPError) -> Range<Int> {
    guard
      bytes.allSatisfy(in: range, { $0.isOfValue })
        || isLenient && bytes.allSatisfy(in: range, { $0.isOfResponse })
    else {
      throw .badRequest("badField", "the value of a header field has a control character")
    }
    return bytes.trimmed(range)
  }

  private func tooLarge(_ limit: String) -> HTTPError {
    HTTPError(
      status: 431, code: "fieldsTooLarge", message: "the header fields exceed the limit of \(limit)"
    )
  }
}
