import KVBasics
import KVMachines
import KVPorts
import KVShardMap

/// Which folders a machine creates, sets aside and deletes. Silence deletes nothing, and a folder
/// goes only while the controllers say that the cluster has its data.
struct Folders: Sendable {
  /// How long the folder of a retired replica is kept, in milliseconds.
  private static let keptMilliseconds: UInt64 = 86_400_000
  /// Far more replicas than can come and go while an answer of the controllers is on its way.
  private static let retiredMax = 256

  let bugs: MachineBugs
  var isDiskShort = false
  /// The replicas to create, and why that has failed.
  private var wanted: [NewReplica] = []
  private(set) var failures: [MachineReport.Failure] = []
  /// See ``Assignment/dispensable``.
  private var dispensable: [ReplicaID] = []
  /// The retired replicas whose folders this process has renamed.
  private var setAside: Set<ReplicaID> = []

  init(bugs: MachineBugs) { self.bugs = bugs }

  mutating func want(_ replica: NewReplica) { wanted = [replica] }

  /// - Parameter wall: milliseconds since 1970.
  /// - Returns: lines for the log.
  mutating func follow(_ assignment: Assignment, in file: inout MachineFile, wall: UInt64)
    -> [LogEvent]
  {
    (wanted, dispensable) = (assignment.newReplicas, assignment.dispensable)
    failures.removeAll { failure in !wanted.contains { $0.replica.id == failure.replica } }
    var events: [LogEvent] = []
    for local in file.replicas {
      let replica = local.replica
      let known = assignment.memberships.first { $0.identity == replica.identity }
      // The replicas of a group that has left still run, and report their membership.
      let hasEnded = assignment.retired.contains(replica.identity)
      if let known, !hasEnded, known.replicas.contains(replica.id) {
        guard local.membership == nil || local.isUnconfirmedSurvivor,
          let place = file.replicas.firstIndex(of: local)
        else { continue }
        file.replicas[place].membership = known.number
      } else if local.isUnconfirmedSurvivor, known.map({ isLater($0, local) }) == true {
        events.append(retireRival(local, in: &file, wall: wall))
      } else if hasEnded || known.map({ isLater($0, local) }) == true {
        events.append(retire(local, in: &file, isGivenUp: false, wall: wall))
      }
    }
    if file.retired.count > Self.retiredMax,
      let oldest = file.retired.firstIndex(where: { $0.folder == nil })
    {
      file.retired.remove(at: oldest)
    }
    return events
  }

  /// Retires the replicas that a recovery has given up.
  /// - Returns: lines for the log.
  func follow(_ recoveries: Recoveries, in file: inout MachineFile, wall: UInt64) -> [LogEvent] {
    file.replicas.filter { local in
      local.membership.map {
        recoveries.hasGivenUp(local.replica.group, local.replica.identity, membership: $0)
      } ?? false
    }.map { retire($0, in: &file, isGivenUp: true, wall: wall) }
  }

  /// Gives up the machine's own recovery for a rival one.
  /// - Returns: lines for the log.
  func yield(to rival: KnownCluster, in file: inout MachineFile, wall: UInt64) -> [LogEvent] {
    // A rival that is still alone may lack a group of which this machine has the last replica.
    let keepsOthers = rival.controllers.count == 1 && rival.recoveries.lineage.last != .veto
    let groups = file.cluster?.recoveries.yield(to: rival.recoveries, keepsOthers: keepsOthers)
    file.cluster?.controllers = rival.controllers
    return file.replicas.filter { groups?.contains($0.replica.group) == true }.map {
      retireRival($0, in: &file, wall: wall)
    }
  }

  /// The folder gets no origin, because the cluster may lack what its replica has acknowledged.
  private func retireRival(_ local: LocalReplica, in file: inout MachineFile, wall: UInt64)
    -> LogEvent
  {
    let retired = RetiredReplica(id: local.replica.id, folder: local.folder, time: wall)
    file.replicas.removeAll { $0 == local }
    file.retired.append(retired)
    return LogEvent(
      .error,
      "the cluster continues without this machine's recovery of \(local.replica.group.inWords). "
        + "What the replica has stored may be only in \(retired.keptFolder)",
      audit: .administration)
  }

  private func retire(
    _ local: LocalReplica, in file: inout MachineFile, isGivenUp: Bool, wall: UInt64
  ) -> LogEvent {
    let replica = local.replica
    var retired = RetiredReplica(id: replica.id, folder: local.folder, time: wall)
    retired.origin = KnownMembership(
      identity: replica.identity, number: local.membership ?? 0, replicas: [replica.id])
    file.replicas.removeAll { $0 == local }
    file.retired.append(retired)
    let (reason, end) =
      isGivenUp
      ? ("was given up in a recovery", "because it may have writes that the cluster lacks")
      : ("is no longer a member", "for a day if the cluster has its data")
    return LogEvent(
      .info,
      "the replica of \(replica.group.inWords) \(reason); its folder is kept as "
        + "\(retired.keptFolder), \(end)", audit: .administration)
  }

  /// The clause about folders that only an operator deletes; `nil`: there are none.
  func warning(about file: MachineFile, wall: UInt64) -> String? {
    let names = file.retired.filter {
      $0.folder != nil && wall >= $0.time + 60_000 && !dispensable.contains($0.id)
    }.map(\.keptFolder)
    guard !names.isEmpty else { return nil }
    return
      "\(names.joined(separator: ", ")) in its data folder may have data that the cluster lacks. "
      + "Delete what you no longer need"
  }

  private func isLater(_ membership: KnownMembership, _ local: LocalReplica) -> Bool {
    local.membership.map { $0 < membership.number || bugs.contains(.retiresByOldMembership) }
      ?? false
  }

  mutating func noteFailure(of replica: ReplicaID, _ reason: String) -> LogEvent? {
    let failure = MachineReport.Failure(
      replica: replica, reason: "its folder cannot be created: \(reason)")
    guard !failures.contains(failure) else { return nil }
    failures.removeAll { $0.replica == replica }
    failures.append(failure)
    return LogEvent(.error, "replica \(replica) does not run: \(failure.reason)")
  }

  /// - Parameters:
  ///   - saved: the durable version of `file`.
  ///   - alive: the replicas that have a process.
  ///   - isFresh: whether the last assignment has just arrived.
  mutating func nextActions(
    _ file: MachineFile, saved: MachineFile?, alive: [ReplicaID], isFresh: Bool, wall: UInt64
  ) -> [SupervisorAction] {
    var actions: [SupervisorAction] = []
    for retired in file.retired
    where retired.folder != nil && !alive.contains(retired.id)
      && saved?.retired.contains(retired) == true
    {
      if setAside.insert(retired.id).inserted { actions.append(.setAside(retired)) }
      if isDiskShort || wall >= retired.time + Self.keptMilliseconds,
        isFresh && dispensable.contains(retired.id) || bugs.contains(.deletesAllRetired)
      {
        // One at a time, since that may free enough.
        isDiskShort = false
        actions.append(.delete(retired))
      }
    }
    guard let cluster = file.cluster, saved?.cluster?.id == cluster.id else { return actions }
    // A replica that is created again would have forgotten its votes.
    let known = file.replicas.map(\.replica.id) + file.retired.map(\.id)
    for new in wanted where !known.contains(new.replica.id) {
      actions.append(.create(new, folder: new.replica.folderName, cluster))
    }
    wanted = []
    return actions
  }
}
