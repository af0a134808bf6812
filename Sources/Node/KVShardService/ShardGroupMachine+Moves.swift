import KVBasics
import KVMigration
import KVServices
import KVShardCommands
import KVShardMap
import KVWire
import ShardKV

/// Requests of groups to which shards move.
extension ShardGroupMachine {
  /// Answers a group that will own the shard.
  /// - Parameter load: while there is any, only as much is sent at a time as the link needs.
  func admitCopy(
    of shard: ShardID, _ cursor: [UInt8], wantedBytes: Int, hasOverdueLock: Bool, load: ClientLoad,
    _ settings: NodeSettings, _ level: FeatureLevel
  ) -> Admission {
    guard level.allowsShardCopies else {
      return .reply(.refused(.invalid("group \(group) cannot lend shards yet")))
    }
    // The whole shard would be frozen until the lock is gone.
    if hasOverdueLock { return .reply(.refused(.notReady)) }
    let busyChunks = max(settings.busyCopyChunksMax, wantedBytes / settings.copyChunkBytes)
    let answer = copy(
      of: shard, cursor: cursor, bytesMax: settings.copyChunkBytes,
      chunksMax: min(load == .none ? .max : busyChunks, settings.copyChunksMax), level: level)
    switch answer {
    case .part(var part):
      part.isBusy = load == .heavy
      return .reply(.shardChunk(part.encoded()))
    case .lend(let ticket): return .propose(ShardCommand.encode(.lend(shard, ticket: ticket)))
    case .elsewhere: return .reply(wrongGroup(shard))
    case .notReady: return .reply(.refused(.notReady))
    case .gone: return .reply(.refused(.invalid("shard \(shard) is not lent for this copy")))
    }
  }

  /// Answers the new owner of a frozen shard, or a group that asks for the shared state.
  func chunk(
    of shard: ShardID, left: ConfigNumber, _ cursor: [UInt8], bytesMax: Int, _ level: FeatureLevel
  )
    -> Reply.Body
  {
    if let summary = SharedSummary(cursor: cursor) {
      return sharedUpdate(for: summary, left: left, bytesMax: bytesMax)
        .map { .shardChunk($0.encoded()) } ?? .refused(.notReady)
    }
    return
      switch shardChunk(
        shard, left: left, cursor: cursor, bytesMax: bytesMax, level: level)
    {
    case .chunk(let bytes): .shardChunk(bytes)
    case .notReady: .refused(.notReady)
    case .gone: .refused(.invalid("shard \(shard) is not being moved since configuration \(left)"))
    }
  }

  /// Answers the new owner of a shard that has arrived.
  func admitDeletion(of shard: ShardID, left: ConfigNumber) -> Admission {
    switch deletion(shard, left: left) {
    case .alreadyDone: .reply(.done(configuration.number))
    case .notReady: .reply(.refused(.notReady))
    case .propose: .propose(ShardCommand.encode(.deleteShard(shard, left: left)))
    }
  }
}
