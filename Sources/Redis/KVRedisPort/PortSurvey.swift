import KVBasics
import KVRedisCommands
import KVRedisSessions

/// The parts of a port at one moment, as INFO, CLIENT LIST and similar commands show them.
struct PortSurvey {
  let clients: RedisConnections
  let topics: Topics
  let blocking: BlockingCommands
  let tracking: ClientTracking
  let pause: Pausing

  func details(_ information: InfoFacts, for client: RedisClient) -> ServerDetails {
    var details = ServerDetails(
      information: adding(to: information), link: client.link(at: clients.now.monotonic),
      otherClients: clients.descriptions(of: client.describedIDs))
    details.denials = clients.denials.log
    var slowLog = clients.slowLog
    client.siblingDetails.take()?.add(to: &details, &slowLog)
    details.slowRequests = slowLog.requests
    return details
  }

  /// Adds the counters of the port.
  func adding(to information: InfoFacts) -> InfoFacts {
    var information = information
    information.connectedClients = clients.table.count
    (information.blockedClients, information.blockingKeys) = (
      blocking.waiting.count, blocking.waiting.keyCount
    )
    information.pausedReason =
      pause.current.map { $0.writesOnly ? "client_pause_write" : "client_pause" } ?? "none"
    clients.counters.add(to: &information)
    information.channels = topics.count(.channel)
    information.patterns = topics.count(.pattern)
    if !clients.siblings.addresses.isEmpty {
      let names = [blocking.waiting.keys, topics.all(.channel), topics.all(.pattern)]
      information.nameHashes = names.map { list in
        Set(
          list.map { name in
            var hash = StableHash()
            hash.add(name)
            return hash.value
          })
      }
    }
    information.trackingClients = tracking.index.clientCount
    information.subscribers = topics.clientCount
    if pause.isActive || clients.siblings.awaitsPause {
      clients.table.forEach {
        if $0.pipeline.phase == .stalled, pause.holds($0, clients) {
          information.blockedClients += 1
        }
      }
    }
    return information
  }
}
