import KVBasics
import KVMachines
import KVShardMap

/// What one leader of the controllers has heard from machines and groups. None of it is replicated,
/// so the next leader starts all delays again. Times are monotonic nanoseconds.
struct Observations: Sendable {
  struct HeardMachine: Sendable {
    var report: MachineReport
    var presence: Presence
    /// A later process with the same id, and when it first reported.
    var rival: (run: UInt64, since: UInt64)?
  }

  struct HeardGroup: Sendable {
    var id: GroupID
    var level: FeatureLevel
    var health: GroupHealth
    var heardAt: UInt64
    var members: [ReplicaID: Presence] = [:]
  }

  /// A report that was on its way when its supervisor restarted has arrived after this time.
  private static let rivalTime = 10 * second
  /// What is silent for so long is forgotten, unless it is a machine of the table.
  private static let memoryTime = 60 * second

  /// When this leader began.
  let since: UInt64
  private(set) var machines: [MachineID: HeardMachine] = [:]
  private(set) var groups: [GroupIdentity: HeardGroup] = [:]

  init(since: UInt64) { self.since = since }

  /// Whether everybody who runs has had time to report.
  func isComplete(_ now: UInt64) -> Bool { now >= since + 3 * second }

  // Machines.

  /// - Parameter isKnown: whether the machine is in the table.
  mutating func hear(
    _ report: MachineReport, isKnown: Bool, _ delays: Delays, bugs: MachineBugs, now: UInt64
  ) {
    let id = report.machine.id
    guard machines[id] != nil || isKnown || machines.count < 2 * Machine.countMax else { return }
    var heard =
      machines[id] ?? HeardMachine(report: report, presence: Presence(since: isKnown ? since : now))
    if report.run > heard.report.run, heard.presence.isHeard(now) {
      if heard.rival?.run != report.run { heard.rival = (report.run, now) }
    } else {
      heard.report = report
      heard.presence.hear(delays, now: now)
      if bugs.contains(.reportRestartsDelay) { heard.presence.restartDelay(now: now) }
    }
    machines[id] = heard
  }

  /// The address of an earlier process with the machine's id that has gone on reporting.
  func original(of report: MachineReport) -> String? {
    guard let heard = machines[report.machine.id], let rival = heard.rival,
      rival.run == report.run, heard.report.run != report.run,
      heard.presence.run?.upperBound ?? 0 >= rival.since + Self.rivalTime
    else { return nil }
    return heard.report.machine.address
  }

  func presence(of machine: MachineID) -> Presence {
    machines[machine]?.presence ?? Presence(since: since)
  }

  /// `nil`: the machine does not report now.
  func report(of machine: MachineID, _ now: UInt64) -> MachineReport? {
    machines[machine].flatMap { $0.presence.isHeard(now) ? $0.report : nil }
  }

  // Groups.

  mutating func hear(
    _ health: GroupHealth, of group: GroupID, _ identity: GroupIdentity, level: FeatureLevel,
    _ delays: Delays, now: UInt64
  ) {
    let before = self.group(identity, now)
    // A leader that was replaced may not know that yet.
    guard
      (health.term, health.membership) >= (
        before?.health.term ?? 0, before?.health.membership ?? 0
      ),
      groups[identity] != nil || groups.count < 2 * Limits.groupsMax
    else { return }
    var heard = HeardGroup(id: group, level: level, health: health, heardAt: now)
    for member in health.members {
      var presence = groups[identity]?.members[member.id] ?? Presence(since: now)
      let position = before?.health.member(member.id)?.position ?? member.position
      // A replica that gets all data again is behind or in doubt until it has them.
      let isAdvancing = before?.health.term == health.term && position != member.position
      if member.isHealthy || isAdvancing && member.fault?.isOfDisk == false {
        presence.hear(delays, now: now)
      }
      heard.members[member.id] = presence
    }
    groups[identity] = heard
  }

  /// The controllers whose leader this is.
  var controllers: (identity: GroupIdentity, health: GroupHealth)? {
    groups.first { $0.value.id == .none }.map { ($0.key, $0.value.health) }
  }

  /// Whether a machine knows that these controllers were given up.
  func areOvertaken(by report: MachineReport) -> Bool {
    controllers.map {
      report.recoveries.hasGivenUp(.none, $0.identity, membership: $0.health.membership)
    } ?? false
  }

  /// `nil`: the group does not report now.
  func group(_ identity: GroupIdentity, _ now: UInt64) -> HeardGroup? {
    groups[identity].flatMap { now <= $0.heardAt + Delays.gap ? $0 : nil }
  }

  /// `nil` also if the report is about a membership before the planner's last change.
  func group(_ group: ManagedGroup, _ now: UInt64) -> HeardGroup? {
    self.group(group.identity, now).flatMap { $0.health.membership >= group.membership ? $0 : nil }
  }

  mutating func forgetSilent(keeping table: MachineTable?, now: UInt64) {
    groups = groups.filter { now <= $0.value.heardAt + Self.memoryTime }
    machines = machines.filter { id, machine in
      now <= (machine.presence.run?.upperBound ?? 0) + Self.memoryTime || table?.machine(id) != nil
    }
  }
}
