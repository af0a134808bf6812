import KVBasics
import KVPorts
import KVRedisCommands
import KVStoreRequests

/// The requests for one thread: those that wait for it, and the batch that it has. Times are
/// monotonic nanoseconds.
///
/// A leader has two lanes. All scripts begin in the main one, and writes wait while they run. A
/// script that is slow and has not written starts again in the other one, where nobody waits for
/// it. If it writes there, it returns to the main lane for good.
struct ScriptLane: Sendable {
  var waiting = Backlog<ScriptJob>()
  var running: RunningBatch?
  /// Whether the thread does not answer, so that no script can run.
  var isLost: Bool = false

  var hasBatch: Bool { if case .some = running { true } else { false } }
  var isReady: Bool { !hasBatch && !waiting.isEmpty }
  @inline(__always)
  var isBusy: Bool { hasBatch || !waiting.isEmpty }

  /// When the batch must be ended, or the waiting requests refused.
  var deadline: UInt64 {
    guard let running else { return .max }
    return waiting.isEmpty
      ? running.limit : min(running.limit, running.since + RunningBatch.busyAfter)
  }

  /// Removes the jobs of the next batch, and those whose clients have left.
  mutating func takeJobs(max count: Int, now: UInt64, hasLeft: (ScriptJob) -> Bool) -> (
    next: [ScriptJob], left: [ScriptJob]
  ) {
    var (next, left) = ([ScriptJob](), [ScriptJob]())
    waiting.visit(now: now) { job in
      if hasLeft(job) {
        left.append(job)
        return .abandoned
      }
      guard next.count < count else { return .waits }
      next.append(job)
      return .taken
    }
    return (next, left)
  }

  /// Takes the batch with this number from the thread; `nil`: it was given up.
  mutating func finish(_ number: UInt64) -> RunningBatch? {
    running?.number == number ? running.take() : nil
  }

  /// The turn at `begin` has taken `duration`. The thread gets a batch only at the end of its turn.
  mutating func wasBusy(since begin: UInt64, for duration: UInt64) {
    if let since = running?.since, since >= begin { running?.since = since + duration }
  }

  /// Ends a script that has run for too long, and gives up a thread that does not stop.
  mutating func enforceLimit(now: UInt64, _ effects: inout Queue<ScriptScheduler.Effect>)
    -> ScriptOrder?
  {
    guard let batch = running, now >= batch.limit else { return nil }
    if batch.stoppedAt == nil {
      effects.append(.warning("a script has run for a minute, and is ended"))
      return running?.stop(now: now)
    }
    effects.append(
      .warning(
        "a script does not end, although it was told to. Its thread runs no other script until it "
          + "does; restart the node if that lasts"))
    (running, isLost) = (nil, true)
    for job in batch.jobs {
      effects.append(.complete(job.requester, .result(job.request.result(refusedBy: .engineLost))))
    }
    return nil
  }

  /// Returns all jobs, and keeps none.
  mutating func abandon() -> [ScriptJob] { waiting.removeAll() + (running.take()?.jobs ?? []) }
}
