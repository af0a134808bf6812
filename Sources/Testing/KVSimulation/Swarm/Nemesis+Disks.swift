import KVBasics

/// Faults of disks: slow, full and damaged ones.
extension Nemesis {
  func stallSync() {
    counters[.syncStalls] += 1
    victim().syncStall = generator.next(in: 500...5_000) * Int(nanosecondsPerMillisecond)
  }

  func failSync() {
    let host = victim()
    guard host.isUp else { return }
    counters[.syncFailures] += 1
    host.failsNextSync = true
    later(options.downTime) { nemesis in
      host.failsNextSync = false
      nemesis.simulator.start(host)
    }
  }

  /// Fills a disk, and frees the space later. A process that needs more than the space reserved for
  /// its journal ends, and starts again when there is space.
  func fillDisk() {
    let host = victim()
    simulator.leaveRoom(0, on: host)
    later(options.fullDiskTime) { nemesis in
      nemesis.simulator.leaveRoom(nil, on: host)
      nemesis.simulator.start(host)
    }
  }

  func stallBackground() {
    victim().backgroundStall = generator.next(in: 500...5_000) * Int(nanosecondsPerMillisecond)
  }

  /// Damages the disk of a process that is down, which may prevent it from starting. At most one
  /// disk of a group is damaged, and only if the group can do without it.
  func damageDisk() {
    guard let replica = expendable() else { return }
    crash(replica.host)
    guard !options.changesMembers || cluster.canLose(replica, comesBack: false) else { return }
    simulator.damage(replica.host)
    cluster.noteLoss(of: replica)
    later(options.downTime) { $0.simulator.start(replica.host) }
  }

  private func expendable() -> SimulatedCluster.Replica? {
    let replica = cluster.replicas[generator.next(in: 0..<cluster.replicas.count)]
    let members = cluster.replicas.filter { $0.group == replica.group }
    guard members.count > 2, !members.contains(where: \.host.isDamaged) else { return nil }
    return replica
  }

  /// Cuts the power, and moves a synced write to a wrong place.
  func misdirectWrite() {
    guard let replica = expendable() else { return }
    crash(replica.host, losesPower: true)
    guard cluster.canLose(replica, comesBack: false) else { return }
    guard simulator.misdirectWrite(of: replica.host) else { return }
    cluster.noteLoss(of: replica)
    later(options.downTime) { $0.simulator.start(replica.host) }
  }

  /// Deletes a folder. Usually a new one is created under the old id, as a script does that runs
  /// `init` wherever a folder is missing. In a group that began with one replica, a folder like the
  /// first one would start the group afresh, and nothing could detect this. So there the new folder
  /// is for joining the group, which can refuse it.
  func wipeFolder() {
    let host = victim()
    guard let replica = cluster.replicas.first(where: { $0.host === host }) else { return }
    crash(host, losesPower: true)
    guard cluster.canLose(replica, comesBack: true) else { return }
    simulator.noteWipe()
    cluster.noteLoss(of: replica)
    if options.replacesItself { return replaceVolume(of: replica) }
    let isRemade = generator.chance(0.8)
    let beganAlone = cluster.plan.groups[replica.group].members.count == 1
    cluster.loseFolder(
      of: replica, remade: isRemade, isJoiner: generator.chance(0.3) || beganAlone)
    later(options.downTime) { $0.simulator.start(host) }
  }

  /// Starts a new replica instead of one that is down, whose volume is lost or comes back later.
  private func replaceVolume(of replica: SimulatedCluster.Replica) {
    if generator.chance(0.6) {
      cluster.loseFolder(of: replica, remade: false, isJoiner: false)
    } else {
      later(1_000...15_000) { $0.simulator.start(replica.host) }
    }
    cluster.startSuccessor(of: replica)
  }

  /// Stops a node and starts it again, as a supervisor does with one node after the other.
  func drainOne() {
    let host = victim()
    guard host.isUp else { return }
    counters[.stopsAsked] += 1
    simulator.terminate(host)
    later(options.downTime) { $0.simulator.start(host) }
  }

  /// Strikes a leader that has just begun to change its group: no other replica has this entry yet.
  func strikeChanger(_ host: SimulatedHost) {
    guard isActive, generator.chance(options.memberStrikeChance) else { return }
    counters[.struckChangers] += 1
    knockOut(host, within: 0...20)
  }
}
