import KVBasics
import KVClusterView
import KVShardMap
import KVWire

/// Why a wait for moves continues.
struct Unsettled: Hashable {
  var text: String
  /// Changes with every completed part. Copied bytes are in the view instead.
  var stage: String

  init(_ text: String, stage: String? = nil) {
    self.text = text
    self.stage = stage ?? text
  }
}

extension ClusterView {
  /// The next thing to wait for; `nil`: all is done.
  func unsettled(empty: [GroupID]) -> Unsettled? {
    guard let configuration else { return Unsettled("the controllers do not answer") }
    if let copying { return copying }
    if let move = moves.first(where: { $0.to != .none }) {
      let keys = groups.first { $0.group == move.to }?.report(of: move.shard)?.keys ?? 0
      return Unsettled(
        "\(moves.count) shards are moving, shard \(move.shard) from group \(move.from) to "
          + "group \(move.to) (\(move.state), \(grouped(keys)) keys there)")
    }
    if let group = configuration.goal.leaving.first {
      return Unsettled("group \(group) is about to leave")
    }
    for view in groups where view.group != .none && view.isMember {
      guard let leader = view.leader else {
        return Unsettled("group \(view.group) has no leader")
      }
      if leader.configuration < configuration.number {
        return Unsettled(
          "group \(view.group) has reached configuration \(leader.configuration) of "
            + "\(configuration.number)")
      }
    }
    for group in empty {
      guard let view = view(of: group) else { continue }
      guard let leader = view.leader else { return Unsettled("group \(group) has no leader") }
      if !leader.shards.isEmpty {
        return Unsettled("group \(group) still holds \(leader.shards.count) shards")
      }
      let held = configuration.shards.contains {
        $0.source == group && $0.left > leader.configuration
      }
      if held { return Unsettled("group \(group) does not know yet that it lost its shards") }
    }
    return nil
  }

  /// A summary of all copies, or the reason why there are none.
  private var copying: Unsettled? {
    let targets = configuration?.goal.targets.count ?? 0
    let open = moves.filter(\.isCopy)
    guard targets > 0, let first = open.first else { return nil }
    let copies = open.filter { $0.obstacle == nil }
    let details = (copies.isEmpty ? [first] : copies).map { move in
      "shard \(move.shard) from group \(move.from) to group \(move.to): \(move.progress)"
    }
    let count = targets == 1 ? "" : "\(targets) shards to move, "
    return Unsettled(count + details.joined(separator: "; "), stage: "\(targets) to copy")
  }
}

/// Detects whether a wait makes progress: another stage, or more copied data.
struct WaitProgress {
  private var stage: String?
  /// The maximum for each shard, so that repeated restarts of a copy do not count as progress.
  private var copied: [ShardID: Int] = [:]

  /// Returns whether there is progress since the last call.
  mutating func advances(_ view: ClusterView, _ unsettled: Unsettled) -> Bool {
    var isFurther = unsettled.stage != stage
    stage = unsettled.stage
    for move in view.moves {
      guard let copy = move.copy else { continue }
      // The copy is complete, and only new changes are being transferred.
      let isCatchingUp = copy.rate > 0 && copy.total > 0 && copy.bytes >= copy.total
      if copy.bytes > copied[move.shard] ?? 0 || isCatchingUp { isFurther = true }
      copied[move.shard] = max(copy.bytes, copied[move.shard] ?? 0)
    }
    return isFurther
  }
}
