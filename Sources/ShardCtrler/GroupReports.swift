import KVBalancing
import KVBasics
import KVShardMap

/// The latest reports of the groups' leaders, and what the controllers' leader proposes because of
/// them.
///
/// This is the memory of one leader in one term. Its decisions are replicated, so the next leader
/// only needs the next reports.
package struct GroupReports: Sendable {
  /// A shard moves to its copy only so soon after a report, in monotonic nanoseconds, because the
  /// group may be gone by then.
  private static let readyFor: UInt64 = 2_000_000_000
  /// How old reports of loads may be; groups send one every few seconds.
  private static let loadsFor: UInt64 = 20_000_000_000
  /// The most shards that move in one turn.
  private static let arrivalsMax = 16
  private static let groupsMax = 2 * Limits.groupsMax

  private struct Heard {
    var report: GroupReport
    /// The time of the first turn after the report; `nil`: there was none yet.
    var at: UInt64?
    /// The latest reported costs of the group's shards, if any, and their time.
    var loads: [ShardID: Double]?
    var loadsAt: UInt64?
    /// What was reported with them.
    var sizes: [ShardID: UInt64] = [:]
    var room: UInt64?
  }

  private var heard: [GroupIdentity: Heard] = [:]
  private var term: UInt64 = 0
  private var watch = LoadWatch()
  /// When to check the loads next; `nil`: shards do not move because of the load.
  private var nextLook: UInt64?

  package init() {}

  /// Takes a report, which is evaluated in the next turn.
  package mutating func note(_ report: GroupReport) {
    guard heard[report.identity] != nil || heard.count < Self.groupsMax else { return }
    var next = heard[report.identity] ?? Heard(report: report)
    next.report = report
    next.at = nil
    if let measured = report.loads {
      var costs: [ShardID: Double] = [:]
      for load in measured {
        costs[load.shard] = LoadPlan.cost(
          reads: load.reads, writes: load.writes, bytes: load.bytes)
      }
      for (shard, bytes) in report.sizes {
        costs[shard, default: 0] += SpreadPlan.cost(storedBytes: bytes)
      }
      (next.loads, next.sizes, next.room) = (costs, report.sizes, report.room)
      next.loadsAt = nil
    }
    heard[report.identity] = next
  }

  /// The facts for plans of a leader whose controllers are at `level`.
  package func context(_ level: FeatureLevel) -> PlanningContext {
    PlanningContext(
      level: level, levels: heard.mapValues { $0.report.level },
      loads: nextLook == nil ? nil : watch.costs)
  }

  /// When something may have to be proposed even without a new report, in monotonic nanoseconds.
  package var nextTurn: UInt64 { nextLook ?? .max }

  /// The commands to propose now, in this order. Proposing them twice has no further effect.
  /// - Parameters:
  ///   - level: the controllers' feature level; below ``FeatureLevel/two`` there are no such
  ///     commands.
  ///   - now: monotonic nanoseconds.
  ///   - term: the leader's term; reports of other terms are deleted.
  package mutating func turn(
    _ machine: ControllerMachine, level: FeatureLevel, now: UInt64, term: UInt64
  ) -> [ControllerMachine.Command] {
    if term != self.term {
      self = GroupReports()
      self.term = term
    }
    seeNews(now)
    guard level.allowsShardCopies else { return [] }
    let reports = heard.values.sorted { $0.report.identity.rawValue < $1.report.identity.rawValue }
    var commands = reports.flatMap { machine.news(in: $0.report, level) }
    commands += arrivals(machine, context(level), now)
    if let next = rebalanced(machine, context(level), now) { commands.append(.rebalance(next)) }
    return commands
  }

  private mutating func seeNews(_ now: UInt64) {
    for identity in Array(heard.keys) {
      if heard[identity]?.at == nil { heard[identity]?.at = now }
      if heard[identity]?.loadsAt == nil { heard[identity]?.loadsAt = now }
      if let at = heard[identity]?.at, at + 2 * Self.loadsFor < now { heard[identity] = nil }
    }
  }

  /// Shards that can now move to their targets, because their copies are ready, or because a group
  /// does not support copies.
  private func arrivals(
    _ machine: ControllerMachine, _ context: PlanningContext, _ now: UInt64
  ) -> [ControllerMachine.Command] {
    let configuration = machine.current
    var commands: [ControllerMachine.Command] = []
    for (shard, group) in configuration.goal.targets.sorted(by: { $0.key < $1.key }) {
      guard commands.count < Self.arrivalsMax else { break }
      let since = configuration.shards[shard.index].since
      let canCopy = [group, configuration.owner(of: shard)]
        .allSatisfy { machine.level(of: $0, context).allowsShardCopies }
      if !canCopy || isReady(shard, since, configuration.groups[group]?.identity, now) {
        commands.append(.arrival(shard, at: group, since: since))
      }
    }
    return commands
  }

  private func isReady(
    _ shard: ShardID, _ since: ConfigNumber, _ identity: GroupIdentity?, _ now: UInt64
  ) -> Bool {
    guard let identity, let heard = heard[identity], let at = heard.at, at + Self.readyFor >= now
    else { return false }
    return heard.report.ready.contains(ReadyShard(shard: shard, since: since))
  }

  /// The configuration with the targets that the load requires, if there are any.
  private mutating func rebalanced(
    _ machine: ControllerMachine, _ context: PlanningContext, _ now: UInt64
  ) -> Configuration? {
    let configuration = machine.current
    let spreadsDatabases =
      configuration.layout.mapping == .databases && configuration.groups.count > 1
    guard configuration.goal.balancesLoad || spreadsDatabases else {
      nextLook = nil
      watch = LoadWatch()
      return nil
    }
    guard now >= nextLook ?? 0 else { return nil }
    nextLook = now + LoadWatch.interval
    guard let measured = measured(configuration, now) else {
      watch.pause(now)
      return nil
    }
    watch.look(measured, configuration, now: now)
    guard configuration.isSettled,
      configuration.groupIDs.allSatisfy({ machine.level(of: $0, context).allowsShardCopies })
    else {
      watch.pause(now)
      return nil
    }
    let news = configuration.groups.mapValues { heard[$0.identity] }
    let moves = watch.moves(configuration, now: now) { shard, group in
      news[configuration.owner(of: shard)]??.sizes[shard] ?? 0 <= news[group]??.room ?? .max
    }
    guard !moves.isEmpty else { return nil }
    let next = configuration.successor(
      configuration, configuration.owners(after: moves), .rebalance)
    return machine.split(next, context)
  }

  /// The cost of each shard, as reported by its owner; `nil`: a group has not reported its costs.
  private func measured(_ configuration: Configuration, _ now: UInt64) -> [Double]? {
    var loads: [GroupID: [ShardID: Double]] = [:]
    for (group, record) in configuration.groups {
      guard let heard = heard[record.identity], let costs = heard.loads, let at = heard.loadsAt,
        at + Self.loadsFor >= now
      else { return nil }
      loads[group] = costs
    }
    return configuration.shards.enumerated().map { loads[$1.owner]?[ShardID($0)] ?? 0 }
  }
}

extension ControllerMachine {
  /// The parts of a report that are new and must be replicated.
  fileprivate func news(in report: GroupReport, _ level: FeatureLevel) -> [Command] {
    guard let known = directory.incarnation(report.group, report.identity) else { return [] }
    var commands: [Command] = []
    if level.tracksServedGroups, !known.hasServed, let follows = report.follows,
      current.groups[report.group]?.identity == report.identity,
      current.shards.contains(where: { $0.owner == report.group && $0.since <= follows })
    {
      commands.append(.served(report.group, report.identity))
    }
    if known.level != report.level {
      commands.append(.level(report.group, report.identity, report.level))
    }
    // Controllers without a configuration are about to get the policies from all groups.
    if level.datesEviction, current.number > .zero, let eviction = report.eviction,
      eviction.changedAt > current.goal.evictionChangedAt
    {
      commands.append(.limitEviction(eviction))
    }
    let finished = report.finished.filter { isNews($0) }
    if !finished.isEmpty { commands.append(.finished(finished)) }
    return commands
  }

  /// Whether the group was created again by the commands that created it the first time, so that it
  /// has the same ids but no data.
  package func isMadeAgain(_ report: GroupReport) -> Bool {
    report.follows == .zero
      && directory.incarnation(report.group, report.identity)?.hasServed == true
  }

  /// Whether the move belongs to the configuration that it names, and has not been reported before.
  private func isNews(_ move: FinishedMove) -> Bool {
    guard move.number <= current.number, finished.isNews(move.number),
      let made = history.configuration(move.number), case .move(move.shard, _) = made.cause
    else { return false }
    return made.shards[move.shard.index].since == move.number
  }
}
