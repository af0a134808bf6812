import KVBasics

/// A client's request that can wait in a ``Backlog``.
package protocol BacklogJob: Sendable {
  /// When the request arrived, in monotonic nanoseconds.
  var arrivedAt: UInt64 { get }
}

/// Jobs that wait for their turn, at a cost per job that does not depend on how many wait.
///
/// Jobs are visited oldest first, unless clients are giving up. Then the oldest jobs are those
/// whose clients will leave next, and serving them first would complete nothing in time. So jobs
/// near that age are deferred until there is nothing else to do, or their clients prove to be more
/// patient. Times are monotonic nanoseconds.
package struct Backlog<Job: BacklogJob>: Sendable {
  /// What a visit has done with a job.
  package enum Verdict {
    case waits
    /// It has begun, or was answered.
    case taken
    /// Its client has left.
    case abandoned
  }

  /// A visit ends after so many jobs that go on waiting.
  private static var window: Int { 64 }
  /// Some visits reach all jobs. The pause between those grows by this much for each job.
  private static var sweepPausePerJob: UInt64 { 50_000 }
  /// A client that leaves sooner has another reason than a timeout.
  private static var timeoutMin: UInt64 { 100 * nanosecondsPerMillisecond }

  /// Jobs that have been visited, and come first.
  private var front: [Job] = []
  private var back = Queue<Job>()
  private var deferred = Queue<Job>()
  /// The age at which clients have last given up, and until when that counts.
  private var timeout: (age: UInt64, until: UInt64) = (0, 0)
  private var nextSweep: UInt64 = 0

  package init() {}

  /// It is stored, because each turn asks.
  package private(set) var count = 0
  package var isEmpty: Bool { count == 0 }

  package func contains(where isMeant: (Job) -> Bool) -> Bool {
    front.contains(where: isMeant) || back.contains(where: isMeant)
      || deferred.contains(where: isMeant)
  }

  package mutating func append(_ job: Job) {
    back.append(job)
    count += 1
  }

  /// Lets jobs wait again, before all others.
  package mutating func putBack(_ jobs: [Job]) {
    front.insert(contentsOf: jobs, at: 0)
    count += jobs.count
  }

  /// Returns all jobs, and keeps none.
  package mutating func removeAll() -> [Job] {
    defer { (front, count) = ([], 0) }
    return front + deferred.removeAll() + back.removeAll()
  }

  /// Passes the next jobs to `decide` in their order, and removes those that do not go on waiting.
  package mutating func visit(now: UInt64, _ decide: (Job) -> Verdict) {
    let isSweep = now >= nextSweep
    var (kept, youngest) = ([Job](), UInt64.max)
    var goesOn: Bool { isSweep || kept.count < Self.window }
    func offer(_ job: Job) {
      switch decide(job) {
      case .waits: kept.append(job)
      case .taken: break
      case .abandoned: youngest = min(youngest, now - min(now, job.arrivedAt))
      }
    }
    for job in front { offer(job) }
    while goesOn, let job = deferred.first, !defers(job, now) {
      _ = deferred.popFirst()
      offer(job)
    }
    while goesOn, let job = back.popFirst() {
      if defers(job, now) { deferred.append(job) } else { offer(job) }
    }
    while goesOn, let job = deferred.popFirst() { offer(job) }
    if Self.timeoutMin..<UInt64.max ~= youngest { timeout = (youngest, now + 2 * youngest) }
    keep(kept, afterSweep: isSweep, now: now)
  }

  private func defers(_ job: Job, _ now: UInt64) -> Bool {
    now < timeout.until && timeout.age / 2..<2 * timeout.age ~= now - min(now, job.arrivedAt)
  }

  private mutating func keep(_ jobs: [Job], afterSweep: Bool, now: UInt64) {
    front.removeAll(keepingCapacity: true)

    for job in jobs {
      if defers(job, now) {
        deferred.append(job)
      } else if front.count < Self.window || !afterSweep {
        front.append(job)
      } else {
        back.append(job)
      }
    }

    count = front.count + back.count + deferred.count
    if afterSweep { nextSweep = now + UInt64(count) * Self.sweepPausePerJob }
  }
}
