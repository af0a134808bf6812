import KVClerk
import KVShardMap

/// A second administrator: it reads the configuration, waits, and requests a change based on it.
/// The request must not override changes that others made in the meantime, however late it arrives.
final class SwarmRival: SwarmUser {
  func begin() {
    pause(options.rivalPause) { [unowned self] in
      ask(.query(nil)) { [unowned self] outcome in
        guard case .reply(.configuration(let seen, _, _)) = outcome else { return begin() }
        pause(options.rivalPause) { [unowned self] in change(seen) }
      }
    }
  }

  private func change(_ seen: Configuration) {
    let groups = cluster.plan.groups.dropFirst().map(\.id)
    let command = ControlCommand.move(
      ShardID(generator.next(in: 0..<options.shardCount)),
      to: groups[generator.next(in: 0..<groups.count)])
    ask(.control(command, expected: seen.number)) { [unowned self] outcome in
      cluster.simulator.trace(
        "rival asks for \(command) based on \(seen.number) and receives \(outcome)")
      if case .reply(.done(let made)) = outcome {
        counters[.rivalsDone] += 1
        check(seen.number.next, from: seen, upTo: made, command)
      } else {
        counters[.rivalsRefused] += 1
        begin()
      }
    }
  }

  /// Checks the configurations between the one that it read and the one that it made: they may
  /// differ only by shards that arrived at their known targets.
  private func check(
    _ number: ConfigNumber, from seen: Configuration, upTo made: ConfigNumber,
    _ command: ControlCommand
  ) {
    guard number < made else { return begin() }
    ask(.query(number)) { [unowned self] outcome in
      guard case .reply(.configuration(let between, _, _)) = outcome else { return begin() }
      if case .move(let shard, let group) = between.cause, seen.goal.targets[shard] == group {
        return check(number.next, from: seen, upTo: made, command)
      }
      cluster.simulator.fail(
        .wrongResult,
        "\(command) was based on configuration \(seen.number) and made \(made), although "
          + "\(between.number) changed something else")
    }
  }
}
