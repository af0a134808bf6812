import KVBasics
import KVMachines
import KVShardMap

/// What the controllers' leader does about machines: it hears their reports, plans where replicas
/// and leaders go, and gives the orders. A pure value that lasts for one term.
///
/// A decision is the next version of the ``MachineTable``. Nothing is done about it before it comes
/// back committed, in the ``ControllerFacts``.
package struct MachineManager: Sendable {
  /// The result of a turn.
  package struct Decisions: Sendable {
    /// The table to commit in place of the one in the facts; `nil`: that stays.
    package var table: MachineTable?
    package var orders: [Order] = []
  }

  private let bugs: MachineBugs
  private var observations: Observations
  private var driver = ChangeDriver()
  private var followUp: RecoveryFollowUp
  private var balance = LeaderBalance()
  /// When the last machine has joined, in monotonic nanoseconds.
  private var joinedAt: UInt64
  /// See ``Situation/manyAbsentAt``.
  private var manyAbsentAt: UInt64 = 0
  /// The last layout that had no next step, which saves the search in most turns.
  private var settled: Layout?
  /// The orders of the last second, which are not repeated yet.
  private var recent: [Order: UInt64] = [:]

  /// - Parameter now: monotonic nanoseconds.
  package init(now: UInt64, bugs: MachineBugs = []) {
    (self.bugs, observations, joinedAt) = (bugs, Observations(since: now), now)
    followUp = RecoveryFollowUp(since: now)
  }

  /// Controllers ignore the machines of a rival, and those that know that they were given up.
  package mutating func hear(_ report: MachineReport, _ facts: ControllerFacts) {
    let isRival = facts.table?.recoveries.isRival(of: report.recoveries) ?? false
    if isRival || observations.areOvertaken(by: report) { return }
    observations.hear(
      report, isKnown: facts.table?.machine(report.machine.id) != nil, delays(facts), bugs: bugs,
      now: facts.now.monotonic)
  }

  /// Takes the report of a group's leader, or the health of the controllers themselves.
  package mutating func hear(
    _ health: GroupHealth, of group: GroupID, _ identity: GroupIdentity, level: FeatureLevel,
    _ facts: ControllerFacts
  ) {
    observations.hear(
      health, of: group, identity, level: level, delays(facts), now: facts.now.monotonic)
  }

  private func delays(_ facts: ControllerFacts) -> Delays {
    Delays(facts.table?.settings ?? PlannerSettings())
  }

  private func situation(_ table: MachineTable, _ facts: ControllerFacts) -> Situation {
    var situation = Situation(table, facts, observations)
    (situation.restsUntil, situation.joinedAt, situation.bugs) = (driver.restsUntil, joinedAt, bugs)
    situation.manyAbsentAt = manyAbsentAt
    situation.table.news = []
    return situation
  }

  /// Call this once a second, and when a table or a configuration was committed.
  package mutating func turn(_ facts: ControllerFacts, _ random: inout SeededGenerator) -> Decisions
  {
    let now = facts.now.monotonic
    observations.forgetSilent(keeping: facts.table, now: now)
    var decisions = Decisions()
    if let table = facts.table ?? firstTable(facts) {
      var situation = situation(table, facts)
      if situation.registerMachines() { (joinedAt, situation.joinedAt) = (now, now) }
      if situation.areManyAbsent { manyAbsentAt = now }
      situation.manyAbsentAt = manyAbsentAt
      situation.table.lost = situation.lostMachines
      followUp.advance(&situation)
      decisions.orders = driver.advance(&situation)
      situation.restsUntil = driver.restsUntil
      if observations.isComplete(now) { situation.forgetEmptyMachines() }
      if table.isManaged, !situation.isPaused { plan(&situation, &random) }
      var same = situation.table
      same.news = facts.table?.news ?? []
      if same != facts.table { decisions.table = situation.table }
    }
    let table = facts.table ?? MachineTable()
    if table.settings.spreadsLeaders, facts.now.wall >= table.pausedUntil,
      observations.isComplete(now),
      let order = balance.nextOrder(
        observations, changing: Set(table.groups.filter { $0.change != nil }.map(\.identity)),
        bugs: bugs, now: now)
    {
      decisions.orders.append(order)
    }
    // The first write waits for the first join, which is refused until its groups have registered.
    let pause = facts.configuration.number == .zero ? second / 10 : second * 9 / 10
    recent = recent.filter { now < $0.value + pause }
    decisions.orders.removeAll { recent[$0] != nil }
    for order in decisions.orders { recent[order] = now }
    return decisions
  }

  /// The table for controllers that have none. Unless they were just founded, they were made by
  /// hand or have lost their state, so an operator must say when to begin.
  private func firstTable(_ facts: ControllerFacts) -> MachineTable? {
    let reports = observations.machines.keys.sorted().compactMap {
      observations.report(of: $0, facts.now.monotonic)
    }
    var table = MachineTable()
    if facts.configuration.number == .zero, let founder = reports.first(where: { $0.founders > 0 })
    {
      (table.isManaged, table.founders) = (true, founder.founders)
      table.settings = founder.settings ?? table.settings
      return table
    }
    // A machine that joins may report before the founders do.
    guard reports.contains(where: { !$0.machine.replicas.isEmpty }) else { return nil }
    table.settings = reports.compactMap(\.settings).first ?? table.settings
    return table
  }

  private mutating func plan(_ situation: inout Situation, _ random: inout SeededGenerator) {
    if situation.table.founders > 0 { return createFirstGroups(&situation, &random) }
    var layout = situation.layout
    while layout != settled {
      guard let step = Planner(layout).nextStep() else { return settled = layout }
      situation.begin(step, in: layout, &random)
      guard case .removeGroup = step else { return }
      layout = situation.layout
    }
  }

  private func createFirstGroups(_ situation: inout Situation, _ random: inout SeededGenerator) {
    let isOverdue = situation.now >= joinedAt + situation.delays.steady
    guard situation.table.machines.count >= situation.table.founders || isOverdue,
      let (identity, health) = observations.controllers
    else { return }
    situation.table.groups = [
      ManagedGroup(
        id: .none, identity: identity, stage: .member,
        voters: health.members.filter(\.isVoter).map(\.id))
    ]
    for _ in 0..<PlannerSettings.groupsMax {
      let layout = situation.layout
      guard let step = Planner(layout).nextStep() else { break }
      situation.begin(step, in: layout, &random)
    }
    situation.table.founders = 0
  }

  /// The answer to a report that was heard; `nil`: the machine must ask again.
  package func answer(_ report: MachineReport, _ facts: ControllerFacts) -> MachineReply? {
    guard let table = facts.table, observations.controllers != nil,
      !observations.areOvertaken(by: report)
    else { return nil }
    let situation = situation(table, facts)
    if let reason = situation.refusal(of: report) {
      return .dismissal(reason, situation.table.recoveries)
    }
    guard table.machine(report.machine.id) != nil,
      observations.machines[report.machine.id]?.report.run == report.run
    else { return nil }
    return .assignment(situation.assignment(for: report))
  }

  /// Decides about an operator's command; `nil`: this leader is too new to know the machines.
  package func decide(_ command: MachineCommand, _ facts: ControllerFacts) -> CommandResult? {
    guard observations.isComplete(facts.now.monotonic) else { return nil }
    var situation = situation(facts.table ?? MachineTable(), facts)
    do {
      let plan = try situation.carryOut(command)
      return .accepted(situation.table, plan: plan)
    } catch {
      return .refused(error.reason)
    }
  }

  /// Why an operator cannot make these groups leave; `nil`: the planner has no objection.
  package func refusal(ofLeaving groups: [GroupID], _ facts: ControllerFacts) -> String? {
    guard let table = facts.table, table.isManaged else { return nil }
    let leaving = table.groups.count { groups.contains($0.id) && $0.stage == .member }
    let situation = situation(table, facts)
    guard leaving > 0, case let count = situation.layout.groupCount - leaving, count > 0 else {
      return nil
    }
    return situation.lackOfRoom(inGroups: count)
  }

  /// A replica on a machine that runs, of a group that has no leader and is unknown to these
  /// controllers. If they were recovered, that group may have been created after all they know.
  /// - Parameter recovered: the groups that wait for the result. `recover` has examined all
  ///   replicas of their machines, and of that of the controllers, so these do not count.
  package func unknownReplica(besides recovered: Set<GroupID>, _ facts: ControllerFacts)
    -> PlacedReplica?
  {
    facts.table.flatMap { situation($0, facts).unknownReplica(besides: recovered) }
  }

  /// The peer addresses of the shard groups' leaders that report now, in ascending order.
  package func leaders(now: UInt64) -> [String] {
    observations.groups.keys.compactMap { identity in
      guard let group = observations.group(identity, now), group.id != .none else { return nil }
      return group.health.member(group.health.leader)?.address.peer
    }.sorted()
  }

  /// `nil`: the cluster has no table of machines.
  package func overview(_ facts: ControllerFacts) -> MachineOverview? {
    facts.table.map { situation($0, facts).overview }
  }
}

/// The decision about a ``MachineCommand``.
package enum CommandResult: Sendable {
  /// The table to commit, and what follows from it in sentences.
  case accepted(MachineTable, plan: [String])
  case refused(String)
}
