import KVBasics
import KVClerk
import KVEtcdMessages
import KVWire

/// Operations on their way to the leaders of their namespaces. Those of one turn share requests,
/// and so entries of the log.
struct OperationBatches<Purpose: Sendable>: Sendable {
  struct Item: Sendable {
    let name: NamespaceName
    let operation: NamespaceOperation
    /// About the size of the operation.
    let bytes: Int
    let purpose: Purpose
    /// Whether a group below feature level 7 refuses it, and with it all others of its request.
    let mayBeUnknown: Bool
  }

  /// Operations share a request only if they can share its fate.
  private enum Lane: Sendable {
    case read
    /// A read that only the leader can answer.
    case leaderRead
    /// A read that the leader holds.
    case wait
    case renewal
    /// A full group refuses the first kind of writes, but not the second.
    case growth, cleanup

    init(_ operation: NamespaceOperation) {
      self =
        switch operation.unlimited {
        case .changes(let request) where request.waits: .wait
        case .renew: .renewal
        case _ where operation.isForAnyReplica: .read
        default: operation.growsData ? .growth : operation.isWrite ? .cleanup : .leaderRead
        }
    }
  }

  private struct Batch: Sendable {
    let lane: Lane
    var items: [Item]
    var bytes: Int
  }

  private static var batchBytes: Int { 512 << 10 }

  private var unsent: [Batch] = []
  private var sent: [OperationID: Batch] = [:]
  /// The operations without a result, and their size.
  private(set) var count: Int = 0
  private(set) var bytes: Int = 0

  var hasUnsent: Bool { !unsent.isEmpty }

  mutating func add(_ item: Item) {
    (count, bytes) = (count + 1, bytes + item.bytes)
    let lane: Lane = Lane(item.operation)
    guard lane != .wait,
      let last = unsent.lastIndex(where: {
        $0.lane == lane && $0.items[0].name == item.name
          && $0.items[0].mayBeUnknown == item.mayBeUnknown
      }),
      unsent[last].items.count < NamespaceRequest.operationsMax,
      unsent[last].bytes + item.bytes <= Self.batchBytes
    else { return unsent.append(Batch(lane: lane, items: [item], bytes: item.bytes)) }
    unsent[last].items.append(item)
    unsent[last].bytes += item.bytes
  }

  mutating func send(_ settings: EtcdFront.Settings, _ clerk: inout Clerk, now: Moment) {
    for batch in unsent {
      let request: NamespaceRequest = NamespaceRequest(
        batch.items[0].name, batch.items.map(\.operation))
      let operation: ClerkOperation = .namespace(
        key: request.name.key, work: request.encoded(),
        isNumbered: request.operations.contains(where: \.needsNumber))
      let deadline: UInt64 = now.monotonic + settings.timeout
      let id = clerk.submit(operation, tag: settings.tag, deadline: deadline, now: now)
      if batch.lane == .read { clerk.offerToNode(id) }
      sent[id] = batch
    }
    unsent.removeAll(keepingCapacity: true)
  }

  /// Takes an outcome of the clerk, and returns its operations with their results.
  mutating func answered(_ id: OperationID, _ outcome: ClerkOutcome) -> [(Item, NamespaceResult)] {
    guard let batch = sent.removeValue(forKey: id) else { return [] }
    (count, bytes) = (count - batch.items.count, bytes - batch.bytes)
    guard case .reply(.redis(let encoded)) = outcome,
      let results = try? NamespaceResult.decoded(encoded), results.count == batch.items.count
    else {
      let error: EtcdError = Self.error(outcome, mayBeUnknown: batch.items[0].mayBeUnknown)
      let failure = NamespaceResult(.failure(error), at: 0)
      return batch.items.map { ($0, failure) }
    }
    return Array(zip(batch.items, results))
  }

  private static func error(_ outcome: ClerkOutcome, mayBeUnknown: Bool) -> EtcdError {
    guard case .failed(let error) = outcome else {
      return EtcdError(.internal, "shardkv: the answer of the group's leader cannot be read")
    }
    switch error.code {
    case .outcomeUnknown: return .timedOut
    case .unavailable: return .noLeader
    case .noRoom: return .noSpace
    case .invalid where mayBeUnknown && (error.needsUpgrade || error.reason == .unreadable):
      return .needsLargeNamespaces
    case .invalid where error.needsUpgrade:
      return EtcdError(
        .failedPrecondition,
        "shardkv: etcd's API needs feature level \(FeatureLevel.namespaces): 'shardkv-cli upgrade' "
          + "shows what to do")
    case .invalid: return EtcdError(.internal, "shardkv: \(error.message)")
    }
  }
}

extension EtcdError {
  static let needsLargeNamespaces: Self = EtcdError(
    .failedPrecondition,
    "shardkv: so large a request, or the lease of a user with a prefix, "
      + "needs feature level \(FeatureLevel.largeNamespaces): "
      + "'shardkv-cli upgrade' shows what to do")
  static let unexpectedAnswer: Self = EtcdError(
    .internal, "shardkv: the leader has answered another request")
}

extension NamespaceOperation {
  static func range(_ request: RangeRequest) -> Self { .keys(.reading(request)) }
}
