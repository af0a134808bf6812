import KVBasics
import KVRedisCommands
import KVShardMap

/// What scripts have changed that ran together, as an entry of the log contains it. They ran on a
/// copy of the leader's state. The entry has an effect only if the shards that they used are still
/// as they were in that copy.
package struct ScriptWrites: Equatable, Sendable {
  /// A shard that the scripts used, as they found it.
  package struct Used: Equatable, Sendable {
    package let shard: ShardID
    package let changes: UInt64
    /// FLUSHALL does not count as a change.
    package let keys: Int

    package init(shard: ShardID, changes: UInt64, keys: Int) {
      self.shard = shard
      self.changes = changes
      self.keys = keys
    }
  }

  /// When the scripts ran, in milliseconds of the replicated clock.
  package let time: UInt64
  package let used: [Used]
  package let commands: KeyedCommands
  /// Scripts that the group must know from now on.
  package let texts: [[UInt8]]
  /// The same for scripts that EVAL has run. Below feature level 7 they are in ``texts``.
  package let evaluated: [[UInt8]]
  /// The latest time that TIME has given to the scripts, in microseconds since 1970; 0: none has
  /// asked, or the feature level is below 8.
  package let scriptTime: UInt64

  package init(
    time: UInt64, used: [Used], commands: KeyedCommands, texts: [[UInt8]],
    evaluated: [[UInt8]] = [],
    scriptTime: UInt64 = 0
  ) {
    self.time = time
    self.used = used
    self.commands = commands
    self.texts = texts
    self.evaluated = evaluated
    self.scriptTime = scriptTime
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
    if writes.evaluated.isEmpty, writes.scriptTime == 0 { return }
    varint(writes.evaluated.count)
    for text in writes.evaluated { blob(text) }
    if writes.scriptTime > 0 { varint(writes.scriptTime) }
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
    let (texts, commands) = (try scriptTexts(), try keyedCommands(level))
    let evaluated = level.keepsLoadedScripts && !isAtEnd ? try scriptTexts() : []
    return ScriptWrites(
      time: time, used: used, commands: commands, texts: texts, evaluated: evaluated,
      scriptTime: level.ordersScriptTimes && !isAtEnd ? try lowerHalf("time of a script") : 0)
  }

  private mutating func scriptTexts() throws(ByteError) -> [[UInt8]] {
    var texts: [[UInt8]] = []
    for _ in 0..<(try count("scripts", limit: remaining)) { texts.append(try blob("script")) }
    return texts
  }
}
