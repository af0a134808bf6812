import KVBasics
import KVSessions
import KVShardMap

/// Controllers that were recovered from one of them may lack the latest configurations. Groups have
/// these in their own logs, and would wait forever for others with the same numbers.
extension ControllerMachine {
  /// The groups with the latest registration for their number, members or not, in ascending order.
  package var registeredGroups: [(group: GroupID, record: GroupRecord)] {
    directory.known.filter(\.isNewest).map { ($0.group, $0.record) }
  }

  /// The next command that restores later configurations from the groups; `nil`: all are restored.
  ///
  /// - Parameters:
  ///   - answers: the newest configuration of each group that has answered.
  ///   - level: the feature level of the controllers.
  ///   - nonce: for a session that is used only once.
  package func restoring(
    _ answers: [GroupID: Configuration], level: FeatureLevel, nonce: UInt64
  ) -> Command? {
    let known: [Configuration] = answers.sorted { $0.key < $1.key }.map(\.value)
    guard let newest = known.max(by: { $0.number < $1.number }), isNews(newest) else { return nil }
    let id = WriteID(session: issueSession(nonce: nonce), sequence: 1, firstUnanswered: 1)
    let goals: [PlacementGoal] = newest.groupIDs.map { answers[$0]?.goal ?? PlacementGoal() }
    if let command = restoringSettings(of: goals, id, level) { return command }
    let later = known.filter { $0.number > current.number }.min { $0.number < $1.number }
    var next = later.map { current.step(towards: $0) } ?? newest
    next.number = current.number.next
    next.move = nil
    if next.number != newest.number || !level.allowsShardCopies { next.goal = PlacementGoal() }
    for (group, record) in next.groups.sorted(by: { $0.key < $1.key })
    where directory.newest(group)?.identity != record.identity {
      return .register(group, record)
    }
    // Groups that have left may be gone, and then do not register themselves.
    for (group, record) in next.departed.sorted(by: { $0.key < $1.key })
    where directory.record(group, record.identity) == nil {
      return .register(group, record)
    }
    return level.tracksServedGroups ? .restore(id, next) : .change(id, next)
  }

  /// The next command that gives controllers without any configuration a setting of the members.
  /// Settings come first, because groups follow the policies as soon as they get their own
  /// configuration again. A goal may lack what its group's leader has not heard.
  private func restoringSettings(
    of goals: [PlacementGoal], _ id: WriteID, _ level: FeatureLevel
  ) -> Command? {
    guard current.number == .zero else { return nil }
    // A member that differs or is silent may know that the keys must be kept.
    for (database, policy) in goals.first?.eviction.sorted(by: { $0.key < $1.key }) ?? []
    where current.goal.eviction[database] == nil && policy.level <= level
      && goals.allSatisfy({ $0.eviction[database] == policy })
    {
      return .eviction(id, .zero, database: database, policy)
    }
    guard level >= .loadBalancing else { return nil }
    let own: PlacementGoal = current.goal
    if !own.balancesLoad, goals.contains(where: \.balancesLoad) {
      return .settings(id, .zero, balancesLoad: true, moveRate: own.moveRate)
    }
    guard own.moveRate == 0, let goal = goals.first(where: { $0.moveRate > 0 }) else { return nil }
    return .settings(id, .zero, balancesLoad: own.balancesLoad, moveRate: goal.moveRate)
  }

  /// Whether a group knows more than these controllers: a later configuration, or a different one
  /// with the same number. In that case the controllers' own was never committed by all of them.
  private func isNews(_ newest: Configuration) -> Bool {
    newest.number > current.number
      || newest.number == current.number && newest.shards != current.shards
  }
}
