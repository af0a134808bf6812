import KVBasics
import KVClerk
import KVShardMap
import KVWire

/// Changes the replicas of groups as operators do with `shardkv-cli group`: step by step, several
/// changes at once, some of them abandoned and continued later, and some of them wrong.
final class SwarmOperator: SwarmUser {
  /// A change of the replicas of one group.
  struct Plan {
    /// The position in ``ClusterPlan/groups``.
    var group: Int
    var goal: MembershipGoal
  }

  enum Ending {
    case done, givenUp, refused
  }

  /// The changes that any operator began and did not finish.
  final class Desk {
    var unfinished: [Plan] = []
  }

  private let desk: Desk
  /// Whether it only finishes the changes of others.
  private var isLast = false

  /// The time limit of one change, in nanoseconds.
  private static let changePatience: UInt64 = 15_000_000_000
  /// The most replicas that a group may ever have, without those that are added at the end of a
  /// run.
  static let replicasMax = 8

  init(
    _ cluster: SimulatedCluster, _ options: SwarmOptions, _ desk: Desk, generator: SeededGenerator
  ) {
    self.desk = desk
    super.init(cluster, options, generator: generator)
  }

  var now: UInt64 { cluster.simulator.now }

  func begin() {
    pause(options.memberPause) { [unowned self] in
      if isLast { return }
      isBusy = true
      next { [unowned self] in
        isBusy = false
        begin()
      }
    }
  }

  private func next(_ then: @escaping () -> Void) {
    if !desk.unfinished.isEmpty, generator.chance(0.5) {
      var plan = desk.unfinished.remove(at: generator.next(in: 0..<desk.unfinished.count))
      plan.goal = feasible(plan.goal)
      counters[.changesResumed] += 1
      return execute(plan, then)
    }
    let group = generator.next(in: 0..<cluster.plan.groups.count)
    switch generator.next(in: 0..<12) {
    case 0...6:
      guard let plan = draw(group) else { return then() }
      counters[.changesBegun] += 1
      execute(plan, then)
    case 7...9: transfer(group, then)
    default: blunder(group, then)
    }
  }

  /// Chooses a sensible change: lost replicas are replaced first.
  private func draw(_ group: Int) -> Plan? {
    let members = cluster.watches[group].memberships.current
    let voters = cluster.voters(of: cluster.plan.groups[group].id)
    guard !voters.isEmpty else { return nil }
    let lost = voters.filter { !$0.host.isIntact }
    var old = voters[generator.next(in: 0..<voters.count)]
    if let leader = cluster.leader(of: cluster.plan.groups[group].id), generator.chance(0.35) {
      old = leader
    }
    if !lost.isEmpty, generator.chance(0.7) { old = lost[generator.next(in: 0..<lost.count)] }
    let mayGrow = cluster.replicas.count { $0.group == group } < Self.replicasMax
    switch generator.next(in: 0..<6) {
    case 0, 1:
      guard members.everyone.count < 5, mayGrow else { return nil }
      return Plan(group: group, goal: .add(joiner(group)))
    case 2:
      guard members.voters.count > 2 else { return nil }
      return Plan(group: group, goal: .remove(old.member.id))
    default:
      guard mayGrow else { return nil }
      return Plan(group: group, goal: .replace(old.member.id, with: joiner(group)))
    }
  }

  /// Adds a new replica. One in eight is never started, as if its address had been mistyped.
  private func joiner(_ group: Int) -> ReplicaAddress {
    let replica = cluster.addJoiner(to: group)
    if group == 0 ? false : generator.chance(0.12) {
      replica.host.isRetired = true
    } else {
      cluster.simulator.start(replica.host)
    }
    return replica.member
  }

  private func execute(_ plan: Plan, _ then: @escaping () -> Void) {
    let isShort = generator.chance(options.interruption)
    let patience =
      isShort
      ? UInt64(generator.next(in: 1...2_000)) * nanosecondsPerMillisecond : Self.changePatience
    cluster.simulator.trace("operator: \(plan)")
    pursue(plan, until: now + patience) { [unowned self] ending in
      cluster.simulator.trace("operator: \(plan) \(ending)")
      note(ending, of: plan)
      then()
    }
  }

  private func note(_ ending: Ending, of plan: Plan) {
    switch ending {
    case .done:
      counters[.changesDone] += 1
      switch plan.goal {
      case .remove(let old): stop(old, of: plan.group)
      case .replace(let old, _):
        counters[.replicasReplaced] += 1
        if let old { stop(old, of: plan.group) }
      case .add: break
      }
    case .refused: counters[.changesRefused] += 1
    case .givenUp:
      counters[.changesInterrupted] += 1
      desk.unfinished.append(plan)
    }
  }

  /// Stops a removed replica for good, or leaves it running.
  private func stop(_ replica: ReplicaID, of group: Int) {
    guard generator.chance(0.4),
      let found = cluster.replicas.first(where: { $0.group == group && $0.member.id == replica }),
      !cluster.isBelieved(found)
    else { return }
    cluster.simulator.crash(found.host, losesUnsynced: false, silently: false)
    found.host.isRetired = true
  }

  // Step by step.

  /// Carries out a change as `shardkv-cli group` does: finds the leader, takes the next step, and
  /// waits a little.
  func pursue(_ plan: Plan, until deadline: UInt64, then: @escaping (Ending) -> Void) {
    look(plan.group) { [unowned self] roster in
      if now >= deadline || isStopping { return then(.givenUp) }
      guard let roster else { return again(plan, deadline, then) }
      switch plan.goal.next(roster) {
      case .done: then(.done)
      case .impossible: then(.refused)
      case .wait: again(plan, deadline, then)
      case .ask(let command):
        ask(command, of: plan.group, roster) { [unowned self] outcome in
          switch outcome {
          case .reply(.done): pursue(plan, until: deadline, then: then)
          case .failed(let error) where error.code == .invalid && plan.goal.isRemoval:
            then(.refused)
          default: again(plan, deadline, then)
          }
        }
      }
    }
  }

  private func again(_ plan: Plan, _ deadline: UInt64, _ then: @escaping (Ending) -> Void) {
    after(milliseconds: 200) { [unowned self] in pursue(plan, until: deadline, then: then) }
  }

  private func look(_ group: Int, _ then: @escaping (MembershipReport?) -> Void) {
    let known = cluster.replicas.filter { $0.group == group && !$0.host.isRetired }
    search(
      LeaderSearch(of: cluster.plan.groups[group].id, among: known.map(\.member.peer)), then)
  }

  private func search(_ search: LeaderSearch, _ then: @escaping (MembershipReport?) -> Void) {
    var search = search
    let addresses = search.next()
    guard !addresses.isEmpty else { return then(search.roster) }
    var statuses: [NodeStatus] = []
    var left = addresses.count
    for address in addresses {
      cluster.submit(.status(address: address), by: client, timeout: 1_500_000_000) {
        [unowned self] outcome in
        if case .reply(.status(let status)) = outcome { statuses.append(status) }
        left -= 1
        guard left == 0 else { return }
        for status in statuses { search.hear(status) }
        self.search(search, then)
      }
    }
  }

  private func ask(
    _ command: MembershipCommand, of group: Int, _ roster: MembershipReport?,
    _ then: @escaping (ClerkOutcome) -> Void
  ) {
    let safe = cluster.changesAreSafe(in: group)
    guard now >= safe else {
      return cluster.simulator.after(safe - now) { [unowned self] in
        ask(command, of: group, roster, then)
      }
    }
    cluster.changesOpen[group, default: 0] += 1
    let party = cluster.plan.groups[group]
    let replicas =
      roster?.leader.replicas ?? cluster.voters(of: party.id).map(\.member)
    let record = GroupRecord(
      identity: party.identity, membershipIndex: roster?.leader.membershipIndex.rawValue ?? 0,
      replicas: replicas)
    cluster.submit(
      .membership(party.id, party.id == .none ? nil : record, command), by: client,
      timeout: 2_000_000_000
    ) { [unowned self] outcome in
      cluster.changeEndedAt[group] = now
      if case .failed(let error) = outcome, error.code == .outcomeUnknown {
        cluster.changeLostAt[group] = now
      }
      cluster.changesOpen[group, default: 0] -= 1
      then(outcome)
    }
  }

  // The end of a run.

  /// Replaces all lost replicas and finishes all changes that were begun.
  func finish(then: @escaping () -> Void) {
    isLast = true
    isStopping = false
    var plans: [Plan] = []
    for group in cluster.plan.groups.indices {
      for lost in cluster.voters(of: cluster.plan.groups[group].id)
      where !lost.host.isIntact && !cluster.successors.values.contains(lost.member.id) {
        let new = cluster.addJoiner(to: group)
        cluster.simulator.start(new.host)
        plans.append(Plan(group: group, goal: .replace(lost.member.id, with: new.member)))
      }
    }
    let lostCount = plans.count
    plans += desk.unfinished
    counters[.changesResumed] += desk.unfinished.count
    desk.unfinished = []
    finish(plans, lostCount, then)
  }

  /// Changes a goal whose new replica was never started or was lost: that replica is removed
  /// instead.
  private func feasible(_ goal: MembershipGoal) -> MembershipGoal {
    switch goal {
    case .remove: return goal
    case .add(let new), .replace(_, let new):
      let isThere = cluster.replicas.contains { $0.member.id == new.id && $0.host.isIntact }
      return isThere ? goal : .remove(new.id)
    }
  }

  private func finish(_ plans: [Plan], _ lostCount: Int, _ then: @escaping () -> Void) {
    guard var plan = plans.first else { return then() }
    // This must be decided now, because an earlier plan may have stopped this plan's replica.
    plan.goal = feasible(plan.goal)
    cluster.simulator.trace("operator finishes: \(plan)")
    pursue(plan, until: now + SwarmRun.recoveryTime) { [unowned self] ending in
      cluster.simulator.trace("operator finishes: \(plan) \(ending)")
      if ending == .givenUp || (ending == .refused && lostCount > 0) {
        let what = "\(plan.goal) in group \(cluster.plan.groups[plan.group].id)"
        cluster.simulator.fail(.noProgress, "a change of replicas never finishes: \(what)")
      }
      note(ending, of: plan)
      finish(Array(plans.dropFirst()), max(0, lostCount - 1), then)
    }
  }

  // Careless commands.

  /// Any replica that the group ever had, or one that never existed.
  private func anybody(_ group: Int) -> ReplicaAddress {
    let known = cluster.replicas.filter { $0.group == group }
    let choice = generator.next(in: 0...known.count)
    return choice < known.count
      ? known[choice].member : ClusterPlan.member(cluster.plan.groups[group].id, 99)
  }

  private func transfer(_ group: Int, _ then: @escaping () -> Void) {
    let target = generator.chance(0.2) ? nil : anybody(group).id
    counters[.transfersAsked] += 1
    ask(.transfer(to: target), of: group, nil) { [unowned self] outcome in
      switch outcome {
      case .reply(.done): counters[.transfersDone] += 1
      case .failed(let error) where error.code == .invalid: counters[.transfersRefused] += 1
      default: break
      }
      then()
    }
  }

  /// Sends a random command that may be useless or wrong, which the leader must handle. With
  /// `doublesBlunders` it sends two at once, so that the second one has to wait for the first.
  private func blunder(_ group: Int, _ then: @escaping () -> Void) {
    let commands = (0..<(options.doublesBlunders ? 2 : 1)).map { _ in drawBlunder(group) }
    var left = commands.count
    for command in commands {
      counters[.blunders] += 1
      ask(command, of: group, nil) { [unowned self] outcome in
        if case .reply(.done) = outcome { counters[.blundersTaken] += 1 }
        left -= 1
        if left == 0 { then() }
      }
    }
  }

  private func drawBlunder(_ group: Int) -> MembershipCommand {
    let (some, other) = (anybody(group), anybody(group))
    switch generator.next(in: 0..<5) {
    case 0: return .promote(some.id)
    case 1: return .replace(some.id, with: other.id)
    case 2 where cluster.watches[group].memberships.current.voters.count > 2:
      return .remove(some.id)
    default:
      // A folder that was created again must not return, even if its replica was removed.
      let isWiped = cluster.replicas.contains { $0.member.id == some.id && $0.host.isWiped }
      return isWiped ? .promote(some.id) : .add(some)
    }
  }
}
