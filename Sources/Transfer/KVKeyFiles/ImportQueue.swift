import KVBasics
import KVKeyspace
import KVRESP
import KVRedisCommands
import KVShardMap
import KVStoreRequests

/// Distributes a file's commands to the shards. Each shard gets them in order, one batch at a time,
/// so that the last line for a key wins. Different shards work at the same time.
package struct ImportQueue {
  /// Bytes that may wait or be under way before reading pauses.
  package static let bytesMax = 16 << 20
  /// Each batch becomes one log entry.
  static let batchCountMax = 500
  static let batchBytesMax = 1 << 20
  /// Batches under way. More would only wait in the servers and time out.
  static let batchesMax = 16

  private let layout: ShardLayout
  /// By shard.
  private var waiting: [Queue<ImportItem>]
  private var sent: [[ImportItem]]
  /// Shards with commands but no batch under way, oldest first.
  private var ready = Queue<Int>()
  private var sentCount = 0
  /// Bytes waiting and under way.
  package private(set) var bytes = 0
  /// Commands without an answer.
  package private(set) var count = 0
  /// By shard: a bit for the database of each key so far.
  package private(set) var databases: [UInt64]
  /// Stored keys. One that the file replaces counts again.
  package private(set) var doneCount = 0
  /// The first command in the file that the store refused.
  package private(set) var refusal: (place: Int, reason: String)?

  package init(_ layout: ShardLayout) {
    self.layout = layout
    waiting = Array(repeating: Queue(), count: layout.shardCount)
    databases = Array(repeating: 0, count: layout.shardCount)
    sent = Array(repeating: [], count: layout.shardCount)
  }

  package mutating func add(_ item: ImportItem) {
    // Exports of version 0.3.0 may have the record of a live copy.
    guard let key = item.command.keys.first, key != DatabaseNames.liveCopy else { return }
    let shard = layout.shard(of: key).index
    if waiting[shard].isEmpty, sent[shard].isEmpty { ready.append(shard) }
    waiting[shard].append(item)
    databases[shard] |= RestoreTally.bit(ofDatabaseOf: key)
    bytes += item.bytes
    count += 1
  }

  /// The batches to send now.
  package mutating func takeBatches() -> [(shard: ShardID, request: StoreRequest)] {
    var batches: [(ShardID, StoreRequest)] = []
    while sentCount < Self.batchesMax, let shard = ready.popFirst() {
      sentCount += 1
      var size = 0
      while let next = waiting[shard].first, sent[shard].count < Self.batchCountMax,
        sent[shard].isEmpty || size + next.bytes <= Self.batchBytesMax
      {
        size += next.bytes
        sent[shard].append(next)
        _ = waiting[shard].popFirst()
      }
      batches.append((ShardID(shard), request(shard)))
    }
    return batches
  }

  /// Repeats the batch of a shard. This is safe, because its commands only set keys to the values
  /// in the file.
  package func again(_ shard: ShardID) -> StoreRequest { request(shard.index) }

  private func request(_ shard: Int) -> StoreRequest {
    .commands(KeyedCommands(sent[shard].map(\.command)))
  }

  /// Processes the result of a shard's batch.
  /// - Returns: a request for the commands that were not executed.
  package mutating func take(_ result: StoreResult, of shard: ShardID) -> StoreRequest? {
    let place = shard.index
    let replies = result.replies.prefix(sent[place].count)
    for (reply, item) in zip(replies, sent[place]) {
      bytes -= item.bytes
      count -= 1
      if case .error(let text, _) = reply {
        if item.place < refusal?.place ?? .max { refusal = (item.place, reason(text)) }
      } else if item.storesKey {
        doneCount += 1
      }
    }
    sent[place].removeFirst(replies.count)
    if !sent[place].isEmpty { return request(place) }
    sentCount -= 1
    if !waiting[place].isEmpty { ready.append(place) }
    return nil
  }
}
