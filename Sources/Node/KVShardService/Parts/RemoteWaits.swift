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
  /// A client's place among all that wait here, and the group that is asked for it.
  private struct Question: Hashable, Sendable {
    let place: UInt64
    let group: GroupID
  }

  private var asked: [OperationID: Question] = [:]
  /// The same questions. A client with keys of several groups has one for each.
  private var open: Set<Question> = []
  /// Other nodes that wait for an answer.
  private var held = BlockedClients()

  // The node of the client.

  /// Asks the groups with the keys of a command, unless they were asked for this client before.
  mutating func ask(
    for command: KeyedCommand, at place: UInt64, _ configuration: Configuration,
    _ clerk: inout Clerk, _ now: Moment
  ) {
    for shard in command.awaitedKeys.map({ configuration.layout.shard(of: $0) }) {
      let question = Question(place: place, group: configuration.owner(of: shard))
      guard open.insert(question).inserted else { continue }
      let request = StoreRequest.keyspace(
        KeyspaceQuestion(
          topic: .supply(for: command.arguments), shards: shard.index..<shard.index + 1))
      let operation = clerk.submit(
        .redis(shard, work: request.encoded(), isWrite: false), for: .remoteWaits,
        deadline: now.monotonic + 2 * holdNanoseconds, now: now)
      asked[operation] = question
    }
  }

  /// Takes the answer of another group; `nil`: there was none, and the client tries again after a
  /// while.
  mutating func answered(_ operation: OperationID, _ outcome: ClerkOutcome) -> (
    place: UInt64, isSupplied: Bool
  )? {
    guard let question = asked.removeValue(forKey: operation) else { return nil }
    open.remove(question)
    guard case .reply(.redis(let bytes)) = outcome,
      case .count(let count)? = try? StoreResult(encoded: bytes)
    else { return nil }
    return (question.place, count > 0)
  }

  // The leader with the keys.

  /// Whether no other node waits here.
  var isEmpty: Bool { held.isEmpty }
  var keys: [[UInt8]] { held.keys }
  /// When the next node must be told that there is nothing.
  var deadline: UInt64 { held.deadline }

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
  mutating func takeSupplied(_ keys: [[UInt8]], _ machine: ShardGroupMachine) -> [Requester] {
    var nodes: [Requester] = []
    for key in keys where held.isAwaited(key) {
      nodes += held.take(waitingFor: key) { machine.supply(of: key, for: $0.command) }.map(\.client)
    }
    return nodes
  }

  /// The nodes that have waited for long enough.
  mutating func takeDue(now: UInt64) -> [Requester] { held.takeDue(now: now).map(\.client) }
}
