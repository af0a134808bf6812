import KVBasics
import KVDiscovery
import KVPorts
import KVRaftMessages
import KVRedisCommands
import KVShardMap
import KVWire
import ShardKV

/// The data for INFO and ROLE.
extension InfoFacts {
  /// Everything but the program, the replication and the clients.
  package init(_ report: ServerReport, _ machine: ShardGroupMachine, now: Moment) {
    self.init()
    process = report.process
    uptimeSeconds = Int64(clamping: report.status.uptimeSeconds ?? 0)
    wallMicroseconds = Int64(clamping: now.wall * 1_000)
    dataMemory = report.status.shards.reduce(0) { $0 + Int64($1.bytes) }
    if let memory = report.status.memory, let uses = memory.uses {
      memoryUses = (uses.named + [("available", memory.available)]).map { .init($0, bytes: $1) }
    }
    databases = machine.census(withFields: true)
    isSnapshotUnderWay = report.isWritingSnapshot
    disk = report.status.disk.map {
      Disk(free: $0.free, total: $0.total, reserve: report.diskReserve, room: $0.room.rawValue)
    }
  }
}

extension InfoFacts.Replication {
  /// - Parameters:
  ///   - isProxy: whether the node serves all keys, like a single Redis server.
  ///   - acknowledging: how many replicas have the writes of its clients.
  package init(
    _ report: ServerReport, _ replica: ReplicaState, _ directory: ClusterDirectory,
    group: GroupIdentity, isProxy: Bool, acknowledging: Int
  ) {
    self.init()
    isLeader = isProxy || replica.isLeader
    isLoading = !isProxy && !replica.isCaughtUp
    self.acknowledging = acknowledging
    logID = String("\(group)\(group)00000000".prefix(40))
    appliedIndex = replica.applied
    if isProxy { return }
    let addresses = report.status.replicas
    func endpoint(_ id: ReplicaID) -> Endpoint? {
      addresses.first { $0.id == id }.flatMap { Endpoint($0.redis) }
    }
    if !replica.isLeader { leader = replica.leader.flatMap(endpoint).map { ($0.host, $0.port) } }
    for follower in report.status.followers {
      let health = directory.health(of: follower.replica)
      guard health != .fail, let endpoint = endpoint(follower.replica) else { continue }
      replicas.append(
        InfoFacts.Replica(
          host: endpoint.host, port: endpoint.port, index: follower.match.rawValue,
          lagSeconds: Int64(clamping: follower.silentMilliseconds / 1_000),
          isLoading: health == .loading))
    }
  }
}
