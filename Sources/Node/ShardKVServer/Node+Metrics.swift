import Admin
import Metrics
import ShardMap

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
    reading.waiting.shard = waiters.arrivals.count
    reading.waiting.leader = succession.held.count
    reading.diskReserve = room.disk.reserve(settings)
    var process = ProcessReading()
    process.processorSeconds = counters.process.userSeconds + counters.process.systemSeconds
    process.residentBytes = UInt64(max(0, counters.process.residentMemory))
    process.openFiles = counters.process.openFiles
    process.openFilesMax = counters.process.openFilesMax
    let age = Double(elapsed(since: schedule.startedAt)) / 1e9
    process.startedSeconds = Double(now.wall) / 1e3 - age
    reading.process = process
    service.complete(&reading)
    return reading
  }
}

extension ShardGroupService {
  /// A backup has read a whole shard from this replica.
  mutating func noteBackup(of shard: ShardID) {
    if traffic == nil {
      measures.noteBackup(of: shard, at: now.wall)
    } else {
      traffic?.measures.noteBackup(of: shard, at: now.wall)
    }
  }

  package mutating func complete(_ reading: inout NodeReading) {
    redis.updateLoads()
    reading.shards = traffic?.measures ?? measures
    reading.transactions = transactionReading
    var clients = RedisReading()
    clients.clients = redis.clientCount
    clients.clientsMax = settings.redis.clients.clientsMax
    clients.connections = UInt64(clamping: redis.counters.connections)
    clients.refusedConnections = UInt64(clamping: redis.counters.rejected)
    clients.commands = UInt64(clamping: redis.counters.commands)
    clients.protocolErrors = UInt64(clamping: redis.counters.protocolErrors)
    clients.receivedBytes = UInt64(clamping: redis.counters.bytesIn)
    clients.sentBytes = UInt64(clamping: redis.counters.bytesOut)
    clients.blockedClients = redis.blockedCount
    clients.subscribers = redis.subscriberCount
    clients.droppedConnections = UInt64(clamping: redis.counters.dropped)
    let scripts = orders.scripts
    (clients.finishedScripts, clients.endedScripts) = (scripts.finishedCount, scripts.endedCount)
    clients.expiredKeys = UInt64(clamping: redis.counters.keys.expired)
    clients.evictedKeys = UInt64(clamping: redis.counters.keys.evicted)
    clients.scriptSeconds = scripts.seconds(now.monotonic)
    clients.busiest = redis.hostLoads.busiest.map {
      RedisReading.BusyHost(host: $0.host, commands: $0.commands)
    }
    reading.redis = clients
  }
}

extension ControllerService {
  package func complete(_ reading: inout NodeReading) {}
}
