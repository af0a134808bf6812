import KVBasics
import KVClerk
import KVShardMap

/// A leader's machine is paused together with its clock while the others elect a successor. It then
/// hears only from one replica, which must not get a read index from it: that replica is no quorum
/// with it, or has forgotten the election. ``ReadWatch`` checks each index.
struct FrozenLeader {
  private let swarm: SwarmRun
  private var cluster: SimulatedCluster { swarm.cluster }
  private var simulator: Simulator { swarm.simulator }

  init(_ swarm: SwarmRun) { self.swarm = swarm }

  func run() {
    // A lease trusts the leader's clock.
    guard !swarm.options.leaseReads,
      let holder = swarm.heldShards().first(where: { !$0.shards.isEmpty }),
      let leader = cluster.leader(of: holder.group),
      case let voters = cluster.voters(of: holder.group), voters.count >= 3,
      voters.allSatisfy({ $0.host.isUp && !$0.host.isDamaged }),
      let asker = voters.first(where: { $0.host !== leader.host })
    else { return }
    let others = cluster.replicas(of: holder.group).map(\.host).filter {
      $0 !== leader.host && $0 !== asker.host
    }
    let forgets = voters.count < 5
    let frozen = forgets ? [leader.host] : [leader.host, asker.host]
    let (copy, since) = (asker.host.disk.afterLosingEverythingUnsynced(), simulator.now)
    cut(frozen, from: forgets ? others + [asker.host] : others)
    for host in frozen { simulator.pause(host) }
    swarm.wait("a successor of the frozen leader", nil) {
      let next = cluster.leader(of: holder.group)
      return next?.host !== leader.host && next?.node?.observation.isReadyToServe == true
    }
    if forgets { restore(asker, from: copy, beside: leader.host, without: others) }
    for host in frozen {
      host.clock.lose(simulator.now - since, until: simulator.now)
      simulator.resume(host)
    }
    swarm.counters[.frozenLeaders] += 1
    read(Array(swarm.key("frozen", of: holder).utf8))
    simulator.changeNetwork { $0.healAll(now: simulator.now) }
    swarm.workEverywhere("a cluster whose leader was frozen")
  }

  private func cut(_ side: [SimulatedHost], from others: [SimulatedHost]) {
    simulator.changeNetwork { network in
      for (one, other) in side.flatMap({ one in others.map { (one.index, $0.index) } }) {
        network.cut(from: one, to: other)
        network.cut(from: other, to: one)
      }
    }
  }

  /// Starts a replica with its disk from before the election, so that it follows the old leader.
  private func restore(
    _ replica: SimulatedCluster.Replica, from copy: SimulatedDisk, beside leader: SimulatedHost,
    without others: [SimulatedHost]
  ) {
    // The others must have all that was committed.
    swarm.pass(milliseconds: 200)
    simulator.crash(replica.host, losesUnsynced: false, silently: false)
    simulator.putBack(copy, on: replica.host)
    cluster.notePutBack(of: replica)
    cut([replica.host], from: others)
    simulator.changeNetwork { network in
      network.heal(from: leader.index, to: replica.host.index, now: simulator.now)
      network.heal(from: replica.host.index, to: leader.index, now: simulator.now)
    }
    simulator.start(replica.host)
  }

  /// Reads at all replicas for longer than the old leader goes on.
  private func read(_ key: [UInt8]) {
    let client = cluster.addClient()
    for _ in 0..<100 {
      let operation = ClerkOperation.get(key: key, .linearizableAnywhere)
      cluster.submit(operation, by: client, timeout: 100 * nanosecondsPerMillisecond) { _ in }
      swarm.pass(milliseconds: 10)
    }
  }
}
