import KVBasics
import KVClerk
import KVPorts
import KVRESP
import KVRedisCommands
import KVRedisPort
import KVServices
import KVShardMap
import KVStoreRequests
import ShardKV

/// Blocking commands on keys of another group. The client's node does not see these keys change, so
/// it asks the group's leader, which answers as soon as there is something. Unlike another attempt,
/// the question costs no entry of the log. This value has both sides. Times are monotonic
/// nanoseconds.
struct RemoteWaits: Sendable {
  private struct Question: Hashable, Sendable {
    let subject: ForeignWait.Subject
    let group: GroupID
  }

  /// When a key is looked at again, and how many nodes are then woken for each of its elements.
  private struct Check: Sendable {
    let at: UInt64
    let factor: Int
  }

  /// A question stays here after its client has left or got something elsewhere, and may then take
  /// the place of one that is needed. So more are answered if a key stays as it is for this time.
  private static let checkDelay = 25 * nanosecondsPerMillisecond

  /// Each answer wakes one client, so this many can be woken at once.
  private static let equalQuestionsMax = 16

  private var asked: [OperationID: Question] = [:]
  /// How often each of these questions is open; never 0.
  private var open: [Question: Int] = [:]
  /// Other nodes that wait for an answer.
  private var held = BlockedClients()
  private var checks: [[UInt8]: Check] = [:]
  /// The times of these checks in their order, and of those that later ones have replaced.
  private var checkTimes = Queue<(key: [UInt8], at: UInt64)>()

  // The node of the client.

  /// Asks the groups once for each client, as far as the open questions do not suffice.
  mutating func ask(
    for wait: ForeignWait, _ configuration: Configuration, _ clerk: inout Clerk, _ now: Moment
  ) {
    let most = if case .queues = wait.subject { Self.equalQuestionsMax } else { 1 }
    for shard in wait.shards {
      let question = Question(subject: wait.subject, group: configuration.owner(of: shard))
      let wanted = min(most, wait.count ?? open[question, default: 0] + 1)
      while open[question, default: 0] < wanted {
        let request = StoreRequest.keyspace(
          KeyspaceQuestion(
            topic: .supply(for: wait.command.arguments), shards: shard.index..<shard.index + 1))
        let operation = clerk.submit(
          .redis(shard, work: request.encoded(), isWrite: false), for: .remoteWaits,
          deadline: now.monotonic + 2 * holdNanoseconds, now: now)
        asked[operation] = question
        open[question, default: 0] += 1
      }
    }
  }

  /// Takes the answer of another group; `nil`: there was none, and the clients try again after a
  /// while. `isLast`: whether no equal question is open.
  mutating func answered(_ operation: OperationID, _ outcome: ClerkOutcome) -> (
    subject: ForeignWait.Subject, isSupplied: Bool, isLast: Bool
  )? {
    guard let question = asked.removeValue(forKey: operation) else { return nil }
    open[question] = open[question].flatMap { $0 > 1 ? $0 - 1 : nil }
    guard case .reply(.redis(let bytes)) = outcome,
      case .count(let count)? = try? StoreResult(encoded: bytes)
    else { return nil }
    return (question.subject, count > 0, open[question] == nil)
  }

  // The leader with the keys.

  /// Whether no other node waits here.
  var isEmpty: Bool { held.isEmpty }
  var keys: [[UInt8]] { held.keys }
  /// When ``takeDue(_:now:)`` has something to do.
  var deadline: UInt64 { min(held.deadline, checkTimes.first?.at ?? .max) }

  /// Holds another node's question until there is something.
  /// - Returns: the answer if it is not held.
  mutating func hold(
    _ arguments: RESPRequest, of node: Requester, _ machine: ShardGroupMachine, countMax: Int,
    now: UInt64
  ) -> Completion? {
    guard let command = KeyedCommand(arguments), command.isBlocking else {
      return .reply(ServiceRequest.unreadable)
    }
    guard held.count < countMax else { return .refused(.overloaded) }
    if machine.hasSupply(for: command) { return .result(.count(1)) }
    let order = held.makeOrder()
    held.add(BlockedClients.Wait(node, command, order: order, until: now + holdNanoseconds))
    return nil
  }

  /// The nodes for which one of these keys has something now.
  mutating func takeSupplied(_ keys: [[UInt8]], _ machine: ShardGroupMachine, now: UInt64)
    -> [Requester]
  {
    keys.flatMap { takeSupplied(by: $0, factor: 1, machine, now: now) }
  }

  private mutating func takeSupplied(
    by key: [UInt8], factor: Int, _ machine: ShardGroupMachine, now: UInt64
  ) -> [Requester] {
    guard held.isAwaited(key) else { return [] }
    let count = held.count
    let woken = held.take(waitingFor: key) {
      min(machine.supply(of: key, for: $0.command), count) * factor
    }
    if !woken.isEmpty, held.isAwaited(key) {
      checks[key] = Check(at: now + Self.checkDelay, factor: min(2 * factor, count))
      checkTimes.append((key, now + Self.checkDelay))
    }
    return woken.map(\.client)
  }

  /// The answers for the nodes that have waited for long enough, or while a key had something.
  mutating func takeDue(_ machine: ShardGroupMachine, now: UInt64) -> [(Requester, Completion)] {
    var supplied: [Requester] = []
    while checkTimes.first?.at ?? .max <= now, let (key, at) = checkTimes.popFirst() {
      guard checks[key]?.at == at, let check = checks.removeValue(forKey: key) else { continue }
      supplied += takeSupplied(by: key, factor: check.factor, machine, now: now)
    }
    return supplied.map { ($0, .result(.count(1))) }
      + held.takeDue(now: now).map { ($0.client, .result(.count(0))) }
  }
}
