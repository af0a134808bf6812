import KVMetrics
import KVRedisPort
import KVScripts

extension RedisReading {
  /// The metrics of Redis clients and their scripts at `now`, in monotonic nanoseconds.
  init(_ redis: RedisPort, _ settings: RedisSettings, _ scripts: ScriptScheduler, now: UInt64) {
    self.init()
    let counters = redis.counters
    clients = redis.clientCount
    clientsMax = settings.clients.clientsMax
    connections = UInt64(clamping: counters.connections)
    refusedConnections = UInt64(clamping: counters.rejected)
    commands = UInt64(clamping: counters.commands)
    protocolErrors = UInt64(clamping: counters.protocolErrors)
    receivedBytes = UInt64(clamping: counters.bytesIn)
    sentBytes = UInt64(clamping: counters.bytesOut)
    blockedClients = redis.blockedCount
    subscribers = redis.subscriberCount
    droppedConnections = UInt64(clamping: counters.dropped)
    (finishedScripts, endedScripts) = scripts.counts
    expiredKeys = UInt64(clamping: counters.keys.expired)
    evictedKeys = UInt64(clamping: counters.keys.evicted)
    scriptSeconds = scripts.seconds(now)
    busiest = redis.hostLoads.busiest.map {
      RedisReading.BusyHost(host: $0.host, commands: $0.commands)
    }
  }
}
