import KVBasics
import KVEventLoop

/// Runs one write at a time in another thread. Files and inherited pipes cannot be written without
/// blocking, and the main thread must go on serving its connections.
struct BackgroundOutput {
  /// The mailboxes order all accesses to what the closure captures.
  private struct Job: @unchecked Sendable {
    let write: () throws(Failure) -> Void
  }

  private let jobs = Mailbox<Job>()
  private let results = Mailbox<Result<Void, Failure>>()
  private var hasThread = false
  private var isRunning = false

  /// Signalled when a write has ended.
  var wakeup: Wakeup { results.wakeup }

  /// Nothing else may use what `write` changes until its result is taken.
  mutating func begin(_ write: @escaping () throws(Failure) -> Void) {
    invariant(!isRunning, "an output begins before the last one has ended")
    isRunning = true
    jobs.send(Job(write: write))
    if hasThread { return }
    // Only now, so that the thread inherits the signals that the command has blocked.
    hasThread = true
    startThread { [jobs, results] in
      while true {
        jobs.wakeup.wait()
        for job in jobs.takeAll() { results.send(Result(catching: job.write)) }
      }
    }
  }

  /// `nil`: the write has not ended.
  mutating func takeResult() -> Result<Void, Failure>? {
    guard let result = results.takeAll().first else { return nil }
    isRunning = false
    return result
  }

  /// Blocks until no write runs, and discards its result.
  mutating func join() {
    while isRunning, takeResult() == nil { wakeup.wait() }
  }
}
