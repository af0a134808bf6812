import Basics
import Fronts
import Links
import RedisCommands
import ShardKV
import ShardMap
import StoreRequests
import Wire

/// A leader's transactions over several groups, from their requests until all groups have carried
/// out their writes. Only the decisions in the replicated state outlive the leadership.
struct Coordinator: Sendable {
  static let connection = ConnectionID(.redis, .max)

  private enum Call: Sendable {
    case prepare(TransactionID, GroupID)
    case script(TransactionID, ScriptContinuation)
    case commit(TransactionID)
    case resolve(LockStep.Confirmation, hasWrites: Bool)
    /// Confirms the state for a participant's question.
    case outcome(LockStep.Confirmation, Requester)
    case forget([LockStep.Confirmation])
  }

  private static let attemptsMax = 32
  /// The time between two looks at the decisions, in nanoseconds.
  private static let pause = 50 * nanosecondsPerMillisecond
  /// How many decisions are sent again in one look.
  private static let repeatsMax = 64

  private var queue = TransactionQueue()
  private var attempts: [TransactionID: TransactionAttempt] = [:]
  private var calls = OpenCalls<Call>(connection)
  private var answers = Queue<(Call, TransactionAnswer)>()
  /// Writes that are on their way to their groups, or whose confirmation is on its way to the log.
  private var underWay: Set<LockStep.Confirmation> = []
  private var confirmed: [LockStep.Confirmation] = []
  private var nextLook: UInt64 = 0
  /// Numbers the attempts. Each leadership needs another seed, because locks outlive it.
  var random = SeededGenerator(seed: 0)
  var orders = Queue<TransactionOrder>()
  private(set) var counts = (committed: UInt64(0), conflicts: UInt64(0), failed: UInt64(0))

  /// Whether a client waits for an answer, or keys are still to be unlocked.
  var isBusy: Bool { queue.count > 0 || !calls.isEmpty || !answers.isEmpty || !orders.isEmpty }
  var waitingCount: Int { queue.count }

  /// When ``advance(_:_:_:)`` has something to do, in monotonic nanoseconds.
  func deadline(_ locks: borrowing LockTable) -> UInt64 {
    answers.isEmpty ? min(queue.deadline, locks.decisions.isEmpty ? .max : nextLook) : 0
  }

  mutating func add(_ job: TransactionJob) { queue.add(job) }

  /// A participant asks whether it may unlock. Only a leader with a confirmed state knows that no
  /// commit will follow.
  mutating func ask(
    _ id: TransactionID, for group: GroupID, by asker: Requester, _ bugs: PlantedBugs
  ) {
    let call = Call.outcome(LockStep.Confirmation(id, group), asker)
    if bugs.contains(.newLeaderAnswersEarly) {
      return answers.append((call, .result(.shardsChanged)))
    }
    orders.append(.confirm(calls.add(call)))
  }

  mutating func take(_ answer: TransactionAnswer, for requester: Requester) {
    if let call = calls.take(requester) { answers.append((call, answer)) }
  }

  /// What the thread for scripts must continue for this requester; `nil`: nothing any more.
  func script(of requester: Requester) -> ScriptContinuation? {
    if case .script(_, let script)? = calls[requester] { script } else { nil }
  }

  /// Does everything that is possible now.
  mutating func advance(_ machine: ShardGroupMachine, _ context: TransactionContext) {
    while let (call, answer) = answers.popFirst() { take(answer, to: call, machine, context) }
    let now = context.now.monotonic
    if now >= nextLook, !machine.locks.decisions.isEmpty { deliverDecisions(machine, context) }
    guard now >= queue.deadline else { return }
    let record = machine.configuration.groups[machine.group]
    let (batches, expired) = queue.take(
      most: context.holdsRequests ? 0 : Self.attemptsMax - attempts.count, machine.configuration,
      now: now)
    for job in expired { fail(job, .conflict) }
    for jobs in batches {
      guard let record, record.identity == machine.identity else {
        // The group has left, and the clients must ask the new owners.
        for job in jobs { orders.append(.answer(job.requester, .refused(.notReady))) }
        queue.release(jobs)
        continue
      }
      let id = TransactionID(coordinator: machine.group, number: random.next())
      let owner = LockOwner(id: id, record: record, began: jobs[0].arrival.wall)
      proceed(
        TransactionAttempt(
          jobs, owner: owner, machine.configuration, time: max(context.now.wall, machine.clock),
          bugs: context.bugs), context)
    }
  }

  private mutating func take(
    _ answer: TransactionAnswer, to call: Call, _ machine: ShardGroupMachine,
    _ context: TransactionContext
  ) {
    switch call {
    case .prepare(let id, let group): continueAttempt(id, context) { $0.take(answer, from: group) }
    case .script(let id, _): continueAttempt(id, context) { $0.take(answer) }
    case .commit(let id):
      guard var attempt = attempts.removeValue(forKey: id) else { return }
      conclude(&attempt, answer, decision: machine.locks.decisions[id] ?? [], context)
      keep(attempt)
    case .resolve(let part, let hasWrites):
      if hasWrites, case .result = answer { confirmed.append(part) } else { underWay.remove(part) }
      if attempts[part.id] != nil { continueAttempt(part.id, context) { _ in } }
    case .outcome(let part, let asker):
      guard case .result = answer else { return orders.append(.answer(asker, .refused(.notReady))) }
      let isForgotten = context.bugs.contains(.forgetsAtProposal)
      let isOpen = attempts[part.id].map { !isForgotten || !$0.isProposed } ?? false
      let hasWrites = machine.locks.decisions[part.id]?.contains { $0.group == part.group } ?? false
      orders.append(.answer(asker, .result(.outcome(mayUnlock: !isOpen && !hasWrites))))
    case .forget(let parts): underWay.subtract(parts)
    }
  }

  // Attempts.

  private mutating func continueAttempt(
    _ id: TransactionID, _ context: TransactionContext, _ take: (inout TransactionAttempt) -> Void
  ) {
    guard var attempt = attempts.removeValue(forKey: id) else { return }
    take(&attempt)
    attempt.awaited -= 1
    // An abort must not overtake a request for locks.
    if attempt.awaited > 0 || attempt.isOver { keep(attempt) } else { proceed(attempt, context) }
  }

  private mutating func keep(_ attempt: TransactionAttempt) {
    if attempt.awaited > 0 {
      attempts[attempt.owner.id] = attempt
    } else {
      queue.release(attempt.jobs)
    }
  }

  private mutating func proceed(
    _ attempt: consuming TransactionAttempt, _ context: TransactionContext
  ) {
    let id = attempt.owner.id
    switch attempt.next() {
    case .prepare(let parts):
      for (group, part) in parts { send(.prepare(part), .prepare(id, group), to: group, &attempt) }
    case .run(let script):
      attempt.awaited = 1
      orders.append(.run(calls.add(.script(id, script)), script.command))
    case .commit(let step):
      (attempt.awaited, attempt.isProposed) = (1, true)
      orders.append(.propose(calls.add(.commit(id)), step))
      if context.bugs.contains(.answersBeforeCommit), case .commit(_, _, let note) = step,
        note?.isCommit ?? true
      {
        answer(attempt, .applied(0))
      }
    case .finish(let result):
      orders.append(.answer(attempt.jobs[0].requester, .result(result)))
      unlock(&attempt)
    case .abort(let failure):
      repeatOrFail(attempt, failure, now: context.now.monotonic)
      unlock(&attempt)
    }
    keep(attempt)
  }

  private mutating func send(
    _ message: TransactionMessage, _ call: Call, to group: GroupID,
    _ attempt: inout TransactionAttempt
  ) {
    guard let record = attempt.configuration.groups[group] else { return }
    attempt.awaited += 1
    orders.append(.send(calls.add(call), group, record, message))
  }

  /// Takes the result of the entry with the commit, which has also unlocked this group's keys.
  private mutating func conclude(
    _ attempt: inout TransactionAttempt, _ result: TransactionAnswer, decision: [GroupWrites],
    _ context: TransactionContext
  ) {
    attempt.awaited = 0
    switch result {
    case .result(.transact(let outcome)):
      counts.committed += UInt64(attempt.jobs.count)
      answer(attempt, outcome)
      if !attempt.messages.isEmpty { orders.append(.publish(attempt.messages)) }
      unlock(&attempt, except: attempt.owner.id.coordinator, decision, context.bugs)
    case .refused(let refusal):
      for job in attempt.jobs { orders.append(.answer(job.requester, .refused(refusal))) }
      // Then the participants ask the next leader.
      if refusal != .outcomeUnknown { unlock(&attempt) }
    case .result, .resumed: invariant(false, "a commit has the result \(result)")
    }
  }

  private mutating func answer(_ attempt: TransactionAttempt, _ outcome: TransactAnswer) {
    for (job, result) in zip(attempt.jobs, attempt.results(after: outcome)) {
      orders.append(.answer(job.requester, .result(result)))
    }
  }

  /// Tells the groups their writes, or that there are none. The next attempt for the same keys
  /// waits for their answers.
  private mutating func unlock(
    _ attempt: inout TransactionAttempt, except own: GroupID? = nil, _ decision: [GroupWrites] = [],
    _ bugs: PlantedBugs = []
  ) {
    attempt.isOver = true
    let id = attempt.owner.id
    for group in attempt.serials.keys.sorted() where group != own {
      let (part, writes) = (LockStep.Confirmation(id, group), decision.first { $0.group == group })
      if writes != nil { underWay.insert(part) }
      if writes != nil, bugs.contains(.decisionForgottenEarly) { confirmed.append(part) }
      send(
        .resolve(id, serial: writes?.serial ?? 0, writes?.commands ?? []),
        .resolve(part, hasWrites: writes != nil), to: group, &attempt)
    }
  }

  private mutating func repeatOrFail(
    _ attempt: TransactionAttempt, _ failure: TransactionFailure, now: UInt64
  ) {
    var culprit = failure == .conflict || attempt.jobs.count > 1 ? nil : 0
    if case .error(_, let command?) = failure { culprit = attempt.job(ofCommand: command) }
    if failure == .conflict { counts.conflicts += 1 }
    var again: [TransactionJob] = []
    for (place, var job) in attempt.jobs.enumerated() {
      if place == culprit {
        fail(job, failure)
        continue
      }
      // Alone, each job shows whether it is to blame.
      if failure != .conflict, culprit == nil { job.isAlone = true }
      job.notBefore = now + (job.attempts == 0 ? 0 : 250_000 << min(job.attempts, 7))
      job.attempts += 1
      again.append(job)
    }
    queue.putBack(again)
  }

  private mutating func fail(_ job: TransactionJob, _ failure: TransactionFailure) {
    counts.failed += 1
    orders.append(.answer(job.requester, job.answer(failure)))
  }

  // Decisions.

  /// Sends the writes that nobody is sending, such as those of an earlier leader, and removes the
  /// confirmed ones from the state.
  private mutating func deliverDecisions(
    _ machine: ShardGroupMachine, _ context: TransactionContext
  ) {
    nextLook = context.now.monotonic + Self.pause
    var room = Self.repeatsMax
    for (id, list) in machine.locks.decisions.sorted(by: { $0.key < $1.key })
    where attempts[id] == nil {
      for writes in list {
        let part = LockStep.Confirmation(id, writes.group)
        guard room > 0, underWay.insert(part).inserted else { continue }
        room -= 1
        guard !context.givenUp.contains(writes.record.identity) else {
          confirmed.append(part)
          continue
        }
        orders.append(
          .send(
            calls.add(.resolve(part, hasWrites: true)), writes.group, writes.record,
            .resolve(id, serial: writes.serial, writes.commands)))
      }
    }
    guard !confirmed.isEmpty else { return }
    orders.append(.propose(calls.add(.forget(confirmed)), .forget(confirmed)))
    confirmed = []
  }

  /// This replica no longer leads. It aborts only what it has not proposed to commit.
  mutating func abandon(_ bugs: PlantedBugs) {
    var open = calls.removeAll()
    while let (call, _) = answers.popFirst() { open.append(call) }
    for case .outcome(_, let asker) in open { orders.append(.answer(asker, .refused(.notReady))) }
    for job in queue.removeAll() { orders.append(.answer(job.requester, .refused(.notReady))) }
    for (_, var attempt) in attempts.sorted(by: { $0.key < $1.key }) where !attempt.isOver {
      for job in attempt.jobs {
        let isUnknown = attempt.isProposed && job.request.isWrite
        orders.append(.answer(job.requester, .refused(isUnknown ? .outcomeUnknown : .notReady)))
      }
      if !attempt.isProposed || bugs.contains(.abortedAfterProposal) { unlock(&attempt) }
    }
    _ = calls.removeAll()
    (attempts, underWay, confirmed) = ([:], [], [])
  }
}
