import KVBasics
import KVClerk
import KVLinks
import KVPorts
import KVRESP
import KVRedisCommands
import KVRedisPort
import KVServices
import KVShardCommands
import KVShardMap
import KVStoreRequests
import KVWire

/// Requests of this node's Redis clients that another node executes.
struct Forwarding: Sendable {
  enum Answer: Sendable {
    case result(StoreResult)
    case refused(ActionRefusal)
  }

  /// Requests up to this size are sent at once, so that the leader can choose among all that wait.
  private static let shortBytesMax = 1 << 10

  private var clients: [OperationID: Requester] = [:]
  /// The latest operation of each client.
  private var operations: [ConnectionID: OperationID] = [:]
  /// Reads that this follower answers itself, because the leader's answer would be too long.
  private var localReads: [Requester] = []
  /// Requests whose time is over. A node that hangs should not begin them when it wakes up.
  private(set) var expired: [(address: String, request: UInt64)] = []

  /// - Parameters:
  ///   - timeout: in nanoseconds. It is extended while a leader says that it has the request.
  ///   - longTimeout: how long a leader that cannot say so may take; 0: no longer.
  mutating func send(
    _ work: [UInt8], to shard: ShardID, isWrite: Bool, for client: Requester, _ clerk: inout Clerk,
    now: Moment, timeout: UInt64,
    longTimeout: UInt64
  ) {
    let operation = clerk.askGroup(
      .redis(shard, work: work, isWrite: isWrite), for: .forwarding, timeout: timeout,
      isExempt: work.count <= Self.shortBytesMax, now: now)
    if longTimeout > 0 { clerk.allowOlderNodes(operation, until: now.monotonic + longTimeout) }
    (clients[operation], operations[client.connection]) = (client, operation)
  }

  /// Takes the outcome of a request, and returns it with its client.
  mutating func answered(_ operation: OperationID, _ outcome: ClerkOutcome) -> (Requester, Answer)?
  {
    if case .failed(let error) = outcome, let address = error.endpoint,
      let request = error.openRequest
    {
      expired.append((address, request))
    }
    guard let client = clients.removeValue(forKey: operation) else { return nil }
    operations[client.connection] = nil
    return (client, Self.answer(outcome))
  }

  static func answer(_ outcome: ClerkOutcome) -> Answer {
    switch outcome {
    case .reply(.redis(let bytes)):
      return (try? StoreResult(encoded: bytes)).map { .result($0.withAdviceToUpgrade) }
        ?? .refused(.unknown)
    case .reply(let other): return .refused(ActionRefusal(other))
    case .failed(let error) where error.mayHaveBeenApplied: return .refused(.unknown)
    case .failed(let error):
      let text = error.message.split(whereSeparator: \.isNewline).joined(separator: " ")
      return switch error.code {
      case .noRoom: .refused(.noRoom)
      case .invalid: .refused(.invalid(text))
      case .unavailable, .outcomeUnknown: .refused(.failed(text))
      }
    }
  }

  /// These clients have left, so other nodes should not carry out their requests.
  /// Also withdraws the ``expired`` requests.
  mutating func withdraw(_ gone: [ConnectionID], _ clerk: inout Clerk, now: Moment) {
    let operations = gone.compactMap { self.operations[$0] }
    defer { expired = [] }
    for (address, request) in expired + operations.compactMap({ clerk.withdraw($0) }) {
      // The answer to the attempt tells what has come of it.
      clerk.tell([address], Withdrawal(request: request).encoded(), now: now)
    }
  }

  mutating func readLocally(_ client: Requester) { localReads.append(client) }
  @inline(__always)
  mutating func takeLocalRead() -> Requester? { localReads.isEmpty ? nil : localReads.popLast() }
}

extension ActionRefusal {
  /// What an answer without a result means for a Redis client.
  init(_ reply: Reply.Body) {
    switch reply {
    case .refused(.outcomeUnknown): self = .unknown
    case .refused(.wrongLeader), .refused(.noLeader), .refused(.notReady): self = .notNow
    case .refused(.overloaded): self = .overloaded
    case .refused(.noRoom): self = .noRoom
    default: self = .invalid("this server could not carry out the request: \(reply)")
    }
  }
}

extension StoreResult {
  /// The result of another group for a Redis client. Released programs refuse keys of several
  /// shards without knowing that an upgrade would help.
  var withAdviceToUpgrade: StoreResult {
    func isRefusal(_ text: [UInt8]) -> Bool { text.starts(with: CommandError.crossSlot.text) }
    func isRefused(_ outcome: CommandOutcome) -> Bool {
      if case .reply(.error(let text, _)) = outcome { isRefusal(text) } else { false }
    }
    switch self {
    case .multiExec(.result(.failed(let error))) where isRefusal(error.text):
      return .multiExec(.result(.failed(.crossShard)))
    case .commands(let outcomes) where outcomes.contains(where: isRefused):
      let advice = CommandOutcome.reply(.error(CommandError.crossShard.text))
      return .commands(outcomes.map { isRefused($0) ? advice : $0 })
    default: return self
    }
  }
}

extension NodeSettings {
  /// How long another group may take to answer, in nanoseconds.
  @inline(__always)
  var remoteTimeout: UInt64 { redis.remoteMilliseconds * nanosecondsPerMillisecond }
}
