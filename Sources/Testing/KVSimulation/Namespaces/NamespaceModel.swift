import KVEtcdMessages

/// What a namespace must contain, from the entries that were committed for it. It knows the
/// operations of the simulated clients, and keeps all history.
final class NamespaceModel {
  private(set) var revision: Int64 = 1
  private(set) var events: [WatchEvent] = []
  /// For each lease its time to live, and when its last renewal was first applied, in nanoseconds.
  private(set) var leases: [Int64: (seconds: Int64, renewedAt: UInt64)] = [:]
  private(set) var expiredCount: Int = 0
  private var keys: [[UInt8]: KeyValue] = [:]
  /// The revision at which it continued after its last skip. Earlier locks count as lost.
  private var continuedAt: Int64 = 0
  /// The token of a lock that seemed to be held when a write under it was refused.
  private var refusedToken: Int64?
  /// How much faster than virtual time a clock may run, in parts per million.
  private let driftPPM: Int

  init(driftPPM: Int) { self.driftPPM = driftPPM }

  /// Whether the namespace has continued at this revision because its group may have lost writes.
  func isSkip(to revision: Int64) -> Bool { revision - self.revision > 1 << 30 }

  /// The revision at which a key was created; `nil`: it does not exist.
  func creation(of key: [UInt8]) -> Int64? { keys[key]?.created }

  /// Takes the refusal of a write under a lock. If the lock's key exists, only a skip explains it.
  /// That shows with the next operation, which comes at the latest when the lock's lease ends.
  func takeRefusal(under key: [UInt8], token: Int64) {
    if creation(of: key) == token, token > continuedAt { refusedToken = token }
  }

  /// The keys of a range at a revision, in their order.
  func keys(in span: KeySpan, at revision: Int64) -> [KeyValue] {
    var found: [[UInt8]: KeyValue] = [:]
    for event in events {
      guard let key = event.current, key.modified <= revision, span.contains(key.key) else {
        continue
      }
      found[key.key] = event.kind == .put ? key : nil
    }
    return found.values.sorted { $0.key.lexicographicallyPrecedes($1.key) }
  }

  /// Takes an operation when it is first applied, and returns what is wrong with its result.
  func apply(_ operation: NamespaceOperation, _ result: NamespaceResult, now: UInt64) -> String? {
    guard case .response = result.outcome else { return nil }
    let (before, hasSkipped): (Int, Bool) = (events.count, isSkip(to: result.revision))
    if hasSkipped {
      (revision, continuedAt, refusedToken) = (result.revision - 1, result.revision - 1, nil)
    }
    if let refusedToken { return "a write under the held lock \(refusedToken) was refused" }
    switch operation {
    case .keys(let request): perform(request)
    case .grant(let id, let seconds): leases[id] = (seconds, now)
    case .renew(let id): leases[id]?.renewedAt = now
    case .revoke(let id): revoke(id)
    case .expire(let id, _):
      guard let (seconds, renewedAt) = leases[id] else { return "the missing lease \(id) expired" }
      guard Double(now - renewedAt) * (1 + Double(driftPPM) / 1e6) >= Double(seconds) * 1e9 else {
        return
          "the lease \(id) of \(seconds) s ended \((now - renewedAt) / 1_000_000) ms after its "
          + "renewal"
      }
      expiredCount += 1
      revoke(id)
    default: break
    }
    if events.count > before || hasSkipped { revision += 1 }
    return result.revision == revision
      ? nil : "\(operation) led to \(result.revision), not \(revision)"
  }

  private func perform(_ request: RequestOp) {
    if let txn = request.txn {
      let holds: Bool = txn.comparisons.allSatisfy { keys[$0.key]?.created ?? 0 == $0.created }
      for next in holds ? txn.success : txn.failure { perform(next) }
    } else if let put = request.put {
      var key: KeyValue = keys[put.key] ?? KeyValue()
      (key.key, key.value, key.lease, key.version) = (
        put.key, put.value, put.lease, key.version + 1
      )
      if key.version == 1 { key.created = revision + 1 }
      change(key, .put)
    } else if let deletion = request.deleteRange {
      let span: KeySpan = KeySpan(deletion.key, deletion.rangeEnd)
      delete { span.contains($0.key) }
    }
  }

  private func revoke(_ id: Int64) {
    leases[id] = nil
    delete { $0.lease == id }
  }

  private func delete(where isGone: (KeyValue) -> Bool) {
    for old in keys.values.filter(isGone).sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
      var key: KeyValue = KeyValue()
      key.key = old.key
      change(key, .delete)
    }
  }

  private func change(_ key: KeyValue, _ kind: WatchEvent.Kind) {
    var event: WatchEvent = WatchEvent()
    (event.kind, event.current, event.previous) = (kind, key, keys[key.key])
    event.current?.modified = revision + 1
    keys[key.key] = kind == .put ? event.current : nil
    events.append(event)
  }
}
