import KVBasics
import KVShardMap

/// Causes the faults of one run until it is stopped.
package final class Nemesis {
  package internal(set) var counters = SwarmTotals()
  let cluster: SimulatedCluster
  let options: SwarmOptions
  var generator: SeededGenerator
  var isActive = true
  /// The hosts outside the core that must stay down until all faults end.
  var gone: Set<Int> = []
  /// From this time on, the next transaction over several groups is struck.
  var nextStrike: UInt64 = 0

  package init(_ cluster: SimulatedCluster, _ options: SwarmOptions, seed: UInt64) {
    self.cluster = cluster
    self.options = options
    generator = SeededGenerator(seed: seed)
  }

  var simulator: Simulator { cluster.simulator }

  package func begin() {
    simulator.changeNetwork { $0.conditions = options.conditions }
    simulator.timing.sync = options.sync
    simulator.timing.background = options.background
    simulator.splitsMailAfterPauses = options.splitsMail
    simulator.powerCutInSync = { [unowned self] host in
      if isActive { crash(host, losesPower: true) }
    }
    every(options.crashPause) { $0.crashOne() }
    every(options.massCrashPause) { $0.crashMany() }
    every(options.partitionPause) { $0.partition() }
    every(options.stopPause) { $0.stopOne() }
    every(options.clockStepPause) { $0.stepClock() }
    every(options.clockLeapPause) { $0.leapClocks() }
    every(options.syncStallPause) { $0.stallSync() }
    every(options.syncFailurePause) { $0.failSync() }
    every(options.fullDiskPause) { $0.fillDisk() }
    every(options.backgroundStallPause) { $0.stallBackground() }
    every(options.damagePause) { $0.damageDisk() }
    every(options.graphPause) { $0.drawGraph() }
    every(options.flapPause) { $0.flap() }
    every(options.misdirectPause) { $0.misdirectWrite() }
    every(options.drainPause) { $0.drainOne() }
    every(options.wipePause) { $0.wipeFolder() }
    every(options.copyPause) { $0.copyFolders() }
    every(options.memoryPause) { $0.runShortOfMemory() }
    if options.memoryPause > 0 { useCache() }
    if options.transactionStrikePause > 0 { watchTransactions() }
    if options.misdirectPause > 0 {
      for replica in cluster.replicas { replica.host.disk.remembersWrites = true }
    }
    // A supervisor restarts processes that ended on request, even after the faults have ended.
    simulator.didDrain = { [unowned self] host in
      simulator.after(200 * nanosecondsPerMillisecond) { [unowned self] in
        if !gone.contains(host.index) { simulator.start(host) }
      }
    }
    if options.memberStrikeChance > 0 {
      cluster.didChangeMembership = { [unowned self] host in strikeChanger(host) }
    }
    for watch in cluster.watches {
      watch.didElect = { [unowned self] host in
        if options.slowsLeaders { slowDown(host, of: watch.group) }
        if options.strikeChance > 0 { strike(simulator.hosts[host]) }
        if options.transactionStrikePause > 0 { delayFirstCommit(of: host, in: watch.group) }
      }
    }
    if options.candidateStrikeChance > 0 {
      for watch in cluster.watches {
        watch.didCampaign = { [unowned self] host in strikeCandidate(simulator.hosts[host]) }
      }
    }
    guard options.driftPPM > 0 else { return }
    for replica in cluster.replicas {
      counters[.driftingClocks] += 1
      let drift = generator.next(in: -options.driftPPM...options.driftPPM)
      replica.host.clock.drift(Int64(drift), since: simulator.now)
      replica.host.clock.wallOffset = Int64(
        generator.next(in: -options.clockStep...options.clockStep))
    }
  }

  /// Repeats an action after random pauses of half to one and a half times `pause` milliseconds. 0:
  /// never.
  private func every(_ pause: Int, _ act: @escaping (Nemesis) -> Void) {
    guard pause > 0 else { return }
    let delay = generator.next(in: pause / 2...pause * 3 / 2)
    simulator.after(UInt64(delay) * nanosecondsPerMillisecond) { [unowned self] in
      guard isActive else { return }
      act(self)
      every(pause, act)
    }
  }

  func later(_ range: ClosedRange<Int>, _ act: @escaping (Nemesis) -> Void) {
    let delay = UInt64(generator.next(in: range)) * nanosecondsPerMillisecond
    simulator.after(delay) { [unowned self] in
      if isActive { act(self) }
    }
  }

  func anyHost() -> SimulatedHost {
    cluster.replicas[generator.next(in: 0..<cluster.replicas.count)].host
  }

  /// Chooses a host. In half of the cases it is a leader, because faults of leaders matter most.
  func victim() -> SimulatedHost {
    if generator.chance(0.5) {
      let group = cluster.plan.groups[generator.next(in: 0..<cluster.plan.groups.count)].id
      if let leader = cluster.leader(of: group) { return leader.host }
    }
    return anyHost()
  }

  func crash(_ host: SimulatedHost) {
    crash(host, losesPower: generator.chance(options.powerCutShare))
  }

  func crash(_ host: SimulatedHost, losesPower: Bool) {
    guard host.isUp else { return }
    counters[.crashes] += 1
    if losesPower { counters[.powerCuts] += 1 }
    simulator.crash(host, losesUnsynced: losesPower, silently: losesPower)
    later(options.downTime) { $0.simulator.start(host) }
  }

  /// Crashes a process. Half of the power cuts happen during a sync, when they do the most harm.
  private func crashOne() {
    let host = victim()
    if generator.chance(options.powerCutShare / 2) {
      let isInBackground =
        options.backgroundCutShare > 0 && generator.chance(options.backgroundCutShare)
      if isInBackground {
        host.losesPowerInBackground = true
      } else {
        host.losesPowerInNextSync = true
      }
    } else {
      crash(host)
    }
  }

  /// Strikes a new leader while it has entries that no other replica has.
  private func strike(_ host: SimulatedHost) {
    guard isActive, generator.chance(options.strikeChance) else { return }
    counters[.struckLeaders] += 1
    knockOut(host, within: 0...30)
  }

  /// Crashes a host soon, or cuts it off from all others.
  func knockOut(_ host: SimulatedHost, within milliseconds: ClosedRange<Int>) {
    later(milliseconds) { nemesis in
      if nemesis.generator.chance(0.5) {
        nemesis.crash(host)
      } else {
        nemesis.separate(lonely: host.index)
      }
    }
  }

  /// Makes a leader's clock the slowest one of its group from now on, and all others the fastest.
  /// So its lease lasts as long as possible, and the promises of its followers as short as
  /// possible.
  private func slowDown(_ leader: Int, of group: GroupID) {
    guard isActive else { return }
    for replica in cluster.replicas(of: group) {
      let isLeader = replica.host.index == leader
      replica.host.clock.drift(
        Int64(isLeader ? -options.driftPPM : options.driftPPM), since: simulator.now)
      simulator.wake(replica.host)
    }
  }

  /// Strikes a candidate that has raised its term before the others learn of it.
  private func strikeCandidate(_ host: SimulatedHost) {
    guard isActive, generator.chance(options.candidateStrikeChance) else { return }
    counters[.struckCandidates] += 1
    knockOut(host, within: 0...20)
  }

  /// Crashes a whole group, or all nodes.
  private func crashMany() {
    counters[.massCrashes] += 1
    let group = generator.next(in: 0...cluster.plan.groups.count)
    for replica in cluster.replicas
    where group == cluster.plan.groups.count || replica.group == group {
      crash(replica.host)
    }
  }

  private func stopOne() {
    let host = victim()
    guard host.isUp else { return }
    counters[.stops] += 1
    simulator.pause(host)
    later(options.stopTime) { $0.simulator.resume(host) }
  }

  private func stepClock() {
    counters[.clockSteps] += 1
    let step = generator.next(in: -options.clockStep...options.clockStep)
    anyHost().clock.wallOffset += Int64(step)
  }

  /// Sets the clocks of most replicas of a group an hour ahead. They are soon right again, even if
  /// the other faults have ended by then.
  private func leapClocks() {
    counters[.clockLeaps] += 1
    let group = cluster.plan.groups[generator.next(in: 0..<cluster.plan.groups.count)].id
    let replicas = cluster.replicas(of: group)
    let hosts = replicas.prefix(replicas.count / 2 + 1).map(\.host)
    for host in hosts { host.clock.wallOffset += 3_600_000 }
    let delay = UInt64(generator.next(in: 100...3_000)) * nanosecondsPerMillisecond
    simulator.after(delay) { for host in hosts { host.clock.wallOffset -= 3_600_000 } }
  }
}
