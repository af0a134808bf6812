import Basics
import EtcdMessages
import Sessions
import ShardMap

/// What an entry with operations on a namespace has done.
package struct NamespaceOutput: Hashable, Sendable {
  package let name: NamespaceName
  package let id: WriteID?
  package let results: [NamespaceResult]
  /// The namespace's ``Namespace/lastChange`` before the entry.
  package let previousChange: UInt64
  /// The leases that may have been granted, renewed or ended.
  package let leases: [Int64]
}

extension ShardGroupMachine {
  /// How many compacted changes an entry removes besides twice as many as it makes: with
  /// operations, and without.
  private static let removals: (beside: Int, alone: Int) = (32, 1_024)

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
    shards[shard.index].keys.change(namespace: request.name, bugs: bugs) { namespace in
      previousChange = namespace.lastChange
      let (changes, compacted): (UInt64, Int64) = (namespace.rows.changes, namespace.head.compacted)
      // Unlike the rounded number, this one cannot repeat if the shard is lost again.
      if namespace.head.hasSkipped { namespace.head.revision = Int64(clamping: changes) }
      results = NamespaceResult.all(of: request) { namespace.result(of: $0) }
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
      switch operation {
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

extension Namespace {
  /// The result of an operation that only reads.
  /// - Parameter local: answers what only the leader knows: `timeToLive`, `status` and `members`.
  package func read(
    _ operation: NamespaceOperation, local: () throws(EtcdError) -> [UInt8]
  ) -> NamespaceResult {
    var copy: Namespace = self
    return copy.result(of: operation, local: local)
  }

  fileprivate mutating func result(
    of operation: NamespaceOperation,
    local: () throws(EtcdError) -> [UInt8] = { () throws(EtcdError) in
      throw .malformed("this operation cannot be sent together with writes")
    }
  ) -> NamespaceResult {
    let outcome: NamespaceResult.Outcome
    do {
      outcome = try self.outcome(of: operation, local)
    } catch {
      outcome = .failure(error)
    }
    return NamespaceResult(outcome, at: revision)
  }

  private mutating func outcome(
    of operation: NamespaceOperation, _ local: () throws(EtcdError) -> [UInt8]
  ) throws(EtcdError) -> NamespaceResult.Outcome {
    guard head.missingRows == 0 else { throw .beingRestored }
    switch operation {
    case .keys(let request): return try perform(request)
    case .changes(let request): return events(request)
    case .compact(let revision): try compact(to: revision)
    case .grant(let id, let seconds):
      guard lease(id) == nil else { throw .leaseExists }
      return .response(setLease(id, seconds: seconds).protobuf)
    case .renew(let id): return .response(setLease(id, seconds: lease(id)?.seconds).protobuf)
    case .revoke(let id): try revoke(id)
    case .expire(let id, let renewal):
      guard lease(id)?.renewal == renewal || bugs.contains(.expiryIgnoresRenewals) else {
        throw .leaseNotFound
      }
      try revoke(id)
    case .leases:
      var response: LeaseListResponse = LeaseListResponse()
      response.leases = leases.map { lease in
        var name: LeaseName = LeaseName()
        name.id = lease.id
        return name
      }
      return .response(response.protobuf)
    case .held(let key, let created): if !holds(key, created: created) { throw .lockLost }
    case .locks: return .response(lockKeys().protobuf)
    case .timeToLive, .status, .members: return .response(try local())
    case .revision: break
    }
    return .response([])
  }
}

extension Keyspace {
  mutating func change(
    namespace name: NamespaceName, bugs: PlantedBugs, _ body: (inout Namespace) -> Void
  ) {
    let before: UInt64 = changes
    changeRuns { store in
      var namespace: Namespace = Namespace(name, in: store, changes: before, bugs: bugs)
      // Only one of them may refer to the runs, or all that changes would be copied.
      store = RunStore()
      body(&namespace)
      swap(&store, &namespace.rows)
    }
    if changes != before { noteNamespace() }
  }

  /// Stores a part of a namespace from a backup; see ``RestoredKeys``.
  /// - Parameter isReplacing: also if it has changed since the restore began, which it does by
  ///   itself when leases end. One that is not completely restored is always replaced.
  /// - Returns: whether it has begun to replace the namespace.
  mutating func restore(
    namespace name: NamespaceName, part: UnsafeRawBufferPointer, before: Int?,
    isReplacing: Bool, clock: UInt64, bugs: PlantedBugs
  ) -> Bool {
    var isStored: Bool = false
    change(namespace: name, bugs: bugs) { namespace in
      if let before {
        _ = namespace.restore(part: part, before: before)
        return
      }
      isStored = isReplacing || namespace.lastChange == 0 || namespace.head.missingRows > 0
      if isStored { namespace.restore(firstPart: part, clock: clock) }
    }
    return isStored
  }

  /// Removes all keys but not the namespaces, and returns what takes long to free.
  mutating func removeKeys() -> [ByteMap] {
    guard level.allowsNamespaces, !Namespace.names(in: runs).isEmpty else { return removeAll() }
    endRestores { _, _ in true }
    var kept: RunStore = RunStore()
    swap(&kept, &runs)
    let removed: [ByteMap] = removeAll()
    swap(&kept, &runs)
    changeRuns { $0.discardCollections() }
    hasWaste = runs.hasWaste
    return removed
  }
}
