import KVAdmin
import KVMetrics

extension Node {
  /// The nanoseconds from this time until the present turn; 0 if the clock went back, which must
  /// not crash the node.
  func elapsed(since time: UInt64) -> UInt64 { now.monotonic - min(now.monotonic, time) }

  /// Takes what only the program around the node knows, for the metrics: ``ProgramReading``.
  package mutating func noteProgram(
    commit: String, isReloadSuccessful: Bool, certificateExpiry: Int64?
  ) {
    measures.program.commit = commit
    measures.program.isReloadSuccessful = isReloadSuccessful
    measures.program.certificateExpiry = certificateExpiry
  }

  /// The data for this node's metrics.
  package mutating func reading() -> NodeReading {
    var reading = NodeReading(
      status: status(), measures: measures, version: settings.redis.program.version)
    reading.waiting.commit = waiters.proposals.count
    reading.waiting.readIndex = waiters.reads.count
    reading.waiting.shard = waiters.blocked.count
    reading.waiting.leader = succession.held.count
    reading.diskReserve = capacity.disk.reserve(settings)
    var process = ProcessReading()
    process.processorSeconds = counters.process.userSeconds + counters.process.systemSeconds
    process.residentBytes = UInt64(max(0, counters.process.residentMemory))
    process.openFiles = counters.process.openFiles
    process.openFilesMax = counters.process.openFilesMax
    let age = Double(elapsed(since: schedule.startedAt)) / 1e9
    process.startedSeconds = Double(now.wall) / 1e3 - age
    reading.process = process
    (reading.etcd.calls, reading.etcd.watchers) = http.etcdCounts
    service.report(to: &reading)
    return reading
  }
}
