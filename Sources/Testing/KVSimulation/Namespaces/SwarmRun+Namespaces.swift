import KVBasics
import KVClerk
import KVEtcdMessages
import KVSavedShards
import KVShardCommands
import KVShardMap
import KVStoreRequests

/// What must hold for namespaces when the faults are over.
extension SwarmRun {
  func checkNamespace() {
    guard let namespace, simulator.failure == nil else { return }
    wait("each lease to end, and watchers to catch up", nil) { namespace.isQuiet }
    namespace.end()
    if simulator.failure == nil { restoreNamespace(in: ShardID(0)) }
  }

  /// A namespace in this shard that only the checks use.
  func spareNamespace(in shard: ShardID) -> NamespaceName? {
    guard namespace != nil else { return nil }
    return (0..<1_000).lazy.compactMap { NamespaceName("spare\($0)".utf8) }.first { [self] in
      cluster.plan.layout.shard(of: $0.key) == shard
    }
  }

  /// Puts a key until that succeeds, and returns its revision, which a lock would have as its
  /// fencing token. Fails the run unless it is above `earlier`.
  @discardableResult
  func takeToken(in name: NamespaceName, above earlier: Int64 = 0, after cause: String = "a write")
    -> Int64
  {
    var (request, token): (PutRequest, Int64?) = (PutRequest(), nil)
    request.key = Array("lock/\(simulator.now)".utf8)
    func attempt() {
      namespace?.fronts[0].call(.put, in: name, request) {
        [unowned self] (result: Result<PutResponse, EtcdError>) in
        token = try? result.get().header?.revision
        if token == nil { simulator.after(100 * nanosecondsPerMillisecond, attempt) }
      }
    }
    attempt()
    wait("a put into the namespace \(name)", nil, patience: 2 * Self.recoveryTime) { token != nil }
    if let token, token <= earlier {
      simulator.fail(.wrongResult, "after \(cause), the token \(token) follows \(earlier)")
    }
    return token ?? 0
  }

  /// Restores a backup of a namespace over its newer state.
  private func restoreNamespace(in shard: ShardID) {
    guard let name = spareNamespace(in: shard) else { return }
    takeToken(in: name)
    guard
      let held = cluster.replicas.lazy.compactMap({
        $0.host.isUp ? ($0.node as? NodeProcess)?.hold(shard) : nil
      })
      .first(where: { $0.withElement(of: name.key) { _ in true } ?? false })
    else { return simulator.fail(.wrongResult, "no backup would have the namespace \(name)") }
    var (builder, next, count): (RestoredKeys.Builder, Int?, Int?) = (.init(), 0, nil)
    while let first = next,
      let part = held.withElement(of: name.key, { held.value(of: $0, from: first) })
    {
      builder.add(
        key: name.key, value: part.value, version: 1, deadline: 0, kind: .namespace, before: count)
      (next, count) = (part.next, (count ?? 0) + HeldShard.elementCount(ofPart: part.value))
    }
    let token: Int64 = takeToken(in: name)
    let question: KeyspaceQuestion = .init(
      topic: .restoreTicket, shards: shard.index..<shard.index + 1)
    guard case .ticket(let ticket)? = ask(.keyspace(question), at: shard),
      let keys = try? RestoredKeys(
        entry: builder.entry(ticket, number: 1, first: 1, isReplacing: true)),
      case .done(let counts)? = ask(.restore(keys), at: shard), counts.stored == 1
    else { return }
    counters[.restoredNamespaces] += 1
    takeToken(in: name, above: token, after: "a restore")
  }

  private func ask(_ request: StoreRequest, at shard: ShardID) -> RestoreAnswer? {
    var outcome: ClerkOutcome?
    cluster.submit(
      .redis(shard, work: request.encoded(), isWrite: false), by: administrator.client,
      timeout: Self.recoveryTime / 2
    ) { outcome = $0 }
    wait("a step of a restore", nil) { outcome != nil }
    guard case .reply(.redis(let bytes))? = outcome,
      case .restore(let answer)? = try? StoreResult(encoded: bytes)
    else { return nil }
    return answer
  }
}
