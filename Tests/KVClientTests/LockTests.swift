import KVBasics
import KVClient
import KVEtcdMessages
import KVSessions
import KVShardMap
import Testing

struct LockTests {
  /// A cluster that gives each operation this outcome; with `nil` its request has no answer.
  private func cluster(
    _ outcome: @escaping @Sendable (NamespaceOperation) -> NamespaceResult.Outcome?
  ) -> FakeCluster {
    FakeCluster(
      FakeNode(group: GroupID(1)) {
        { body in
          guard case .redis(_, let work) = body, let request = try? NamespaceRequest(encoded: work)
          else { return .session(SessionID(issued: 1, nonce: 1)) }
          let results = request.operations.compactMap(outcome).map { NamespaceResult($0, at: 2) }
          return results.isEmpty ? nil : .redis(NamespaceResult.encoded(results))
        }
      })
  }

  @Test func aLockThatCannotBeReadIsNotReportedAsHeld() async {
    let cluster = cluster { $0.isWrite ? .response([]) : .failure(.beingRestored) }
    let error = await #expect(throws: KVClientError.self) {
      try await cluster.client().withLock("job", life: .seconds(6_000), waiting: .zero) { _ in }
    }
    #expect(error?.code == .unavailable)
    withExtendedLifetime(cluster) {}
  }

  /// With a number it would wait behind 256 unanswered writes of its client.
  @Test func onlyARenewalHasNoNumber() {
    let writes: [NamespaceOperation] = [.grant(1, seconds: 2), .renew(1), .revoke(1)]
    #expect(writes.map(\.needsNumber) == [true, false, true])
  }

  @Test func aLeaseIsRevokedIfItsGrantIsCancelled() async {
    let (operations, seen) = AsyncStream<NamespaceOperation>.makeStream()
    let cluster = cluster { operation in
      seen.yield(operation)
      return if case .grant = operation { nil } else { .response([]) }
    }
    let task = Task { try await cluster.client().namespace().withLease { _ in } }
    var granted: Int64?
    for await case .grant(let id, _) in operations.prefix(1) { granted = id }
    task.cancel()
    let error = await #expect(throws: KVClientError.self) { try await task.value }
    #expect(error?.code == .cancelled)
    seen.finish()
    var revoked: Int64?
    for await case .revoke(let id) in operations { revoked = id }
    #expect(granted != nil && granted == revoked)
    withExtendedLifetime(cluster) {}
  }
}
