import KVBasics
import KVClerk
import KVShardMap
import KVStoreRequests
import KVWire

extension ClerkOperation {
  /// A request to the owner of a shard.
  package static func store(_ request: StoreRequest, at shard: ShardID) -> ClerkOperation {
    .redis(shard, work: request.encoded(), isWrite: request.isWrite)
  }

  package static func keyspace(_ topic: KeyspaceQuestion.Topic, of shard: ShardID) -> ClerkOperation
  {
    let shards = shard.index..<shard.index + 1
    return .store(.keyspace(KeyspaceQuestion(topic: topic, shards: shards)), at: shard)
  }
}

extension ClerkOutcome {
  /// The result of a ``StoreRequest``, or the error. Throws if the reply belongs to another
  /// request.
  package func storeResult() throws(Failure) -> Result<StoreResult, ClerkError> {
    switch self {
    case .failed(let error): return .failure(error)
    case .reply(.redis(let bytes)):
      if let result = try? StoreResult(encoded: bytes) { return .success(result) }
    case .reply: break
    }
    throw Failure(.internalError, "unexpected answer of the store: \(self)")
  }
}

extension Failure {
  /// - Parameter reason: the code from a node. If the user may not log in or lacks a right, all
  ///   commands exit with ``ExitCode/usage``.
  package init(_ code: ExitCode, _ message: String, because reason: Reason.Code?) {
    self.init(reason?.isDenial == true ? .usage : code, message)
  }

  /// - Parameter consequence: what cannot be done because of the error.
  init(_ consequence: String, _ error: ClerkError) {
    let code: ExitCode =
      error.code == .invalid ? .no : error.code == .noRoom ? .noRoom : .unavailable
    self.init(code, "\(consequence): \(error.message)\(error.lastAsked)", because: error.reason)
  }

  static var unexpectedAnswer: Failure { Failure(.internalError, "unexpected answer of the store") }
}

extension ClerkError {
  /// For a valid request: whether the program or the feature level of the group does not know it.
  var isOfOlderGroup: Bool { code == .invalid && !isDenied }
}

extension Configuration {
  /// The first shard of each group that has some.
  package var shardOfEachGroup: [ShardID] {
    groupIDs.compactMap { group in
      shards.firstIndex { $0.owner == group }.map { ShardID($0) }
    }
  }
}
