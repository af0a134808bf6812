import KVBasics
import KVDiscovery
import KVEtcdService
import KVLinks
import KVMetrics
import KVMigration
import KVPorts
import KVRedisCommands
import KVReports
import KVServices
import KVTransactions
import KVWire

/// What the parts contribute to the status, the metrics and INFO.
extension ShardGroupService {
  package var usage: ServiceUsage {
    var usage = ServiceUsage()
    usage.shards = machine.report()
    usage.snapshotBytes = UInt64(machine.snapshotBytes)
    usage.isCopyingShards = !machine.copies.isEmpty
    (usage.dataBytes, usage.requestBytes) = (machine.memoryBytes, redis.requestBytes)
    usage.partBytes = machine.parts.bytes
    usage.retainsState =
      scripts.retainsState || !outgoingStreams.isEmpty || backups.deadline < .max || !cuts.isEmpty
    usage.evicts = evicts
    usage.awaitsCommittedWrites = transactions.awaitsCommittedWrites
    usage.isBusy = isBusy
    usage.blockedClients = redis.blockedCount
    usage.offersStreams = outgoingStreams.hasOffers
    return usage
  }

  package func address(of connection: ConnectionID) -> String? { redis.address(of: connection) }

  package func report(to status: inout NodeStatus) {
    migration.report(to: &status, machine)
    if case let seconds = Int(scripts.seconds(now.monotonic)), seconds > 0 {
      let text = "A script has run for \(seconds) s, and writes wait for it. SCRIPT KILL ends it."
      status.notices.append(NodeStatus.Notice("scripts", text))
    }
    if let text = mixedKeys.notice(machine) {
      status.notices.append(NodeStatus.Notice("keys", text))
    }
    guard let traffic = leadership?.traffic else { return }
    if machine.suspendsExpiry { status.notices.append(.liveCopy) }
    if let name = machine.namespaces.first(where: { machine.namespace($0)?.isUnfinished == true }) {
      let text =
        "The namespace \(name) is not served, because its restore is unfinished. If 'shardkv-cli "
        + "restore' has stopped, run it again."
      status.notices.append(NodeStatus.Notice("restore", text))
    }
    if let text = transactions.notice(LockReport(machine, now: now)) {
      status.notices.append(NodeStatus.Notice("locks", text))
    }
    (status.loads, status.hotKeys) = (traffic.loads, traffic.hotKeys)
  }

  package mutating func report(to reading: inout NodeReading) {
    redis.updateLoads()
    reading.shards = leadership?.traffic.measures ?? measures
    reading.etcd.leases = namespaces.leaseCount
    reading.transactions = transactions.reading(LockReport(machine, now: now))
    let counters = redis.counters
    var clients = RedisReading()
    clients.clients = redis.clientCount
    clients.clientsMax = settings.redis.clients.clientsMax
    clients.connections = UInt64(clamping: counters.connections)
    clients.refusedConnections = UInt64(clamping: counters.rejected)
    clients.commands = UInt64(clamping: counters.commands)
    clients.protocolErrors = UInt64(clamping: counters.protocolErrors)
    clients.receivedBytes = UInt64(clamping: counters.bytesIn)
    clients.sentBytes = UInt64(clamping: counters.bytesOut)
    clients.blockedClients = redis.blockedCount
    clients.subscribers = redis.subscriberCount
    clients.droppedConnections = UInt64(clamping: counters.dropped)
    (clients.finishedScripts, clients.endedScripts) = scripts.counts
    clients.expiredKeys = UInt64(clamping: counters.keys.expired)
    clients.evictedKeys = UInt64(clamping: counters.keys.evicted)
    clients.scriptSeconds = scripts.seconds(now.monotonic)
    clients.busiest = redis.hostLoads.busiest.map {
      RedisReading.BusyHost(host: $0.host, commands: $0.commands)
    }
    reading.redis = clients
  }

  func information(_ report: ServerReport, _ replica: ReplicaState) -> InfoFacts {
    var facts = InfoFacts(report, machine, now: replica.now)
    facts.program = settings.redis.program
    if redis.servesOtherGroups { facts.databases = census.total(with: facts.databases) }
    let acknowledging =
      countsFollowers(replica)
      ? report.followers.count { $0.match.rawValue >= replica.applied }
      : directory.followersOfMajority(in: machine.configuration.groupIDs) ?? 0
    facts.replication = InfoFacts.Replication(
      report, replica, directory, group: identity.groupIdentity,
      isProxy: settings.redis.routing == .proxy, acknowledging: acknowledging)
    return facts
  }

  /// Whether this node leads all groups that its clients write to, and so knows which replicas have
  /// their writes. For other groups only a majority is certain.
  func countsFollowers(_ replica: ReplicaState) -> Bool {
    replica.isLeader
      && (settings.redis.routing == .redirect || machine.configuration.groupIDs == [identity.group])
  }
}
