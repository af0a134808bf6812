import KVBasics
import KVJournal
import KVNode
import KVRaftMessages
import KVReplicaRecovery
import KVShardCommands
import KVShardMap

/// Recovers groups that have lost their majority for good.
extension SimulatedCluster {
  /// Recreates a group from the data of one replica, which must be down, as `shardkv-server
  /// recover` does. The other replicas are given up, and are no longer checked.
  ///
  /// - Returns: what the command tells the operator.
  package func recoverGroup(from replica: Replica) throws -> Survivor {
    invariant(!replica.host.isUp, "\(replica.host.name) runs while its group is recovered")
    let recovery = try Journal.recover(replica.host.disk.reader, settings: settings.journal)
    let id = ReplicaID(rawValue: simulator.generator.next() | 1 << 63)
    guard let survivor = recovery.survivor(as: id, now: simulator.now / 1_000_000) else {
      throw SimulatedDisk.Refusal(description: "no terms are left")
    }
    for effect in survivor.effects { try replica.host.disk.execute(effect) }
    simulator.trace("group \(plan.groups[replica.group].id) continues after \(survivor.last)")
    for place in replicas.indices where replicas[place].group == replica.group {
      if replicas[place].host.index == replica.host.index {
        replicas[place].member = survivor.address
      } else {
        replicas[place].host.isAbandoned = true
      }
    }
    var memberships = watches[replica.group].memberships
    memberships.recover(after: survivor.last.index)
    watches[replica.group] = makeWatch(plan.groups[replica.group])
    watches[replica.group].memberships = memberships
    watches[replica.group].didMigrate = true
    // Writes whose results were lost may be repeated, and may then get another answer.
    ledger.answers = [:]
    return survivor
  }

  /// All replicas of a group are lost, and what it served will belong to others. The replicas are
  /// no longer checked; if they run again, they must stop.
  package func abandon(_ group: GroupID) {
    for shard in server.indices where server[shard] == group { server[shard] = .none }
    for place in replicas.indices where plan.groups[replicas[place].group].id == group {
      replicas[place].host.isAbandoned = true
    }
    // Clients may repeat writes whose results are lost.
    ledger.answers = [:]
  }

  /// Replaces the replicas of a group, which have lost their folders for good, by new ones with the
  /// same command lines. The new ones are not started yet.
  package func remake(_ group: GroupID) {
    abandon(group)
    for replica in replicas where plan.groups[replica.group].id == group {
      loseFolder(of: replica, remade: false, isJoiner: false)
      replica.host.isWiped = false
      format(replica, isJoiner: false)
    }
  }

  /// Replaces all controllers, which have lost their folders for good, by new ones with the same
  /// command lines. The new ones are not started yet.
  /// - Parameter isRebuilt: whether they are to learn the lost configuration from the groups.
  package func remakeControllers(isRebuilt: Bool) {
    for replica in replicas where replica.group == 0 {
      loseFolder(of: replica, remade: false, isJoiner: false)
      replica.host.isWiped = false
      format(replica, isJoiner: false, isRebuilt: isRebuilt)
    }
    watches[0] = makeWatch(plan.groups[0])
    ledger.answers = [:]
  }

  /// The log entries of the writes of native clients on a replica's disk, by key.
  package func writes(of replica: Replica) throws -> [[UInt8]: EntryID] {
    var whole = settings.journal
    whole.recoveredBytesMax = .max
    let recovery = try Journal.recover(replica.host.disk.reader, settings: whole)
    var found: [[UInt8]: EntryID] = [:]
    for entry in recovery.state.entries where entry.kind == .command {
      for write in (try? ShardCommand.decode(entry.payload, level: .newest))?.nativeWrites ?? [] {
        found[write.key] = entry.id
      }
    }
    return found
  }
}
