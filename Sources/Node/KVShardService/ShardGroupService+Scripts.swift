import KVBasics
import KVClerk
import KVPorts
import KVRaftMessages
import KVRedisCommands
import KVRedisPort
import KVScripts
import KVServices
import KVStoreRequests
import KVTransactions
import ShardKV

/// Connects the scheduler of scripts with the state and the other parts.
extension ShardGroupService {
  mutating func addScripts(_ request: StoreRequest, of requester: Requester) {
    scripts.add(
      request, of: requester, machine, hasEngine: settings.redis.runsScripts, now: now.monotonic)
    takeScriptEffects()
  }

  mutating func nextOfScripts(_ replica: ReplicaState, _ clerk: inout Clerk)
    -> ServiceAction?
  {
    if replica.isLeader { scripts.askForScripts(machine, &clerk, now: now) }
    while let (requester, question) = scripts.inquiries.next() {
      ask(question, for: requester, &clerk)
    }
    if let action = outbox.popFirst() { return action }
    let step = scripts.next(
      isLeader: replica.isLeader, applied: LogIndex(rawValue: replica.applied), now: now.monotonic)
    takeScriptEffects()
    return step.map { ServiceAction($0) } ?? outbox.popFirst()
  }

  private mutating func ask(
    _ question: ServerQuestion, for requester: Requester, _ clerk: inout Clerk
  ) {
    switch question {
    case .information:
      if !redis.servesOtherGroups || !askForKeyCounts(for: requester, &clerk) {
        outbox.append(.report(requester))
      }
    // Also with routing `redirect`, because a script cannot ask each node as a client does.
    case .subscribers(let request): messages.add(request, redis.execute(request), for: requester)
    }
  }

  /// Answers a script's INFO.
  mutating func inform(script requester: Requester, _ facts: InfoFacts) {
    guard case .information(let sections, let database)? = scripts.inquiries.question(of: requester)
    else { return }
    let text = redis.text(of: facts, sections: sections, database: database)
    scripts.answered(requester, .documents([text]))
  }

  mutating func beginScripts(after proposed: [Entry], time: UInt64, refusesGrowth: Bool, room: Int)
    -> ServiceAction?
  {
    guard let growthMax = scripts.admit(room: room) else { return nil }
    let (withdrawals, now) = (transactions.withdrawals, now.monotonic)
    let begun = scripts.begin(seeing: proposed.last?.index ?? .zero, now: now) {
      withdrawals.contains($0.requester, since: $0.arrivedAt, now: now)
    }
    takeScriptEffects()
    guard let begun else { return nil }
    let tasks = begun.jobs.map { job -> ScriptBatch.Work in
      guard job.requester.origin == .coordinator else { return .request(job.request) }
      return .continued(job.requester, transactions.script(of: job.requester))
    }
    var batch = ScriptBatch(
      number: begun.number, tasks, on: machine, after: proposed, level: level, time: time,
      refusesGrowth: refusesGrowth, allowsDebug: settings.redis.allowsDebug,
      random: SeededGenerator(seed: random.next()))
    (batch.spareBytes, batch.engineGrowthMax) = (memory.requests.spare, growthMax)
    batch.cursors = keyspace.cursors
    scripts.prepare(&batch, as: begun, room: room)
    return .scripts(.run(batch))
  }

  mutating func finishScripts(_ results: ScriptResults) -> ServiceAction? {
    reads.keyUses.add(machine.noteUse(of: results.readKeys))
    namespaces.writesWaited(
      for: scripts.holdTime(of: results.number, now.monotonic), now: now.monotonic)
    let step = scripts.finished(results, now: now.monotonic)
    evictor.check(machine, memory)
    takeScriptEffects()
    for (requester, script) in results.continued { transactions.resume(script, of: requester) }
    for (cursor, key) in results.cursors { keyspace.cursors.remember(key, of: cursor) }
    for denial in results.denials { redis.note(scriptDenial: denial) }
    for line in results.lines {
      redis.log(LogEvent(line.isWarning ? .warning : .info, "a script: \(line.text)"))
    }
    return step.map { ServiceAction($0) }
  }

  /// - Returns: whether a script was running.
  mutating func killScript() -> Bool {
    let wasCoordinated = !scripts.isRunning && transactions.killScript()
    let (wasRunning, step) = scripts.kill(now: now.monotonic)
    if let step { outbox.append(ServiceAction(step)) }
    return wasRunning || wasCoordinated
  }

  mutating func takeScriptEffects() {
    while let effect = scripts.effects.popFirst() {
      switch effect {
      case .complete(let requester, let completion): complete(requester, completion)
      case .busy(let client): redis.refused(client, .busy)
      case .coordinate(let requester, let request): coordinate(request, of: requester)
      case .committed(let messages, let counts):
        redis.publish(messages)
        redis.count(counts)
      case .warning(let text): warnings.append(text)
      }
    }
  }
}
