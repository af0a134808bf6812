import KVBalancing
import KVBasics
import KVSessions
import KVShardMap

/// What the controllers' leader does with a command.
package enum ControlPlan: Hashable, Sendable {
  case propose(ControllerMachine.Command)
  /// The command was applied before; the newest configuration at that time.
  case answered(ConfigNumber)
  /// The command is not possible; the text has the reason and the next step. Nothing is recorded.
  /// The decision depends on the state of this replica, so confirm leadership before answering.
  case refused(String)
  /// It is no longer known whether the command was applied before.
  case expired
}

/// What the controllers' leader does with a group's registration.
package enum RegistrationPlan: Hashable, Sendable {
  case propose(ControllerMachine.Command)
  /// The registration contains nothing new.
  case unchanged
  /// The registration is not possible; the text has the reason and the next step.
  case refused(String)
}

/// What a command would do.
package enum ControlPreview: Hashable, Sendable {
  /// The command would create this configuration, whose time is not known yet.
  case change(Configuration)
  case unchanged
  /// The command is not possible; the text has the reason and the next step.
  case refused(String)
}

/// What the controllers' leader knows for its plans, besides the replicated state.
package struct PlanningContext: Sendable {
  /// The feature level of the controllers. Below ``FeatureLevel/two`` shards move at once, without
  /// a copy.
  package var level: FeatureLevel
  /// The feature levels that the groups have recently reported.
  package var levels: [GroupIdentity: FeatureLevel]
  /// The cost of each shard for its group, see ``LoadPlan/cost(reads:writes:bytes:)``; `nil`:
  /// unknown.
  package var loads: [Double]?

  package init(
    level: FeatureLevel = .zero, levels: [GroupIdentity: FeatureLevel] = [:],
    loads: [Double]? = nil
  ) {
    self.level = level
    self.levels = levels
    self.loads = loads
  }
}

extension ControllerMachine {
  /// Plans a command with the newest configuration. If the result of the proposal is
  /// ``Output/stale``, plan again.
  /// - Parameter expected: the command is refused unless this is the number of the newest
  ///   configuration, or of one after which shards have only reached their targets. The proposal
  ///   itself is valid only for the newest number, so nothing is changed if another change comes
  ///   first.
  package func plan(
    _ id: WriteID, _ command: ControlCommand, expected: ConfigNumber? = nil,
    context: PlanningContext = PlanningContext()
  ) -> ControlPlan {
    switch verdict(for: id) {
    case .repeated(let number): return .answered(ConfigNumber(number))
    case .expired: return .expired
    case .new: break
    }
    if let expected, !(current.decidedIn...current.number).contains(expected) {
      return .refused(
        "the configuration has changed: it is now \(current.number), not \(expected). Check it, "
          + "and repeat the command if you still want this change")
    }
    switch preview(command, context: context) {
    case .change(let next):
      let first = split(next, context)
      if case .giveUp(let groups) = command { return .propose(.giveUp(id, first, groups)) }
      return .propose(.change(id, first))
    case .unchanged: return .propose(unchangedOrSettings(id, command, context.level))
    case .refused(let reason): return .refused(reason)
    }
  }

  /// The final configuration after a command, with all shards at their targets. Settings do not
  /// create a configuration, so their result is ``ControlPreview/unchanged``.
  package func preview(
    _ command: ControlCommand, context: PlanningContext = PlanningContext()
  ) -> ControlPreview {
    do {
      guard let next = try NextConfiguration(self, context).after(command) else {
        return .unchanged
      }
      return .change(next)
    } catch {
      return .refused(error.reason)
    }
  }

  private func unchangedOrSettings(_ id: WriteID, _ command: ControlCommand, _ level: FeatureLevel)
    -> Command
  {
    var goal = current.goal
    switch command {
    case .eviction(let database, let policy) where goal.eviction[database] != policy:
      return .eviction(id, current.number, database: database, policy, isDated: level.datesEviction)
    case .balanceLoad(let isOn): goal.balancesLoad = isOn
    case .moveRate(let rate): goal.moveRate = rate
    default: break
    }
    guard goal != current.goal else { return .unchanged(id, current.number) }
    return .settings(
      id, current.number, balancesLoad: goal.balancesLoad, moveRate: goal.moveRate)
  }

  /// Decides what to do with a registration by a group's leader.
  package func planRegistration(_ group: GroupID, _ record: GroupRecord) -> RegistrationPlan {
    if let reason = refusal(register: group, record) { return .refused(reason) }
    return isNews(group, record) ? .propose(.register(group, record)) : .unchanged
  }

  /// Why a registration is not possible; `nil`: it is.
  func refusal(register group: GroupID, _ record: GroupRecord) -> String? {
    let addresses = record.replicas.flatMap { [$0.peer, $0.redis, $0.http] }
    if group == .none {
      return "group 0 is the group of the controllers: number your groups from 1"
    }
    if record.replicas.isEmpty || record.replicas.count > Limits.replicasPerGroupMax {
      return "group \(group) registers \(record.replicas.count) replicas, but a group must have 1 "
        + "to \(Limits.replicasPerGroupMax)"
    }
    if Set(record.replicas.map(\.id)).count < record.replicas.count {
      return "group \(group) registers two replicas with the same id: check its members"
    }
    if addresses.contains(where: { $0.utf8.count > Limits.addressBytesMax }) {
      return "group \(group) registers an address with more than \(Limits.addressBytesMax) bytes: "
        + "use a shorter host name"
    }
    if directory.incarnation(group, record.identity)?.isGivenUp == true {
      return "the data of group \(group) was given up, and its shards belong to other groups. Give "
        + "a new group a number that was not used before"
    }
    if let named = current.record(of: group), named.identity != record.identity {
      let role =
        current.groups[group] != nil
        ? "is a member"
        : directory.incarnation(group, named.identity)?.isGivenUp == true
          ? "was given up, but some shards have not moved since"
          : "still has data of shards that it lost"
      return "the number \(group) is already in use: group \(named.identity) \(role), and group "
        + "\(record.identity) wants to register under the same number. Give the new group a number "
        + "that is not in use"
    }
    if let known = registered(group), known.identity == record.identity,
      known.membershipIndex > record.membershipIndex,
      Set(known.replicas.map(\.id)).isDisjoint(with: record.replicas.map(\.id))
    {
      return "group \(group) now consists of "
        + known.replicas.map(\.peer).joined(separator: ", ") + ", and none of the replicas that "
        + "register is among them, so their folders are old copies. Delete these folders, and "
        + "create new ones with 'shardkv-server init --join'"
    }
    if registered(group) == nil, registeredCount >= Limits.groupsMax {
      return "the limit of \(Limits.groupsMax) groups is reached"
    }
    return nil
  }
}
