import KVBasics
import KVMachines
import KVPorts
import KVShardMap

/// Which folders a machine creates, sets aside and deletes. Silence deletes nothing: only a
/// committed membership or the end of a group does.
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
  /// The retired replicas whose folders this process has renamed.
  private var setAside: Set<ReplicaID> = []

  init(bugs: MachineBugs) { self.bugs = bugs }

  mutating func want(_ replica: NewReplica) { wanted = [replica] }

  /// - Parameter wall: milliseconds since 1970.
  /// - Returns: lines for the log.
  mutating func follow(_ assignment: Assignment, in file: inout MachineFile, wall: UInt64)
    -> [LogEvent]
  {
    wanted = assignment.newReplicas
    failures.removeAll { failure in !wanted.contains { $0.replica.id == failure.replica } }
    var events: [LogEvent] = []
    for local in file.replicas {
      let replica = local.replica
      let known = assignment.memberships.first { $0.identity == replica.identity }
      // The replicas of a group that has left still run, and report their membership.
      let hasEnded = assignment.retired.contains(replica.identity)
      if let known, !hasEnded, known.replicas.contains(replica.id) {
        guard local.membership == nil, let place = file.replicas.firstIndex(of: local) else {
          continue
        }
        file.replicas[place].membership = known.number
      } else if hasEnded || known.map({ isLater($0, local) }) == true {
        let retired = RetiredReplica(id: replica.id, folder: local.folder, time: wall)
        file.replicas.removeAll { $0 == local }
        file.retired.append(retired)
        events.append(
          LogEvent(
            .info,
            "the replica of \(replica.group.inWords) is no longer a member; its folder is kept "
              + "for a day as \(retired.keptFolder)", audit: .administration))
      }
    }
    if file.retired.count > Self.retiredMax,
      let oldest = file.retired.firstIndex(where: { $0.folder == nil })
    {
      file.retired.remove(at: oldest)
    }
    return events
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
  mutating func nextActions(
    _ file: MachineFile, saved: MachineFile?, alive: [ReplicaID], wall: UInt64
  ) -> [SupervisorAction] {
    var actions: [SupervisorAction] = []
    for retired in file.retired
    where retired.folder != nil && !alive.contains(retired.id)
      && saved?.retired.contains(retired) == true
    {
      if setAside.insert(retired.id).inserted { actions.append(.setAside(retired)) }
      if isDiskShort || wall >= retired.time + Self.keptMilliseconds {
        // One at a time, since that may free enough.
        isDiskShort = false
        actions.append(.delete(retired))
      }
    }
    guard let cluster = file.cluster, saved?.cluster?.id == cluster.id else { return actions }
    // A replica that is created again would have forgotten its votes.
    let known = file.replicas.map(\.replica.id) + file.retired.map(\.id)
    for new in wanted where !known.contains(new.replica.id) {
      let group = new.replica.group
      let name = (group == .none ? "controller" : "group-\(group)") + "-\(new.replica.id)"
      actions.append(.create(new, folder: name, cluster))
    }
    wanted = []
    return actions
  }
}
