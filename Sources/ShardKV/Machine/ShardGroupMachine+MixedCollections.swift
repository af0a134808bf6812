import KVBasics
import KVDataCommands
import KVKeyspace
import KVRESP
import KVRedisCommands
import KVShardMap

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
      return content.hasRuns ? nil : .error(CommandError.needsUpgrade.text)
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
