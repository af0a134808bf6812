import KVBasics
import KVEtcdMessages
import KVSessions

/// What an entry with operations on a namespace has done.
package struct NamespaceOutput: Hashable, Sendable {
  package let name: NamespaceName
  package let id: WriteID?
  package let results: [NamespaceResult]
  /// The namespace's ``Namespace/lastChange`` before the entry.
  package let previousChange: UInt64
  /// The leases that may have been granted, renewed or ended.
  package let leases: [Int64]

  package init(
    name: NamespaceName, id: WriteID?, results: [NamespaceResult], previousChange: UInt64,
    leases: [Int64]
  ) {
    self.name = name
    self.id = id
    self.results = results
    self.previousChange = previousChange
    self.leases = leases
  }
}

extension Namespace {
  /// The result of an operation that only reads. It is not part of an entry, so it may take ways
  /// that other versions do not know.
  /// - Parameter local: answers what only the leader knows: `timeToLive`, `status` and `members`.
  package func read(
    _ operation: NamespaceOperation, _ level: FeatureLevel, counts: inout RangeCounts,
    local: () throws(EtcdError) -> [UInt8]
  ) -> NamespaceResult {
    if !isUnfinished, case .changes(let request) = operation {
      let mayDivide: Bool = request.mayDivide && level.allowsLargeNamespaces
      return NamespaceResult(search(request, mayDivide: mayDivide), at: revision)
    }
    if !isUnfinished, case .keys(let keys) = operation, let request = keys.range {
      do {
        return NamespaceResult(try page(of: request, counts: &counts), at: revision)
      } catch {
        return NamespaceResult(.failure(error), at: revision)
      }
    }
    var copy: Namespace = self
    return copy.result(of: operation, local: local)
  }

  package mutating func result(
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
    defer { compactUnrecorded() }
    return NamespaceResult(outcome, at: revision)
  }

  private mutating func outcome(
    of operation: NamespaceOperation, _ local: () throws(EtcdError) -> [UInt8]
  ) throws(EtcdError) -> NamespaceResult.Outcome {
    guard head.missingRows == 0 else { throw .beingRestored }
    switch operation {
    case .keys(let request): return try perform(request)
    case .limited(let inner, let spans):
      if inner.usedLeases.contains(where: { hasKey(ofLease: $0, outside: spans) }) {
        throw .permissionDenied
      }
      return try outcome(of: inner, local)
    case .changes(let request): return events(request)
    case .size(let request): return try size(of: request)
    case .age(let id, let renewal, let milliseconds):
      try setAge(of: id, renewal: renewal, milliseconds: milliseconds)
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
