import Basics
import RESP
import RedisCommands
import ShardMap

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

extension ShardGroupMachine {
  /// The reply to a command that would mix up collections, and therefore is not carried out; `nil`:
  /// it does no harm.
  func replyInstead(of command: KeyedCommand, at time: UInt64) -> RESPReply? {
    guard command.mayMixCollections(in: layout, at: rules), let key = command.keys.first else {
      return nil
    }
    let keys = shards[layout.shard(of: key).index].keys
    let content = key.withUnsafeBytes { keys.content(of: $0, now: time) }
    guard let content, content.isLarge else { return nil }
    if content.marks.kind == .stream {
      return content.runs.isEmpty ? .error(CommandError.needsUpgrade.text) : nil
    }
    guard content.marks.kind == .list, content.value.withUnsafeBytes(CollectionValue.count) == 1,
      command.keys.allSatisfy({ $0 == key })
    else { return nil }
    // The list stays as it is.
    var copy = self
    copy.rules = .correctedCommands
    return copy.perform(command, at: time)
  }
}
