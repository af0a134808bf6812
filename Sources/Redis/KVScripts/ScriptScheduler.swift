import KVBasics
import KVClerk
import KVDataCommands
import KVPorts
import KVRESP
import KVRaftMessages
import KVRedisCommands
import KVShardCommands
import KVStoreRequests
import KVWire
import ShardKV

/// The requests with scripts that a leader has, from when they arrive until they are answered.
///
/// Scripts run in batches, one batch at a time, in another thread. Meanwhile the leader proposes no
/// writes of clients, so that the copy on which the scripts run stays right. Times are monotonic
/// nanoseconds.
package struct ScriptScheduler: Sendable {
  /// A consequence of a call, which the owner takes from ``effects`` at once.
  package enum Effect: Sendable {
    case complete(Requester, Completion)
    /// Tell a Redis client that its write is refused, because a script takes too long.
    case busy(Requester)
    /// The request needs a transaction over several groups.
    case coordinate(Requester, StoreRequest)
    /// A batch counts now: its messages must be published, and its keys counted.
    case committed([ChannelMessage], KeyCounts)
    case warning(String)
  }

  /// What the scheduler needs from its replica. The result goes to ``complete(_:_:now:)``.
  package enum Step: Sendable {
    case propose(ProposedWrite)
    /// Confirm the state on which a batch has run that wrote nothing.
    case confirm(Requester)
    case order(ScriptOrder)
  }

  typealias Job = ScriptJob

  /// The number of requests that run together.
  private static let batchMax = 256

  /// No batch begins while the answers of earlier ones, which wait for their commits, have more
  /// bytes.
  private static let replyBytesMax = 4 << 20
  /// For this time a script runs again whose writes are refused.
  private static let repeatFor = 2_000 * nanosecondsPerMillisecond
  /// The longest time until the answer to a script.
  package static let longestNanoseconds = RunningBatch.stopAfter + 2 * RunningBatch.lostAfter

  private let anchor = Anchor()
  var main = ScriptLane()
  var slow = ScriptLane()
  /// Batches whose results must be proposed, or confirmed if nothing was written.
  var ran: [FinishedBatch] = []
  /// Batches whose entry or read is under way, by number.
  var unconfirmed: [UInt64: FinishedBatch] = [:]
  /// Batches of a former term whose threads must be told to stop.
  private var abandoned: [UInt64] = []
  /// No batch has the number 0.
  private var nextNumber: UInt64 = 1
  var search = ScriptSearch()
  var large = LargeScripts()
  var engine = EngineMemory()
  package var commitWait = CommitWait()
  var held = HeldWrites()
  /// Whether other work than ``held`` waits for the batch in the main lane.
  var isAwaited = false
  private var postponed = PostponedJobs()
  package var inquiries = ScriptInquiries()
  /// The limit of the process, in bytes.
  private var memoryMax = 0
  /// The latest time that TIME has given to a script. The state knows only scripts that wrote.
  private var latestTime: UInt64 = 0
  /// Whether the node lacks memory, so that no slow script may keep old values.
  package var isMemoryShort = false
  /// Whether the entry of a batch is being proposed in parts. Writes and batches wait for it.
  package var isInParts = false
  package var effects = Queue<Effect>()
  /// How many scripts have run to their end, and how many were ended.
  package internal(set) var counts = (finished: UInt64(0), ended: UInt64(0))

  package init() {}

  /// Whether writes of clients must wait.
  package var isRunning: Bool { main.running?.usesKeys ?? false || isInParts }
  /// Whether those that need much memory must wait.
  package var holdsLargeWrites: Bool { isRunning || engine.hasPriority }
  /// Whether a script runs for which nobody waits.
  package var hasSlowScript: Bool { slow.hasBatch }
  /// Whether a thread has a copy of the state.
  package var retainsState: Bool { main.hasBatch || slow.hasBatch || isInParts }
  /// Whether a batch can begin.
  @inline(__always)
  package var isReady: Bool { (!main.waiting.isEmpty || !slow.waiting.isEmpty) && canBegin }
  private var canBegin: Bool {
    !isInParts && !held.isPaused
      && (slow.isReady || main.isReady && !engine.isWaiting && !commitWait.isWaiting)
      && unconfirmed.values.reduce(0) { $0 + $1.results.replyBytes } <= Self.replyBytesMax
  }
  /// Whether a request waits for an answer.
  @inline(__always)
  package var isBusy: Bool {
    main.isBusy || slow.isBusy || !held.isEmpty || !ran.isEmpty || !unconfirmed.isEmpty
      || !search.isEmpty || !large.isEmpty || !postponed.jobs.isEmpty || !abandoned.isEmpty
      || !inquiries.isIdle
  }

  /// How long the present scripts have run.
  package func seconds(_ now: UInt64) -> Double {
    Double(max(main.running?.age(now) ?? 0, slow.running?.age(now) ?? 0)) / 1e9
  }

  /// How long the batch with this number has made writes wait.
  package func holdTime(of batch: UInt64, _ now: UInt64) -> UInt64 {
    main.running.map { $0.usesKeys && $0.number == batch ? $0.age(now) : 0 } ?? 0
  }

  /// Whether writes are refused, because the present scripts take too long.
  package func refusesWrites(_ now: UInt64) -> Bool { main.running?.isOverdue(now) ?? false }

  // Memory.

  /// Takes a measurement of the memory.
  package mutating func measured(_ memory: MemoryAllowance, now: UInt64) {
    memoryMax = Int(clamping: memory.limit)
    main.waiting.putBack(postponed.release(lacksAnswerRoom: memory.lacksAnswerRoom, now: now))
  }

  /// Tells a batch its lane and its memory.
  /// - Parameter room: how much the engine can grow, in bytes.
  package func prepare(_ batch: inout ScriptBatch, as begun: RunningBatch, room: Int) {
    (batch.isSlow, batch.firstMayYield, batch.earlierTime) = (
      begun.isSlow, begun.mayYield, latestTime
    )
    let assured = ScriptBatch.scriptBytesMax(memoryMax: memoryMax)
    batch.writeBytes = (granted: min(batch.engineGrowthMax, max(room, assured)), assured: assured)
    for case (let place, let answers?) in begun.jobs.lazy.map(\.answers).enumerated() {
      batch.answers[place] = answers
    }
    guard postponed.lacksAnswerRoom, !begun.isSlow else { return }
    batch.withoutAnswerRoom = Set(
      begun.jobs.indices.filter { postponed.mustWait(begun.jobs[$0], now: begun.since) })
  }

  /// Whether there may be ``reservations``.
  package var awaitsMemory: Bool { engine.isWaiting || !large.isEmpty }

  /// The memory that scripts wait for. Large ones run one after the other.
  package var reservations: [Reservation] {
    [
      engine.reservation,
      large.isEmpty || hasLargeJob ? nil : large.reservation(memoryMax: memoryMax),
    ].compactMap { $0 }
  }

  private var hasLargeJob: Bool {
    main.waiting.contains(where: \.isLarge) || main.running?.jobs.contains(where: \.isLarge) == true
      || ran.contains { $0.jobs.contains(where: \.isLarge) }
      || unconfirmed.values.contains { $0.jobs.contains(where: \.isLarge) }
  }

  package mutating func take(_ verdicts: MemoryVerdicts) {
    engine.take(verdicts)
    if let job = large.take(verdicts) { main.waiting.append(job) }
  }

  // Requests.

  /// Takes a request whose result the leader must know before it is in the log.
  /// - Parameter hasEngine: whether the operator allows scripts.
  package mutating func add(
    _ request: StoreRequest, of requester: Requester, _ machine: ShardGroupMachine,
    hasEngine: Bool, now: UInt64
  ) {
    var job = Job(requester: requester, request: request, arrivedAt: now)
    if main.isLost { return refuse([job], .engineLost) }
    if !hasEngine, request.needsScriptEngine,
      request.keyedCommands?.contains(where: \.needsScriptEngine) ?? true
    {
      return refuse([job], .scriptsOff)
    }
    if refusesWrites(now) { return refuse([job], .scriptBusy) }
    if machine.configuration.groups.count > 1, search.begin(for: job, machine) { return }
    if job.isLarge, machine.hasCachedKeys {
      job.memoryRetries = LargeScripts.retriesMax
      return large.append(job)
    }
    main.waiting.append(job)
  }

  /// Other work than that of ``hold(_:now:)`` waits until ``isRunning`` ends.
  package mutating func noteWaiter() { if main.hasBatch { isAwaited = true } }

  /// Keeps a write of Redis clients while ``isRunning``, or refuses it.
  package mutating func hold(_ write: ProposedWrite, now: UInt64) {
    guard refusesWrites(now) else { return held.append(write) }
    for client in write.requesters { effects.append(.busy(client)) }
  }

  /// The answer to another node's write that has waited for scripts, and was not carried out. Until
  /// the scripts take too long, that node sends it again.
  package func answer(toDelayed request: StoreRequest, from level: FeatureLevel, now: UInt64)
    -> Completion
  {
    if refusesWrites(now) { return .result(request.result(refusedBy: .scriptBusy)) }
    if case .multiExec = request, level.repeatsDelayedTransactions {
      return .result(.commands([.later]))
    }
    guard case .commands(let commands) = request else { return .refused(.notReady) }
    return .result(.commands(commands.map { _ in .later }))
  }

  mutating func refuse(_ jobs: [Job], _ error: CommandError) {
    for job in jobs {
      effects.append(.complete(job.requester, .result(job.request.result(refusedBy: error))))
    }
  }

  // Scripts of other groups.

  /// Asks the other groups for scripts that requests need. Only a leader calls this.
  package mutating func askForScripts(
    _ machine: ShardGroupMachine, _ clerk: inout Clerk, now: Moment
  ) {
    for job in search.ask(machine, &clerk, now: now) { main.waiting.append(job) }
  }

  /// Takes the answer of another group.
  /// - Parameter expectsRepeats: see ``SharedChange/merge(_:expectsRepeats:)``.
  package mutating func answered(
    _ operation: OperationID, _ outcome: ClerkOutcome, expectsRepeats: Bool = false
  ) {
    let (found, released) = search.answered(operation, outcome)
    if case .library(let update)? = found {
      // Held writes are proposed before the next batch begins, which therefore sees the library.
      let entry = ShardCommand.encode(.share(.merge(update, expectsRepeats: expectsRepeats)))
      held.append(ProposedWrite(entry, for: Self.requester(0)))
    } else if case .text(let text)? = found {
      let load = KeyspaceQuestion(topic: .scripts(.load(text)), shards: 0..<0)
      // Nobody waits for the answer.
      main.waiting.append(Job(requester: Self.requester(0), request: .keyspace(load)))
    }
    for job in released { main.waiting.append(job) }
  }

  /// Takes the answer to one of the ``inquiries``.
  package mutating func answered(_ requester: Requester, _ answer: MessageAnswer) {
    if let job = inquiries.take(answer, for: requester) { main.waiting.append(job) }
  }

  // Batches.

  static func requester(_ batch: UInt64) -> Requester {
    Requester(part: .scripts, request: batch)
  }

  /// Decides whether the next batch can begin while the engine has room for so many more bytes.
  /// - Returns: its ``ScriptBatch/engineGrowthMax``; `nil`: it waits for memory.
  package mutating func admit(room: Int) -> Int? {
    slow.isReady ? max(0, room) : engine.admit(room: room)
  }

  /// Begins the next batch, whose scripts see the entries up to `seen`.
  /// - Parameter hasLeft: whether the client of a job has left, so that the job is dropped.
  /// - Returns: `nil` if all clients have left.
  package mutating func begin(
    seeing seen: LogIndex, now: UInt64, hasLeft: (ScriptJob) -> Bool = { _ in false }
  ) -> RunningBatch? {
    let isSlow = slow.isReady
    let (jobs, left) =
      isSlow
      ? slow.takeJobs(max: 1, now: now, hasLeft: hasLeft)
      : main.takeJobs(max: Self.batchMax, now: now, hasLeft: hasLeft)
    for job in left { effects.append(.complete(job.requester, .refused(.notReady))) }
    guard !jobs.isEmpty else { return nil }
    let batch = RunningBatch(nextNumber, jobs, seeing: seen, isSlow: isSlow, now: now)
    nextNumber += 1
    if isSlow { slow.running = batch } else { (main.running, isAwaited) = (batch, false) }
    return batch
  }

  /// Takes the results of a batch; those of one that was given up are ignored.
  /// - Returns: the entry, which must be proposed before any other write.
  package mutating func finished(_ results: ScriptResults, now: UInt64) -> Step? {
    if results.isOfSlowLane { slow.isLost = false } else { main.isLost = false }
    latestTime = max(latestTime, results.latestTime)
    counts.finished += UInt64(results.counts.finished)
    counts.ended += UInt64(results.counts.ended)
    guard let batch = main.finish(results.number) ?? slow.finish(results.number) else { return nil }
    if !batch.isSlow { engine.finished(wanting: results.wantedBytes) }
    postponed.jobs += results.postponed.map { batch.jobs[$0] }
    for (place, questions) in results.questions
    where !inquiries.add(batch.jobs[place], asking: questions) {
      refuse([batch.jobs[place]], .tooManyQuestions)
    }
    let places = results.results.indices.filter { !results.isSetAside($0) }
    runAgain(
      places.filter { results.results[$0] == nil }.map { batch.jobs[$0] }, after: batch, results)
    if results.wantedBytes == nil, !places.isEmpty || results.entry != nil {
      ran.append(FinishedBatch(jobs: batch.jobs, seen: batch.seen, results: results))
    }
    for job in results.handedOn.map({ batch.jobs[$0] }) where job.requester.origin != .coordinator {
      effects.append(.coordinate(job.requester, job.request))
    }
    if results.entry == nil { return nil }
    commitWait.proposed(results.number)
    return commitStep(applied: .zero)
  }

  private mutating func runAgain(_ jobs: [Job], after batch: RunningBatch, _ results: ScriptResults)
  {
    var jobs = jobs
    if batch.isSlow {
      for place in jobs.indices { jobs[place].mayYield = false }
    } else if results.hasFirstYielded, !jobs.isEmpty {
      let job = jobs.removeFirst()
      if batch.stoppedAt == nil { slow.waiting.append(job) } else { refuse([job], .scriptKilled) }
    }
    main.waiting.putBack(jobs)
  }

  /// The next step; `nil`: none now.
  package mutating func next(isLeader: Bool, applied: LogIndex, now: UInt64) -> Step? {
    guard isLeader else {
      abandon()
      return abandoned.popLast().map { .order(.stop($0)) }
    }
    if let number = abandoned.popLast() { return .order(.stop(number)) }
    if let step = commitStep(applied: applied) { return step }
    if let write = held.take(isBlocked: isRunning, now: now) { return .propose(write) }
    return watch(now: now).map { .order($0) }
  }

  private mutating func commitStep(applied: LogIndex) -> Step? {
    // What scripts have seen that wrote nothing may still be lost.
    guard let place = ran.firstIndex(where: { $0.results.entry != nil || applied >= $0.seen })
    else { return nil }
    let batch = ran.remove(at: place)
    let requester = Self.requester(batch.results.number)
    unconfirmed[batch.results.number] = batch
    return batch.results.entry.map { .propose(ProposedWrite($0, for: requester)) }
      ?? .confirm(requester)
  }

  /// The client of the batch whose entry has this requester; `nil` if it has several.
  package func onlyClient(of requester: Requester) -> Requester? {
    unconfirmed[requester.request].flatMap { $0.jobs.count == 1 ? $0.jobs[0].requester : nil }
  }

  /// Takes the result of a ``Step``: ``StoreResult/ok`` if the batch counts.
  package mutating func complete(_ requester: Requester, _ completion: Completion, now: UInt64) {
    commitWait.completed(requester.request)
    guard let batch = unconfirmed.removeValue(forKey: requester.request) else { return }
    switch completion {
    case .result(.ok):
      // First, so that no answer overtakes the messages.
      effects.append(.committed(batch.results.messages, batch.results.keyCounts))
      for case (let job, let result?) in zip(batch.jobs, batch.results.results) {
        // The shard of a load has left. A refusal makes every sender try again.
        let hasLeft = if case .elsewhere = result { true } else { false }
        effects.append(.complete(job.requester, hasLeft ? .refused(.notReady) : .result(result)))
      }
    case .result: repeatJobs(batch.answered, now: now)
    case .reply(.refused(.noRoom)) where batch.answered.contains { $0.memoryRetries > 0 }:
      repeatJobs(large.takeBack(batch.answered), now: now)
    case .reply(let refusal):
      let isUnknown = batch.results.entry != nil && refusal == .refused(.outcomeUnknown)
      let told = isUnknown || refusal == .refused(.noRoom) ? refusal : .refused(.notReady)
      for job in batch.answered { effects.append(.complete(job.requester, .reply(told))) }
    }
  }

  /// A shard has changed, so the scripts must run again, before all others.
  private mutating func repeatJobs(_ jobs: [Job], now: UInt64) {
    var again: [Job] = []
    for var job in jobs {
      let since = job.refusedAt ?? now
      job.refusedAt = since
      if now < since + Self.repeatFor { again.append(job) } else { refuse([job], .scriptDisturbed) }
    }
    main.waiting.putBack(again)
  }

  /// This replica no longer leads: refuses everything that was certainly not carried out.
  private mutating func abandon() {
    abandoned += [main.running, slow.running].compactMap { $0?.number }
    let jobs =
      main.abandon() + slow.abandon() + ran.flatMap(\.answered) + search.abandon() + large.abandon()
      + postponed.jobs
    (ran, postponed.jobs) = ([], [])
    commitWait.abandon()
    engine.finished(wanting: nil)
    for requester in jobs.map(\.requester) + held.removeAll() {
      effects.append(.complete(requester, .refused(.notReady)))
    }
  }
}
