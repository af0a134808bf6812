import KVClerk
import KVEventLoop
import KVShardMap

/// Operations on several keys. They can be in any groups, but an operation is much faster
/// if they have a common tag in braces, such as `{user1}:name` and `{user1}:mail`. Transactions
/// need a cluster whose upgrade is confirmed, and fail with ``KVClientError/Code/needsUpgrade``
/// before that.
extension KVClient {
  /// Sets a key's value with an expiry time.
  ///
  /// - Parameter life: see ``KVChange/put(_:_:expiringAfter:)``. A later ``put(_:_:)`` removes it.
  /// - Returns: the key's new version.
  @discardableResult
  public func put(
    _ key: some KVBytes, _ value: some KVBytes, expiringAfter life: Duration
  ) async throws(KVClientError) -> UInt64 {
    let outcome = try await commit(
      if: [], [.put(key, value, expiringAfter: life)], answersVersion: true, until: deadline)
    guard case .applied(let version) = outcome else {
      throw KVClientError(
        .outcomeUnknown, "unexpected answer of the server", mayHaveBeenApplied: true)
    }
    return version
  }

  /// A consistent read of several keys; `nil` for missing keys. It sees all writes that were
  /// acknowledged before it began.
  ///
  /// The limits are 16,384 keys with 4 MiB, and 64 MiB of values.
  public func get(all keys: [some KVBytes]) async throws(KVClientError) -> [KVValue?] {
    if keys.isEmpty { return [] }
    return try await found(keys.map(\.storedBytes), until: deadline).map {
      found throws(KVClientError) in
      guard let entry = KVEntry(found) else { return nil }
      guard found.value != nil else {
        throw KVClientError(
          .invalid,
          "a key does not contain a string, or the values have more than 64 MiB together")
      }
      return entry.value
    }
  }

  /// Makes all changes atomically if all conditions are met, or none. They are applied at most
  /// once, even if an answer is lost.
  ///
  /// The limits are 16,384 changes and 1,024 conditions, with 64 MiB of keys and values. If a
  /// change is impossible, such as adding to a text, the transaction fails with
  /// ``KVClientError/Code/invalid`` and changes nothing.
  public func commit(
    if conditions: [KVCondition] = [], _ changes: [KVChange]
  ) async throws(KVClientError) -> KVOutcome {
    try await commit(if: conditions, changes, until: deadline)
  }

  /// Runs a closure that reads keys, and makes its changes atomically if none of these keys has
  /// changed since then. Otherwise the closure runs again, so it should have no other effects.
  ///
  /// If the closure throws, nothing is changed and the error is rethrown. If it had read
  /// inconsistent values, it runs again instead. All attempts together have the time of
  /// ``Configuration/requestTimeout``, then the transaction fails with
  /// ``KVClientError/Code/conflict``. The limits are those of ``commit(if:_:)``, with one condition
  /// per key that was read.
  ///
  /// ```swift
  /// let left = try await client.transaction { t in
  ///   let stock = try await t.get("{shop}:stock")?.text.flatMap { Int($0) } ?? 0
  ///   if stock == 0 { return 0 }
  ///   t.put("{shop}:stock", "\(stock - 1)")
  ///   t.put("{shop}:order:7", "ada")
  ///   return stock - 1
  /// }
  /// ```
  ///
  /// - Parameter lock: the changes are only made while it is held; otherwise the transaction fails
  ///   with ``KVClientError/Code/leaseLost``. It is one more condition.
  public func transaction<Result: Sendable>(
    holding lock: KVLock? = nil, isolation: isolated (any Actor)? = #isolation,
    _ body: (KVTransaction) async throws -> Result
  ) async throws -> Result {
    let deadline = deadline
    var attempts = 0
    repeat {
      if attempts > 0 {
        // By then, the conflicting transaction should be done. A cancelled task fails in its next
        // request.
        let pause = Int.random(in: 500...3_500) << min(attempts - 1, 4)
        try? await Task.sleep(for: .microseconds(pause))
      }
      attempts += 1
      let transaction = KVTransaction(self, until: deadline)
      var isWhole = false
      do {
        let result = try await body(transaction)
        isWhole = true
        if try await transaction.commit(holding: lock) { return result }
      } catch {
        // The previous attempts have used the time.
        let isLate = attempts > 1 && Loop.now().monotonic >= deadline
        if isLate, (error as? KVClientError)?.code == .unavailable { break }
        if isWhole { throw error }
        let isOfOneMoment = (try? await transaction.isOfOneMoment()) ?? true
        if isOfOneMoment { throw error }
      }
    } while Loop.now().monotonic < deadline
    throw KVClientError(
      .conflict, "other clients changed the keys of the transaction during each attempt",
      attempts: attempts)
  }

  /// - Parameter answersVersion: see ``TransactRequest/answersVersion``.
  func commit(
    if conditions: [KVCondition], _ changes: [KVChange], answersVersion: Bool = false,
    until deadline: UInt64
  ) async throws(KVClientError) -> KVOutcome {
    if let problem = changes.lazy.compactMap(\.problem).first {
      throw KVClientError(.invalid, problem)
    }
    let request = TransactRequest(
      conditions: conditions.map(\.condition), commands: changes.map(\.words),
      answersVersion: answersVersion)
    let body = try await ask(.transact(nil, request), isWrite: true, until: deadline)
    guard case .redis(let bytes) = body, let answer = try? TransactAnswer(encoded: bytes) else {
      throw unexpected(body, isWrite: true)
    }
    switch answer {
    case .applied(let number): return .applied(revision: number)
    case .refused(let found): return .refused(found: found.compactMap { KVEntry($0) })
    case .failed(let text):
      throw KVClientError(
        .invalid, "nothing was changed: \(String(decoding: text, as: UTF8.self))")
    }
  }

  /// A consistent read of several keys.
  func found(_ keys: [[UInt8]], until deadline: UInt64) async throws(KVClientError) -> [FoundKey] {
    let body = try await ask(
      .values(ValuesRequest(keys: keys)), isWrite: false, until: deadline)
    guard case .redis(let bytes) = body, let found = try? ValuesRequest.answer(bytes),
      found.count == keys.count
    else { throw unexpected(body, isWrite: false) }
    return found
  }
}
