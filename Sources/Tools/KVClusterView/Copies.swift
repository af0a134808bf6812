import KVBasics
import KVShardMap
import KVWire

// Shards that are copied while their owners still serve them.

extension ClusterView {
  /// The moves towards the controllers' goal, ascending.
  func copies(of configuration: Configuration) -> [Move] {
    configuration.goal.targets.sorted { $0.key < $1.key }.map { shard, taker in
      let owner = configuration.owner(of: shard)
      let leader = view(of: taker)?.leader
      let copy = leader?.copies.first { $0.shard == shard }
      let obstacle =
        if let absence = absence(of: owner, taker) { Optional(absence) } else if let copy {
          copy.obstacle
        } else { queue(leader) }
      return Move(
        shard: shard, from: owner, to: taker, state: obstacle == nil ? "Copying" : "Waiting",
        copy: copy, obstacle: obstacle)
    }
  }

  /// Which of the two groups is not available.
  private func absence(of owner: GroupID, _ taker: GroupID) -> String? {
    for (group, role) in [(owner, "which has the shard"), (taker, "which is to get it")] {
      guard let view = view(of: group) else { continue }
      if view.survives < 0 { return "group \(group), \(role), has lost its majority" }
      if view.leader == nil { return "group \(group), \(role), has no leader" }
    }
    return nil
  }

  /// Why a group has not started a copy.
  private func queue(_ leader: NodeStatus?) -> String {
    leader?.copies.isEmpty == false
      ? "other shards are copied first" : "starts soon"
  }

  /// A summary of all copies; `nil`: there are none.
  var copySentence: String? {
    let open = moves.filter(\.isCopy)
    guard !open.isEmpty else { return nil }
    let rest = open.reduce(0) { sum, move in
      let known = move.copy?.total ?? 0
      let total = known > 0 ? known : view(of: move.from)?.report(of: move.shard)?.bytes ?? 0
      return sum.addingClamped(max(0, total - (move.copy?.bytes ?? 0)))
    }
    let rate = open.reduce(0) { $0.addingClamped($1.copy?.rate ?? 0) }
    let shards = ranges(open.map(\.shard.index))
    let subject =
      open.count == 1
      ? "Shard \(shards) is moving; its present group serves it until the copy is complete"
      : "Shards \(shards) are moving; their present groups serve them until the copies are complete"
    let size = rest > 0 ? ": \(sized(UInt64(rest))) to go" : ""
    let end = rest > 0 && rate > 0 ? ", about \(lasting(seconds: max(1, rest / rate)))" : ""
    return "\(subject)\(size)\(end)."
  }
}

extension ClusterView.Move {
  package var isCopy: Bool { state == "Copying" || obstacle != nil }

  /// The remaining time at the current speed.
  package var secondsLeft: Int? {
    guard let copy, copy.rate > 0, copy.total > 0 else { return nil }
    return max(1, max(0, copy.total - copy.bytes) / copy.rate)
  }
}
