import KVShardMap
import KVStoreRequests

/// For each cut, the latest piece that has ended a shard. That shard's state is gone, so the piece
/// could not be made again if its answer is lost. Times are monotonic nanoseconds.
struct FinalPieces: Sendable {
  private var kept: [(asked: BackupQuestion, shard: ShardID, piece: BackupPiece, until: UInt64)] =
    []

  var deadline: UInt64 { kept.first?.until ?? .max }

  mutating func add(_ piece: BackupPiece, to asked: BackupQuestion, of shard: ShardID, now: UInt64)
  {
    release(cut: asked.cut)
    if kept.count == CutRequest.heldMax { kept.removeFirst() }
    kept.append((asked, shard, piece, now + HeldShards.idleNanoseconds))
  }

  func piece(for question: BackupQuestion, of shard: ShardID) -> BackupPiece? {
    kept.first { $0.asked == question && $0.shard == shard }?.piece
  }

  mutating func release(cut: UInt64?) { kept.removeAll { $0.asked.cut == cut } }

  mutating func expire(now: UInt64) { kept.removeAll { $0.until <= now } }
}
