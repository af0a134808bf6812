import KVBackup
import KVBasics
import KVClerk
import KVKeyFiles
import KVShardMap
import KVStoreRequests

/// Reads all keys of a cluster. Several shards are asked at the same time, but their keys are
/// returned in the order of the shards, so that equal data gives equal output.
package struct ClusterWalk {
  /// Shards that are asked at the same time.
  static let widthMax = 8
  /// Bytes that each later shard may buffer until its turn.
  static let heldBytesMax = 2 << 20

  let shardCount: Int
  private let prefix: [UInt8]
  private let database: Int?
  private let detail: ShardWalk.Detail
  private var walks: [ShardWalk] = []
  /// Shards with an open request.
  private var asked: Set<ShardID> = []
  private var nextShard = 0
  private var valueCount = ShardWalk.valuesMin
  private let isAudited: Bool
  /// The shards whose leaders are too old for an audit.
  private(set) var unchecked: [Int] = []

  /// Begins with the shard `first`. See ``ShardWalk`` for the other parameters.
  package init(
    shardCount: Int, from first: Int = 0, prefix: [UInt8] = [], database: Int? = nil,
    detail: ShardWalk.Detail, isAudited: Bool = false
  ) {
    nextShard = first
    self.isAudited = isAudited
    self.shardCount = shardCount
    (self.prefix, self.database) = (prefix, database)
    self.detail = detail
  }

  var isDone: Bool { walks.isEmpty && nextShard == shardCount }

  /// Shards whose keys were all returned.
  var doneCount: Int { nextShard - walks.count }

  /// The requests to send now, at most one per shard.
  mutating func takeQuestions() -> [(shard: ShardID, request: StoreRequest)] {
    while walks.count < Self.widthMax, nextShard < shardCount {
      walks.append(
        ShardWalk(
          ShardID(nextShard), prefix: prefix, database: database, detail: detail,
          valueCount: valueCount, isAudited: isAudited))
      nextShard += 1
    }
    var questions: [(ShardID, StoreRequest)] = []
    for (place, walk) in walks.enumerated()
    where !asked.contains(walk.shard) && (place == 0 || walk.foundBytes < Self.heldBytesMax) {
      guard let question = walk.question else { continue }
      asked.insert(walk.shard)
      questions.append((walk.shard, question))
    }
    return questions
  }

  /// Processes a shard's answer.
  mutating func take(_ result: StoreResult, of shard: ShardID) throws(Failure) {
    asked.remove(shard)
    guard let place = walks.firstIndex(where: { $0.shard == shard }) else { return }
    try walks[place].take(result)
    valueCount = walks[place].valueCount
  }

  private mutating func waiveAudit(of shard: ShardID) -> Bool {
    guard let place = walks.firstIndex(where: { $0.shard == shard }), walks[place].waiveAudit()
    else { return false }
    unchecked.append(shard.index)
    return true
  }

  /// The next keys in order.
  mutating func takeFound() -> [StoredKey] {
    var found: [StoredKey] = []
    while !walks.isEmpty {
      found += walks[0].takeFound()
      guard !asked.contains(walks[0].shard), walks[0].question == nil else { break }
      walks.removeFirst()
    }
    return found
  }
}

extension ClusterWalk {
  /// Passes the keys to `body` in batches, until it returns `false`.
  ///
  /// - Parameter body: also receives the completed share of all shards.
  package mutating func run(
    _ client: TransferClient, _ body: ([StoredKey], Double) throws(Failure) -> Bool
  ) throws(Failure) {
    // With the number of answers at the time of the request. A timeout only counts if there was no
    // answer since then, because the cluster or the reader of the output may be slow.
    var waiting: [OperationID: (shard: ShardID, answers: Int)] = [:]
    var answers = 0
    while !isDone {
      for (shard, request) in takeQuestions() {
        let id = client.host.submit(.store(request, at: shard), timeout: client.timeout)
        waiting[id] = (shard, answers)
      }
      for end in try client.turn(until: .max) {
        guard let (shard, before) = waiting.removeValue(forKey: end.operation) else { continue }
        switch try end.outcome.storeResult() {
        case .success(let result):
          answers += 1
          try take(result, of: shard)
        case .failure(let error) where error.code == .unavailable && answers > before:
          try take(.elsewhere, of: shard)
        case .failure where end.outcome.isUnreadable && waiveAudit(of: shard):
          try take(.elsewhere, of: shard)
        case .failure(let error) where error.reason?.isDenial == true:
          throw Failure(.usage, error.message)
        case .failure(let error):
          throw Failure(
            .unavailable,
            "cannot read the keys of shard \(shard): \(error.message)\(error.lastAsked)\n"
              + "'shardkv-cli status' shows which nodes are up.", because: error.reason)
        }
      }
      let found = takeFound()
      let share = Double(doneCount) / Double(max(1, shardCount))
      if !(try body(found, share)) { return }
    }
  }
}
