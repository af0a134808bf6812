import KVBasics
import KVDataCommands
import KVRedisCommands
import KVRedisSessions

/// Decides how a command with keys of several shards gets into a pipeline: as it is, in parts, or
/// as an error. Its properties are the state of the node that matters for this.
struct CommandDivider: Sendable {
  let routing: RedisSettings.Routing
  let topology: Topology
  let level: FeatureLevel
  /// See ``SessionServer/knowsLevel``.
  let knowsLevel: Bool
  let knowsOlderGroup: Bool

  /// For clients without cluster support, commands on keys of several shards are divided, unless
  /// they are carried out in one step.
  @inline(__always)
  func add(
    _ command: KeyedCommand, _ style: ReplyStyle, _ mayBeStale: Bool, to pipeline: inout Pipeline
  ) {
    // Its number of keys is wrong, and the error does not depend on any key.
    if command.keys.isEmpty, !command.runsScript {
      var nothing = ScratchStore()
      return pipeline.add(style.bytes(nothing.run(command, now: 0)))
    }
    let isTogether = topology.ownsAll && level.allowsMultiShardCommands
    guard routing == .proxy, !isTogether, topology.layout.shard(of: command.keys) == nil
    else {
      return pipeline.add(command, style, mayBeStale: mayBeStale)
    }
    if command.keys.isUneven, !command.description.hasMovableKeys {
      pipeline.add(style.bytes(.error(CommandError.arity(command.description.name).text)))
    } else if !knowsLevel {
      pipeline.tail = .undivided(command, style)
    } else if !allowsTransactions, let spread = SpreadCommand(command, layout: topology.layout) {
      pipeline.add(spread, style)
    } else if spansShards {
      pipeline.add(command, style, mayBeStale: mayBeStale)
    } else {
      pipeline.add(style.bytes(.error(CommandError.crossShard.text)))
    }
  }

  /// Whether a command can have keys of any shards.
  var spansShards: Bool {
    topology.hasOneOwner || level.allowsCrossGroupTransactions
  }

  /// Whether all groups take part in transactions. Otherwise commands are divided if they can be.
  private var allowsTransactions: Bool {
    level.allowsCrossGroupTransactions && !knowsOlderGroup
  }
}
