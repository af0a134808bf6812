import KVBasics
import KVKeyspace
import KVPorts
import KVShardMap

/// The jobs of a coordinator that wait for an attempt. Those that are ready together become one
/// batch, so that busy keys are locked once for many clients.
struct TransactionQueue: Sendable {
  /// After this time later jobs no longer overtake one that waits for the same keys.
  private static let fairAfter = 50 * nanosecondsPerMillisecond
  /// The most attempts that are under way for the same groups. With one limit for all, a slow group
  /// would keep transactions between the others waiting.
  private static let attemptsMax = 32
  private static let batchBytesMax = 256 << 10
  private static let batchMax = 128
  /// Scripts may need rounds of their own, during which all keys stay locked.
  private static let scriptsMax = 32

  private struct Batch {
    var jobs: [TransactionJob]
    let groups: Set<GroupID>
    var bytes: Int
    /// Whether its first job has a script.
    let runsScripts: Bool
    /// It is stored, because all the jobs that wait for the same keys ask.
    var isFull: Bool

    init(_ job: TransactionJob, groups: Set<GroupID>, bytes: Int) {
      (jobs, self.groups, self.bytes) = ([job], groups, bytes)
      (runsScripts, isFull) = (job.transaction.commands.runsScript, job.isAlone)
    }

    /// - Parameter isRival: whether the job has one of the batch's claims.
    func accepts(_ job: TransactionJob, _ groups: Set<GroupID>, _ size: Int, isRival: Bool) -> Bool
    {
      guard !isFull, !job.isAlone, bytes + size <= batchBytesMax, job.mayWait == jobs[0].mayWait
      else { return false }
      // Otherwise calls that share a counter or a queue would commit one after the other.
      if isRival, job.callsScript(of: jobs[0]) { return true }
      guard groups == self.groups else { return false }
      guard runsScripts || job.transaction.commands.runsScript else { return true }
      return jobs.count < scriptsMax
        && (job.claims == jobs[0].claims || Set(job.claims) == Set(jobs[0].claims))
    }

    mutating func add(_ job: TransactionJob, bytes size: Int) {
      jobs.append(job)
      bytes += size
      isFull = jobs.count >= (runsScripts ? scriptsMax : batchMax)
    }
  }

  private var jobs = Backlog<TransactionJob>()
  /// The claims of the attempts that are under way.
  private var claimed: Set<KeyHash> = []
  /// When to look at the jobs again, in monotonic nanoseconds.
  private(set) var deadline = UInt64.max

  var count: Int { jobs.count }

  mutating func add(_ job: TransactionJob) {
    // Otherwise each new rival of an attempt would make it look at all that wait for its end.
    deadline = isClaimed(job.claims) ? min(deadline, job.arrival.monotonic + Self.fairAfter) : 0
    jobs.append(job)
  }

  /// Whether an attempt that is under way has one of these keys.
  func isClaimed(_ keys: [KeyHash]) -> Bool { !claimed.isDisjoint(with: keys) }

  /// Lets jobs wait again, before all others.
  mutating func putBack(_ again: [TransactionJob]) { jobs.putBack(again) }

  /// An attempt with these jobs has ended.
  mutating func release(_ batch: [TransactionJob]) {
    for job in batch { claimed.subtract(job.claims) }
    // Gives back the memory of a large transaction.
    if claimed.isEmpty { claimed = [] }
    if !jobs.isEmpty { deadline = 0 }
  }

  /// A group that jobs may wait for answers again.
  mutating func retry() { if !jobs.isEmpty { deadline = 0 } }

  /// What ``take(underWay:silent:_:_:now:)`` has found.
  struct Taken {
    var batches: [[TransactionJob]] = []
    var failed: [(TransactionJob, TransactionFailure)] = []
  }

  /// Removes the jobs that can begin, and those that have no time left or were withdrawn.
  /// - Parameter underWay: the number of attempts for each set of groups; `nil`: none may begin.
  mutating func take(
    underWay: [Set<GroupID>: Int]?, silent: Set<GroupID>, _ withdrawals: Withdrawals,
    _ configuration: Configuration, now: UInt64
  ) -> Taken {
    var (taken, batches, next) = (Taken(), [Batch](), UInt64.max)
    var counts = underWay ?? [:]
    var places: [KeyHash: Int] = [:]
    var reserved: Set<KeyHash> = []
    jobs.visit(now: now) { [claimed] job in
      let missing = silent.isEmpty ? [] : silent.intersection(job.groups(in: configuration))
      // Time in a queue that advances does not count.
      let since = missing.isEmpty && underWay != nil ? job.failingSince : job.arrival.monotonic
      let end = min(job.end, since.map { $0 + TransactionJob.patience } ?? .max)
      let isWithdrawn = withdrawals.contains(waiting: job, now: now)
      // A long command may have kept this node from the attempt that was due.
      let mayBegin: Bool = !isWithdrawn && now < job.end && job.notBefore < end
      if mayBegin, underWay != nil, missing.isEmpty, now >= job.notBefore,
        claimed.isDisjoint(with: job.claims), reserved.isDisjoint(with: job.claims),
        let place = Self.add(job, to: &batches, &counts, places, configuration)
      {
        places.reserveCapacity(job.claims.count)
        for claim in job.claims { places[claim] = place }
        return .taken
      }
      guard now < end, !isWithdrawn else {
        taken.failed.append((job, isWithdrawn ? .withdrawn : since == nil ? .busy : .conflict))
        return isWithdrawn ? .abandoned : .taken
      }
      if missing.isEmpty, now >= job.arrival.monotonic + Self.fairAfter {
        reserved.formUnion(job.claims)
      }
      next = min(next, job.notBefore > now ? job.notBefore : now + Self.fairAfter, end)
      return .waits
    }
    deadline = next
    claimed.reserveCapacity(claimed.count + places.count)
    claimed.formUnion(places.keys)
    taken.batches = batches.map(\.jobs)
    return taken
  }

  /// - Parameter places: the batch that has each claim.
  /// - Returns: the position of the job's batch; `nil`: it must wait.
  private static func add(
    _ job: TransactionJob, to batches: inout [Batch], _ counts: inout [Set<GroupID>: Int],
    _ places: [KeyHash: Int], _ configuration: Configuration
  ) -> Int? {
    if let place = job.claims.first.flatMap({ places[$0] }), batches[place].isFull { return nil }
    let rivals = job.claims.compactMap { places[$0] }
    let groups = job.groups(in: configuration)
    let size = job.transaction.commands.argumentBytes
    for place in batches.indices
    where rivals.allSatisfy({ $0 == place })
      && batches[place].accepts(job, groups, size, isRival: !rivals.isEmpty)
    {
      batches[place].add(job, bytes: size)
      return place
    }
    guard rivals.isEmpty, counts[groups, default: 0] < attemptsMax else { return nil }
    counts[groups, default: 0] += 1
    batches.append(Batch(job, groups: groups, bytes: size))
    return batches.count - 1
  }

  /// Returns all jobs, and starts again.
  mutating func removeAll() -> [TransactionJob] {
    defer { self = TransactionQueue() }
    return jobs.removeAll()
  }
}
