/// What a ``ProtobufMessage`` passes its fields to. It is one type with three modes, because a
/// protocol with three types would compile each message three times.
package struct FieldCoder {
  enum Mode {
    case write, read, describe
  }

  /// The deepest nesting of messages, which limits the recursion.
  package static let depthMax: Int = 40

  private let mode: Mode
  private(set) var output: ProtobufWriter = ProtobufWriter()
  private(set) var descriptions: [FieldDescription] = []

  var input: ProtobufReader = ProtobufReader([])
  var partsLeft: Int = .max
  private(set) var error: EtcdError?
  /// The field that is being read. Its number is 0 once it is taken.
  private var found: (number: Int, value: ProtobufReader.Value) = (0, .fixed)
  private var depth: Int = 0

  init(_ mode: Mode) { self.mode = mode }

  /// Reads the rest of the input into a message.
  mutating func read(_ message: inout some ProtobufMessage) {
    do {
      while self.error == nil, let field = try input.next() {
        found = field
        message.code(&self)
      }
    } catch {
      self.error = error
    }
    found.number = 0
  }

  // The kinds of fields. Defaults are not written.

  @inline(__always)
  private func skips(_ number: Int) -> Bool { mode == .read && found.number != number }

  @inline(__always)
  package mutating func signed(_ number: Int, _ name: StaticString, _ value: inout Int64) {
    if skips(number) { return }
    value = Int64(bitPattern: varint(number, name, .signed, UInt64(bitPattern: value)))
  }

  @inline(__always)
  package mutating func unsigned(_ number: Int, _ name: StaticString, _ value: inout UInt64) {
    if !skips(number) { value = varint(number, name, .unsigned, value) }
  }

  @inline(__always)
  package mutating func flag(_ number: Int, _ name: StaticString, _ value: inout Bool) {
    if !skips(number) { value = varint(number, name, .flag, value ? 1 : 0) != 0 }
  }

  package mutating func choice<Choice: ProtobufChoice>(
    _ number: Int, _ name: StaticString, _ value: inout Choice
  ) {
    if skips(number) { return }
    let raw: UInt64 = varint(number, name, .choice(names: Choice.names), UInt64(value.rawValue))
    value = choose(raw, name) ?? value
  }

  package mutating func choices<Choice: ProtobufChoice>(
    _ number: Int, _ name: StaticString, _ values: inout [Choice]
  ) {
    if skips(number) { return }
    switch (mode, found.value) {
    case (.describe, _): describe(number, name, .choice(names: Choice.names), isRepeated: true)
    case (.write, _): for value in values { output.varint(number, UInt64(value.rawValue)) }
    case (.read, .delimited(let range)):
      var packed: ProtobufReader = ProtobufReader(input.bytes, in: range)
      while !packed.rest.isEmpty, let one: Choice = choose((try? packed.varint()) ?? .max, name) {
        values.append(one)
      }
    case (.read, _):
      if let one: Choice = choose(varint(number, name, .signed, 0), name) { values.append(one) }
    }
  }

  /// - Parameter kind: `bytes`, or `text` for UTF-8.
  @inline(never)
  package mutating func bytes(
    _ number: Int, _ name: StaticString, _ value: inout [UInt8],
    as kind: FieldDescription.Kind = .bytes
  ) {
    switch mode {
    case .describe: describe(number, name, kind)
    case .write: if !value.isEmpty { output.delimited(number, value) }
    case .read: if let range = takeDelimited(number, name) { value = Array(input.bytes[range]) }
    }
  }

  @inline(never)
  package mutating func list(
    _ number: Int, _ name: StaticString, _ values: inout [[UInt8]],
    as kind: FieldDescription.Kind = .bytes
  ) {
    switch mode {
    case .describe: describe(number, name, kind, isRepeated: true)
    case .write: for value in values { output.delimited(number, value) }
    case .read:
      if let range = takeDelimited(number, name) { values.append(Array(input.bytes[range])) }
    }
  }

  package mutating func message<Message: ProtobufMessage>(
    _ number: Int, _ name: StaticString, _ value: inout Message?
  ) {
    switch mode {
    case .describe: describe(number, name, .message(Message.self))
    case .write: if var copy = value { write(number, &copy) }
    case .read:
      guard let range = takeDelimited(number, name) else { return }
      // A field that occurs twice is merged.
      var message: Message = value.take() ?? Message()
      read(&message, in: range)
      value = message
    }
  }

  package mutating func messages<Message: ProtobufMessage>(
    _ number: Int, _ name: StaticString, _ values: inout [Message]
  ) {
    switch mode {
    case .describe: describe(number, name, .message(Message.self), isRepeated: true)
    case .write: for var copy in values { write(number, &copy) }
    case .read:
      guard let range = takeDelimited(number, name) else { return }
      var message: Message = Message()
      read(&message, in: range)
      values.append(message)
    }
  }

  // What they share.

  @inline(never)
  private mutating func describe(
    _ number: Int, _ name: StaticString, _ kind: FieldDescription.Kind, isRepeated: Bool = false
  ) {
    descriptions.append(
      FieldDescription(number: number, name: name.description, kind: kind, isRepeated: isRepeated))
  }

  /// - Returns: the value of the field afterwards.
  @inline(never)
  private mutating func varint(
    _ number: Int, _ name: StaticString, _ kind: FieldDescription.Kind, _ value: UInt64
  ) -> UInt64 {
    switch mode {
    case .describe: describe(number, name, kind)
    case .write: if value != 0 { output.varint(number, value) }
    case .read:
      if case .varint(let read) = found.value { return read }
      error = .malformed("the field \(name) is not a number")
    }
    return value
  }

  private mutating func choose<Choice: ProtobufChoice>(_ raw: UInt64, _ name: StaticString)
    -> Choice?
  {
    if let choice = Choice(rawValue: Int(clamping: raw)) { return choice }
    error = error ?? .malformed("the field \(name) has the unknown value \(raw)")
    return nil
  }

  /// `nil`: another field is being read.
  @inline(never)
  private mutating func takeDelimited(_ number: Int, _ name: StaticString) -> Range<Int>? {
    guard found.number == number else { return nil }
    if case .delimited(let range) = found.value { return range }
    error = .malformed("the field \(name) has no length")
    return nil
  }

  private mutating func write(_ number: Int, _ message: inout some ProtobufMessage) {
    let start: Int = output.begin(number)
    message.code(&self)
    output.end(start)
  }

  private mutating func read(_ message: inout some ProtobufMessage, in range: Range<Int>) {
    guard depth < Self.depthMax, partsLeft > 0 else {
      error = .tooManyOperations
      return
    }
    let rest: Range<Int> = input.rest
    (input.rest, depth, partsLeft) = (range, depth + 1, partsLeft - 1)
    read(&message)
    (input.rest, depth) = (rest, depth - 1)
  }
}
