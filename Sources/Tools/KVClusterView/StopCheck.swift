import KVBasics
import KVMachines
import KVRaftMessages
import KVShardMap
import KVWire

/// Whether a machine may be stopped now: each group with a voter there must keep a majority that
/// has no fault, and that has stored a write which was made for this check. The machine
/// must also have settings with which it can start again.
package struct StopCheck: Sendable {
  /// A supervisor looks at its files once a second, so a report can be so much older than it seems.
  private static let reportLagMilliseconds = 1_500
  private static let lateness = "it has not stored the latest write"

  /// The addresses of the machine's replicas.
  private let addresses: Set<String>
  private let machines: Set<MachineID>
  /// What each group had committed after that write.
  private let written: [GroupID: LogIndex]

  /// - Parameters:
  ///   - name: the host, address or id of a machine, or the host of replicas made by hand.
  ///   - view: the state right after the write.
  /// - Returns: `nil` if the cluster has no such machine.
  package init?(_ name: String, in view: ClusterView) {
    let listed = (view.machines?.machines ?? []).filter { $0.id.isNamed(name, address: $0.address) }
    let nodes = view.groups.flatMap(\.replicas).map(\.address).filter { $0.namesHost(name) }
    guard !listed.isEmpty || !nodes.isEmpty else { return nil }
    addresses = Set(listed.isEmpty ? nodes : listed.flatMap(\.replicas).map(\.address))
    machines = Set(listed.map(\.id))
    written = view.groups.reduce(into: [:]) { $0[$1.group] = $1.leader?.commitIndex }
  }

  /// Why the machine must go on running, in sentences; empty: it may be stopped.
  package func obstacles(in view: ClusterView) -> [String] {
    // Without a configuration, the groups of the machine are unknown.
    guard view.configuration != nil else { return ["No node has sent a configuration."] }
    let hasWrongSettings = (view.machines?.machines ?? []).contains {
      machines.contains($0.id) && $0.condition.hasWrongSettings
    }
    let settings = "Its newest settings are wrong, so it would not start again: see its log."
    let silence = "Its supervisor does not report, so nobody has checked its settings."
    return view.present.compactMap(obstacle) + (hasWrongSettings ? [settings] : [])
      + (runsUnreported(in: view) ? [silence] : []) + passwordObstacles(in: view)
  }

  /// After a restart, a machine sends and accepts only its newest node password.
  private func passwordObstacles(in view: ClusterView) -> [String] {
    let running = (view.machines?.machines ?? []).filter { ![.absent, .lost].contains($0.state) }
    return running.flatMap { caller in
      running.filter { other in
        caller.condition.refusedBy.contains(other.address)
          && (machines.contains(caller.id) || machines.contains(other.id))
      }.map {
        "\($0.name) does not accept the newest node password of \(caller.name): first give all "
          + "machines the same one."
      }
    }
  }

  /// Whether replicas of the machine answer although the controllers do not hear from it.
  private func runsUnreported(in view: ClusterView) -> Bool {
    (view.machines?.machines ?? []).contains {
      machines.contains($0.id) && [.absent, .lost].contains($0.state)
    }
      && view.groups.flatMap(\.replicas).contains {
        addresses.contains($0.address) && $0.status != nil
      }
  }

  /// Whether a machine that runs has not reported yet on the files as they were at the beginning of
  /// the check. Controllers that do not tell the age of a report get three seconds.
  /// - Parameter elapsed: the milliseconds from that beginning until `overview` was asked for.
  package func awaitsReport(in overview: MachineOverview?, after elapsed: Int) -> Bool {
    (overview?.machines ?? []).contains { machine in
      let age = machine.reportAge ?? Self.reportLagMilliseconds
      return machines.contains(machine.id) && [.steady, .starting].contains(machine.state)
        && (machine.condition.hasUnreadSettings || age > elapsed - Self.reportLagMilliseconds)
    }
  }

  /// Whether the machine has the only voter of a group, and the controllers plan no change.
  package func keepsOnlyCopy(in view: ClusterView) -> Bool {
    guard let overview = view.machines, overview.isManaged, overview.settings.replicas == 1,
      overview.changes.isEmpty
    else { return false }
    return view.present.contains { group in
      group.replicas.count == 1 && group.replicas.allSatisfy { addresses.contains($0.address) }
    }
  }

  private func obstacle(in group: GroupView) -> String? {
    let here = group.replicas.filter { addresses.contains($0.address) }
    guard !here.isEmpty else { return nil }
    guard let leader = group.leader, var tolerance = group.tolerance else {
      return "\(group.subject("have", "has")) no leader."
    }
    var reasons: [String] = []
    for replica in group.replicas where !addresses.contains(replica.address) {
      guard let id = replica.id, (leader.voters + leader.outgoing).contains(id),
        let problem = problem(of: replica, in: group)
      else { continue }
      tolerance.working.remove(id)
      reasons.append("\(replica.address) does not count: \(problem).")
    }
    if tolerance.survives(stopOf: here.compactMap(\.id)) { return nil }
    if reasons.isEmpty {
      reasons = [
        group.cutLinks.isEmpty ? "There are too few other voters." : "A link between others is cut."
      ]
    }
    return (["\(group.subject("need", "needs")) this machine."] + reasons).joined(separator: " ")
  }

  private func problem(of replica: GroupView.Replica, in group: GroupView) -> String? {
    guard let status = replica.status else { return "it does not answer" }
    if let fault = group.faults[status.replica] { return fault.clause }
    if status.doubt != nil { return ReplicaFault.doubt.clause }
    guard let follower = group.leader?.followers.first(where: { $0.replica == status.replica }),
      follower.match < written[group.group] ?? .zero
    else { return nil }
    return Self.lateness
  }

  /// Whether a replica without a fault has not stored the write yet, which may take a moment.
  package func awaitsWrite(in view: ClusterView) -> Bool {
    view.present.contains { group in
      obstacle(in: group) != nil
        && group.replicas.contains { problem(of: $0, in: group) == Self.lateness }
    }
  }
}
