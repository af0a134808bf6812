import Basics
import Clerk
import Fronts
import RESP
import RedisCommands
import RedisFront
import ShardKV
import ShardMap
import StoreRequests
import Wire

/// Questions between groups about keys for which clients wait.
struct SupplyQuestions: Sendable {
  /// Shorter than the time after which a node considers an answer lost.
  static let patience = 500 * nanosecondsPerMillisecond

  /// A client's place among all that wait here, and the group that is asked for it.
  struct Question: Hashable, Sendable {
    let place: UInt64
    let group: GroupID
  }

  var asked: [OperationID: Question] = [:]
  /// The same questions. A client with keys of several groups has one for each.
  var open: Set<Question> = []
  /// Other nodes that wait for an answer.
  var held = BlockedClients()
}

/// Clients that wait in blocking commands. The leader's own clients get elements in the entry that
/// brings them, in the order in which they began to wait. Others are woken when the elements are
/// there.
extension ShardGroupService {
  /// Whether the request is a blocking command that would change nothing now. Then a read is enough
  /// to be sure of that, and clients that wait cause no entries.
  func findsNothing(_ request: StoreRequest) -> Bool {
    guard case .commands(let commands) = request, commands.count == 1, let command = commands.first,
      command.isBlocking, command.isWrite,
      !command.awaitedKeys.contains(where: { machine.supply(of: $0, for: command) > 0 })
    else { return false }
    return Self.areEmpty(
      machine.answer(commands, now: machine.clock, spansShards: level.allowsMultiShardCommands))
  }

  /// Whether these are the results of a blocking command that has changed nothing.
  static func areEmpty(_ outcomes: [CommandOutcome]) -> Bool {
    outcomes.allSatisfy { outcome in
      guard case .reply(let reply) = outcome else { return true }
      return reply == .null || reply == .nullArray || reply.isError
    }
  }

  package mutating func serveBlocked(
    by body: Request.Body, of requester: Requester
  ) -> ServiceOrder? {
    redis.hasBlocked ? decode(body).flatMap { serveBlocked(by: $0, of: requester) } : nil
  }

  /// The entry for a request that may bring elements for which clients wait, with their commands
  /// behind it; `nil`: there are no such clients, or they are served by the next entry.
  mutating func serveBlocked(
    by request: StoreRequest, of requester: Requester
  ) -> ServiceOrder? {
    guard redis.hasBlocked else { return nil }
    switch request {
    case .commands(let commands) where commands.contains { redis.mayServe($0) }:
      var batch = WriteBatch()
      // A BLMOVE must not overtake the clients that were woken before it.
      if commands.isBlocking, requester.connection.door == .redis { swap(&batch, &orders.takes) }
      batch.append(commands, of: requester)
      for (client, attempt) in redis.takeBlocked(behind: commands) {
        batch.append(attempt, of: client)
      }
      return batch.take(level)
    case .transaction(let transaction): serveNext(behind: transaction.commands)
    case .transact(let request): serveNext(behind: request.transaction.commands)
    case .commands, .versions, .values, .keyspace, .backup, .restore: break
    }
    return nil
  }

  private mutating func serveNext(behind commands: KeyedCommands) {
    for (client, attempt) in redis.takeBlocked(behind: commands) {
      orders.served.append(attempt, of: client)
    }
  }

  /// Keeps the attempts of clients that have left from taking elements, here or at another node.
  mutating func withdrawAttempts(_ clerk: inout Clerk) {
    let clients = redis.takeWithdrawn()
    for client in clients { withdraw(nil, on: client) }
    let gone = Set(clients)
    for operation in orders.asked.filter({ gone.contains($0.value.connection) }).keys.sorted() {
      guard let (address, request) = clerk.withdraw(operation) else { continue }
      // The answer to the attempt tells what has come of it.
      _ = clerk.submit(
        .redisAt(address: address, ShardID(0), work: Withdrawal(request: request).encoded()),
        deadline: now.monotonic + 2 * SupplyQuestions.patience, now: now)
    }
  }

  /// Lets clients try again whose keys have something although the node has seen no change.
  mutating func checkAwaited() {
    machine.listsEvents = true
    for key in redis.takeKeysToCheck() { wakeClients(waitingFor: key) }
  }

  /// Checks all keys for which clients wait, here or at other nodes, after a change that does not
  /// name its keys.
  mutating func checkAllAwaited() {
    for key in redis.awaitedKeys { wakeClients(waitingFor: key) }
    answerSupply(of: orders.supply.held.keys)
  }

  mutating func wakeClients(waitingFor key: [UInt8]) {
    guard redis.isAwaited(key) else { return }
    redis.wake(key) { [machine] in machine.supply(of: key, for: $0) }
  }
}

/// Clients that wait for keys of another group. This node does not see these keys change, so it
/// asks the group's leader, which answers as soon as there is something. Unlike another attempt,
/// the question costs no entry of the log.
extension ShardGroupService {
  mutating func askForSupply(_ clerk: inout Clerk, _ replica: ReplicaState) {
    for wait in redis.takeForeignWaits() {
      for shard in wait.command.awaitedKeys.map({ identity.layout.shard(of: $0) }) {
        let asked = SupplyQuestions.Question(
          place: wait.place, group: machine.configuration.owner(of: shard))
        guard orders.supply.open.insert(asked).inserted else { continue }
        let question = KeyspaceQuestion(
          topic: .supply(for: wait.command.arguments), shards: shard.index..<shard.index + 1)
        let operation = clerk.submit(
          .redis(shard, work: StoreRequest.keyspace(question).encoded(), isWrite: false),
          deadline: replica.now.monotonic + 2 * SupplyQuestions.patience, now: replica.now)
        orders.supply.asked[operation] = asked
      }
    }
  }

  /// Takes the answer of another group. Without one the client tries again after a while.
  mutating func learnSupply(_ question: SupplyQuestions.Question, _ outcome: ClerkOutcome) {
    orders.supply.open.remove(question)
    guard case .reply(.redis(let bytes)) = outcome,
      case .count(let count)? = try? StoreResult(encoded: bytes)
    else { return }
    redis.continueForeignWait(at: question.place, isSupplied: count > 0)
  }

  /// Answers another node's question, or holds it until there is something.
  mutating func answerSupply(for arguments: RESPRequest, to requester: Requester) {
    guard let command = KeyedCommand(arguments), command.isBlocking else {
      return answer(requester, Self.unreadable)
    }
    guard orders.supply.held.count < settings.requestsMax else {
      return answer(requester, .refused(.overloaded))
    }
    if command.awaitedKeys.contains(where: { machine.supply(of: $0, for: command) > 0 }) {
      return answer(requester, .redis(StoreResult.count(1).encoded()))
    }
    machine.listsEvents = true
    let order = orders.supply.held.makeOrder()
    orders.supply.held.add(
      BlockedClients.Wait(
        requester, command, order: order, until: now.monotonic + SupplyQuestions.patience))
  }

  /// Answers the questions about keys that have changed, as far as there is something.
  mutating func answerSupply(of keys: [[UInt8]]) {
    for key in keys where orders.supply.held.isAwaited(key) {
      let told = orders.supply.held.take(waitingFor: key) { [machine] in
        machine.supply(of: key, for: $0.command)
      }
      for wait in told { answer(wait.client, .redis(StoreResult.count(1).encoded())) }
    }
  }

  mutating func endSupplyQuestions() {
    for wait in orders.supply.held.takeDue(now: now.monotonic) {
      answer(wait.client, .redis(StoreResult.count(0).encoded()))
    }
  }
}
