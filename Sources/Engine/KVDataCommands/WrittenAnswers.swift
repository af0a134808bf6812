import KVKeyspace
import KVRESP
import KVRedisCommands
import KVShardMap

/// Answers to commands that only read, written for the client where the values are read, without an
/// object for each of them.
package struct WrittenAnswers {
  fileprivate var writer: ReplyWriter
  /// Whether the present command has written its answer.
  fileprivate var isWritten = false
  /// For each key of all commands the size of its value, if that is in the answer; otherwise 0.
  package fileprivate(set) var sizes = ValueSizes()
  fileprivate var keyCount = 0

  /// - Parameter room: so many bytes are reserved for the answers.
  package init(_ version: RESPVersion, commands: Int, room: Int) {
    writer = ReplyWriter(version: version)
    writer.bytes.reserveCapacity(room)
    if commands > 1 { sizes.reserve(commands) }
  }

  package var bytes: [UInt8] { writer.bytes }

  /// Ends the answer to a command with so many keys.
  /// - Returns: `false` if it is an error.
  package mutating func end(_ reply: RESPReply, keys: Int) -> Bool {
    if !isWritten {
      if reply.isError { return false }
      writer.write(reply)
    }
    isWritten = false
    keyCount += keys
    while sizes.count < keyCount { sizes.append(0) }
    return true
  }

  fileprivate mutating func add(_ value: UnsafeRawBufferPointer) {
    writer.bulk(value)
    sizes.append(value.count)
  }
}

/// The sizes of the values of keys in bytes. A single one needs no allocation.
package struct ValueSizes {
  private var first = 0
  private var others: [Int] = []
  package private(set) var count = 0

  package init() {}

  package subscript(place: Int) -> Int { place == 0 ? first : others[place - 1] }

  @inline(__always)
  package mutating func append(_ size: Int) {
    if count == 0 { first = size } else { others.append(size) }
    count += 1
  }

  fileprivate mutating func reserve(_ count: Int) { others.reserveCapacity(count) }
}

extension CommandCall {
  /// Answers with a string.
  mutating func answer(withValueOf key: Int) throws(CommandError) -> RESPReply {
    let room = replyBytesMax - MachineLimits.replyUpkeepBytes
    if let answers {
      let fits = try readString(key) { value in
        if value.count <= room { answers.pointee.add(value) }
        return value.count <= room
      }
      answers.pointee.isWritten = fits == true
      isFound = fits != nil
      return fits == false ? refuseReply() : .null
    }
    if wantsLongAnswer { return try length(key) > 0 ? answer(inParts: [text(of: key)]) : .null }
    let value = try readString(key) { $0.count <= room ? RESPReply.bulk(Array($0)) : nil }
    isFound = value != nil
    guard let value else { return .null }
    return value ?? refuseReply()
  }

  /// Answers with the strings that some keys contain.
  mutating func answer(withValuesOf keys: KeyPlaces) -> RESPReply {
    // The only reply that can be far longer than all stored data, because a key may be named often.
    let bytes = keys.reduce(MachineLimits.replyUpkeepBytes) { sum, key in
      sum + MachineLimits.replyUpkeepBytes + (read(key) { $0.value.count } ?? 0)
    }
    guard bytes <= replyBytesMax else { return refuseReply() }
    if wantsLongAnswer { return answer(inParts: keys.map { text(of: $0) }, isArray: true) }
    guard let answers else { return .array(keys.map { (try? bulk($0)) ?? .null }) }
    answers.pointee.writer.array(count: keys.count)
    for key in keys {
      let isFound = try? readString(key) { answers.pointee.add($0) } != nil
      if isFound != true {
        answers.pointee.writer.null()
        answers.pointee.sizes.append(0)
      }
    }
    answers.pointee.isWritten = true
    return .null
  }
}

/// A reply with many texts, which stops to grow when it becomes too long. It has no object for each
/// of them where the answer can be written at once.
package struct LongText {
  package enum Form {
    case array, set
    /// Each second text is the value of the one before.
    case map
  }

  private let answers: UnsafeMutablePointer<WrittenAnswers>?
  /// Where the answer begins.
  private let start: Int
  private var count = 0
  private var objects: BoundedReply

  init(_ call: CommandCall) {
    answers = call.answers
    start = answers?.pointee.writer.bytes.count ?? 0
    objects = BoundedReply(call)
  }

  /// Returns whether there is room for more.
  @discardableResult
  mutating func add(_ text: RunBytes) -> Bool {
    guard let answers else { return objects.add(text) }
    guard objects.take(bytes: text.count) else { return false }
    text.withUnsafeBytes { answers.pointee.writer.bulk($0) }
    count += 1
    return true
  }

  /// Adds the null for a missing text.
  mutating func addNull() -> Bool {
    guard let answers else { return objects.add(.null) }
    guard objects.take(bytes: 0) else { return false }
    answers.pointee.writer.null()
    count += 1
    return true
  }

  func finish(_ call: inout CommandCall, as form: Form = .array) -> RESPReply {
    if objects.isExcessive { return call.refuseReply() }
    guard let answers else {
      switch form {
      case .array: return .array(objects.parts)
      case .set: return .set(objects.parts)
      case .map: return .map(objects.pairs)
      }
    }
    var head = ReplyWriter(version: answers.pointee.writer.version)
    head.begin(form, count: form == .map ? count / 2 : count)
    answers.pointee.writer.bytes.insert(contentsOf: head.bytes, at: start)
    answers.pointee.isWritten = true
    return .null
  }
}

extension ReplyWriter {
  /// Writes what comes before the elements, or before the pairs of a map.
  mutating func begin(_ form: LongText.Form, count: Int) {
    switch form {
    case .array: array(count: count)
    case .set: set(count: count)
    case .map: map(count: count)
    }
  }
}
