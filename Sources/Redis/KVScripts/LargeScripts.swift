import KVPorts
import KVStoreRequests

/// Requests with scripts whose arguments are large, while a cache evicts for them. Once a script
/// has run it cannot wait for memory, because all other writes would wait with it. Times are
/// monotonic nanoseconds.
struct LargeScripts: Sendable {
  /// An argument that is stored is in Lua, in the command, in the copy of the state and in the
  /// entry, and the entry needs three times its size.
  private static let copies: Int = 7
  /// Other requests can take the free memory while a script runs. Then it runs again, so many times
  /// at most.
  static let retriesMax: Int = 5

  private var jobs: [ScriptScheduler.Job] = []
  private var memory: MemoryAllowance = MemoryAllowance()
  /// When the first job began to wait, or memory was last freed for it.
  private var progressAt: UInt64 = 0
  /// How many more bytes of memory the first job waits for.
  private(set) var lackingBytes: Int = 0

  var isEmpty: Bool { jobs.isEmpty }

  /// Keeps a large job unless it can run at once.
  /// - Parameter isBehindOther: whether another large job is under way.
  /// - Returns: whether it was kept.
  mutating func holds(_ job: ScriptScheduler.Job, isBehindOther: Bool, now: UInt64) -> Bool {
    guard jobs.isEmpty else {
      jobs.append(job)
      return true
    }
    guard isBehindOther || lacking(for: job) > 0 else { return false }
    (jobs, progressAt, lackingBytes) = ([job], now, isBehindOther ? 0 : lacking(for: job))
    return true
  }

  /// Lets the large jobs of a batch whose writes got no memory wait again, before all others.
  /// - Returns: the other jobs of the batch.
  mutating func takeBack(_ batch: [ScriptScheduler.Job], now: UInt64) -> [ScriptScheduler.Job] {
    var again: [ScriptScheduler.Job] = batch.filter { $0.memoryRetries > 0 }
    for place in again.indices { again[place].memoryRetries -= 1 }
    jobs.insert(contentsOf: again, at: 0)
    progressAt = now
    return batch.filter { $0.memoryRetries == 0 }
  }

  /// Takes a measurement, and returns the job that may run now. One that has waited in vain also
  /// runs, because it may need less than expected.
  mutating func measured(_ memory: MemoryAllowance, isBehindOther: Bool, now: UInt64)
    -> ScriptScheduler.Job?
  {
    self.memory = memory
    guard let first = jobs.first else { return nil }
    if isBehindOther || memory.requests.isFreeing { progressAt = now }
    lackingBytes = isBehindOther ? 0 : lacking(for: first)
    guard !isBehindOther, lackingBytes == 0 || now >= progressAt + LargeRequests.timeout else {
      return nil
    }
    (progressAt, lackingBytes) = (now, 0)
    return jobs.removeFirst()
  }

  /// Returns all jobs, and keeps none.
  mutating func abandon() -> [ScriptScheduler.Job] {
    defer { (jobs, lackingBytes) = ([], 0) }
    return jobs
  }

  /// A job that can never fit must not empty the cache.
  private func lacking(for job: ScriptScheduler.Job) -> Int {
    let bytes: Int = min(Self.copies * job.argumentBytes, Int(clamping: memory.limit / 2))
    return max(0, bytes - memory.requests.spare)
  }
}

extension ScriptScheduler.Job {
  fileprivate var argumentBytes: Int { request.keyedCommands?.argumentBytes ?? 0 }
  var isLarge: Bool { argumentBytes > LargeRequests.bytesMin }
}
