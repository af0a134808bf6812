import KVDiscovery
import KVLinks
import KVMetrics
import KVPorts
import KVRedisCommands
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
    usage.retainsState = scripts.retainsState || !reads.streams.isEmpty || backups.retainsState
    usage.evicts = !evictor.hasNoVictims && machine.hasCachedKeys
    usage.awaitsCommittedWrites = transactions.awaitsCommittedWrites
    usage.hasLocks = !machine.locks.isEmpty
    (usage.blockedClients, usage.hasLastWrites) = (redis.blockedCount, redis.hasLastWrites)
    usage.offersStreams = reads.streams.hasOffers
    usage.notices = migration.recovery.lossNotices(machine)
    return usage
  }

  package func address(of connection: ConnectionID) -> String? { redis.address(of: connection) }
  package func hasGivenUp(_ client: ConnectionID) -> Bool { redis.hasGivenUp(client) }

  package func report(to status: inout NodeStatus) {
    migration.report(to: &status, machine)
    status.notices += scripts.notices(now: now.monotonic)
    if let text = mixedKeys.notice(machine) {
      status.notices.append(NodeStatus.Notice("keys", text))
    }
    guard isLeading else { return }
    if machine.suspendsExpiry { status.notices.append(.liveCopy) }
    if let notice = machine.restoreNotice { status.notices.append(notice) }
    if let text = transactions.notice(LockReport(machine, now: now)) {
      status.notices.append(NodeStatus.Notice("locks", text))
    }
    (status.loads, status.hotKeys) = (traffic.loads, traffic.hotKeys)
  }

  package mutating func report(to reading: inout NodeReading) {
    redis.updateLoads()
    reading.shards = traffic.measures
    reading.etcd.leases = namespaces.leaseCount
    reading.transactions = transactions.reading(LockReport(machine, now: now))
    reading.redis = RedisReading(redis, settings.redis, scripts, now: now.monotonic)
  }

  func information(_ report: ServerReport, _ replica: ReplicaState) -> InfoFacts {
    var facts = InfoFacts(report, machine, now: replica.now)
    (facts.program, facts.cluster) = (settings.redis.program, "\(report.status.cluster)")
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
