import KVBasics
import KVShardMap

/// The binary form of targets in the controllers' logs and snapshots.
extension ByteWriter {
  /// Writes the targets and the leaving groups in ascending order; settings are not part of a
  /// change.
  mutating func changedGoal(_ goal: PlacementGoal) {
    varint(goal.targets.count)
    for (shard, group) in goal.targets.sorted(by: { $0.key < $1.key }) {
      shardID(shard)
      groupID(group)
    }
    varint(goal.leaving.count)
    for group in goal.leaving { groupID(group) }
  }

  mutating func goal(_ goal: PlacementGoal) {
    changedGoal(goal)
    u8(goal.balancesLoad ? 1 : 0)
    varint(goal.moveRate)
    configNumber(goal.decidedIn)
    // Controllers below level 5 have none, and could not read them.
    if goal.datedEviction != DatedPolicies() { evictionPolicies(goal.eviction) }
    if goal.evictionChangedAt > 0 { varint(goal.evictionChangedAt) }
  }

  mutating func finishedMove(_ move: FinishedMove) {
    shardID(move.shard)
    configNumber(move.number)
    varint(move.duration)
    varint(move.pause)
  }
}

/// Reads what the writer's functions with the same names wrote. Throws if no writer can have
/// written it.
extension ByteReader {
  mutating func changedGoal() throws(ByteError) -> PlacementGoal {
    var goal = PlacementGoal()
    var last: ShardID?
    for _ in 0..<(try count("number of targets", limit: remaining)) {
      let shard = try shardID("shard with a target")
      if let last, shard <= last { throw .malformed(field: "order of targets", offset: offset) }
      goal.targets[shard] = try groupID("target")
      last = shard
    }
    for _ in 0..<(try count("number of leaving groups", limit: remaining)) {
      goal.leaving.append(try groupID("leaving group"))
    }
    return goal
  }

  mutating func goal() throws(ByteError) -> PlacementGoal {
    var goal = try changedGoal()
    goal.balancesLoad = try flag("balancing by load")
    goal.moveRate = try varint("rate of moves")
    goal.decidedIn = try configNumber("configuration that was decided on")
    if !isAtEnd { goal.eviction = try evictionPolicies() }
    if !isAtEnd { goal.evictionChangedAt = try varint("time of the eviction policies") }
    return goal
  }

  mutating func flag(_ field: String) throws(ByteError) -> Bool {
    let value = try u8(field)
    guard value <= 1 else { throw .malformed(field: field, offset: offset) }
    return value == 1
  }

  mutating func finishedMove() throws(ByteError) -> FinishedMove {
    FinishedMove(
      shard: try shardID("moved shard"), number: try configNumber("number of a move"),
      duration: try varint("duration of a move"), pause: try varint("pause of a move"))
  }
}
