import KVBasics

/// The members of one JSON object, located but not parsed. Unknown fields are skipped, so that
/// newer versions can add some; duplicate fields are refused.
package struct JSONObject {
  private struct Member {
    var nameStart: Int
    var nameEnd: Int
    var value: JSONValue
  }

  private let frame: FrameBytes
  private let members: [Member]

  /// Reads the document itself; only white space may follow it.
  package init(document frame: FrameBytes) throws(JSONError) {
    var scanner = frame.scanner(from: frame.json.lowerBound, to: frame.json.upperBound)
    try self.init(frame, &scanner, depth: 0)
    scanner.skipSpace()
    guard scanner.offset == scanner.end else { throw scanner.bad("more after the document") }
  }

  /// Reads a separate document, such as a line of a file. `body` must not keep the object, which
  /// points into `bytes`.
  package static func read<Result>(
    _ bytes: UnsafeRawBufferPointer, _ body: (JSONObject) throws(JSONError) -> Result
  ) throws(JSONError) -> Result {
    try body(JSONObject(document: FrameBytes(bytes, json: 0..<bytes.count, tail: 0..<0)))
  }

  /// Reads a value that is an object; `depth` is the number of containers around it.
  fileprivate init(_ value: JSONValue, in frame: FrameBytes, depth: Int) throws(JSONError) {
    var scanner = frame.scanner(from: value.start, to: value.end)
    try self.init(frame, &scanner, depth: depth)
  }

  private init(_ frame: FrameBytes, _ scanner: inout JSONScanner, depth: Int) throws(JSONError) {
    self.frame = frame
    scanner.skipSpace()
    guard scanner.next == 0x7B else { throw scanner.bad("no object begins") }
    scanner.offset += 1
    var members: [Member] = []
    members.reserveCapacity(10)
    scanner.skipSpace()
    if scanner.next == 0x7D {
      scanner.offset += 1
    } else {
      repeat {
        let name = try scanner.memberName()
        // Otherwise one name could have two spellings.
        if name.isEscaped { throw scanner.bad("an escape in a field name") }
        guard members.count < JSONScanner.membersMax else {
          throw scanner.bad("more than \(JSONScanner.membersMax) fields")
        }
        for member in members
        where member.nameEnd - member.nameStart == name.end - name.start
          && frame.areEqual(member.nameStart, name.start, count: name.end - name.start)
        {
          throw scanner.bad("a duplicate field")
        }
        let value = try scanner.value(depth: depth + 1)
        members.append(Member(nameStart: name.start, nameEnd: name.end, value: value))
      } while try scanner.continues(closing: 0x7D)
    }
    self.members = members
  }

  /// `nil` if the field does not exist or is null.
  fileprivate func find(_ name: StaticString) -> JSONValue? {
    for member in members
    where frame.matches(name, start: member.nameStart, end: member.nameEnd) {
      return member.value.kind == .null ? nil : member.value
    }
    return nil
  }

  private func require(_ name: StaticString) throws(JSONError) -> JSONValue {
    guard let value = find(name) else { throw .missingField(name.description) }
    return value
  }

  /// Whether the field exists and is not null.
  package func has(_ name: StaticString) -> Bool { find(name) != nil }

  /// Whether the field exists, even if it is null.
  package func names(_ name: StaticString) -> Bool {
    members.contains { frame.matches(name, start: $0.nameStart, end: $0.nameEnd) }
  }

  package var fieldNames: [String] {
    members.map { String(decoding: frame.copy($0.nameStart..<$0.nameEnd), as: UTF8.self) }
  }

  /// A string, `{"b64":…}`, or a number with the digits that people wrote.
  package func argument(_ name: StaticString) throws(JSONError) -> [UInt8] {
    let value = try require(name)
    return value.isNumber ? frame.copy(value.start..<value.end) : try content(name)
  }

  /// The fields with other names, in order. Strings are unescaped, other values are as written, and
  /// null is `nil`.
  package func fields(except known: [StaticString]) -> [(name: String, value: String?)] {
    members.filter { member in
      !known.contains { frame.matches($0, start: member.nameStart, end: member.nameEnd) }
    }.map { member in
      let name = String(decoding: frame.copy(member.nameStart..<member.nameEnd), as: UTF8.self)
      let value = member.value
      if value.kind == .null { return (name, nil) }
      let isString = value.kind == .string
      let bytes = isString ? frame.stringBytes(value) : frame.copy(value.start..<value.end)
      return (name, String(decoding: bytes, as: UTF8.self))
    }
  }

  /// An integer of at most `max`.
  package func whole(_ name: StaticString, max: UInt64) throws(JSONError) -> UInt64 {
    let value = try require(name)
    guard value.kind == .integer else {
      throw .badField(name.description, problem: "is not a whole number")
    }
    guard let number = frame.decimal(value.start..<value.end), number <= max else {
      throw .badField(name.description, problem: "exceeds its limit of \(max)")
    }
    return number
  }

  package func int(_ name: StaticString, max: Int = Int.max) throws(JSONError) -> Int {
    Int(try whole(name, max: UInt64(max)))
  }

  /// A 64-bit number, which is written as a string.
  package func wide(_ name: StaticString, max: UInt64 = .max) throws(JSONError) -> UInt64 {
    let value = try require(name)
    guard value.kind == .string, let number = frame.decimal(value.start..<value.end) else {
      throw .badField(name.description, problem: "is not a 64-bit number in a string")
    }
    guard number <= max else {
      throw .badField(name.description, problem: "exceeds its limit of \(max)")
    }
    return number
  }

  /// A number that counts something. Refuses the upper half of the range, which is never reached,
  /// so that the next number never overflows.
  package func counter(_ name: StaticString) throws(JSONError) -> UInt64 {
    try wide(name, max: UInt64(Int64.max))
  }

  /// A Boolean value.
  package func flag(_ name: StaticString) throws(JSONError) -> Bool {
    switch try require(name).kind {
    case .yes: true
    case .no: false
    default: throw .badField(name.description, problem: "is neither true nor false")
    }
  }

  /// A string.
  package func text(_ name: StaticString) throws(JSONError) -> String {
    let value = try require(name)
    guard value.kind == .string else {
      throw .badField(name.description, problem: "is not a string")
    }
    return String(decoding: frame.stringBytes(value), as: UTF8.self)
  }

  package func optionalText(_ name: StaticString) throws(JSONError) -> String? {
    has(name) ? try text(name) : nil
  }

  /// A word that is compared with known ones; see ``Word``.
  package func word(_ name: StaticString) throws(JSONError) -> Word {
    let value = try require(name)
    guard value.kind == .string, !value.isEscaped else {
      throw .badField(name.description, problem: "is not a plain string")
    }
    return Word(frame: frame, start: value.start, end: value.end)
  }

  package func identity<Identity: RandomIdentity>(
    _ name: StaticString
  ) throws(JSONError) -> Identity {
    let value = try require(name)
    guard let identity: Identity = frame.identity(value) else {
      throw .badField(name.description, problem: "is not an id of 16 hexadecimal digits")
    }
    return identity
  }

  /// Reads the result of ``FrameWriter/pair(_:_:hexadecimal:)``.
  package func pair(_ name: StaticString) throws(JSONError) -> (UInt64, UInt64) {
    let value = try require(name)
    guard value.kind == .string, value.end - value.start > 17,
      frame.byte(value.end - 17) == 0x2D,
      let first = frame.decimal(value.start..<value.end - 17), first <= UInt64(Int64.max),
      let second = frame.hexadecimal(value.end - 16..<value.end)
    else {
      throw .badField(
        name.description,
        problem: "is not a pair of a number and a hexadecimal number, such as 12-ab")
    }
    return (first, second)
  }

  /// A key or value: a string, `{"b64":…}` or `{"tail":[offset,length]}`.
  package func content(_ name: StaticString) throws(JSONError) -> [UInt8] {
    let value = try require(name)
    if value.kind == .string { return frame.stringBytes(value) }
    guard value.kind == .object else {
      throw .badField(name.description, problem: "is neither a string nor an object")
    }
    let object = try JSONObject(value, in: frame, depth: 1)
    if let tail = object.find("tail"), tail.kind == .array {
      return try object.tailBytes(tail)
    }
    guard let base64 = object.find("b64"), base64.kind == .string,
      let bytes = Base64.decode(frame.stringBytes(base64))
    else {
      throw .badField(
        name.description,
        problem: "contains neither valid base64 nor a position in the tail")
    }
    return bytes
  }

  private func tailBytes(_ range: JSONValue) throws(JSONError) -> [UInt8] {
    var list = JSONList(range, in: frame, depth: 2)
    guard let offset = try list.integer(), let count = try list.integer(),
      try list.next() == nil,
      offset <= frame.tail.count, count <= frame.tail.count - offset
    else { throw .badTail(problem: "is shorter than the document says") }
    let start = frame.tail.lowerBound + offset
    return frame.copy(start..<start + count)
  }

  package func object(_ name: StaticString) throws(JSONError) -> JSONObject {
    let value = try require(name)
    guard value.kind == .object else {
      throw .badField(name.description, problem: "is not an object")
    }
    return try JSONObject(value, in: frame, depth: 1)
  }

  package func list(_ name: StaticString) throws(JSONError) -> JSONList {
    let value = try require(name)
    guard value.kind == .array else { throw .badField(name.description, problem: "is not a list") }
    return JSONList(value, in: frame, depth: 1)
  }

  /// A list of strings.
  package func texts(_ name: StaticString) throws(JSONError) -> [String] {
    var list = try list(name)
    var texts: [String] = []
    while let text = try list.text() { texts.append(text) }
    return texts
  }

  package func identities<Identity: RandomIdentity>(_ name: StaticString) throws(JSONError)
    -> [Identity]
  {
    var list = try list(name)
    var identities: [Identity] = []
    while let value = try list.next() {
      guard let identity: Identity = frame.identity(value) else {
        throw .badField(name.description, problem: "has an id that is not 16 hexadecimal digits")
      }
      if let last = identities.last, last >= identity {
        throw .badField(name.description, problem: "is not in ascending order")
      }
      identities.append(identity)
    }
    return identities
  }
}

/// Iterates over the elements of one JSON array.
package struct JSONList {
  private let frame: FrameBytes
  private var scanner: JSONScanner
  private let depth: Int
  private var isDone: Bool

  fileprivate init(_ value: JSONValue, in frame: FrameBytes, depth: Int) {
    self.frame = frame
    self.depth = depth
    // The content between the brackets, which was already checked.
    scanner = frame.scanner(from: value.start + 1, to: value.end - 1)
    scanner.skipSpace()
    isDone = scanner.offset == scanner.end
  }

  mutating func next() throws(JSONError) -> JSONValue? {
    guard !isDone else { return nil }
    let value = try scanner.value(depth: depth)
    scanner.skipSpace()
    if scanner.next == 0x2C { scanner.offset += 1 } else { isDone = true }
    return value
  }

  /// The next element, which must be an object; `nil` at the end.
  package mutating func object() throws(JSONError) -> JSONObject? {
    guard let value = try next() else { return nil }
    guard value.kind == .object else { throw scanner.bad("an element that is not an object") }
    return try JSONObject(value, in: frame, depth: depth)
  }

  /// The next element, which must be a list; `nil` at the end.
  package mutating func list() throws(JSONError) -> JSONList? {
    guard let value = try next() else { return nil }
    guard value.kind == .array else { throw scanner.bad("an element that is not a list") }
    return JSONList(value, in: frame, depth: depth + 1)
  }

  package mutating func integer() throws(JSONError) -> Int? {
    guard let value = try next() else { return nil }
    guard value.kind == .integer, let number = frame.decimal(value.start..<value.end),
      let int = Int(exactly: number)
    else { throw scanner.bad("an element that is not a whole number") }
    return int
  }

  /// The next element, a string or `{"b64":…}`; `nil` at the end.
  package mutating func content() throws(JSONError) -> [UInt8]? {
    guard let value = try next() else { return nil }
    return try content(value)
  }

  /// Likewise, or a number with the digits that people wrote.
  package mutating func argument() throws(JSONError) -> [UInt8]? {
    guard let value = try next() else { return nil }
    return value.isNumber ? frame.copy(value.start..<value.end) : try content(value)
  }

  private func content(_ value: JSONValue) throws(JSONError) -> [UInt8] {
    if value.kind == .string { return frame.stringBytes(value) }
    guard value.kind == .object,
      let base64 = try JSONObject(value, in: frame, depth: depth).find("b64"),
      base64.kind == .string, let bytes = Base64.decode(frame.stringBytes(base64))
    else { throw scanner.bad("an element that is neither a string nor valid base64") }
    return bytes
  }

  mutating func text() throws(JSONError) -> String? {
    guard let value = try next() else { return nil }
    guard value.kind == .string else { throw scanner.bad("an element that is not a string") }
    return String(decoding: frame.stringBytes(value), as: UTF8.self)
  }
}

/// A word in a frame, which is compared with the known words of the protocol.
package struct Word: CustomStringConvertible {
  fileprivate let frame: FrameBytes
  fileprivate let start: Int
  fileprivate let end: Int

  @inline(__always)
  package static func ~= (pattern: StaticString, word: Word) -> Bool {
    word.frame.matches(pattern, start: word.start, end: word.end)
  }

  /// The beginning of the word, which may be as long as the frame.
  package var description: String {
    String(decoding: frame.copy(start..<min(end, start + 64)), as: UTF8.self)
  }
}
