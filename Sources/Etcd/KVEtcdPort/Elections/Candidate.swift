import KVEtcdMessages

/// A call of Lock or Campaign: it puts its key, and waits until no older one is left.
///
/// A client that gives a call up may repeat it with the same lease at another node, before this one
/// has withdrawn the key. So a call succeeds only if it is the last one to have written the key,
/// and withdraws it only then. A call whose key is gone fails. If it queued again, one that was
/// given up could take the lock after its repetition has released it.
struct Candidate: Recipe {
  private enum Stage: Sendable {
    case granting, joining, waiting
    /// It writes its key again, because another call has done so since.
    case reclaiming
  }

  /// The time to live of the lease for a client that has none, as in etcd.
  private static let leaseSeconds: Int64 = 60

  private let isLock: Bool
  private let value: [UInt8]
  private var own = ElectedKey()
  private var stage: Stage
  /// The revision at which this call has written the key.
  private var written: Int64 = 0
  /// Not if the key held the lock before this call: its client may rely on that.
  private var mayWithdraw = false

  init(_ request: CampaignRequest, isLock: Bool, newLease: () -> Int64) throws(EtcdError) {
    (self.isLock, value) = (isLock, isLock ? [] : request.value)
    stage = request.lease == 0 ? .granting : .joining
    (own.name, own.lease) = (request.name, request.lease == 0 ? newLease() : request.lease)
    own.key = own.name + LockKey.suffix(of: own.lease)
    guard own.key.count <= EtcdLimits.keyBytesMax else { throw .keyTooLong }
  }

  /// Each transaction ends by reading the own key and another one.
  var operation: NamespaceOperation {
    var (mine, other): (RangeRequest, RangeRequest) = (RangeRequest(), .holder(of: own.name))
    (mine.key, mine.isKeysOnly, other.isKeysOnly) = (own.key, true, true)
    var put = PutRequest()
    (put.key, put.value, put.lease) = (own.key, value, own.lease)
    let writing: [RequestOp] = [.putting(put), .reading(mine), .reading(other)]
    switch stage {
    case .granting: return .grant(own.lease, seconds: Self.leaseSeconds)
    case .joining:
      var join = RequestOp()
      join.txn = TxnRequest()
      join.txn?.success = writing
      return .keys(join)
    case .reclaiming: return .keys(.when(own.key, .created, is: own.created, then: writing))
    case .waiting:
      (other.sortOrder, other.createdMax) = (.descending, own.created &- 1)
      return .keys(
        .when(own.key, .created, is: own.created, then: [.reading(mine), .reading(other)]))
    }
  }

  /// While it waits it only reads, but it would then hold the lock.
  var claim: NamespaceOperation {
    var beginner: Candidate = self
    beginner.stage = .joining
    return beginner.operation
  }

  var withdrawal: NamespaceOperation? {
    mayWithdraw ? .keys(.when(own.key, .modified, is: written, then: [.deleting(own.key)])) : nil
  }

  mutating func take(_ response: [UInt8], at revision: Int64) throws(EtcdError) -> [RecipeStep] {
    if stage == .granting {
      stage = .joining
      return [.ask]
    }
    let found: [KeyValue] = try TxnResponse(protobuf: response).responses.compactMap {
      $0.range?.keys.first
    }
    guard let mine = found.first else { throw .sessionExpired }
    let older: KeyValue? = found.first { $0.created < mine.created }
    if stage != .waiting {
      (stage, own.created, written) = (.waiting, mine.created, mine.modified)
      mayWithdraw = mine.version == 1 || older != nil
      if older != nil { return [.ask] }
    }
    if let older { return [.watch(key: older.key, rangeEnd: [], after: revision)] }
    guard mine.modified == written else {
      stage = .reclaiming
      return [.ask]
    }
    var (locked, elected): (EtcdLockResponse, CampaignResponse) = (.init(), .init())
    (locked.key, elected.leader) = (own.key, own)
    return [.respond(isLock ? locked.protobuf : elected.protobuf, revision: revision)]
  }
}
