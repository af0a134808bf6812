import Basics
import RESP
import RedisCommands
import ShardMap

/// What scripts have changed that ran together, as an entry of the log contains it. They ran on a
/// copy of the leader's state. The entry has an effect only if the shards that they used are still
/// as they were in that copy.
package struct ScriptWrites: Equatable, Sendable {
  /// A shard that the scripts used, as they found it.
  struct Used: Equatable, Sendable {
    let shard: ShardID
    let changes: UInt64
    /// FLUSHALL does not count as a change.
    let keys: Int
  }

  /// When the scripts ran, in milliseconds of the replicated clock.
  let time: UInt64
  let used: [Used]
  let commands: KeyedCommands
  /// Scripts that the group must know from now on.
  let texts: [[UInt8]]
}

extension ShardGroupMachine {
  /// - Returns: `false` if a shard has changed since the scripts ran, so that nothing was done.
  mutating func apply(_ writes: ScriptWrites) -> Bool {
    guard writes.used.allSatisfy({ isUnchanged($0, since: writes.time) }) else { return false }
    if locksOut(writes.commands.lazy.flatMap(\.keys)) { return false }
    for text in writes.texts { store(text) }
    // They were counted when the scripts ran.
    let counts = keyCounts
    for command in writes.commands { _ = perform(command, at: writes.time) }
    keyCounts = counts
    return true
  }

  private func isUnchanged(_ used: ScriptWrites.Used, since time: UInt64) -> Bool {
    guard canServe(used.shard) else { return false }
    let keys = shards[used.shard.index].keys
    guard keys.changes == used.changes, keys.map.count == used.keys else { return false }
    // A key that expired in the meantime may not be removed yet.
    return time == clock || keys.firstExpiry >= clock
      || rules.expiresBesideLocks && firstUnlockedDeadline(in: used.shard.index) >= clock
  }

  func use(of shard: Int) -> ScriptWrites.Used {
    let keys = shards[shard].keys
    return ScriptWrites.Used(
      shard: ShardID(shard), changes: keys.changes, keys: keys.map.count)
  }
}

extension ByteWriter {
  mutating func scriptWrites(_ writes: ScriptWrites) {
    varint(writes.time)
    varint(writes.used.count)
    for used in writes.used {
      shardID(used.shard)
      varint(used.changes)
      varint(used.keys)
    }
    varint(writes.texts.count)
    for text in writes.texts { blob(text) }
    keyedCommands(writes.commands)
  }
}

extension ByteReader {
  mutating func scriptWrites(_ level: FeatureLevel) throws(ByteError) -> ScriptWrites {
    let time = try varint("time")
    var used: [ScriptWrites.Used] = []
    for _ in 0..<(try count("shards", limit: ShardLayout.shardCountMax)) {
      used.append(
        ScriptWrites.Used(
          shard: try shardID("shard"), changes: try varint("changes"), keys: try count("keys")))
    }
    var texts: [[UInt8]] = []
    for _ in 0..<(try count("scripts", limit: remaining)) { texts.append(try blob("script")) }
    return ScriptWrites(
      time: time, used: used, commands: try keyedCommands(level), texts: texts)
  }
}
