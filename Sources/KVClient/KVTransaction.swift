import KVClerk
import KVShardMap
import Synchronization

/// The reads and changes of one attempt of ``KVClient/transaction(holding:isolation:_:)``.
/// Changes after the closure has returned are ignored.
public final class KVTransaction: Sendable {
  private struct State {
    /// The results of reads. Only the first read of a key asks the cluster.
    var reads: [[UInt8]: KVValue?] = [:]
    /// Keys that the transaction sets or deletes.
    var written: [[UInt8]: KVValue?] = [:]
    var changes: [KVChange] = []
  }

  private let state = Mutex(State())
  private let client: KVClient
  /// In monotonic nanoseconds.
  private let deadline: UInt64

  init(_ client: KVClient, until deadline: UInt64) {
    self.client = client
    self.deadline = deadline
  }

  /// The value of a key; `nil`: the key does not exist. If the values of different keys turn out to
  /// be inconsistent, the closure runs again.
  ///
  /// Returns the new value of a key that this transaction has put or deleted, with version 0. Other
  /// changes of the transaction are not visible.
  public func get(_ key: some KVBytes) async throws(KVClientError) -> KVValue? {
    let key = key.storedBytes
    if let known = state.withLock({ $0.written[key] ?? $0.reads[key] }) { return known }
    let value = try await client.read(key, .linearizable, until: deadline)
    if value?.revision == 0 {
      throw KVClientError(
        .needsUpgrade,
        "the server of this key runs a version without transactions: upgrade all nodes, then "
          + "confirm the upgrade with 'shardkv-cli upgrade --confirm'")
    }
    let noted: KVValue?? = state.withLock { state in
      if let earlier = state.reads[key] { return earlier }
      guard state.reads.count < TransactRequest.conditionsMax else { return nil }
      state.reads.updateValue(value, forKey: key)
      return value
    }
    guard let noted else {
      throw KVClientError(
        .invalid, "a transaction can read at most \(TransactRequest.conditionsMax) keys")
    }
    return noted
  }

  /// Sets a key's value when the transaction commits; see ``KVChange/put(_:_:expiringAfter:)``.
  public func put(_ key: some KVBytes, _ value: some KVBytes, expiringAfter life: Duration? = nil) {
    apply(.put(key, value, expiringAfter: life))
  }

  /// Deletes a key when the transaction commits.
  public func delete(_ key: some KVBytes) { apply(.delete(key)) }

  /// Makes a change when the transaction commits. Changes are made in order.
  public func apply(_ change: KVChange) {
    state.withLock { state in
      state.changes.append(change)
      switch change.kind {
      case .put:
        state.written.updateValue(
          KVValue(bytes: change.words[2], version: 0), forKey: change.words[1])
      case .delete: state.written.updateValue(nil, forKey: change.words[1])
      case .other: break
      }
    }
  }

  /// Commits the changes if no key has changed since it was read.
  ///
  /// - Returns: whether they were committed.
  func commit(holding lock: KVLock?) async throws(KVClientError) -> Bool {
    let (reads, changes) = state.withLock { ($0.reads, $0.changes) }
    if changes.isEmpty {
      try await check(lock)
      return try await isOfOneMoment()
    }
    let conditions = reads.map { key, value in
      KVCondition(condition: KeyCondition(key: key, revision: value?.revision))
    }
    let held: [KVCondition] = lock.map { [.held($0)] } ?? []
    if case .applied = try await client.commit(if: held + conditions, changes, until: deadline) {
      return true
    }
    try await check(lock)
    return false
  }

  /// Throws if the lock is lost.
  private func check(_ lock: KVLock?) async throws(KVClientError) {
    guard let lock, case .refused = try await client.commit(if: [.held(lock)], [], until: deadline)
    else { return }
    throw KVClientError(.leaseLost, "the lock is no longer held, so nothing was changed")
  }

  /// Whether all values that were read existed at the same time.
  func isOfOneMoment() async throws(KVClientError) -> Bool {
    let reads = state.withLock(\.reads)
    guard reads.count > 1 else { return true }
    let found = try await client.found(Array(reads.keys), until: deadline)
    return found.allSatisfy { found in
      (reads[found.key] ?? nil)?.revision ?? 0 == found.revision
    }
  }
}
