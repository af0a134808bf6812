import KVCommandList
import KVShardMap

/// What depends on the keys of a transaction's commands, which only the list of commands knows.
extension TransactRequest {
  /// The shard whose session numbers the request: that of the first key.
  package func home(in layout: ShardLayout) -> ShardID {
    for command in commands {
      if let key = Self.keys(of: command).first { return layout.shard(of: key) }
    }
    return conditions.first.map { layout.shard(of: $0.key) } ?? ShardID(0)
  }

  /// Which limit the request exceeds; `nil`: none.
  package var problem: String? {
    if commands.count > Self.commandsMax {
      return "a transaction of \(commands.count) commands: the limit is \(Self.commandsMax)"
    }
    if conditions.count > Self.conditionsMax {
      return "a transaction with \(conditions.count) conditions: the limit is \(Self.conditionsMax)"
    }
    // Finding the keys copies a command, and few have an argument that is too long for a key.
    let suspects = commands.filter { $0.contains { $0.count > Limits.keyBytesMax } }
    let keys = suspects.flatMap(Self.keys) + conditions.map(\.key)
    return Limits.problem(keyBytes: keys.map(\.count).max() ?? 0)
      ?? size.problem(SizeLimits(at: .newest))
  }

  /// Servers may be newer and know a command that the list lacks. Most begin with their key.
  private static func keys(of command: [[UInt8]]) -> [[UInt8]] {
    CommandRows.keys(of: command) ?? Array(command.dropFirst().prefix(1))
  }
}
