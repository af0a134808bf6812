import KVDataCommands
import KVKeyspace
import KVRedisCommands

/// The keys of some shards before a change, so that it can be undone. It costs nothing until
/// something changes; then each changed path of a tree, and each changed value, is copied once.
struct Savepoint {
  fileprivate var keyspaces: [Int: Keyspace] = [:]
  fileprivate let eventCount: Int
}

extension ShardGroupMachine {
  /// Saves the shards that the commands may change.
  func savepoint(of commands: KeyedCommands) -> Savepoint {
    savepoint(of: commands.lazy.filter(\.isWrite).flatMap(\.keys))
  }

  /// Saves the shards of one command.
  @inline(never)
  func savepoint(_ facts: CommandFacts, _ arguments: CallArguments) -> Savepoint {
    savepoint(of: facts.keyPlaces.lazy.map { Array(arguments[$0]) })
  }

  private func savepoint(of keys: some Sequence<[UInt8]>) -> Savepoint {
    var savepoint = Savepoint(eventCount: events.count)
    for key in keys {
      let shard = layout.shard(of: key).index
      if savepoint.keyspaces[shard] == nil { savepoint.keyspaces[shard] = shards[shard].keys }
    }
    return savepoint
  }

  mutating func rollBack(to savepoint: Savepoint) {
    for (shard, keys) in savepoint.keyspaces.sorted(by: { $0.key < $1.key }) {
      shards[shard].keys = keys
      noteDeadline(shard)
    }
    events.removeLast(events.count - savepoint.eventCount)
  }
}

extension CommandFacts {
  /// Whether this write learns the size of its reply only while it changes its keys.
  @inline(__always)
  var changesBeforeReplying: Bool { description.returnsValues && description.group == .stream }
}

extension KeyedCommands {
  /// Whether, as a transaction, they may find no room for a reply after they have changed a key.
  var mayOutgrowReply: Bool {
    // SORT and GEORADIUS count as writes also when they return elements instead of storing them.
    let later = drop { !$0.isWrite }.dropFirst()
    return later.count > Self.briefRepliesMax
      || later.contains { !$0.repliesBriefly || $0.description.hasMovableKeys }
  }

  /// So many replies of a few hundred bytes are far from the limit.
  private static let briefRepliesMax = 10_000
}
