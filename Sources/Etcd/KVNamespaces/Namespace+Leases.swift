import KVEtcdMessages
import KVKeyspace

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

  /// The first keys that are attached to a lease, in their order.
  package func keys(ofLease id: Int64, max count: Int = .max) -> [[UInt8]] {
    var keys: [[UInt8]] = []
    forEachKey(ofLease: id) { key in
      keys.append(Array(key))
      return keys.count < count
    }
    return keys
  }

  /// Skips each range in one step, so the time does not grow with the keys of the lease.
  func hasKey(ofLease id: Int64, outside spans: [KeySpan]) -> Bool {
    var next: [UInt8]? = []
    while let start = next {
      var first: [UInt8]?
      forEachKey(ofLease: id, from: start) { key in
        first = Array(key)
        return false
      }
      guard let first else { break }
      guard let span = spans.first(where: { $0.contains(first) }) else { return true }
      next = span.end
    }
    return false
  }

  private func forEachKey(
    ofLease id: Int64, from start: [UInt8] = [], _ body: (UnsafeRawBufferPointer) -> Bool
  ) {
    forEachRow(from: row(.attached, id.orderedBytes + start), below: end(of: .attached)) {
      place, _ in
      place.number(at: 0) == id && body(place.after(8))
    }
  }

  /// Whether a key that has got a lock still proves it.
  package func holds(_ key: [UInt8], created: Int64) -> Bool {
    created > head.continuedAt && message(of: key)?.created == created
  }

  /// How many keys with leases ``lockKeys()`` looks at, how many it returns, and how many bytes of
  /// each value.
  private static let lockLimits: (looks: Int, keys: Int, valueBytes: Int) = (20_000, 1_000, 200)

  /// The keys that follow the recipe of ``LockKey``, in the order of their leases.
  func lockKeys() -> RangeResponse {
    var response: RangeResponse = RangeResponse()
    var (looks, lease, suffix): (Int, Int64, [UInt8]) = (0, 0, [])
    forEachRow(from: row(.attached), below: end(of: .attached)) { place, _ in
      response.hasMore = looks == Self.lockLimits.looks || response.count == Self.lockLimits.keys
      if response.hasMore { return false }
      looks += 1
      if case let id = place.number(at: 0), id != lease {
        (lease, suffix) = (id, LockKey.suffix(of: id))
      }
      guard place.after(8).suffix(suffix.count).elementsEqual(suffix),
        var key = message(of: Array(place.after(8)))
      else { return true }
      key.value = Array(key.value.prefix(Self.lockLimits.valueBytes))
      response.keys.append(key)
      response.count += 1
      return true
    }
    return response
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
    var historyBytes: Int = 0
    forEachKey(ofLease: id) { key in
      historyBytes +=
        KeyRecord(key: key, content: content(of: row(.keys, key)) ?? KeyRecord.missing).historyBytes
      return historyBytes <= historyRoom
    }
    let number: Int? = takeHistoryRoom(historyBytes) ? 0 : nil
    if deleteKeys(number: number, firstKeys: { $0.keys(ofLease: id, max: $1) }) > 0 {
      head.revision &+= 1
    }
    remove(row(.leases, id.orderedBytes))
    if recordsAges { remove(row(.ages, id.orderedBytes)) }
  }

  /// At least how many milliseconds of a lease's time have passed since its last renewal.
  package func age(of lease: Lease) -> Int64 {
    guard let stored = content(of: row(.ages, lease.id.orderedBytes)),
      UInt64(bitPattern: stored.number(at: 0)) == lease.renewal
    else { return 0 }
    return stored.number(at: 8)
  }

  /// Throws if the lease has ended, or was renewed again.
  mutating func setAge(of id: Int64, renewal: UInt64, milliseconds: Int64) throws(EtcdError) {
    guard recordsAges, lease(id)?.renewal == renewal else { throw .leaseNotFound }
    set(
      row(.ages, id.orderedBytes),
      to: Int64(bitPattern: renewal).orderedBytes + milliseconds.orderedBytes)
  }
}
