import KVBasics
import KVClerk
import KVPorts
import KVRedisCommands
import KVShardCommands
import KVShardMap
import KVStoreRequests
import KVWire

/// Carries out pipelines over several groups in batches. Rivals go to the same leader, so
/// they seldom compete for locks. It logs nothing, and asks its own group like any other. Times are
/// monotonic nanoseconds.
package struct PipelineCoordinator: Sendable {
  /// A batch takes no more jobs from this size of their arguments on.
  private static let batchBytes = 512 << 10
  private static let batchesMax = 8
  /// Jobs wait for the latest batch, which makes the next one large. After this time, those with
  /// other keys begin beside it.
  private static let overlapAfter = 20 * nanosecondsPerMillisecond
  /// How long groups may take to lock. None unlocks by itself before that, unless this replica was
  /// replaced.
  private static let lockTimeout = 1_500 * nanosecondsPerMillisecond
  private static let executionTimeout = 3_000 * nanosecondsPerMillisecond
  /// How long a job is tried again while its keys are busy, and how long it waits without
  /// progress.
  private static let busyTimeout = 250 * nanosecondsPerMillisecond
  private static let queueTimeout = 2_000 * nanosecondsPerMillisecond

  private let group: GroupID
  private let jobsMax: Int
  private let bugs: PlantedBugs
  /// Numbers the batches; `nil`: this replica does not lead.
  private var random: SeededGenerator?
  private var waiting = Backlog<PipelineJob>()
  private var batches: [PipelineBatch] = []
  /// The open requests. A probe belongs to no batch.
  private var asked: [OperationID: (batch: TransactionID?, group: GroupID)] = [:]
  private var health = ParticipantHealth()
  /// The end of the pause after a conflict, and when a batch may begin beside others.
  private var notBefore: UInt64 = 0
  private var nextOverlap: UInt64 = 0
  /// When a batch was last carried out.
  private var progressAt: UInt64 = 0
  private var answers: [(Requester, [CommandOutcome])] = []
  /// When ``advance(_:_:_:_:)`` has something to do; 0: at once. It is stored, because each turn
  /// asks.
  package private(set) var deadline = UInt64.max

  /// - Parameter jobsMax: the most pipelines that wait.
  package init(group: GroupID, jobsMax: Int, bugs: PlantedBugs) {
    (self.group, self.jobsMax, self.bugs) = (group, jobsMax, bugs)
  }

  /// Whether a client waits for an answer, or keys are still to be unlocked.
  package var isBusy: Bool { !waiting.isEmpty || !batches.isEmpty }

  /// Whether it still works on the batch with this lock.
  package func isOpen(_ id: TransactionID) -> Bool { batches.contains { $0.owner.id == id } }

  /// Each leadership needs another `seed`, because locks outlive it.
  package mutating func beginLeading(seed: UInt64) { random = SeededGenerator(seed: seed) }

  /// Batches that are being carried out go on. All other jobs are sent back.
  package mutating func endLeading() {
    (random, health) = (nil, ParticipantHealth())
    if isBusy { deadline = 0 }
  }

  /// Takes commands that the configuration can split.
  /// - Returns: `false` if too many wait.
  package mutating func add(
    _ commands: KeyedCommands, of requester: Requester, _ configuration: Configuration, now: Moment
  ) -> Bool {
    guard waiting.count < jobsMax else { return false }
    waiting.append(PipelineJob(commands, of: requester, configuration, now: now))
    deadline = 0
    return true
  }

  package mutating func answered(_ operation: OperationID, _ outcome: ClerkOutcome) {
    guard let (id, group) = asked.removeValue(forKey: operation) else { return }
    let answer = TransactionAnswer.of(outcome)
    if random != nil { _ = health.note(answer, from: group) }
    if id == nil { health.endProbe(of: group) }
    if let place = batches.firstIndex(where: { $0.owner.id == id }) {
      batches[place].take(answer, from: group, bugs)
    }
    deadline = 0
  }

  /// Does everything that is possible now.
  /// - Returns: the outcomes of the jobs that have ended. Those of one that was not carried out are
  ///   all `later` if a part of it may succeed, and otherwise `notReady`.
  package mutating func advance(
    _ configuration: Configuration, _ withdrawals: Withdrawals, _ clerk: inout Clerk, _ now: Moment
  )
    -> [(Requester, [CommandOutcome])]
  {
    let time = now.monotonic
    while let place = batches.firstIndex(where: \.awaited.isEmpty) {
      proceed(batches.remove(at: place), withdrawals, &clerk, now)
    }
    if time >= health.deadline {
      for silent in health.beginProbes(in: configuration, now: time) {
        let id = TransactionID(coordinator: silent, number: 0)
        send(.outcome(id, for: group), to: silent, for: nil, configuration, &clerk, now)
      }
    }
    if !waiting.isEmpty, time >= nextBegin { begin(configuration, withdrawals, &clerk, now) }
    let hasEnded = batches.contains(where: \.awaited.isEmpty)
    deadline = hasEnded ? 0 : min(health.deadline, waiting.isEmpty ? .max : nextBegin)
    defer { answers = [] }
    return answers
  }

  private var nextBegin: UInt64 { max(notBefore, batches.isEmpty ? 0 : nextOverlap) }

  private mutating func begin(
    _ configuration: Configuration, _ withdrawals: Withdrawals, _ clerk: inout Clerk, _ now: Moment
  ) {
    nextOverlap = now.monotonic + Self.overlapAfter
    guard let number = random?.next(), let record = configuration.groups[group] else {
      for job in waiting.removeAll() { sendBack(job, .later) }
      return
    }
    let jobs = takeJobs(configuration, withdrawals, now: now.monotonic)
    guard let first = jobs.first else { return }
    let owner = LockOwner(
      id: TransactionID(coordinator: group, number: number), record: record.forPeers,
      began: first.arrival.wall, isPipeline: true)
    start(PipelineBatch(jobs, owner: owner, configuration, now: now.monotonic), &clerk, now)
  }

  /// Removes the jobs for the next batch, and sends back those that cannot be carried out.
  private mutating func takeJobs(
    _ configuration: Configuration, _ withdrawals: Withdrawals, now: UInt64
  ) -> [PipelineJob] {
    let usable = configuration.groupIDs.filter { !health.silent.contains($0) }
    var claimed = Set(batches.flatMap(\.jobs).flatMap(\.claims))
    var (jobs, refused) = ([PipelineJob](), [(PipelineJob, CommandOutcome)]())
    var room = batches.count < Self.batchesMax ? Self.batchBytes : 0
    waiting.visit(now: now) { [progressAt] job in
      if job.isStale(withdrawals)
        || withdrawals.contains(job.requester, since: job.arrivedAt, now: now)
      {
        refused.append((job, .later))
        return .abandoned
      }
      // A node that cannot be told to wait would give up without knowing the outcome.
      let isPatient = job.requester.origin == .redis || job.requester.isPatient
      if !job.owners.allSatisfy(usable.contains) {
        refused.append((job, .notReady))
      } else if now >= max(job.arrivedAt, isPatient ? progressAt : 0) + Self.queueTimeout {
        refused.append((job, .later))
      } else {
        guard room > 0 else { return .waits }
        if case let claims = claimed.isEmpty ? [] : job.claims, !claimed.isDisjoint(with: claims) {
          // Otherwise later jobs could keep it waiting forever.
          claimed.formUnion(claims)
          return .waits
        }
        jobs.append(job)
        room -= job.commands.argumentBytes
      }
      return .taken
    }
    for (job, outcome) in refused { sendBack(job, outcome) }
    return jobs
  }

  /// Continues when all groups have answered.
  private mutating func proceed(
    _ batch: consuming PipelineBatch, _ withdrawals: Withdrawals, _ clerk: inout Clerk,
    _ now: Moment
  ) {
    switch batch.stage {
    case .locking:
      let isInTime =
        now.monotonic < batch.begunAt + Self.lockTimeout
        && !batch.jobs.contains { $0.isStale(withdrawals) }
      batch.decide(mayExecute: random != nil && isInTime)
      if batch.stage == .unlocking { repeatOrSendBack(batch, now: now.monotonic) }
      start(batch, &clerk, now)
    case .executing:
      progressAt = now.monotonic
      answers += zip(batch.jobs.map(\.requester), batch.results)
    case .unlocking: break
    }
  }

  private mutating func repeatOrSendBack(_ batch: PipelineBatch, now: UInt64) {
    var again: [PipelineJob] = []
    for var job in batch.jobs {
      switch batch.obstacle(of: job) {
      case nil: again.append(job)
      case .busy where job.conflicts < 2 || now < job.arrival.monotonic + Self.busyTimeout:
        notBefore = max(notBefore, now + 250_000 << min(job.conflicts, 5))
        job.conflicts += 1
        again.append(job)
      case .busy, .someCommands: sendBack(job, .later)
      case .allCommands: sendBack(job, .notReady)
      }
    }
    waiting.putBack(again)
  }

  private mutating func sendBack(_ job: PipelineJob, _ outcome: CommandOutcome) {
    answers.append((job.requester, Array(repeating: outcome, count: job.commands.count)))
  }

  /// Sends the requests of the batch's stage.
  private mutating func start(_ batch: consuming PipelineBatch, _ clerk: inout Clerk, _ now: Moment)
  {
    for (group, message) in batch.requests {
      send(message, to: group, for: batch.owner.id, batch.configuration, &clerk, now)
      if batch.stage != .unlocking || !health.silent.contains(group) { batch.awaited.insert(group) }
    }
    batches.append(batch)
  }

  private mutating func send(
    _ message: TransactionMessage, to group: GroupID, for batch: TransactionID?,
    _ configuration: Configuration, _ clerk: inout Clerk, _ now: Moment
  ) {
    guard let record = configuration.groups[group] else { return }
    let timeout =
      if case .resolve(_, 1..., _) = message { Self.executionTimeout } else { Self.lockTimeout }
    let operation = clerk.askGroup(
      .toGroup(group, record, .redis(ShardID(0), work: message.encoded())), for: .pipelines,
      timeout: timeout, isExempt: true, now: now)
    asked[operation] = (batch, group)
  }
}
