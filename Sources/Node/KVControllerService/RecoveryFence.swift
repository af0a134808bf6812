import KVBasics
import KVShardMap
import ShardCtrler

/// Keeps the writes that a recovered group acknowledges safe from configurations that recovered
/// controllers have lost.
///
/// Such a group may own shards that had moved on in these configurations. If the controllers got
/// them back later, the group would drop the shards with all new writes. So it serves only when
/// every member has told what it knows, or was given up. From then on, a group that the controllers
/// never knew comes too late, and is given up.
struct RecoveryFence: Sendable {
  /// Whether these controllers, or those before them, were recovered; `nil`: not known yet.
  var mayLackConfigurations: Bool?
  /// The configuration that each member has last reported to this leader.
  private var follows: [GroupIdentity: ConfigNumber] = [:]
  /// The recovered groups that wait.
  private var waiting: Set<GroupID> = []

  mutating func hear(_ report: GroupReport, _ machine: ControllerMachine) {
    guard machine.current.groups[report.group]?.identity == report.identity else { return }
    follows[report.identity] = report.follows ?? .zero
    if report.isRecovering { waiting.insert(report.group) } else { waiting.remove(report.group) }
  }

  /// The members that may know later configurations than the controllers.
  private func unheard(_ machine: ControllerMachine) -> [GroupID] {
    if mayLackConfigurations == false { return [] }
    let current = machine.current
    return current.groupIDs.filter { group in
      current.groups[group].flatMap { follows[$0.identity] }.map { $0 > current.number } ?? true
    }
  }

  /// Whether the group must not hear yet that it has the newest configuration.
  func holds(_ report: GroupReport, _ machine: ControllerMachine) -> Bool {
    report.isRecovering && machine.current.groups[report.group]?.identity == report.identity
      && !unheard(machine).isEmpty
  }

  /// Whether the controllers must not take back the later configurations of this group.
  func excludes(_ report: GroupReport, _ machine: ControllerMachine) -> Bool {
    guard report.follows ?? .zero > machine.current.number else { return false }
    let newest = machine.configuration(nil)
    return newest.givenUp.contains(report.identity)
      || mayLackConfigurations != false && newest.hasRecoveredGroup
        && newest.groups[report.group]?.identity != report.identity
  }

  /// Whether the group is given up, because no member knows of it either.
  func dismisses(_ report: GroupReport, _ machine: ControllerMachine) -> Bool {
    excludes(report, machine) && mayLackConfigurations == true && unheard(machine).isEmpty
  }

  /// What `status` tells the operator; `nil`: no group waits.
  func notice(_ machine: ControllerMachine) -> String? {
    guard let group = waiting.min(), let first = unheard(machine).first(where: { $0 != group })
    else { return nil }
    return "Group \(group) serves no clients until group \(first) is back, recovered or given up, "
      + "because the recovered controllers cannot tell which shards have moved there."
  }
}
