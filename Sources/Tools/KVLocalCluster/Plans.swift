/// The state of the nodes before a command.
struct Observation: Equatable, Sendable {
  enum Process: Equatable, Sendable {
    case up, paused
    /// Told to stop, but still running.
    case ending
  }

  /// Nodes with a complete data folder.
  var made: Set<NodeName> = []
  /// Without nodes that do not run.
  var processes: [NodeName: Process] = [:]

  func isRunning(_ node: NodeName) -> Bool {
    processes[node].map { $0 != .ending } ?? false
  }
}

/// The steps of each command. An interrupted command can be repeated and continues with the
/// remaining steps.
extension Cluster {
  static let startMilliseconds = 60_000

  /// The steps of `up` before the first process starts. If one fails, nothing has changed.
  func preparing(_ seen: Observation) -> [ClusterStep] {
    let missing = nodes(made: seen.made).filter { !seen.isRunning($0) }
    return [.awaitEnd(missing), .needPorts(missing)] + (record.isEncrypted ? [.certify] : [])
      + groups.flatMap { folders(of: $0, seen) }
  }

  /// Starts stopped nodes, adds groups that are not members yet, and makes every group commit a
  /// write.
  func starting(_ seen: Observation, caller: Caller) -> [ClusterStep] {
    let missing = nodes(made: seen.made).filter { !seen.isRunning($0) }
    var steps = launching(missing)
    for group in dataGroups where group.phase == .leaving {
      let command = "\(caller.command) remove-group \(group.number)"
      steps.append(
        .say("group \(group.number) is being removed: run '\(command)' to continue"))
    }
    steps += joining(
      dataGroups.filter { $0.phase == .new }, complaint: "the groups could not be joined")
    let health = Question(
      arguments: ["health", "--timeout", "60s"], output: .saved("health"),
      complaint: "not every group commits writes")
    return steps + [.ask(health)]
  }

  /// Starts the given nodes, except for those that run.
  func starting(_ chosen: [NodeName], _ seen: Observation) -> [ClusterStep] {
    let missing = chosen.filter { !seen.isRunning($0) }
    let running = chosen.filter { seen.isRunning($0) }
    return running.map { .say("\($0) already runs") } + [.awaitEnd(missing), .needPorts(missing)]
      + launching(missing)
      + running.map { .awaitReady($0, milliseconds: Self.startMilliseconds) }
  }

  /// One node at a time, so that the groups keep serving.
  func restarting(_ chosen: [NodeName]) -> [ClusterStep] {
    chosen.flatMap { [.stop([$0])] + launching([$0]) + [.awaitCaughtUp($0)] }
  }

  /// Describes ``adding(_:highest:caller:)``. The controllers cannot plan for a group that does not
  /// run yet.
  func previewOfAdding(_ group: LocalGroup) -> [ClusterStep] {
    let owners = dataGroups.filter { $0.phase == .member }.count + 1
    return [
      .answer(
        "This would start \(members(group)) at \(addresses(of: group)) and join them as group "
          + "\(group.number). With equal shares \(record.shards / owners) of the \(record.shards) "
          + "shards would move to it. Nothing was changed.")
    ]
  }

  /// Shows the controllers' plan for the shards.
  func previewOfRemoving(_ group: LocalGroup) -> [ClusterStep] {
    [
      .ask(
        Question(
          arguments: ["leave", "\(group.number)", "--dry-run"],
          complaint: "the controllers did not say what would move; nothing was changed"))
    ]
  }

  func adding(_ group: LocalGroup, highest: Int, caller: Caller) -> [ClusterStep] {
    let number = group.number
    return [.needPorts(group.nodes), .save(group), .saveHighest(max(highest, number))]
      + folders(of: group, Observation()) + launching(group.nodes)
      + joining(
        [group],
        complaint: "group \(number) runs but could not join; '\(caller.command) up' tries again")
      + [.answer("group \(number) has joined: \(members(group)) \(addresses(of: group))")]
  }

  /// Moves the group's shards to others, then deletes the group.
  /// - Parameter timeout: fails if no shard moves for this long.
  func removing(_ group: LocalGroup, highest: Int, timeout: String, caller: Caller) -> [ClusterStep]
  {
    let number = group.number
    let leave = Question(
      arguments: ["leave", "\(number)", "--wait", "--timeout", timeout],
      complaint: "group \(number) is not removed; run '\(caller.command) remove-group \(number)' "
        + "again",
      whenRefused: [group.entering(.member)])
    return [
      .save(group.entering(.leaving)), .ask(leave),
      .saveHighest(max(highest, groups.last?.number ?? number)), .stop(group.nodes),
    ] + group.nodes.map { .delete($0) }
      + [.forget(group), .answer("group \(number) has left and is removed")]
  }

  /// Creates and starts the successor if necessary, replaces the member, and deletes the old node.
  func replacing(
    with successor: Replacement, of group: LocalGroup, _ seen: Observation, timeout: String,
    caller: Caller
  ) -> [ClusterStep] {
    let (new, old) = (successor.node, successor.old)
    var steps: [ClusterStep] = []
    if !successors.contains(successor) { steps += [.needPorts([new]), .begin(successor)] }
    if !seen.made.contains(new) {
      steps.append(.make(new, initArguments(successor, of: group)))
    }
    if !seen.isRunning(new) {
      steps += [.awaitEnd([new]), .needPorts([new])] + launching([new])
    }
    let replace = Question(
      arguments: [
        "group", "replace", "\(group.number)", ports.address(old),
        "\(successor.replica)=\(ports.ownAddress(new))", "--timeout", timeout,
      ], output: .errors,
      complaint: "\(old) is not replaced; run '\(caller.command) replace \(old)' again")
    var after = group
    after.nodeNumbers = group.nodeNumbers.map { $0 == old.number ? new.number : $0 }
    steps += [.ask(replace), .save(after), .stop([old]), .delete(old), .finish(successor)]
    if group.number == 0 { steps.append(.saveEndpoints(addresses(of: after))) }
    return steps + [.answer("\(new) has replaced \(old)")]
  }

  func members(_ group: LocalGroup) -> String {
    group.nodes.map(\.description).joined(separator: " ")
  }

  private func launching(_ nodes: [NodeName]) -> [ClusterStep] {
    nodes.map { .launch($0) }
      + nodes.map { .awaitReady($0, milliseconds: Self.startMilliseconds) }
  }

  private func joining(_ new: [LocalGroup], complaint: String) -> [ClusterStep] {
    guard !new.isEmpty else { return [] }
    // The controllers refuse this until the leaders of the groups have registered.
    let join = Question(
      arguments: ["join"] + new.map { "\($0.number)=\(addresses(of: $0))" } + ["--timeout", "5s"],
      output: .failures, patienceMilliseconds: 60_000, complaint: complaint)
    return [.ask(join)] + new.map { .save($0.entering(.member)) }
  }

  private func folders(of group: LocalGroup, _ seen: Observation) -> [ClusterStep] {
    group.nodes.filter { !seen.made.contains($0) }
      .map { .make($0, initArguments($0, of: group)) }
  }
}
