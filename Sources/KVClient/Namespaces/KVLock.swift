import KVEtcdMessages
import KVJSON
import KVShardMap
import Synchronization

/// A lock that was acquired. Its holder may be paused and lose it at any moment, so what it guards
/// must check it: ``KVClient/transaction(holding:isolation:_:)`` does, and other systems can refuse
/// a ``fence`` that is lower than one which they have seen.
public struct KVLock: Hashable, Sendable {
  /// The fencing token: each later holder has a higher one. It is the revision at which ``key`` was
  /// created.
  public let fence: UInt64
  /// The holder's key in the namespace.
  public let key: [UInt8]
  let namespace: NamespaceName

  /// Fails if the lock is lost.
  var check: NamespaceOperation { .held(key, created: Int64(clamping: fence)) }
}

extension KVCondition {
  /// The lock is still held. That ends with a restore or recovery of its namespace, too.
  public static func held(_ lock: KVLock) -> Self {
    let state: KeyCondition.State = .namespaceKey(created: Int64(clamping: lock.fence))
    return Self(condition: KeyCondition(key: lock.namespace.fence(of: lock.key), state))
  }
}

extension KVClient {
  /// ``KVNamespace/withLock(_:as:life:waiting:_:)`` in the namespace `default`.
  public func withLock<Result: Sendable>(
    _ name: some KVBytes, as holder: String = "", life: Duration = .seconds(10),
    waiting patience: Duration? = nil, _ body: @escaping @Sendable (KVLock) async throws -> Result
  ) async throws -> Result {
    try await namespace().withLock(name, as: holder, life: life, waiting: patience, body)
  }
}

extension KVNamespace {
  /// Runs a closure while holding a lock. Clients get it in the order in which they have asked. It
  /// is the lock of `etcdctl lock` and of the mutex in etcd's client for Go, and is not reentrant.
  ///
  /// The lock has a lease, and ``withLease(_:_:)`` says what happens if that is lost. The same
  /// happens if somebody deletes the lock's key, and after a restore or recovery. A client that is
  /// only waiting then asks again.
  ///
  /// - Parameters:
  ///   - name: not empty. All keys that begin with it and a slash belong to the lock, so the lock
  ///     `a` also waits for the lock `a/b`.
  ///   - holder: a text for people, which the dashboard shows.
  ///   - life: the time to live of the lease: how long others wait for a holder that has died.
  ///   - patience: if the lock is held after this time, the call fails with
  ///     ``KVClientError/Code/lockHeld``; `nil`: never. Each request has its own timeout, so
  ///     without a leader the call can fail earlier or later, with
  ///     ``KVClientError/Code/unavailable``.
  public func withLock<Result: Sendable>(
    _ name: some KVBytes, as holder: String = "", life: Duration = .seconds(10),
    waiting patience: Duration? = nil, _ body: @escaping @Sendable (KVLock) async throws -> Result
  ) async throws -> Result {
    let name: [UInt8] = name.storedBytes
    if name.isEmpty { throw KVClientError(.invalid, "the name of a lock must not be empty") }
    let deadline: ContinuousClock.Instant? = patience.map { .now + min($0, .seconds(1 << 32)) }
    let hasBegun: Atomic<Bool> = Atomic(false)
    while true {
      do {
        return try await withLease(life) { lease in
          let lock: KVLock = try await acquire(name, as: holder, with: lease, until: deadline)
          try Task.checkCancellation()
          hasBegun.store(true, ordering: .relaxed)
          return try await body(lock)
        }
      } catch let error as KVClientError {
        if hasBegun.load(ordering: .relaxed) || error.code != .leaseLost { throw error }
      }
    }
  }

  private func acquire(
    _ name: [UInt8], as holder: String, with lease: KVLease,
    until deadline: ContinuousClock.Instant?
  ) async throws(KVClientError) -> KVLock {
    let key: [UInt8] = name + LockKey.suffix(of: lease.id)
    let lock: KVLock = KVLock(
      fence: try await lease.put(key, holder), key: key,
      namespace: NamespaceName(self.name.utf8) ?? .standard)
    lease.lock.withLock { $0 = lock }
    var awaited: (key: KeyValue, revision: Int64)?
    var isOver: Bool { deadline.map { $0 <= .now } ?? false }
    while true {
      do throws(KVClientError) {
        if let (key, revision) = awaited {
          let news: (events: [WatchEvent], revision: Int64) = try await events(
            of: (key.key, []), after: revision)
          awaited = news.events.isEmpty ? (key, news.revision) : nil
        }
        if awaited == nil { awaited = try await predecessor(of: lock, named: name) }
        if awaited == nil { return lock }
      } catch {
        // Without a deadline, the lease limits how long this goes on.
        guard error.code == .compacted || error.code == .unavailable && !isOver else { throw error }
        awaited = nil
        try? await Task.sleep(for: .milliseconds(100))
      }
      guard isOver, let other = awaited?.key else { continue }
      throw KVClientError(
        .lockHeld,
        "the lock \(shown(name)) is held: \(shown(other.value)) holds it or waits ahead, with "
          + "the key \(shown(other.key))")
    }
  }

  /// The newest key of the lock that is older than this one; `nil`: this one holds the lock.
  private func predecessor(of lock: KVLock, named name: [UInt8]) async throws(KVClientError)
    -> (key: KeyValue, revision: Int64)?
  {
    var older: RangeRequest = RangeRequest()
    (older.key, older.rangeEnd) = KeySpan.fields(ofPrefix: LockKey.prefix(of: name))
    (older.sortTarget, older.sortOrder, older.limit) = (.created, .descending, 1)
    older.createdMax = Int64(clamping: lock.fence) - 1
    let results: [NamespaceResult] = try await perform(
      [lock.check, .range(older)], until: client.deadline)
    return (try results[1].response() as RangeResponse).keys.first.map { ($0, results[1].revision) }
  }
}
