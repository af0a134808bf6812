import KVBasics

/// What a key must be like for a transaction to be carried out.
package struct KeyCondition: Hashable, Sendable {
  package enum State: Hashable, Sendable {
    case absent
    /// The key has not changed since it had this revision.
    case revision(UInt64)
    /// The key contains exactly this string.
    case value([UInt8])
    /// The key stands for one in a namespace of etcd's API, which exists since this revision.
    case namespaceKey(created: Int64)
  }

  package let key: [UInt8]
  package let state: State

  package init(key: [UInt8], _ state: State) {
    self.key = key
    self.state = state
  }

  /// - Parameter revision: `nil`: the key does not exist.
  package init(key: [UInt8], revision: UInt64?) {
    self.init(key: key, revision.map { .revision($0) } ?? .absent)
  }
}

extension [KeyCondition] {
  /// The feature level that a group needs to check them.
  package var level: FeatureLevel {
    contains { if case .namespaceKey = $0.state { true } else { false } } ? .namespaces : .zero
  }
}

/// A native client's request to carry out commands in one step if all conditions hold. Either all
/// of them are carried out, or nothing is changed.
package struct TransactRequest: Hashable, Sendable {
  package var conditions: [KeyCondition]
  /// Redis commands on keys, each with its name and arguments.
  package var commands: [[[UInt8]]]
  /// Whether the answer is the version of the first command's key instead of the revision.
  package var answersVersion: Bool

  /// The first bytes of the request between programs. Then come its number in a session, the shard
  /// of the session, and the request itself.
  package static let head: [UInt8] = [1, 5]

  package static let commandsMax = 16_384
  package static let conditionsMax = 1_024

  package init(
    conditions: [KeyCondition] = [], commands: [[[UInt8]]], answersVersion: Bool = false
  ) {
    self.conditions = conditions
    self.commands = commands
    self.answersVersion = answersVersion
  }

  /// The size of its arguments and conditions.
  package var size: RequestSize {
    var size = RequestSize(conditions)
    for command in commands { for argument in command { size.add(value: argument.count) } }
    return size
  }
}

extension Limits {
  /// What is wrong with a key of this length; `nil`: nothing.
  package static func problem(keyBytes count: Int) -> String? {
    count > keyBytesMax ? "a key of \(count) bytes: the limit is \(keyBytesMax)" : nil
  }
}

/// What a key contained when a condition was checked.
package struct FoundKey: Hashable, Sendable {
  package let key: [UInt8]
  /// `nil`: the key does not exist, or contains something else than a string.
  package let value: [UInt8]?
  /// 0: the key does not exist.
  package let version: UInt64
  package let revision: UInt64

  package init(key: [UInt8], value: [UInt8]?, version: UInt64, revision: UInt64) {
    self.key = key
    self.value = value
    self.version = version
    self.revision = revision
  }
}

package enum TransactAnswer: Hashable, Sendable {
  /// All commands were carried out, now or by an earlier copy of the request. The number is the
  /// revision of the last change, or what ``TransactRequest/answersVersion`` requests.
  case applied(UInt64)
  /// A condition does not hold, and nothing was changed. These are the keys of all conditions.
  case refused([FoundKey])
  /// A command failed with this error, so that nothing was changed.
  case failed([UInt8])
}

/// The request for what several keys contain at one moment.
package struct ValuesRequest: Hashable, Sendable {
  package let keys: [[UInt8]]

  package static let keysMax = TransactRequest.commandsMax
  /// The most bytes of all keys together.
  package static let keysBytesMax = 4 << 20
  /// The first bytes of the request between programs. Then come the keys.
  package static let head: [UInt8] = [1, 6]

  package init(keys: [[UInt8]]) { self.keys = keys }

  /// Which limit the request exceeds; `nil`: none.
  package var problem: String? {
    if keys.count > Self.keysMax {
      return "a request for \(keys.count) keys: the limit is \(Self.keysMax)"
    }
    let bytes = keys.reduce(0) { $0 + $1.count }
    if bytes > Self.keysBytesMax {
      return "a request for keys of \(bytes) bytes: the limit is \(Self.keysBytesMax)"
    }
    return Limits.problem(keyBytes: keys.map(\.count).max() ?? 0)
  }
}

/// The first byte of those results between programs that native clients read, too.
package enum ResultKind {
  /// The receiver does not serve all of the shards. Nothing follows.
  package static let elsewhere: UInt8 = 9
  package static let transact: UInt8 = 14
  package static let values: UInt8 = 15
}

// The form in bytes. The numbers of kinds never change.

extension ValuesRequest {
  package func encoded() -> [UInt8] {
    var writer = ByteWriter()
    writer.raw(Self.head)
    writer.arguments(keys)
    return writer.bytes
  }

  /// The answer, in the order of the keys. Throws for any other result.
  package static func answer(_ bytes: [UInt8]) throws(ByteError) -> [FoundKey] {
    var reader = try ByteReader(bytes, result: ResultKind.values)
    let found = try reader.foundKeys()
    try reader.finish("result")
    return found
  }
}

extension TransactAnswer {
  package func encoded() -> [UInt8] {
    var writer = ByteWriter()
    writer.u8(ResultKind.transact)
    writer.transactAnswer(self)
    return writer.bytes
  }

  /// Throws for any other result.
  package init(encoded bytes: [UInt8]) throws(ByteError) {
    var reader = try ByteReader(bytes, result: ResultKind.transact)
    self = try reader.transactAnswer()
    try reader.finish("result")
  }
}

extension ByteReader {
  /// Begins after the kind of the result.
  fileprivate init(_ bytes: [UInt8], result kind: UInt8) throws(ByteError) {
    self.init(bytes)
    guard try u8("kind of result") == kind else {
      throw .malformed(field: "kind of result", offset: offset)
    }
  }
}

extension ByteWriter {
  /// Writes a command: its name and arguments.
  package mutating func arguments(_ arguments: [[UInt8]]) {
    varint(arguments.count)
    for argument in arguments { blob(argument) }
  }

  package mutating func conditions(_ conditions: [KeyCondition]) {
    varint(conditions.count)
    for condition in conditions {
      blob(condition.key)
      switch condition.state {
      case .absent: u8(0)
      case .revision(let revision):
        u8(1)
        varint(revision)
      case .value(let value):
        u8(2)
        blob(value)
      case .namespaceKey(let created):
        u8(3)
        varint(UInt64(bitPattern: created))
      }
    }
  }

  package mutating func transactRequest(_ request: TransactRequest) {
    u8(request.answersVersion ? 1 : 0)
    conditions(request.conditions)
    varint(request.commands.count)
    for command in request.commands { arguments(command) }
  }

  package mutating func transactAnswer(_ answer: TransactAnswer) {
    switch answer {
    case .applied(let number):
      u8(1)
      varint(number)
    case .refused(let found):
      u8(2)
      foundKeys(found)
    case .failed(let text):
      u8(3)
      blob(text)
    }
  }

  package mutating func foundKeys(_ found: [FoundKey]) {
    varint(found.count)
    for key in found {
      blob(key.key)
      varint(key.version)
      varint(key.revision)
      u8(key.value == nil ? 0 : 1)
      if let value = key.value { blob(value) }
    }
  }
}

extension ByteReader {
  package mutating func arguments() throws(ByteError) -> [[UInt8]] {
    let count = try count("number of arguments", limit: remaining)
    var arguments: [[UInt8]] = []
    for _ in 0..<count { arguments.append(try blob("argument")) }
    return arguments
  }

  package mutating func conditions() throws(ByteError) -> [KeyCondition] {
    let count = try count("number of conditions", limit: remaining)
    var conditions: [KeyCondition] = []
    for _ in 0..<count {
      let key = try blob("key of a condition")
      let state: KeyCondition.State
      switch try u8("kind of condition") {
      case 0: state = .absent
      case 1: state = .revision(try varint("revision"))
      case 2: state = .value(try blob("value of a condition"))
      case 3: state = .namespaceKey(created: Int64(bitPattern: try varint("revision")))
      default: throw .malformed(field: "kind of condition", offset: offset)
      }
      conditions.append(KeyCondition(key: key, state))
    }
    return conditions
  }

  package mutating func transactRequest() throws(ByteError) -> TransactRequest {
    let flags = try u8("kind of answer")
    guard flags < 2 else { throw .malformed(field: "kind of answer", offset: offset) }
    let conditions = try conditions()
    let count = try count("number of commands", limit: remaining)
    var commands: [[[UInt8]]] = []
    for _ in 0..<count { commands.append(try arguments()) }
    return TransactRequest(conditions: conditions, commands: commands, answersVersion: flags == 1)
  }

  package mutating func transactAnswer() throws(ByteError) -> TransactAnswer {
    switch try u8("answer") {
    case 1: return .applied(try varint("revision"))
    case 2: return .refused(try foundKeys())
    case 3: return .failed(try blob("error"))
    default: throw .malformed(field: "answer", offset: offset)
    }
  }

  package mutating func foundKeys() throws(ByteError) -> [FoundKey] {
    var found: [FoundKey] = []
    for _ in 0..<(try count("number of keys", limit: remaining)) {
      let key = try blob("key")
      let (version, revision) = (try varint("version"), try varint("revision"))
      let value = try u8("presence of a value") == 1 ? try blob("value") : nil
      found.append(FoundKey(key: key, value: value, version: version, revision: revision))
    }
    return found
  }
}
