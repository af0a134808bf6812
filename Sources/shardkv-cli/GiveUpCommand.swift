import Glibc
import KVBasics
import KVClerk
import KVClusterView
import KVDaemon
import KVJSON
import KVShardMap
import KVWire

/// The data in groups whose replicas are all lost.
struct GivenUpData: Hashable {
  /// Shards that start empty.
  var lost: [Int] = []
  /// Shards that another group still has, because the lost group had not fetched them yet.
  var kept: [Int] = []
  /// Whether another group was recovered. It may have missed that shards moved away completely, and
  /// then continues them with its old keys.
  var mayBeOutdated = false

  /// - Parameters:
  ///   - next: the configuration without these groups.
  ///   - view: the current status of the nodes.
  init(_ groups: [GroupID], in next: Configuration, _ view: ClusterView) {
    var frozen: Set<ShardID> = []
    for other in view.groups where !groups.contains(other.group) {
      if other.group != .none, other.freshest?.recovered != nil { mayBeOutdated = true }
      for report in other.freshest?.shards ?? [] where report.status == .bePulling {
        frozen.insert(report.shard)
      }
    }
    for (index, shard) in next.shards.enumerated() where groups.contains(shard.source) {
      let report = view.view(of: shard.owner)?.report(of: ShardID(index))
      // The group had received the data before it was lost.
      if shard.since < next.number, let report, report.isOwned, report.status != .pulling {
        continue
      }
      if frozen.contains(ShardID(index)) { kept.append(index) } else { lost.append(index) }
    }
  }
}

/// `leave GID … --give-up-data`
extension App {
  /// How long nodes may try to connect to the replicas of a lost group, in nanoseconds.
  private static let reachPatience = 3_000 * nanosecondsPerMillisecond

  private static let outdatedKeys =
    "A group that was recovered may continue some of these shards with keys from before they moved."

  func giveUp(_ groups: [GroupID]) throws -> ExitCode {
    let command = ControlCommand.giveUp(groups)
    let view = try lostGroups(groups)
    if parsed.isOn("dry-run") { return try preview(command) }
    guard case .planned(let next) = try reply(.plan(command), refusedCode: .no) else {
      Console.line("nothing to change: the data of \(Self.title(groups)) was given up before")
      return .done
    }
    let data = GivenUpData(groups, in: next, view)
    for line in consequences(of: data, groups, view) { Console.message(line) }
    if data.mayBeOutdated { Console.message(Self.outdatedKeys) }
    if !parsed.isOn("yes") {
      let what = groups.count == 1 ? "the group's number" : "the groups' numbers"
      try confirm(typing: Self.names(groups), what)
      _ = try lostGroups(groups)
    }
    // After another change, different shards could lose their data.
    let expected = ConfigNumber(next.number.rawValue - 1)
    guard
      case .done(let number) = try reply(
        .control(command, expected: expected), refusedCode: .no)
    else { throw Failure(.internalError, "unexpected answer of the controllers") }
    try awaitService(of: Set(data.lost + data.kept))
    let text = "gave up the data of \(Self.title(groups)) (configuration \(number))"
    let document = JSON.fields([
      "configuration": .count(number.rawValue),
      "emptyShards": .array(data.lost.map { .integer($0) }),
    ])
    Console.line(isJSON ? document.text : text, after: text)
    let shards = data.lost + (data.mayBeOutdated ? data.kept : [])
    if !shards.isEmpty {
      Console.message(
        "To fill the empty shards from a backup, run 'shardkv-cli restore DIR --only-shards "
          + "\(ranges(shards).split(separator: " ").joined(separator: ","))'"
          + (data.mayBeOutdated ? ". \(Self.outdatedKeys) Add --overwrite to replace them." : ""))
    }
    return .done
  }

  /// Throws if any node can reach a replica of the groups, or if other groups that may still have
  /// the data do not answer.
  private func lostGroups(_ groups: [GroupID]) throws(Failure) -> ClusterView {
    let view = try clusterView(needsConfiguration: true)
    func refusal(_ reason: String) -> Failure {
      Failure(.no, "\(reason). Nothing was changed.")
    }
    for other in view.groups where !groups.contains(other.group) {
      guard other.isMember, other.leader == nil else { continue }
      let name = other.group == .none ? "the controllers have" : "group \(other.group) has"
      throw refusal(
        "\(name) no leader at the moment, and may know more about the lost group: start the nodes "
          + "first" + (other.group == .none ? "" : ", or give up this group in the same command"))
    }
    if let level = view.view(of: .none)?.leader?.level, !level.allowsGivingUpData {
      throw refusal(
        "data cannot be given up until the upgrade of the controllers is confirmed: run "
          + "'shardkv-cli leave \(Self.names(groups)) --force', then 'shardkv-cli upgrade "
          + "--confirm'"
      )
    }
    for group in groups {
      guard let lost = view.view(of: group), let record = view.configuration?.record(of: group)
      else { throw refusal("group \(group) is not a member, and no shard waits for its data") }
      // A replica without entries has lost its folder, too.
      let own = lost.replicas.filter { $0.status?.lastIndex ?? .zero > .zero }
        .map { (replica: $0.address, by: "") }
      let silent = Set(lost.silent.map(\.hostPart))
      if !parsed.isOn("force"), let host = view.hostsStoring(group).first(where: silent.contains) {
        throw refusal(
          "\(host) runs and has a folder of group \(group), so its data may not be lost. "
            + "'shardkv-cli machines' says why the replica does not run. If its folder cannot be "
            + "used, add --force")
      }
      let others = reached(group, record, view)
      guard let found = (own + others).first else { continue }
      throw refusal(
        "\(found.replica) of group \(group) answers\(found.by), so its data is not lost. If a "
          + "majority of the group runs, repair the network. If only this replica is left, "
          + "'shardkv-server recover' continues the group from its folder")
    }
    return view
  }

  /// The replicas that other nodes can reach.
  private func reached(
    _ group: GroupID, _ record: GroupRecord, _ view: ClusterView
  ) -> [(replica: String, by: String)] {
    let nodes = view.groups.filter { $0.group != group }.flatMap(\.replicas)
      .filter { $0.status?.knownLevel.allowsGivingUpData == true }.map(\.address)
    let outcomes = clients.runAll(
      nodes.map { .reach(address: $0, group, record) }, timeout: Self.reachPatience)
    return zip(nodes, outcomes).compactMap { node, outcome in
      guard case .reply(.reached(let replicas)) = outcome, let first = replicas.first else {
        return nil
      }
      return (first, " \(node)")
    }
  }

  private func consequences(
    of data: GivenUpData, _ groups: [GroupID], _ view: ClusterView
  ) -> [String] {
    let silent = groups.flatMap { view.view(of: $0)?.silent.sorted() ?? [] }
      .joined(separator: ", ")
    var lines = ["Nobody can reach \(silent)."]
    for group in groups {
      guard let folders = view.retiredFolders(of: group) else { continue }
      lines.append(
        "Older data of group \(group) is in \(folders). 'shardkv-server recover' can continue the "
          + "group from such a folder, but only until it is given up.")
    }
    if !data.lost.isEmpty {
      lines.append(
        "Lost for good: the data of \(named(shards: data.lost)), which will start empty.")
    }
    if !data.kept.isEmpty {
      lines.append(
        "\(named(shards: data.kept)) had not moved completely, and will continue with the data "
          + "that the previous group has kept.")
    }
    return lines + [
      "If a replica returns later, it will serve nothing and keep its folder."
    ]
  }

  private static func title(_ groups: [GroupID]) -> String {
    "\(groups.count == 1 ? "group" : "groups") \(names(groups))"
  }

  /// Waits until the new owners serve these shards, so that a restore can start.
  private func awaitService(of shards: Set<Int>) throws(Failure) {
    let deadline = clients.now.monotonic + max(timeout, 10 * Self.reachPatience)
    while true {
      let view = try clusterView(needsConfiguration: true)
      let waiting = view.gaps.filter { $0.owner != .none }.flatMap(\.shards)
        .filter(shards.contains)
      if waiting.isEmpty { return }
      guard clients.pause(milliseconds: 100, before: deadline) else {
        throw Failure(
          .unavailable,
          "the data is given up, but \(named(shards: waiting)) cannot be used yet: 'shardkv-cli "
            + "status' shows what is missing")
      }
    }
  }
}
