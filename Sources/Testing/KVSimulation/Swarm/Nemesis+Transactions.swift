import KVBasics
import KVShardMap

/// Faults that last just long enough for locks to become overdue, or for another leader to take
/// over the transactions of a group.
extension Nemesis {
  private typealias Paths = [(from: Int, to: Int)]

  /// Strikes coordinators that are about to commit. At random times most faults would find a
  /// cluster that has not yet recovered from the last one.
  func watchTransactions() {
    pauseStrikes(by: 0...options.transactionStrikePause)
    for watch in cluster.watches {
      watch.didLock = { [unowned self, group = watch.group] in
        guard isActive, simulator.now >= nextStrike else { return }
        pauseStrikes(by: options.transactionStrikePause...options.transactionStrikePause * 3 / 2)
        later(0...generator.next(in: 0...3)) { $0.strikeCoordinator(of: group) }
      }
    }
  }

  private func pauseStrikes(by milliseconds: ClosedRange<Int>) {
    let pause = UInt64(generator.next(in: milliseconds)) * nanosecondsPerMillisecond
    nextStrike = simulator.now + pause
  }

  private func strikeCoordinator(of group: GroupID) {
    guard let leader = cluster.leader(of: group)?.host else { return }
    counters[.struckTransactions] += 1
    let followers = cluster.replicas(of: group).map(\.host).filter { $0 !== leader }
    let strangers = cluster.replicas.map(\.host).filter { host in
      host !== leader && !followers.contains { $0 === host }
    }
    switch generator.next(in: 0..<(options.freezesCoordinators ? 16 : 5)) {
    case 0: knockOut(leader, within: 0...0)
    case 1:
      // The leader commits nothing for a time, but can still confirm that it leads.
      for host in followers {
        host.syncStall = generator.next(in: 400...900) * Int(nanosecondsPerMillisecond)
      }
    case 2:
      // Its successor finds entries of which nobody knows that they are committed.
      cut(followers.map { ($0.index, leader.index) }, for: 800...2_000)
    case 3:
      // Its successor finds decisions that were not delivered.
      cut(strangers.map { (leader.index, $0.index) }, for: 300...1_000)
      later(0...100) { $0.crash(leader) }
    default:
      // The requests for locks must be those of a later transaction.
      later(10...100) { $0.freeze(leader, followers: followers, strangers: strangers) }
    }
  }

  /// Lets a leader get answers of other groups after it was replaced, and before it knows that.
  private func freeze(
    _ leader: SimulatedHost, followers: [SimulatedHost], strangers: [SimulatedHost]
  ) {
    let time = generator.next(in: 1_800...2_400)
    let end = simulator.now + UInt64(time) * nanosecondsPerMillisecond
    simulator.trace("what \(leader.name) sends to other groups is delayed by \(time) ms")
    simulator.changeNetwork { $0.jam = (leader.index, Set(strangers.map(\.index)), end) }
    later(20...150) { nemesis in
      nemesis.simulator.pause(leader)
      nemesis.cut(followers.map { ($0.index, leader.index) }, for: 3_000...3_200)
      nemesis.later(time...time + 300) { $0.simulator.resume(leader) }
    }
  }

  /// Lets a new leader get requests for a time before it knows what is committed.
  func delayFirstCommit(of leader: Int, in group: GroupID) {
    guard isActive, generator.chance(0.4) else { return }
    cut(cluster.replicas(of: group).map { ($0.host.index, leader) }, for: 100...400)
  }

  private func cut(_ paths: Paths, for milliseconds: ClosedRange<Int>) {
    simulator.trace("paths \(paths) are cut")
    simulator.changeNetwork { for path in paths { $0.cut(from: path.from, to: path.to) } }
    later(milliseconds) { nemesis in
      let now = nemesis.simulator.now
      nemesis.simulator.changeNetwork {
        for path in paths { $0.heal(from: path.from, to: path.to, now: now) }
      }
    }
  }
}
