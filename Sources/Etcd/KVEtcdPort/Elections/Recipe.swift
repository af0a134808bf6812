import KVEtcdMessages

/// A call of the services Lock and Election. It is made of the operations that a client would send
/// itself, on the keys of ``LockKey``. Of the steps that it returns, the last one says how it goes
/// on.
protocol Recipe: Sendable {
  /// Its first operation, or its next one after a watch has lost events.
  var operation: NamespaceOperation { get }
  /// What its user must be allowed for as long as it waits.
  var claim: NamespaceOperation { get }
  /// What undoes it if it fails, or its client leaves.
  var withdrawal: NamespaceOperation? { get }
  mutating func take(_ response: [UInt8], at revision: Int64) throws(EtcdError) -> [RecipeStep]
  mutating func take(_ events: [WatchEvent]) -> [RecipeStep]
}

enum RecipeStep {
  /// Ends its watch, and asks for ``Recipe/operation``.
  case ask
  /// Replaces its watch.
  case watch(key: [UInt8], rangeEnd: [UInt8], after: Int64)
  /// A response without its header. Only Observe goes on after one.
  case respond([UInt8], revision: Int64)
}

extension Recipe {
  var claim: NamespaceOperation { operation }
  var withdrawal: NamespaceOperation? { nil }
  mutating func take(_: [WatchEvent]) -> [RecipeStep] { [.ask] }
}

/// Unlock, Proclaim and Resign.
private struct SingleWrite: Recipe {
  let operation: NamespaceOperation
  /// The error if the comparison of its transaction fails.
  var refusal: EtcdError?

  func take(_ response: [UInt8], at revision: Int64) throws(EtcdError) -> [RecipeStep] {
    if let refusal, try !TxnResponse(protobuf: response).hasSucceeded { throw refusal }
    return [.respond([], revision: revision)]
  }
}

extension EtcdMethod {
  /// `nil`: it is of another service.
  /// - Parameter newLease: the ID for a lease if the client has none.
  func recipe(for message: [UInt8], newLease: () -> Int64) throws(EtcdError) -> (any Recipe)? {
    switch self {
    case .lock, .campaign:
      // A request of Lock has the first fields of this one.
      return try Candidate(
        try CampaignRequest(protobuf: message), isLock: self == .lock, newLease: newLease)
    case .unlock:
      return SingleWrite(operation: .keys(.deleting(try EtcdUnlockRequest(protobuf: message).key)))
    case .leader, .observe:
      return try ElectionObserver(
        try ElectionName(protobuf: message).name, follows: self == .observe)
    case .proclaim, .resign:
      let request = try ProclaimRequest(protobuf: message)
      guard let leader = request.leader else { throw .leaderKeyMissing }
      var put = PutRequest()
      (put.key, put.value, put.lease, put.keepsLease) = (
        leader.key, request.value, leader.lease, leader.lease == 0
      )
      let write: RequestOp = self == .resign ? .deleting(leader.key) : .putting(put)
      return SingleWrite(
        operation: .keys(.when(leader.key, .created, is: leader.created, then: [write])),
        refusal: self == .resign ? nil : .notElected)
    default: return nil
    }
  }
}

extension RangeRequest {
  /// The oldest key of a lock or an election.
  static func holder(of name: [UInt8]) -> Self {
    var request = Self()
    (request.key, request.rangeEnd) = KeySpan.fields(ofPrefix: LockKey.prefix(of: name))
    (request.sortTarget, request.sortOrder, request.limit) = (.created, .ascending, 1)
    return request
  }
}

extension RequestOp {
  static func reading(_ request: RangeRequest) -> Self {
    var operation = Self()
    operation.range = request
    return operation
  }

  static func putting(_ request: PutRequest) -> Self {
    var operation = Self()
    operation.put = request
    return operation
  }

  static func deleting(_ key: [UInt8]) -> Self {
    var operation = Self()
    operation.deleteRange = DeleteRangeRequest()
    operation.deleteRange?.key = key
    return operation
  }

  /// - Parameter target: `created` or `modified`.
  static func when(
    _ key: [UInt8], _ target: Compare.Target, is revision: Int64, then success: [Self],
    else failure: [Self] = []
  ) -> Self {
    var (comparison, txn, operation): (Compare, TxnRequest, Self) = (
      Compare(), TxnRequest(), Self()
    )
    (comparison.key, comparison.target) = (key, target)
    if target == .created { comparison.created = revision } else { comparison.modified = revision }
    (txn.comparisons, txn.success, txn.failure) = ([comparison], success, failure)
    operation.txn = txn
    return operation
  }
}
