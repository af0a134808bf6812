import KVBasics
import KVRedisCommands
import KVShardMap

// In groups below level 5 two commands mix up large collections: one that moves the only element of
// a list within the list, and one that copies a stream without entries. Replicas of released
// versions store that, so all others must, too. Leaders try such commands on a copy of the state
// first, as they do with scripts, and keep what would do harm out of the log.

extension KeyedCommand {
  /// Whether the leader of a group of this feature level must try the command before it is
  /// proposed. Below level 4 there are no collections, and no entries for what was tried.
  package func mayMixCollections(in layout: ShardLayout, at level: FeatureLevel) -> Bool {
    guard level.mayMixCollections, let first = keys.first, let last = keys.last else {
      return false
    }
    return switch description.name {
    case "lmove", "rpoplpush", "blmove", "brpoplpush": first == last
    case "copy": true
    // A key that stays in its shard keeps the runs of its collection.
    case "rename", "renamenx": layout.shard(of: first) != layout.shard(of: last)
    default: false
    }
  }
}
