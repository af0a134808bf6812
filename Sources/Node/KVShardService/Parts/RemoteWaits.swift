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

  /// More than any node has clients.
  private static let supplyMax = 1 << 20

  /// Enough for the clerk to close a silent connection, and less than the clients wait before they
  /// try again.
  private static let timeout = ClerkSettings().attemptTimeout + holdNanoseconds / 2

  /// Half of the operations that a clerk takes.
  private static let questionsMax = ClerkSettings().operationsMax / 2

  private var asked: [OperationID: Question] = [:]
  /// The same questions.
  private var open: Set<Question> = []
  /// Other nodes that wait for an answer.
  private var held = BlockedClients()
  private var checks: [[UInt8]: Check] = [:]
  /// The times of these checks in their order, and of those that later ones have replaced.
  private var checkTimes = Queue<(key: [UInt8], at: UInt64)>()

  // The node of the client.

  /// Asks the groups, unless the same question is open there.
  /// - Returns: `false` if too many questions are open.
  mutating func ask(
    for wait: ForeignWait, _ configuration: Configuration, _ clerk: inout Clerk, _ now: Moment
  ) -> Bool {
    guard asked.count < Self.questionsMax else { return false }
    for shard in wait.shards {
      let question = Question(subject: wait.subject, group: configuration.owner(of: shard))
      guard open.insert(question).inserted else { continue }
      let request = StoreRequest.keyspace(
        KeyspaceQuestion(
          topic: .supply(for: wait.command.arguments), shards: shard.index..<shard.index + 1))
      let operation = clerk.askGroup(
        .redis(shard, work: request.encoded(), isWrite: false), for: .remoteWaits,
        timeout: Self.timeout, isExempt: true, now: now)
      asked[operation] = question
    }
    return true
  }

  /// Takes the outcome of a question.
  mutating func answered(_ operation: OperationID, _ outcome: ClerkOutcome) -> ForeignWait.Answer? {
    guard let question = asked.removeValue(forKey: operation) else { return nil }
    open.remove(question)
    var answer = ForeignWait.Answer(subject: question.subject, group: question.group)
    switch outcome {
    case .reply(.redis(let bytes)):
      if case .count(let count)? = try? StoreResult(encoded: bytes) {
        answer.supply = max(0, count)
      }
    case .reply: break
    case .failed(let error): answer.isMissing = error.code != .invalid
    }
    return answer
  }

  // The leader with the keys.

  /// Whether no other node waits here.
  var isEmpty: Bool { held.isEmpty }
  var keys: [[UInt8]] { held.keys }
  /// When ``takeDue(_:_:now:)`` has something to do.
  @inline(__always)
  var deadline: UInt64 { min(held.deadline, checkTimes.first?.at ?? .max) }

  /// Holds another node's question until there is something.
  /// - Returns: the answer if it is not held.
  mutating func hold(
    _ arguments: RESPRequest, of node: Requester, _ machine: ShardGroupMachine,
    _ lines: WaitingLines,
    countMax: Int, now: UInt64
  ) -> Completion? {
    guard let command = KeyedCommand(arguments), command.isBlocking else {
      return .reply(ServiceRequest.unreadable)
    }
    guard held.count < countMax else { return .refused(.overloaded) }
    let share = Self.share(of: node, for: command, among: 1, machine, lines)
    if share > 0 { return .result(.count(share)) }
    let order = held.makeOrder()
    held.add(
      BlockedClients.Wait(
        node, command, order: order, until: now + holdNanoseconds, isForeign: true))
    return nil
  }

  /// For how many clients of a node there is something: for those that have their turn, and for
  /// its part of the rest.
  private static func share(
    of node: Requester, for command: KeyedCommand, among nodes: Int, _ machine: ShardGroupMachine,
    _ lines: WaitingLines
  ) -> Int {
    var (own, spare) = (0, 0)
    for key in command.awaitedKeys {
      let supply = min(machine.supply(of: key, for: command), supplyMax)
      guard supply > 0 else { continue }
      own += lines.turns(of: key, for: command, at: node.connection, supply: supply)
      spare += lines.spare(of: key, for: command, supply: supply)
    }
    return own + (spare + nodes - 1) / nodes
  }

  /// The answers for the nodes for which one of these keys has something now.
  mutating func takeSupplied(
    _ keys: [[UInt8]], _ machine: ShardGroupMachine, _ lines: WaitingLines, now: UInt64
  )
    -> [(Requester, Completion)]
  {
    keys.flatMap { takeSupplied(by: $0, factor: 1, machine, lines, now: now) }
  }

  private mutating func takeSupplied(
    by key: [UInt8], factor: Int, _ machine: ShardGroupMachine, _ lines: WaitingLines, now: UInt64
  ) -> [(Requester, Completion)] {
    guard held.isAwaited(key) else { return [] }
    let count = held.count
    var woken = lines.remoteTurns(of: key, machine).flatMap {
      held.take(waitingFor: $0.subject, on: $0.node)
    }
    woken += held.take(waitingFor: key) {
      let supply = machine.supply(of: key, for: $0.command)
      return min(lines.spare(of: key, for: $0.command, supply: supply), count) * factor
    }
    if !woken.isEmpty, held.isAwaited(key) {
      checks[key] = Check(at: now + Self.checkDelay, factor: min(2 * factor, count))
      checkTimes.append((key, now + Self.checkDelay))
    }
    return woken.map {
      let share = Self.share(of: $0.client, for: $0.command, among: woken.count, machine, lines)
      return ($0.client, .result(.count(share)))
    }
  }

  /// The answers for the nodes that have waited for long enough, or while a key had something.
  mutating func takeDue(_ machine: ShardGroupMachine, _ lines: WaitingLines, now: UInt64) -> [(
    Requester, Completion
  )] {
    var supplied: [(Requester, Completion)] = []
    while checkTimes.first?.at ?? .max <= now, let (key, at) = checkTimes.popFirst() {
      guard checks[key]?.at == at, let check = checks.removeValue(forKey: key) else { continue }
      supplied += takeSupplied(by: key, factor: check.factor, machine, lines, now: now)
    }
    return supplied + held.takeDue(now: now).map { ($0.client, .result(.count(0))) }
  }
}
