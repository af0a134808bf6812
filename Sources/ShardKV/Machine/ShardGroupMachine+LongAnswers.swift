import KVBasics
import KVDataCommands
import KVRedisCommands

extension ShardGroupMachine {
  /// The answer to a command that reads strings, or elements of one collection; `nil`: it is
  /// another command, or has another answer.
  package func longAnswer(to command: KeyedCommand, now: UInt64) -> StreamedReply? {
    guard StreamedReply.isPossible(for: command),
      case .served(let home) = place(of: Array(command.keys), spansShards: true)
    else { return nil }
    var call = makeReadingCall(now: now)
    call.longAnswer = .wanted
    _ = call.execute(command, in: home, replyBytesMax: limits.replyBytesMax)
    guard case .found(let content) = call.longAnswer else { return nil }
    return StreamedReply(content)
  }

  /// The answer to KEYS, for all shards before `end`, which this group must serve.
  package func longAnswer(
    toKeysLike pattern: [UInt8], database: Int, before end: Int, now: UInt64
  ) -> StreamedReply {
    let pattern = GlobPattern(pattern)
    let search = StreamedReply.KeySearch { place, looks in
      scan(from: place, before: end, looks: looks, pattern: pattern, database: database, now: now)
    }
    return StreamedReply(.keys(search))
  }
}
