import Raft

/// Ends the faults of a run.
extension Nemesis {
  /// Ends all faults, old and new.
  func heal() {
    calm()
    gone = []
    simulator.trace("everything heals")
    for replica in cluster.replicas { restore(replica.host) }
  }

  /// Stops making faults, and ends those within a core: a quorum of each group without damaged
  /// disks, and all clients. The other replicas are down for good or cut off, or can only send, or
  /// can only receive. Some replicas that are not members stay connected, because they must do no
  /// harm.
  /// - Parameter isChanging: whether operators may have asked a leader for another quorum that no
  ///   other replica knows yet. Then every replica that may be needed belongs to the core.
  /// - Returns: whether each host is in the core.
  func healCore(isChanging: Bool) -> [Bool] {
    calm()
    var isInCore = simulator.hosts.map { !cluster.isReplica($0.index) }
    for group in cluster.plan.groups.indices {
      // A group with a replica in doubt may need all of its replicas, and so does a new one.
      let members = cluster.intactMembers(of: group).filter(cluster.canStart)
      if members.contains(where: cluster.isInDoubt) || cluster.watches[group].furthest == .zero {
        for replica in members { isInCore[replica.host.index] = true }
        continue
      }
      if options.changesMembers {
        let mayChange = isChanging || cluster.mayStillChange(group)
        for host in coreOfMembers(group, mayChange) { isInCore[host] = true }
        continue
      }
      let count = cluster.plan.groups[group].members.count
      var hosts = members.map(\.host.index)
      let majority = count / 2 + 1
      let most = max(majority, hosts.count - 1)
      for _ in 0..<generator.next(in: majority...most) where !hosts.isEmpty {
        isInCore[hosts.remove(at: generator.next(in: 0..<hosts.count))] = true
      }
    }
    simulator.trace("a core heals: \(simulator.hosts.filter { isInCore[$0.index] }.map(\.name))")
    simulator.changeNetwork { $0.conditions.cutStyle = options.conditions.cutStyle }
    for replica in cluster.replicas {
      if isInCore[replica.host.index] {
        restore(replica.host)
      } else {
        banish(replica.host, from: isInCore)
      }
    }
    return isInCore
  }

  /// Chooses a core of a group: a quorum of every membership that a chosen replica uses, perhaps
  /// more members, and some replicas that are not members.
  private func coreOfMembers(_ group: Int, _ isChanging: Bool) -> [Int] {
    var others = cluster.intactMembers(of: group).filter { !$0.host.isDamaged }
    var core: [SimulatedCluster.Replica] = []
    var believed = [cluster.watches[group].memberships.current]
    func isQuorum() -> Bool {
      believed.allSatisfy { membership in
        Quorum.holds(membership) { voter in core.contains { $0.member.id == voter } }
      }
    }
    while !others.isEmpty, isChanging || !isQuorum() || generator.chance(0.3) {
      let next = others.remove(at: generator.next(in: 0..<others.count))
      core.append(next)
      if let membership = cluster.membershipInForce(next), !membership.voters.isEmpty {
        believed.append(membership)
      }
    }
    let members = cluster.watches[group].memberships.current
    let strangers = cluster.replicas.filter { replica in
      replica.group == group && generator.chance(0.5)
        && (replica.host.isWiped || !members.includes(replica.member.id))
    }
    return (core + strangers).map(\.host.index)
  }

  private func calm() {
    isActive = false
    simulator.changeNetwork { network in
      network.conditions = NetworkConditions()
      network.healAll(now: simulator.now)
    }
    simulator.timing = Simulator.Timing()
  }

  private func restore(_ host: SimulatedHost) {
    host.failsNextSync = false
    host.losesPowerInNextSync = false
    host.syncStall = 0
    host.backgroundStall = 0
    host.losesPowerInBackground = false
    if host.disk.capacity != nil { simulator.leaveRoom(nil, on: host) }
    simulator.resume(host)
    simulator.start(host)
  }

  private func banish(_ host: SimulatedHost, from core: [Bool]) {
    let fate = generator.next(in: 0..<6)
    // This includes a paused one: if it has just ended on request, a supervisor would restart it.
    if fate <= 2 { gone.insert(host.index) }
    switch fate {
    case 0: simulator.crash(host, losesUnsynced: true, silently: true)
    case 1: simulator.crash(host, losesUnsynced: false, silently: false)
    case 2: simulator.pause(host)
    default:
      restore(host)
      let (speaks, hears) = (fate == 3, fate == 4)
      simulator.trace("\(host.name) \(speaks ? "only speaks" : hears ? "only hears" : "is alone")")
      simulator.changeNetwork { network in
        for other in core.indices where core[other] {
          if !speaks { network.cut(from: host.index, to: other) }
          if !hears { network.cut(from: other, to: host.index) }
        }
      }
    }
  }
}
