import Basics
import Clerk
import Fronts
import RESP
import Raft
import RedisCommands
import RedisFront
import ShardKV
import ShardMap
import StoreRequests
import Wire

/// Requests with scripts, from clients of this node and from other nodes. Only a leader has any.
extension ShardGroupService {
  package var isRunningScripts: Bool { orders.scripts.isRunning }

  package mutating func take(_ body: Request.Body, of requester: Requester) {
    if case .redis(_, let bytes) = body, let message = try? TransactionMessage(encoded: bytes) {
      return take(message, of: requester)
    }
    guard let request = decode(body) else { return answer(requester, Self.unreadable) }
    // If the caller cannot take the answer, it must not be told that nothing was changed.
    var requester = requester
    if request.isWrite { requester.begunAt = now.monotonic }
    if spansGroups(request) {
      coordinate(request, of: requester)
    } else if case .keyspace(let question) = request, case .supply(let command) = question.topic {
      answerSupply(for: command, to: requester)
    } else {
      addScripts(request, of: requester)
    }
  }

  /// Whether the leader must know what a request does before it is in the log.
  func mustTry(_ request: StoreRequest) -> Bool {
    if request.needsScriptEngine { return true }
    let commands: KeyedCommands
    switch request {
    case .commands(let list): commands = list
    case .transaction(let transaction): commands = transaction.commands
    default: return false
    }
    let (layout, level) = (identity.layout, level)
    return level.mayMixCollections
      && commands.contains { $0.mayMixCollections(in: layout, at: level) }
  }

  mutating func addScripts(_ request: StoreRequest, of requester: Requester) {
    if orders.scripts.isLost {
      finish(requester, Self.refusal(of: request, Self.lost))
    } else if !settings.redis.runsScripts, request.needsScriptEngine {
      finish(requester, Self.refusal(of: request, Self.switchedOff))
    } else if orders.scripts.refusesWrites(now.monotonic) {
      finish(requester, Self.refusal(of: request, RedisFront.busy))
    } else if machine.configuration.groupIDs.count > 1, let digests = unknownScripts(in: request) {
      orders.scripts.search(digests, for: request, of: requester)
    } else {
      machine.noteUse(of: Array(request.keys))
      orders.scripts.add(request, of: requester)
    }
  }

  /// The SHA-1 of each script, and the name of each function, that the request runs and this group
  /// lacks; `nil`: it lacks none.
  private func unknownScripts(in request: StoreRequest) -> [[UInt8]]? {
    let commands: KeyedCommands
    switch request {
    case .commands(let list): commands = list
    case .transaction(let transaction): commands = transaction.commands
    default: return nil
    }
    let unknown = commands.filter { command in
      let name = command.description.name
      return name.hasPrefix("evalsha") && !machine.knowsScript(command.arguments[1])
        || name.hasPrefix("fcall") && !machine.knowsFunction(command.arguments[1])
    }
    return unknown.isEmpty ? nil : unknown.map { $0.arguments[1] }
  }

  /// Asks the other groups for scripts that clients have loaded there: a shard may have moved here.
  mutating func askForScripts(_ clerk: inout Clerk, _ replica: ReplicaState) {
    while replica.isLeader, let digest = orders.scripts.wanted {
      let configuration = machine.configuration
      let shards = configuration.groupIDs.filter { $0 != identity.group }.compactMap { group in
        configuration.shards.firstIndex { $0.owner == group }
      }
      let operations = shards.map { shard in
        let question = KeyspaceQuestion(topic: .scripts(.text(digest)), shards: shard..<shard + 1)
        return clerk.submit(
          .redis(ShardID(shard), work: StoreRequest.keyspace(question).encoded(), isWrite: false),
          deadline: replica.now.monotonic + Self.searchNanoseconds, now: replica.now)
      }
      orders.scripts.noteQuestions(operations, digest)
      if operations.isEmpty { learn(digest, nil) }
    }
  }

  private static let searchNanoseconds = 1_000 * nanosecondsPerMillisecond

  /// Takes the answer of another group to the question for a script.
  mutating func learn(_ digest: [UInt8], _ outcome: ClerkOutcome?) {
    var text: [UInt8]?
    if case .reply(.redis(let bytes))? = outcome,
      case .scripts(.bulk(let found))? = try? StoreResult(encoded: bytes)
    {
      text = found
    }
    guard let jobs = orders.scripts.endSearch(digest, isFound: text != nil) else { return }
    if let text {
      let load = KeyspaceQuestion(topic: .scripts(.load(text)), shards: 0..<0)
      // Nobody waits for the answer.
      orders.scripts.add(.keyspace(load), of: ScriptDesk.requester(0))
    }
    for job in jobs { orders.scripts.add(job.request, of: job.requester) }
  }

  /// Whether the order is a write, which must wait for the running scripts.
  mutating func waitsForScripts(_ order: ServiceOrder) -> Bool {
    guard case .propose(let requester, _, let others) = order, orders.scripts.isRunning else {
      return false
    }
    if orders.scripts.refusesWrites(now.monotonic) {
      for client in [requester] + others.map(\.requester) { redis.refused(client, .busy) }
    } else {
      orders.scripts.hold(order)
    }
    return true
  }

  /// The next step for requests with scripts; `nil`: none now.
  mutating func nextScriptOrder(_ replica: ReplicaState) -> ServiceOrder? {
    if let order = orders.replies.popFirst() { return order }
    guard orders.scripts.isBusy else { return nil }
    if !replica.isLeader {
      let (jobs, held) = orders.scripts.abandon()
      for job in jobs { refuse(job.requester, .refused(.notReady)) }
      refuse(held) { $0.refused($1, .notNow) }
      return orders.replies.popFirst()
    }
    if let order = orders.scripts.takeOrder(applied: LogIndex(rawValue: replica.applied)) {
      return order
    }
    if let order = orders.scripts.takeHeld() { return order }
    return watchScripts()
  }

  /// Refuses what has waited for too long, and ends scripts that run for too long.
  private mutating func watchScripts() -> ServiceOrder? {
    let time = now.monotonic
    if orders.scripts.refusesWrites(time), orders.scripts.waitingCount > 0 {
      let (jobs, held) = orders.scripts.takeWaiting()
      for job in jobs { finish(job.requester, Self.refusal(of: job.request, RedisFront.busy)) }
      refuse(held) { $0.refused($1, .busy) }
    }
    guard let running = orders.scripts.running, time >= orders.scripts.deadline else {
      return orders.replies.popFirst()
    }
    if running.stoppedAt == nil {
      aftermath.findings.append(.warning("a script has run for a minute, and is ended"))
      return orders.scripts.stop(now: time).map { .stopScript($0) }
    }
    aftermath.findings.append(
      .warning(
        "a script does not end, although it was told to. This node runs no scripts until it does; "
          + "restart the node if that lasts"))
    for job in orders.scripts.giveUp() {
      finish(job.requester, Self.refusal(of: job.request, Self.lost))
    }
    return orders.replies.popFirst()
  }

  private mutating func refuse(
    _ held: [ServiceOrder], _ body: (inout RedisFront, Requester) -> Void
  ) {
    for case .propose(let requester, _, let others) in held {
      for client in [requester] + others.map(\.requester) { body(&redis, client) }
    }
  }

  package mutating func beginScripts(
    after proposed: [Entry], time: UInt64, refusesGrowth: Bool
  ) -> ScriptOrder? {
    let seen = proposed.last?.index ?? .zero
    let (number, jobs) = orders.scripts.begin(seeing: seen, now: now.monotonic)
    let tasks = jobs.map { job -> ScriptBatch.Work in
      guard Transactions.owns(job.requester) else { return .request(job.request) }
      return .continued(job.requester, orders.transactions.coordinator.script(of: job.requester))
    }
    return .run(
      ScriptBatch(
        number: number, tasks, on: machine, after: proposed, level: level, time: time,
        refusesGrowth: refusesGrowth, allowsDebug: settings.redis.allowsDebug,
        random: SeededGenerator(seed: random.next())))
  }

  package mutating func finished(_ scripts: ScriptResults) -> ServiceOrder? {
    for job in orders.scripts.finished(scripts) { coordinate(job.request, of: job.requester) }
    for (requester, script) in scripts.continued {
      orders.transactions.take(.resumed(script), for: requester)
    }
    for line in scripts.lines {
      redis.log(LogEvent(line.isWarning ? .warning : .info, "a script: \(line.text)"))
    }
    return scripts.entry == nil ? nil : orders.scripts.takeOrder(applied: .zero)
  }

  package mutating func noteScriptWrites(areInParts: Bool) { orders.scripts.isInParts = areInParts }

  // Answers.

  /// The results of a batch count now, or must be found again because a shard has changed.
  mutating func finishScripts(_ batch: Requester, isApplied: Bool) {
    guard let ran = orders.scripts.take(batch) else { return }
    guard isApplied else {
      for job in orders.scripts.repeatJobs(ran, now: now.monotonic) {
        finish(job.requester, Self.refusal(of: job.request, Self.disturbed))
      }
      return
    }
    refreshMap()
    for (job, result) in zip(ran.jobs, ran.results.results) {
      if let result { finish(job.requester, result) }
    }
    redis.publish(ran.results.messages)
    redis.count(ran.results.keyCounts)
  }

  /// The entry of a batch, or its read, was refused or lost.
  mutating func refuseScripts(_ batch: Requester, _ refusal: Reply.Body) {
    guard let ran = orders.scripts.take(batch) else { return }
    let isUnknown = ran.results.entry != nil && refusal == .refused(.outcomeUnknown)
    for job in ran.answered {
      refuse(
        job.requester, isUnknown || refusal == .refused(.noRoom) ? refusal : .refused(.notReady))
    }
  }

  mutating func finish(_ requester: Requester, _ result: StoreResult) {
    if Transactions.owns(requester) {
      orders.transactions.take(.result(result), for: requester)
    } else if requester.connection.door == .redis {
      redis.finished(requester, result)
    } else {
      answer(requester, .redis(result.encoded()))
    }
  }

  mutating func refuse(_ requester: Requester, _ refusal: Reply.Body) {
    if requester.connection.door == .redis {
      refused(requester, refusal)
    } else {
      answer(requester, refusal)
    }
  }

  mutating func answer(_ requester: Requester, _ body: Reply.Body) {
    orders.replies.append(.reply(requester, body))
  }

  package func busyAnswer(to body: Request.Body) -> Reply.Body {
    guard case .redis(_, let bytes) = body, let request = try? StoreRequest(encoded: bytes) else {
      return .refused(.notReady)
    }
    if orders.scripts.refusesWrites(now.monotonic) {
      return .redis(Self.refusal(of: request, RedisFront.busy).encoded())
    }
    guard case .commands(let commands) = request else { return .refused(.notReady) }
    return .redis(StoreResult.commands(commands.map { _ in .later }).encoded())
  }

  /// The result of a request of which nothing was carried out.
  private static func refusal(of request: StoreRequest, _ error: CommandError) -> StoreResult {
    switch request {
    case .commands(let commands): .commands(commands.map { _ in .reply(.error(error.text)) })
    case .transaction: .transaction(.result(.failed(error)))
    default: .scripts(.error(error.text))
    }
  }

  private static let switchedOff = CommandError(
    "ERR scripts are switched off on this server (redis-scripts)")
  private static let disturbed = CommandError(
    "TRYAGAIN the script was run several times, but each time its shards had changed before its "
      + "writes could be applied; nothing was changed")
  private static let lost = CommandError(
    "ERR the engine for scripts does not answer, because a script does not end. Nothing was "
      + "changed; restart the server if this lasts")

  // SCRIPT.

  /// Answers a command about scripts that changes none.
  mutating func answer(_ command: ScriptCommand) -> RESPReply {
    switch command {
    case .exists(let digests):
      return .array(digests.map { .integer(machine.knowsScript($0) ? 1 : 0) })
    case .kill:
      orders.scripts.stop(now: now.monotonic)
        .map { orders.replies.append(.stopScript($0)) }
      return .integer(orders.scripts.running == nil ? 0 : 1)
    case .text(let digest): return machine.script(digest).map { .bulk($0) } ?? .null
    case .all: return .array(machine.allScripts.map { .bulk($0) })
    case .libraries(let pattern, let withCode):
      return machine.libraries(matching: pattern.map { GlobPattern($0) }, withCode: withCode)
    case .dumpLibraries: return .bulk(machine.libraryPayload)
    case .load, .flush, .loadLibrary, .deleteLibrary, .restoreLibraries: return .null
    }
  }
}
