import KVBasics
import KVMachines
import KVShardMap
import ShardCtrler

/// Keeps the writes that a recovered group acknowledges safe from configurations that recovered
/// controllers have lost.
///
/// Such a group may own shards that had moved on in these configurations. If the controllers got
/// them back later, the group would drop the shards with all new writes. So it serves only when
/// every member has told what it knows, or was given up, and when no other group is in sight. From
/// then on, a group that the controllers never knew comes too late, and is given up.
struct RecoveryFence: Sendable {
  /// How long groups and machines that run need to find new controllers, in nanoseconds.
  private static let searchTime = 3_000 * nanosecondsPerMillisecond

  /// Whether these controllers, or those before them, were recovered; `nil`: not known yet.
  var mayLackConfigurations: Bool?
  /// The configuration that each member has last reported to this leader.
  private var follows: [GroupIdentity: ConfigNumber] = [:]
  /// The recovered groups that wait.
  private(set) var waiting: Set<GroupID> = []
  /// When the first of them reported, in monotonic nanoseconds.
  private var waitingSince: UInt64?
  private var hasSearched = false
  /// See ``LostConfigurations/isAboutToLearn(_:)``.
  var isAboutToLearn = false
  /// A replica that runs, of a group that may have to be recovered, too.
  var unknownReplica: PlacedReplica?

  /// - Parameter now: monotonic nanoseconds.
  mutating func hear(_ report: GroupReport, _ machine: ControllerMachine, now: UInt64) {
    guard machine.current.groups[report.group]?.identity == report.identity else { return }
    follows[report.identity] = report.follows ?? .zero
    if report.isRecovering { waiting.insert(report.group) } else { waiting.remove(report.group) }
    waiting = waiting.filter { machine.current.groups[$0] != nil }
    waitingSince = waiting.isEmpty ? nil : waitingSince ?? now
    hasSearched = waitingSince.map { now >= $0 + Self.searchTime } ?? false
  }

  /// Whether a group that is no member may still bring later configurations. A recovered group
  /// registers when it serves, but one that waits has its record from an earlier recovery.
  private func admitsOthers(_ machine: ControllerMachine) -> Bool {
    !machine.configuration(nil).groups.contains { $1.recoveries > 0 && !waiting.contains($0) }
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
    guard report.isRecovering, mayLackConfigurations != false,
      machine.current.groups[report.group]?.identity == report.identity
    else { return false }
    return !unheard(machine).isEmpty || isAboutToLearn
      || admitsOthers(machine) && (!hasSearched || unknownReplica != nil)
  }

  /// Whether the controllers must not take back the later configurations of this group.
  func excludes(_ report: GroupReport, _ machine: ControllerMachine) -> Bool {
    guard report.follows ?? .zero > machine.current.number else { return false }
    let newest = machine.configuration(nil)
    return newest.givenUp.contains(report.identity)
      || mayLackConfigurations != false && !admitsOthers(machine)
        && newest.groups[report.group]?.identity != report.identity
  }

  /// Whether the group is given up, because no member knows of it either.
  func dismisses(_ report: GroupReport, _ machine: ControllerMachine) -> Bool {
    excludes(report, machine) && mayLackConfigurations == true && unheard(machine).isEmpty
  }

  /// What `status` tells the operator; `nil`: no group waits.
  func notice(_ machine: ControllerMachine) -> String? {
    guard let group = waiting.min(), mayLackConfigurations != false else { return nil }
    if let first = unheard(machine).first(where: { $0 != group }) {
      return "Group \(group) serves no clients until group \(first) is back, recovered or given "
        + "up, because the recovered controllers cannot tell which shards have moved there."
    }
    guard admitsOthers(machine), let other = unknownReplica else { return nil }
    return "Group \(group) serves no clients, because \(other.address.peer.hostPart) has a replica "
      + "of group \(other.group), which the recovered controllers do not know. Start the other "
      + "machines of that group, or recover that machine. To give the group up instead, stop that "
      + "machine until group \(group) serves."
  }
}
