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
    /// End the script that runs now, if it belongs to this batch.
    case stop(UInt64)
  }

  package struct Job: Sendable {
    package let requester: Requester
    package let request: StoreRequest
    /// When its writes were first refused.
    var refusedAt: UInt64?
    /// How often it may still wait for memory and run again if its writes get none.
    var memoryRetries: Int = 0
  }

  /// A batch that the thread has.
  private struct Running: Sendable {
    let number: UInt64
    let jobs: [Job]
    var since: UInt64
    /// The last entry that the scripts can see.
    let seen: LogIndex
    /// Whether it uses this group's keys. Passes of transactions over several groups do not.
    let usesKeys: Bool
    /// When the thread was told to stop.
    var stoppedAt: UInt64?
  }

  /// A batch whose results are known, but do not count yet.
  private struct Ran: Sendable {
    let jobs: [Job]
    let seen: LogIndex
    var results: ScriptResults

    /// The requests that have a result.
    var answered: [Job] { jobs.indices.filter { results.results[$0] != nil }.map { jobs[$0] } }
  }

  /// The number of requests that run together.
  private static let batchMax = 256
  /// After this time clients learn that a script keeps the group busy, as from Redis.
  private static let busyAfter = 5_000 * nanosecondsPerMillisecond
  /// For this time a script runs again whose writes are refused.
  private static let repeatFor = 2_000 * nanosecondsPerMillisecond
  /// After this time a script is ended.
  private static let stopAfter = 60_000 * nanosecondsPerMillisecond
  /// How long the thread may then take.
  private static let lostAfter = 5_000 * nanosecondsPerMillisecond
  /// The longest time until the answer to a script.
  package static let longestNanoseconds = stopAfter + 2 * lostAfter

  private let anchor = Anchor()
  private var waiting: [Job] = []
  private var running: Running?
  /// Batches whose results must be proposed, or confirmed if nothing was written.
  private var ran: [Ran] = []
  /// Batches whose entry or read is under way, by number.
  private var unconfirmed: [UInt64: Ran] = [:]
  /// No batch has the number 0.
  private var nextNumber: UInt64 = 1
  private var search = ScriptSearch()
  private var large = LargeScripts()
  private var engine: EngineMemory = EngineMemory()
  /// Writes of other clients that wait for the end of the batch.
  private var held = Queue<ProposedWrite>()
  /// Whether the thread does not answer, so that no script can run.
  private var isLost = false
  /// Whether the entry of a batch is being proposed in parts. Writes and batches wait for it.
  package var isInParts = false
  package var effects = Queue<Effect>()
  /// How many scripts have run to their end, and how many were ended.
  package private(set) var counts = (finished: UInt64(0), ended: UInt64(0))

  package init() {}

  /// Whether writes of clients must wait.
  package var isRunning: Bool { running?.usesKeys ?? false || isInParts }
  /// Whether those that need much memory must wait.
  package var holdsLargeWrites: Bool { isRunning || engine.hasPriority }
  /// Whether the thread has a copy of the state.
  package var retainsState: Bool { hasBatch || isInParts }
  private var hasBatch: Bool { if case .some = running { true } else { false } }
  /// Whether a batch can begin.
  package var isReady: Bool { !retainsState && !waiting.isEmpty && !engine.isWaiting }
  /// Whether a request waits for an answer.
  package var isBusy: Bool {
    hasBatch || !waiting.isEmpty || !held.isEmpty || !ran.isEmpty || !unconfirmed.isEmpty
      || !search.isEmpty || !large.isEmpty
  }
  /// How many more bytes of memory scripts wait for.
  package var lackingBytes: Int { max(large.lackingBytes, engine.lackingBytes) }
  private var hasLargeJob: Bool {
    waiting.contains(where: \.isLarge) || running?.jobs.contains(where: \.isLarge) == true
      || ran.contains { $0.jobs.contains(where: \.isLarge) }
      || unconfirmed.values.contains { $0.jobs.contains(where: \.isLarge) }
  }

  /// When to look at the running scripts again.
  package var deadline: UInt64 {
    guard let running else { return .max }
    let limit = running.stoppedAt.map { $0 + Self.lostAfter } ?? running.since + Self.stopAfter
    return waiting.isEmpty && held.isEmpty ? limit : min(limit, running.since + Self.busyAfter)
  }

  /// How long the present scripts have run.
  package func seconds(_ now: UInt64) -> Double {
    running.map { Double(now - min(now, $0.since)) / 1e9 } ?? 0
  }

  /// How long the present scripts have made writes wait.
  package func holdTime(_ now: UInt64) -> UInt64 {
    running.map { $0.usesKeys ? now - min(now, $0.since) : 0 } ?? 0
  }

  /// Whether writes are refused, because the present scripts take too long.
  package func refusesWrites(_ now: UInt64) -> Bool {
    running.map { now >= $0.since + Self.busyAfter } ?? false
  }

  // Requests.

  /// Takes a request whose result the leader must know before it is in the log.
  /// - Parameter hasEngine: whether the operator allows scripts.
  package mutating func add(
    _ request: StoreRequest, of requester: Requester, _ machine: ShardGroupMachine,
    hasEngine: Bool, now: UInt64
  ) {
    var job = Job(requester: requester, request: request)
    if isLost { return refuse([job], .engineLost) }
    if !hasEngine, request.needsScriptEngine { return refuse([job], .scriptsOff) }
    if refusesWrites(now) { return refuse([job], .scriptBusy) }
    if machine.configuration.groups.count > 1, search.begin(for: job, machine) { return }
    if job.isLarge, machine.hasCachedKeys {
      job.memoryRetries = LargeScripts.retriesMax
      if large.holds(job, isBehindOther: hasLargeJob, now: now) { return }
    }
    waiting.append(job)
  }

  /// Takes a measurement of the memory.
  package mutating func measured(_ memory: MemoryAllowance, now: UInt64) {
    engine.measured(memory, now: now)
    let isBehindOther = !large.isEmpty && hasLargeJob
    if let job = large.measured(memory, isBehindOther: isBehindOther, now: now) {
      waiting.append(job)
    }
  }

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

  private mutating func refuse(_ jobs: [Job], _ error: CommandError) {
    for job in jobs {
      effects.append(.complete(job.requester, .result(job.request.result(refusedBy: error))))
    }
  }

  // Scripts of other groups.

  /// Asks the other groups for scripts that requests need. Only a leader calls this.
  package mutating func askForScripts(
    _ machine: ShardGroupMachine, _ clerk: inout Clerk, now: Moment
  ) {
    waiting += search.ask(machine, &clerk, now: now)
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
      waiting.append(Job(requester: Self.requester(0), request: .keyspace(load)))
    }
    waiting += released
  }

  // Batches.

  private static func requester(_ batch: UInt64) -> Requester {
    Requester(part: .scripts, request: batch)
  }

  /// Decides whether the next batch can begin with this ``MemoryAllowance/scriptRoom``.
  /// - Returns: its ``ScriptBatch/engineGrowthMax``; `nil`: it waits for memory.
  package mutating func admit(room: Int) -> Int? { engine.admit(room: room) }

  /// Begins the next batch, whose scripts see the entries up to `seen`.
  package mutating func begin(seeing seen: LogIndex, now: UInt64) -> (number: UInt64, [Job]) {
    let jobs = Array(waiting.prefix(Self.batchMax))
    waiting.removeFirst(jobs.count)
    defer { nextNumber += 1 }
    let usesKeys = jobs.contains { $0.requester.origin != .coordinator }
    running = Running(number: nextNumber, jobs: jobs, since: now, seen: seen, usesKeys: usesKeys)
    return (nextNumber, jobs)
  }

  /// The turn at `begin` has taken `duration`. The thread gets a batch only at the end of its turn.
  package mutating func wasBusy(since begin: UInt64, for duration: UInt64) {
    if let since = running?.since, since >= begin { running?.since = since + duration }
  }

  /// Takes the results of a batch; those of one that was given up are ignored.
  /// - Returns: the entry, which must be proposed before any other write.
  package mutating func finished(_ results: ScriptResults) -> Step? {
    isLost = false
    counts.finished += UInt64(results.counts.finished)
    counts.ended += UInt64(results.counts.ended)
    if let running, running.number == results.number {
      self.running = nil
      engine.finished(wanting: results.wantedBytes)
      let places = results.results.indices.filter { !results.handedOn.contains($0) }
      waiting.insert(
        contentsOf: places.filter { results.results[$0] == nil }.map { running.jobs[$0] }, at: 0)
      if results.wantedBytes == nil, !places.isEmpty || results.entry != nil {
        ran.append(Ran(jobs: running.jobs, seen: running.seen, results: results))
      }
      for job in results.handedOn.map({ running.jobs[$0] })
      where job.requester.origin != .coordinator {
        effects.append(.coordinate(job.requester, job.request))
      }
    }
    return results.entry == nil ? nil : commitStep(applied: .zero)
  }

  /// The next step; `nil`: none now.
  package mutating func next(isLeader: Bool, applied: LogIndex, now: UInt64) -> Step? {
    guard isLeader else {
      abandon()
      return nil
    }
    if let step = commitStep(applied: applied) { return step }
    if !isRunning, let write = held.popFirst() { return .propose(write) }
    return watch(now: now)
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

  /// Refuses what has waited for too long, and ends scripts that run for too long.
  private mutating func watch(now: UInt64) -> Step? {
    if refusesWrites(now) {
      refuse(waiting, .scriptBusy)
      waiting = []
      for client in held.removeAll().flatMap(\.requesters) { effects.append(.busy(client)) }
    }
    guard let running, now >= deadline else { return nil }
    if running.stoppedAt == nil {
      effects.append(.warning("a script has run for a minute, and is ended"))
      return kill(now: now).step
    }
    effects.append(
      .warning(
        "a script does not end, although it was told to. This node runs no scripts until it does; "
          + "restart the node if that lasts"))
    (self.running, isLost) = (nil, true)
    refuse(running.jobs, .engineLost)
    return nil
  }

  /// Ends the present script. There is no step if the thread was told before.
  package mutating func kill(now: UInt64) -> (wasRunning: Bool, step: Step?) {
    guard let running else { return (false, nil) }
    if running.stoppedAt != nil { return (true, nil) }
    self.running?.stoppedAt = now
    return (true, .stop(running.number))
  }

  /// Takes the result of a ``Step``: ``StoreResult/ok`` if the batch counts.
  package mutating func complete(_ requester: Requester, _ completion: Completion, now: UInt64) {
    guard let batch = unconfirmed.removeValue(forKey: requester.request) else { return }
    switch completion {
    case .result(.ok):
      for case (let job, let result?) in zip(batch.jobs, batch.results.results) {
        // The shard of a load has left. A refusal makes every sender try again.
        let hasLeft = if case .elsewhere = result { true } else { false }
        effects.append(.complete(job.requester, hasLeft ? .refused(.notReady) : .result(result)))
      }
      effects.append(.committed(batch.results.messages, batch.results.keyCounts))
    case .result: repeatJobs(batch.answered, now: now)
    case .reply(.refused(.noRoom)) where batch.answered.contains { $0.memoryRetries > 0 }:
      repeatJobs(large.takeBack(batch.answered, now: now), now: now)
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
      if now < since + Self.repeatFor { again.append(job) } else { refuse([job], .disturbed) }
    }
    waiting.insert(contentsOf: again, at: 0)
  }

  /// This replica no longer leads: refuses everything that was certainly not carried out.
  private mutating func abandon() {
    let jobs =
      waiting + ran.flatMap(\.answered) + (running?.jobs ?? []) + search.abandon() + large.abandon()
    (waiting, ran, running) = ([], [], nil)
    engine.finished(wanting: nil)
    for requester in jobs.map(\.requester) + held.removeAll().flatMap(\.requesters) {
      effects.append(.complete(requester, .refused(.notReady)))
    }
  }
}

extension StoreRequest {
  /// The result if nothing of the request was carried out.
  fileprivate func result(refusedBy error: CommandError) -> StoreResult {
    switch self {
    case .commands(let commands): .commands(commands.map { _ in .reply(.error(error.text)) })
    case .multiExec: .multiExec(.result(.failed(error)))
    default: .scripts(.error(error.text))
    }
  }
}

extension CommandError {
  fileprivate static let scriptsOff = CommandError(
    "ERR scripts are switched off on this server (redis-scripts)")
  fileprivate static let disturbed = CommandError(
    "TRYAGAIN the script was run several times, but each time its shards had changed before its "
      + "writes could be applied; nothing was changed")
  fileprivate static let engineLost = CommandError(
    "ERR the engine for scripts does not answer, because a script does not end. Nothing was "
      + "changed; restart the server if this lasts")
}
