import KVBasics
import KVShardMap

/// Groups whose disks are restored from copies, so that they may forget what they have committed.
extension SimulatedCluster {
  /// The disks of a group's replicas at one moment.
  package struct GroupCopy {
    fileprivate var position: Int
    fileprivate var disks: [(host: SimulatedHost, disk: SimulatedDisk)]
  }

  /// Copies the disks of all replicas of a group, whether they are running or not.
  package func copyDisks(of group: GroupID) -> GroupCopy {
    let members = replicas(of: group)
    return GroupCopy(
      position: members[0].group,
      disks: members.map { ($0.host, $0.host.disk.afterLosingEverythingUnsynced()) })
  }

  /// Restores disks of a group's replicas, which must be down.
  /// - Parameters:
  ///   - isNoticed: whether the folders show that they are copies.
  ///   - chosen: the positions of the replicas to restore; `nil`: all.
  package func putBack(_ copy: GroupCopy, isNoticed: Bool, only chosen: [Int]? = nil) {
    stopWatching(copy.position)
    for (place, (host, disk)) in copy.disks.enumerated() {
      host.mayBeContradicted = !isNoticed
      guard chosen?.contains(place) ?? true else { continue }
      invariant(!host.isUp, "\(host.name) is running while its disk is restored")
      simulator.putBack(disk, on: host, isNoticed: isNoticed)
    }
  }

  /// Stops checking a group against its earlier commits.
  func stopWatching(_ position: Int) {
    unwatched.insert(position)
    for shard in server.indices where server[shard] == plan.groups[position].id {
      server[shard] = .none
    }
    // Writes whose results were lost may be repeated, and may then get another answer.
    ledger.answers = [:]
  }

  /// Checks that a group that may have forgotten something serves no shard of another one.
  func checkForgetful(_ node: any SimulatedNode, of group: GroupID) {
    let observation = node.observation
    guard group != .none, observation.isReadyToServe, !observation.isBehind else { return }
    for report in node.shardReports() where report.isOwned && report.status != .pulling {
      let owner = server[report.shard.index]
      guard owner != .none else { continue }
      simulator.fail(
        .wrongResult,
        "group \(group) serves shard \(report.shard) again, although group \(owner) has it now")
    }
  }
}
