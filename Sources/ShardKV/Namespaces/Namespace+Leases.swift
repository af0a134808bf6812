import EtcdMessages

/// A lease as the state has it. It has no deadline there: each replica measures the time since it
/// has applied the last renewal.
package struct Lease: Hashable, Sendable {
  package let id: Int64
  /// Its time to live.
  package let seconds: Int64
  /// A number for its grant or last renewal, which no other one in the shard has.
  package let renewal: UInt64
}

extension Namespace {
  package func lease(_ id: Int64) -> Lease? {
    rows.map.withElement(of: row(.leases, id.orderedBytes)) { element in
      Lease(
        id: id, seconds: element.value.number(at: Run.headBytes), renewal: element.marks.modified)
    }
  }

  package var leases: [Lease] {
    var ids: [Int64] = []
    forEachRow(from: row(.leases), below: end(of: .leases)) { place, _ in
      ids.append(place.number(at: 0))
      return true
    }
    return ids.compactMap(lease)
  }

  /// The keys that are attached to a lease, in their order.
  package func keys(ofLease id: Int64) -> [[UInt8]] {
    var keys: [[UInt8]] = []
    forEachRow(from: row(.attached, id.orderedBytes), below: end(of: .attached)) { place, _ in
      guard place.number(at: 0) == id else { return false }
      keys.append(Array(place.after(8)))
      return true
    }
    return keys
  }

  /// Grants a lease, or renews it; with `nil` there is none to renew.
  mutating func setLease(_ id: Int64, seconds: Int64?) -> LeaseResponse {
    if let seconds { set(row(.leases, id.orderedBytes), to: seconds.orderedBytes) }
    var response: LeaseResponse = LeaseResponse()
    (response.id, response.timeToLive) = (id, seconds ?? 0)
    return response
  }

  /// Removes a lease, and deletes its keys in one revision.
  mutating func revoke(_ id: Int64) throws(EtcdError) {
    guard lease(id) != nil else { throw .leaseNotFound }
    let keys: [[UInt8]] = keys(ofLease: id)
    for (number, key) in keys.enumerated() { change(key, to: nil, number: number) }
    if !keys.isEmpty { head.revision &+= 1 }
    remove(row(.leases, id.orderedBytes))
  }
}
