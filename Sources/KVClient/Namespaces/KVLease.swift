import KVEtcdMessages
import KVEventLoop
import Synchronization

/// A lease that is renewed while the closure of ``KVNamespace/withLease(_:_:)`` runs. Its keys are
/// deleted when it ends.
public final class KVLease: Sendable {
  /// Its ID in etcd's API.
  public let id: Int64 = .random(in: 1 ... .max)
  let namespace: KVNamespace
  /// Its time to live.
  private let seconds: Int64
  /// The key of a lock, without which the lease counts as lost.
  let lock: Mutex<KVLock?> = Mutex(nil)

  fileprivate init(_ life: Duration, in namespace: KVNamespace) throws(KVClientError) {
    guard life >= .seconds(EtcdLimits.leaseSeconds.lowerBound), life <= .seconds(1_000_000_000)
    else {
      throw KVClientError(.invalid, "a lease lasts at least 2 s and at most 1,000,000,000 s")
    }
    seconds = life.components.seconds + (life.components.attoseconds > 0 ? 1 : 0)
    self.namespace = namespace
  }

  /// Sets a key of the namespace, which is deleted when the lease ends. Fails with
  /// ``KVClientError/Code/leaseLost`` if it has ended.
  ///
  /// - Returns: the revision of the change.
  @discardableResult
  public func put(_ key: some KVBytes, _ value: some KVBytes) async throws(KVClientError) -> UInt64
  {
    try await namespace.put(key.storedBytes, value.storedBytes, lease: id)
  }

  private static var now: UInt64 { Loop.now().monotonic }
  private var nanoseconds: UInt64 { UInt64(seconds) * 1_000_000_000 }
  /// How long after sending a grant or renewal the lease is certain to exist. Clocks may differ in
  /// their speed.
  private var certainTime: UInt64 { nanoseconds / 16 * 15 }

  /// - Returns: when the request was sent that has last started its time, in monotonic nanoseconds.
  fileprivate func grant() async throws(KVClientError) -> UInt64 {
    var sent: UInt64 = Self.now
    _ = try await namespace.perform(.grant(id, seconds: seconds))
    // An election may have used up a short lease.
    let deadline: UInt64 = namespace.client.deadline
    while Self.now - sent > nanoseconds / 3 {
      sent = Self.now
      try await renew(until: deadline)
    }
    return sent
  }

  private var checks: [NamespaceOperation] { lock.withLock { $0.map { [$0.check] } } ?? [] }

  private func renew(until deadline: UInt64) async throws(KVClientError) {
    let results: [NamespaceResult] = try await namespace.perform(
      [.renew(id)] + checks, until: deadline)
    guard (try results[0].response() as LeaseResponse).timeToLive > 0 else {
      throw KVClientError(.leaseLost, "the lease has expired or was revoked")
    }
  }

  /// Ends the lease, also in a cancelled task. If that fails, it ends by itself.
  /// - Parameter end: until when it was certain not to expire, in monotonic nanoseconds.
  /// - Returns: why it, or its lock, turns out to be gone before that.
  fileprivate func revoke(before end: UInt64) async -> KVClientError? {
    await Task {
      do throws(KVClientError) {
        _ = try await namespace.perform(checks + [.revoke(id)], until: namespace.client.deadline)
        return nil
      } catch {
        return error.code == .leaseLost && Self.now < end ? error : nil
      }
    }.value
  }

  /// Renews the lease until the task is cancelled.
  /// - Returns: until when it is then certain to exist, or why it may have ended before.
  fileprivate func keep(since start: UInt64) async -> Result<UInt64, KVClientError> {
    var (renewed, next): (UInt64, UInt64) = (start, start + nanoseconds / 3)
    var problem: String = "this process did not run for too long"
    while true {
      let end: UInt64 = renewed + certainTime
      try? await Task.sleep(nanoseconds: min(next, end) - min(next, end, Self.now))
      let sent: UInt64 = Self.now
      guard sent < end else {
        return .failure(KVClientError(.leaseLost, "the lease was not renewed in time: \(problem)"))
      }
      if Task.isCancelled { return .success(end) }
      do {
        try await renew(until: end)
        (renewed, next) = (sent, sent + nanoseconds / 3)
      } catch {
        if error.code == .leaseLost { return .failure(error) }
        (problem, next) = (error.message, Self.now + 100_000_000)
      }
    }
  }
}

extension KVNamespace {
  /// Runs a closure with a lease, which is renewed after each third of its time, and revoked when
  /// the closure ends. If that is not possible, it ends by itself.
  ///
  /// If the lease is lost, the closure's task is cancelled. Once the closure has ended, the call
  /// then fails with ``KVClientError/Code/leaseLost``, whatever the closure's result is. A lease
  /// that cannot be renewed counts as lost after 15/16 of its time; one that somebody revokes, at
  /// its next renewal or when the closure ends, if the cluster then answers.
  ///
  /// - Parameter life: its time to live, at least 2 s. It is rounded up to seconds.
  public func withLease<Result: Sendable>(
    _ life: Duration = .seconds(10), _ body: @escaping @Sendable (KVLease) async throws -> Result
  ) async throws -> Result {
    let lease: KVLease = try KVLease(life, in: self)
    let start: UInt64
    do {
      start = try await lease.grant()
    } catch {
      if error.code == .cancelled { _ = await lease.revoke(before: 0) }
      throw error
    }
    // Separate tasks, so that the lease is renewed while a cancelled closure cleans up.
    let work: Task<Result, any Error> = Task { try await body(lease) }
    let keeper: Task<Swift.Result<UInt64, KVClientError>, Never> = Task {
      let kept: Swift.Result<UInt64, KVClientError> = await lease.keep(since: start)
      if case .failure = kept { work.cancel() }
      return kept
    }
    let result: Swift.Result<Result, any Error> = await withTaskCancellationHandler {
      await work.result
    } onCancel: {
      work.cancel()
    }
    keeper.cancel()
    let kept: Swift.Result<UInt64, KVClientError> = await keeper.value
    if let loss = await lease.revoke(before: (try? kept.get()) ?? 0) { throw loss }
    _ = try kept.get()
    return try result.get()
  }
}
