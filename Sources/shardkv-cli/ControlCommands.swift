import KVBasics
import KVClerk
import KVClusterView
import KVJSON
import KVShardMap
import KVWire

extension App {
  func join() throws -> ExitCode {
    let requests = try parsed.operands.map { try Self.joinRequest($0) }
    let names = requests.map { "\($0.group)" }.joined(separator: " ")
    if parsed.isOn("wait"), !parsed.isOn("dry-run") { try awaitRegistration(.join(requests)) }
    return try change(.join(requests), "joined: \(names)")
  }

  /// The controllers refuse new groups until they have registered.
  private func awaitRegistration(_ command: ControlCommand) throws(Failure) {
    let deadline = clients.now.monotonic + timeout
    while (try? reply(.plan(command), refusedCode: .no)) == nil {
      guard clients.pause(milliseconds: 100, before: deadline) else { return }
    }
  }

  /// Parses `GID=HOST:PORT,HOST:PORT,…`, with an optional `@WEIGHT` at the end.
  static func joinRequest(_ operand: String) throws(Failure) -> JoinRequest {
    let shape = "GID=HOST:PORT,HOST:PORT,…[@WEIGHT]"
    let parts = operand.split(separator: "=", maxSplits: 1).map(String.init)
    guard parts.count == 2 else { throw Failure(.usage, "'\(operand)' is not \(shape)") }
    let sides = parts[1].split(separator: "@", omittingEmptySubsequences: false).map(String.init)
    let seeds: [String]
    do {
      seeds = try Endpoint.list(typed: sides[0])
    } catch {
      throw Failure(.usage, "\(error)")
    }
    guard !seeds.isEmpty, sides.count <= 2 else {
      throw Failure(.usage, "'\(operand)' is not \(shape)")
    }
    return JoinRequest(
      group: try group(parts[0]), seeds: seeds,
      weight: sides.count == 2 ? try weight(sides[1]) : nil)
  }

  func leave() throws -> ExitCode {
    let groups = try parsed.operands.map { try Self.group($0) }
    if parsed.isOn("give-up-data") { return try giveUp(groups) }
    var leaving = groups
    if parsed.isOn("wait") {
      // If an interrupted command has already removed the group, this only waits.
      let known = try configuration()
      leaving = groups.filter { known.groups[$0] != nil || known.departed[$0] == nil }
    }
    let command = leaving.isEmpty ? nil : ControlCommand.leave(leaving, force: parsed.isOn("force"))
    let text = "left: \(Self.names(groups))"
    let pending = { (after: Configuration) in
      groups.contains { after.goal.leaving.contains($0) } ? "leaving: \(Self.names(groups))" : nil
    }
    return try change(command, text, pending: pending, empty: groups)
  }

  func move() throws -> ExitCode {
    let number = try Self.number(
      parsed.operands[0], "a shard", max: UInt64(ShardLayout.shardCountMax - 1))
    let shard = ShardID(rawValue: UInt16(number))
    let to = try Self.group(parsed.operands[1])
    let pending = { (after: Configuration) in
      after.goal.targets[shard] == to ? "shard \(shard) is moving to group \(to)" : nil
    }
    let text = "shard \(shard) belongs to group \(to)"
    return try change(.move(shard, to: to), text, pending: pending) { isChanged in
      guard isChanged else { return }
      Console.message(
        "It stays there until a group joins, leaves, is drained or changes its weight, the policy "
          + "changes, you run 'rebalance', or the controllers even out load or databases.")
    }
  }

  func weigh() throws -> ExitCode {
    let group = try Self.group(parsed.operands[0])
    let weight = try Self.weight(parsed.operands[1])
    let text = "group \(group) has weight \(weight)"
    return try change(.weight(group, weight), text, empty: weight == 0 ? [group] : []) { _ in
      if weight > 0, try configuration().policy == .balanced {
        Console.message(
          "The policy 'balanced' ignores weights. 'shardkv-cli policy weighted' uses them.")
      }
    }
  }

  func policy() throws -> ExitCode {
    let name = parsed.operands[0]
    guard let policy = PlacementPolicy(name: name.lowercased()) else {
      let names = PlacementPolicy.allCases.map(\.name).joined(separator: ", ")
      throw Failure(.usage, "there is no policy '\(name)': choose one of \(names)")
    }
    return try change(.policy(policy), "the policy is \(policy.name)")
  }

  func drain() throws -> ExitCode {
    let groups = try parsed.operands.map { try Self.group($0) }
    return try change(.drain(groups), "draining: \(Self.names(groups))", empty: groups) { _ in
      guard isWaiting else { return }
      Console.message(
        "The drained groups hold no shards. 'undrain' gives them shards again; 'leave' "
          + "removes them.")
    }
  }

  func undrain() throws -> ExitCode {
    let groups = try parsed.operands.map { try Self.group($0) }
    return try change(.undrain(groups), "undrained: \(Self.names(groups))")
  }

  func rebalance() throws -> ExitCode { try change(.rebalance, "rebalanced") }

  /// Sends a change to the controllers, and waits for its moves if requested. With `--dry-run` it
  /// only shows them.
  ///
  /// - Parameters:
  ///   - command: `nil`: an earlier command has made the change.
  ///   - pending: replaces `text` while shards must be copied first.
  ///   - empty: the wait ends when these groups have no shards.
  private func change(
    _ command: ControlCommand?, _ text: String,
    pending: (Configuration) -> String? = { _ in nil }, empty: [GroupID] = [],
    then: (_ isChanged: Bool) throws -> Void = { _ in }
  ) throws -> ExitCode {
    if parsed.isOn("dry-run") { return try preview(command) }
    let expected = try parsed.integer("expect").map { ConfigNumber(UInt64($0)) }
    let before = try configuration().number
    var number = before
    if let command {
      if let stranded = try stranded(by: command) {
        guard parsed.isOn("force") else { throw Failure(.no, stranded.refusal) }
        Console.message("shardkv-cli: \(stranded.warning)")
      }
      switch try reply(.control(command, expected: expected), refusedCode: .no) {
      case .done(let made): number = made
      case let body: throw unexpected(body)
      }
    }
    // The change is done, so an error here must not hide that.
    let after = try? configuration()
    let note = number == before && command != nil ? "nothing to change: " : ""
    let result = "\(note)\(after.flatMap(pending) ?? text) (configuration \(number))"
    Console.line(
      isJSON ? JSON.fields(["configuration": .count(number.rawValue)]).text : result, after: result)
    if !isWaiting {
      if let sentence = after?.migrationSentence(after: command) { Console.message(sentence) }
    } else if !empty.isEmpty, try configuration().groups.isEmpty {
      Console.message("The cluster has no group now. Keep the old nodes' data until one joins.")
    } else {
      try wait(empty: empty)
    }
    try then(number != before)
    return .done
  }

  /// Whether the command waits for all moves.
  private var isWaiting: Bool {
    parsed.command == "drain" ? !parsed.isOn("no-wait") : parsed.isOn("wait")
  }

  func preview(_ command: ControlCommand?) throws(Failure) -> ExitCode {
    guard let command else {
      let plan = PlacementPlan(unchanged: try configuration().number)
      show(plan.json, plan.lines())
      return .done
    }
    let plan: PlacementPlan
    switch try reply(.plan(command), refusedCode: .no) {
    case .planned(let next):
      let load =
        next.goal.balancesLoad ? ClusterLoad(try clusterView(needsConfiguration: true)) : nil
      plan = PlacementPlan(from: try predecessor(of: next), to: next, load: load)
    case .done(let number): plan = PlacementPlan(unchanged: number)
    case let body: throw unexpected(body)
    }
    show(plan.json, plan.lines())
    if plan.movedCount > 0, let stranded = try stranded(by: command) {
      Console.message("shardkv-cli: without --force this would be refused: \(stranded.refusal)")
    }
    return .done
  }

  /// The configuration before a planned one. Only the newest contains the goal.
  func predecessor(of next: Configuration) throws(Failure) -> Configuration {
    let newest = try configuration()
    if newest.number.next == next.number { return newest }
    return try configuration(ConfigNumber(next.number.rawValue - 1))
  }

  /// The newest configuration. Throws if no group has joined, because there can be no keys then.
  func configurationWithGroups() throws(Failure) -> Configuration {
    let newest = try configuration()
    if newest.groups.isEmpty {
      throw Failure(.no, "no group has joined the cluster, so it cannot have keys")
    }
    return newest
  }

  func configuration(_ number: ConfigNumber? = nil) throws(Failure) -> Configuration {
    switch try reply(.query(number)) {
    case .configuration(let configuration, _, _): return configuration
    case let body: throw unexpected(body)
    }
  }

  static func group(_ text: String) throws(Failure) -> GroupID {
    let number = try number(text, "a group's number", max: UInt64(UInt32.max))
    guard number > 0 else { throw Failure(.usage, "groups are numbered from 1") }
    return GroupID(rawValue: UInt32(number))
  }

  private static func weight(_ text: String) throws(Failure) -> UInt32 {
    UInt32(try number(text, "a weight", max: UInt64(Limits.groupWeightMax)))
  }

  static func names(_ groups: [GroupID]) -> String {
    groups.map { "\($0)" }.joined(separator: " ")
  }
}
