import KVBasics
import KVKeyspace
import KVRedisCommands
import KVShardCommands
import KVShardMap

extension ShardGroupMachine {
  /// - Returns: `false` if a shard has changed since the scripts ran, so that nothing was done.
  mutating func apply(_ writes: ScriptWrites) -> Bool {
    for used in writes.used where !isUnchanged(used, since: writes.time) { return false }
    if locksOut(writes.commands.lazy.flatMap(\.keys)) { return false }
    for text in writes.texts { store(text) }
    for text in writes.evaluated { store(text, isEvaluated: true) }
    // They were counted when the scripts ran.
    let counts = keyCounts
    for command in writes.commands {
      if command.runsScript, rules.allowsKeylessCalls {
        flush(by: command)
      } else {
        _ = perform(command, at: writes.time)
      }
    }
    keyCounts = counts
    scriptTime = max(scriptTime, writes.scriptTime)
    return true
  }

  /// Carries out FLUSHDB or FLUSHALL within MULTI, which must be one step.
  mutating func flush(by call: KeyedCommand) {
    guard case (.keyspace(.flush(let isAll)), let database)? = call.keylessCall else { return }
    let served = served(in: nil)
    if isAll { flush(shards: served) } else { _ = flush(database, served, budget: .max) }
  }

  /// The time that the next script must exceed, in microseconds since 1970.
  package var latestScriptTime: UInt64 { max(scriptTime, scriptTimeOfSources) }

  /// Later scripts get later times than this one of another group, unless its clock is wrong.
  mutating func followScriptTime(_ time: UInt64) {
    if ScriptClock.isPlausible(time, at: clock) { scriptTime = max(scriptTime, time) }
  }

  /// Mutating, because the call would otherwise copy the machine.
  private mutating func isUnchanged(_ used: ScriptWrites.Used, since time: UInt64) -> Bool {
    guard canServe(used.shard) else { return false }
    let keys = shards[used.shard.index].keys
    guard keys.changes == used.changes, keys.map.count == used.keys else { return false }
    // A key that expired in the meantime may not be removed yet.
    return time == clock || keys.firstExpiry >= clock
      || rules.expiresBesideLocks && firstUnlockedDeadline(in: used.shard.index) >= clock
  }

  /// Declares this a copy that will soon be dropped: see ``ByteMap/isTemporary``.
  @inline(__always)
  package mutating func makeTemporary() {
    if isTemporary { return }
    isTemporary = true
    parts.makeTemporary()
    for index in shards.indices { shards[index].keys.makeTemporary() }
  }

  func use(of shard: Int) -> ScriptWrites.Used {
    let keys = shards[shard].keys
    return ScriptWrites.Used(
      shard: ShardID(shard), changes: keys.changes, keys: keys.map.count)
  }
}
