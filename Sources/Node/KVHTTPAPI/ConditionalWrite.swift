import KVAdmin
import KVClerk
import KVHTTP
import KVRedisCommands
import KVShardMap
import KVStoreRequests
import KVWire

/// A change of a key on a condition that only its value and version show. The key is read, and then
/// changed by a transaction that requires the revision that was read. Groups of all feature levels
/// know this transaction; that of native clients needs a higher one.
struct ConditionalWrite: Sendable {
  private static let attemptsMax = 16

  private let key: [UInt8]
  private let shard: ShardID
  private let condition: TagCondition
  /// DEL, or SET with the value.
  private let command: [[UInt8]]
  /// When to give up, in monotonic nanoseconds.
  let deadline: UInt64
  private var attempts = 1
  /// The version that was read; 0: the key did not exist.
  private var version: UInt64 = 0

  init(
    _ key: [UInt8], in shard: ShardID, _ condition: TagCondition, command: [[UInt8]],
    deadline: UInt64
  ) {
    self.key = key
    self.shard = shard
    self.condition = condition
    self.command = command
    self.deadline = deadline
  }

  private var isDelete: Bool { command.count == 2 }

  enum Step {
    case operation(ClerkOperation)
    case response(Response)
  }

  var firstOperation: ClerkOperation { .get(key: key) }

  /// What follows the answer to an operation.
  mutating func next(after outcome: ClerkOutcome) throws(HTTPError) -> Step {
    switch outcome {
    case .reply(.value(let value, let version, let revision)):
      try condition.check(KeyRequest.tag(value, version))
      guard revision > 0 else {
        throw HTTPError(
          status: 501, code: "needsUpgrade",
          message: "the leader of the key's group runs an older version: nothing was done")
      }
      return change(version, KeyCondition(key: key, revision: revision))
    case .reply(.noKey):
      try condition.check(nil)
      if isDelete { throw KeyRequest.noKey }
      return change(0, KeyCondition(key: key, .absent))
    case .reply(.redis(let bytes)):
      switch try? StoreResult(encoded: bytes) {
      case .multiExec(.result(.applied))?:
        return .response(isDelete ? Response(204) : KeyRequest.written(version: version + 1))
      case .commands([.later])? where attempts >= Self.attemptsMax:
        throw .unavailable(
          "unavailable", "the key's group waits for memory or scripts: nothing was done")
      case .multiExec?, .elsewhere?, .commands([.later])?: return try again()
      default: throw KeyRequest.badAnswer
      }
    case .reply: throw KeyRequest.badAnswer
    case .failed(let error): throw KeyRequest.refusal(error)
    }
  }

  private mutating func change(_ version: UInt64, _ condition: KeyCondition) -> Step {
    self.version = version
    let transaction = Transaction(
      conditions: [condition], commands: [KeyedCommand(command)].compactMap(\.self))
    let request = StoreRequest.multiExec(transaction)
    return .operation(.redis(shard, work: request.encoded(), isWrite: true))
  }

  /// Nothing was changed, because another client has changed the key, or its shard is moving.
  private mutating func again() throws(HTTPError) -> Step {
    guard attempts < Self.attemptsMax else {
      throw .unavailable("keyChanges", "the key keeps changing: nothing was done")
    }
    attempts += 1
    return .operation(firstOperation)
  }
}

/// The entity tags that a change requires.
struct TagCondition: Hashable, Sendable {
  /// `If-Match`.
  var match: EntityTagList?
  /// `If-None-Match`.
  var noneMatch: EntityTagList?

  /// Throws 412 if a key with this tag must not be changed; `nil`: the key does not exist.
  func check(_ tag: EntityTag?) throws(HTTPError) {
    if let match, !(tag.map { match.matchesStrongly($0) } ?? false) {
      throw HTTPError(
        status: 412, code: "otherVersion",
        message: tag == nil
          ? "the key does not exist: nothing was changed"
          : "the value does not match If-Match: nothing was changed")
    }
    if let noneMatch, let tag, noneMatch.matchesWeakly(tag) {
      throw HTTPError(
        status: 412, code: "keyExists",
        message: "the value matches If-None-Match: nothing was changed")
    }
  }
}
