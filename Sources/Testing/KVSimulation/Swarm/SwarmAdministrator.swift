import KVClerk
import KVShardMap

/// Changes groups and the placement of shards during a run, one change after the other.
final class SwarmAdministrator: SwarmUser {
  private var members: Set<GroupID> = []

  private var groups: [ClusterPlan.Group] { Array(cluster.plan.groups.dropFirst()) }

  /// Joins the groups `first` as soon as they are registered, and then continues with other
  /// changes.
  func begin(joining first: [GroupID]) {
    change(.join(groups.filter { first.contains($0.id) }.map(join))) { [unowned self] isDone in
      if isDone {
        members = Set(first)
        if options.controlPause > 0 { pause() }
      } else {
        after(milliseconds: 100) { [unowned self] in begin(joining: first) }
      }
    }
  }

  /// Joins all groups and undrains them, so that all of them work at the end of a run. Each attempt
  /// names the current replicas of the groups.
  func joinAll(then: @escaping () -> Void) {
    change(.join(groups.map(join))) { [unowned self] isDone in
      if isDone {
        insist(on: [.undrain(groups.map(\.id)), .policy(.balanced)], then)
      } else {
        after(milliseconds: 100) { [unowned self] in joinAll(then: then) }
      }
    }
  }

  func insist(on commands: [ControlCommand], _ then: @escaping () -> Void) {
    guard let command = commands.first else { return then() }
    change(command) { [unowned self] isDone in
      if isDone {
        insist(on: Array(commands.dropFirst()), then)
      } else {
        after(milliseconds: 100) { [unowned self] in insist(on: commands, then) }
      }
    }
  }

  private func join(_ group: ClusterPlan.Group) -> JoinRequest {
    let voters = cluster.voters(of: group.id)
    return JoinRequest(group: group.id, seeds: voters.map(\.member.peer))
  }

  private func pause() {
    pause(options.movesOneShard ? 300 : options.controlPause) { [unowned self] in next() }
  }

  private func next() {
    let group = groups[generator.next(in: 0..<groups.count)]
    if options.movesOneShard, generator.chance(0.8) {
      return change(.move(ShardID(0), to: group.id)) { [unowned self] _ in pause() }
    }
    let command: ControlCommand
    switch generator.next(in: 0..<12) {
    case 0...2:
      command = .move(ShardID(generator.next(in: 0..<options.shardCount)), to: group.id)
    case 3...4 where members.count > 1:
      command = .leave([group.id], force: false)
      members.remove(group.id)
    case 5: command = .weight(group.id, UInt32(generator.next(in: 0...4)))
    case 6: command = .policy(PlacementPolicy.allCases[generator.next(in: 0..<3)])
    case 7: command = .drain([group.id])
    case 8: command = .undrain([group.id])
    case 9: command = .rebalance
    default:
      command = .join([join(group)])
      members.insert(group.id)
    }
    change(command) { [unowned self] _ in pause() }
  }

  /// Requests a change. A refusal is a valid answer, because the administrator does not know the
  /// controllers' state.
  private func change(_ command: ControlCommand, then: @escaping (Bool) -> Void) {
    cluster.simulator.trace("administrator asks for \(command)")
    ask(.control(command)) { [unowned self] outcome in
      cluster.simulator.trace("administrator receives \(outcome)")
      if case .reply(.done) = outcome {
        count(command)
        then(true)
      } else {
        then(false)
      }
    }
  }

  private func count(_ command: ControlCommand) {
    switch command {
    case .join: counters[.joins] += 1
    case .leave: counters[.leaves] += 1
    case .move: counters[.moves] += 1
    case .weight: counters[.weights] += 1
    case .policy: counters[.policies] += 1
    case .drain: counters[.drains] += 1
    case .undrain: counters[.undrains] += 1
    case .rebalance: counters[.rebalances] += 1
    case .giveUp, .balanceLoad, .moveRate, .eviction: break
    }
  }
}
