import KVKeyspace
import KVRESP
import KVRedisCommands
import KVShardMap

extension ShardGroupMachine {
  /// How many clients with this blocking command could now get something from one of its keys. For
  /// XREADGROUP these are the clients of its consumer group.
  package func supply(of key: [UInt8], for command: KeyedCommand) -> Int {
    let shard = layout.shard(of: key)
    guard canServe(shard) else { return 0 }
    let kind: ValueKind =
      switch command.description.group {
      case .stream: .stream
      case .sortedSet: .sortedSet
      default: .list
      }
    let found = key.withUnsafeBytes { name in
      try? shards[shard.index].keys.collection(name, kind, now: clock, rules: .newest)
    }
    guard kind == .stream else { return found?.count ?? 0 }
    // The client gets the error.
    guard let options = try? StreamReadOptions(command) else { return .max }
    if let (name, consumer) = options.group {
      // Without the group, all of its clients get an error.
      guard let found, let group = found.group(name) else { return .max }
      // The command creates its consumer.
      if rules.hasNewerRedis, found.consumer(consumer, of: group) == nil { return .max }
      guard let next = group.last.next else { return 0 }
      let new = found.entries(next, .most).count
      let most = options.most
      return most > 0 ? new / most + (new % most).signum() : new.signum()
    }
    guard let found, let id = Self.startID(of: key, command), let next = id.next else { return 0 }
    return found.entries(next, .most).isEmpty ? 0 : .max
  }

  /// The ID after which an XREAD continues.
  private static func startID(of key: [UInt8], _ command: KeyedCommand) -> StreamID? {
    let keys = Array(command.keys)
    guard let place = keys.firstIndex(of: key) else { return nil }
    return try? StreamID(
      text: command.arguments[command.arguments.count - keys.count + place], rules: .newest)
  }
}
