import KVPorts

/// Requests with scripts whose arguments are large, while a cache evicts for them. Once a script
/// has run it cannot wait for memory, because all other writes would wait with it.
struct LargeScripts: Sendable {
  /// An argument that is stored is in Lua, in the command, in the copy of the state and in the
  /// entry, and the entry needs three times its size.
  private static let copies: Int = 7
  /// Other requests can take the free memory while a script runs. Then it runs again, so many times
  /// at most.
  static let retriesMax: Int = 5

  private var jobs: [ScriptJob] = []
  /// How many jobs have left.
  private var released: UInt64 = 0

  var isEmpty: Bool { jobs.isEmpty }
  private var key: Reservation.Key { Reservation.Key(.largeScript, released) }

  mutating func append(_ job: ScriptJob) { jobs.append(job) }

  /// The memory for the first job. One that can never fit must not empty the cache.
  /// - Parameter memoryMax: the limit of the process, in bytes.
  func reservation(memoryMax: Int) -> Reservation? {
    jobs.first.map { job in
      let bytes: Int = min(Self.copies * job.argumentBytes, memoryMax / 2)
      return Reservation(key, .bytes(lasting: bytes, peak: bytes))
    }
  }

  /// Returns the job that may run now.
  mutating func take(_ verdicts: MemoryVerdicts) -> ScriptJob? {
    guard !jobs.isEmpty, verdicts[key] != nil else { return nil }
    released += 1
    return jobs.removeFirst()
  }

  /// Lets the large jobs of a batch whose writes got no memory wait again, before all others.
  /// - Returns: the other jobs of the batch.
  mutating func takeBack(_ batch: [ScriptJob]) -> [ScriptJob] {
    var again: [ScriptJob] = batch.filter { $0.memoryRetries > 0 }
    for place in again.indices { again[place].memoryRetries -= 1 }
    jobs.insert(contentsOf: again, at: 0)
    return batch.filter { $0.memoryRetries == 0 }
  }

  /// Returns all jobs, and keeps none.
  mutating func abandon() -> [ScriptJob] {
    defer { jobs = [] }
    return jobs
  }
}
