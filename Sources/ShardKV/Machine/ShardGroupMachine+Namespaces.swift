import KVBasics
import KVEtcdMessages
import KVKeyspace
import KVNamespaces
import KVSessions
import KVShardMap

extension ShardGroupMachine {
  /// How many compacted changes an entry removes besides twice as many as it makes: with
  /// operations, and without.
  private static let removals: (beside: Int, alone: Int) = (32, 1_024)

  /// How many bytes the deletions of an entry may add to a history, however short that is kept.
  private static let historyRoomMin: Int = 8 << 20

  /// The present state of a namespace; `nil`: this group does not serve its shard.
  package func namespace(_ name: NamespaceName) -> Namespace? {
    canServe(layout.shard(of: name.key)) ? stored(name) : nil
  }

  /// The namespaces that exist in the shards that this group serves.
  package var namespaces: [NamespaceName] {
    shards.indices.flatMap { shard in
      shards[shard].keys.level.allowsNamespaces && isServed(shard)
        ? Namespace.names(in: shards[shard].keys.runs) : []
    }
  }

  /// - Parameter historyMax: the size in bytes above which the history is compacted.
  mutating func apply(_ request: NamespaceRequest, historyMax: Int) -> Output {
    let shard: ShardID = layout.shard(of: request.name.key)
    guard canServe(shard) else { return awaitsData(shard) ? .locked(isSweep: false) : .wrongGroup }
    if isFenced(request) { return .locked(isSweep: false) }
    if let id = request.id, !bugs.contains(.namespaceWritesRepeat) {
      switch shards[shard.index].sessions.admit(id, clock: clock) {
      case .expired: return .expired
      case .repeated: return .repeatedInNamespace(id, operations: request.operations.count)
      case .new: shards[shard.index].sessions.record(id, answer: 0, clock: clock)
      }
    }
    var (results, previousChange): ([NamespaceResult], UInt64) = ([], 0)
    let historyRoom: Int = rules.skipsLargeHistory ? max(historyMax, Self.historyRoomMin) : .max
    shards[shard.index].keys.change(namespace: request.name, bugs: bugs) { namespace in
      (previousChange, namespace.historyRoom) = (namespace.lastChange, historyRoom)
      namespace.recordsAges = rules.allowsLargeNamespaces
      let (changes, compacted): (UInt64, Int64) = (namespace.rows.changes, namespace.head.compacted)
      // Unlike the rounded number, this one cannot repeat if the shard is lost again.
      if namespace.head.hasSkipped { namespace.head.revision = Int64(clamping: changes) }
      let scans: [Int] = rules.limitsRangeScans ? namespace.scans(of: request) : []
      results = NamespaceResult.all(of: request, scans: scans) { namespace.result(of: $0) }
      // A change sets three rows or more.
      let count: Int =
        request.operations.isEmpty
        ? Self.removals.alone : Self.removals.beside + Int(namespace.rows.changes - changes) * 2 / 3
      namespace.trimHistory(removing: count, bytesMax: Int64(historyMax))
      if namespace.rows.changes != changes || namespace.head.compacted != compacted
        || namespace.head.hasSkipped
      {
        namespace.save()
      }
    }
    let leases: [Int64] = request.operations.compactMap { operation in
      switch operation.unlimited {
      case .grant(let id, _), .renew(let id), .revoke(let id), .expire(let id, _): id
      default: nil
      }
    }
    return .namespace(
      NamespaceOutput(
        name: request.name, id: request.id, results: results, previousChange: previousChange,
        leases: leases))
  }

  /// Whether a request must wait, because it could end a lock of its namespace under which a
  /// transaction over several groups is about to commit.
  package func isFenced(_ request: NamespaceRequest) -> Bool {
    guard !locks.isEmpty, locks.hasLocks(in: layout.shard(of: request.name.key).index),
      !bugs.contains(.fencesUnlocked)
    else { return false }
    return locks.hasKey { fence in
      guard let (name, key) = NamespaceName.fenced(by: fence), name == request.name,
        let lease = stored(name).message(of: key)?.lease
      else { return false }
      return request.mayDelete(key, attachedTo: lease)
    }
  }

  /// See ``KeyCondition/State/namespaceKey(created:)``.
  func holds(fence: [UInt8], created: Int64) -> Bool {
    NamespaceName.fenced(by: fence).map { stored($0.name).holds($0.key, created: created) } ?? false
  }

  private func stored(_ name: NamespaceName) -> Namespace {
    let shard: Int = layout.shard(of: name.key).index
    return Namespace(
      name, in: shards[shard].keys.runs, changes: shards[shard].keys.changes, bugs: bugs)
  }
}
