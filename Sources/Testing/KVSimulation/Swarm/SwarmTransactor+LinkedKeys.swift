import KVClerk
import KVRESP
import KVRedisCommands
import KVShardMap
import KVStoreRequests

/// Commands on three keys that are always written together, so that they must behave like one
/// register. They have a database of their own, which is flushed now and then.
extension SwarmTransactor {
  private static let database = 2
  static let linkedKeys = ["Asame", "Bsame", "Csame"].map {
    DatabaseNames.prefix(database) + $0.utf8
  }

  /// - Parameter value: one that is written only once.
  func useLinkedKeys(client number: Int, value: [UInt8], then: @escaping () -> Void) {
    let names = [
      "MSET", "MSET", "MSET", "DEL", "UNLINK", "FLUSHDB", "EXISTS", "TOUCH", "MGET", "MGET",
    ]
    let name = names[generator.next(in: names.indices)]
    // A flush shows a fault only if the keys exist, and are read before all groups have done it.
    let steps = name == "FLUSHDB" ? ["MSET", name, "MGET"] : [name]
    send(steps[...], client: number, value: value, then: then)
  }

  private func send(
    _ names: ArraySlice<String>, client number: Int, value: [UInt8], then: @escaping () -> Void
  ) {
    guard let name = names.first else { return then() }
    let words = Self.linkedKeys.flatMap { name == "MSET" ? [$0, value] : [$0] }
    let flush = KeyspaceQuestion(topic: .flushEverywhere(database: Self.database), shards: 0..<1)
    let request: StoreRequest =
      KeyedCommand([Array(name.utf8)] + words).map { .commands([$0]) } ?? .keyspace(flush)
    let shard = cluster.plan.layout.shard(of: Self.linkedKeys[generator.next(in: 0..<3)])
    let input: RegisterOperation.Input =
      name == "MSET" ? .put(value) : request.isWrite ? .delete : .get
    let call = cluster.simulator.now
    ask(.redis(shard, work: request.encoded(), isWrite: request.isWrite)) { [unowned self] in
      note($0, of: name, RegisterOperation(client: number, call: call, input: input))
      send(names.dropFirst(), client: number, value: value, then: then)
    }
  }

  private func note(_ outcome: ClerkOutcome, of name: String, _ begun: RegisterOperation) {
    var operation = begun
    let reply: RESPReply?
    switch outcome {
    case .failed(let error):
      if error.mayHaveBeenApplied, !begun.isRead { notes.linked.add(begun, key: []) }
      return
    case .reply(let body): reply = Self.result(body) == .ok ? .ok : replies(body)?.first
    }
    switch (reply, begun.input) {
    case (nil, _): return
    case (.array(let values)?, .get) where Set(values).count == 1:
      operation.output = .value(values[0].bulkBytes, version: nil)
    case (.integer(0)?, .get): operation.output = .value(nil, version: nil)
    // The checker cannot express that some value was there.
    case (.integer(3)?, .get): return
    case (.integer(0)?, .delete): operation.output = .missing
    case (.integer(3)?, .delete), (.ok?, .put): operation.output = .written(version: nil)
    case (.ok?, .delete): return noteFlush(begun)
    default: return cluster.simulator.fail(.wrongResult, "\(name) of linked keys got \(outcome)")
    }
    operation.return = cluster.simulator.now
    cluster.simulator.trace("linked keys: \(name) \(operation)")
    notes.linked.add(operation, key: [])
  }

  /// A flush does not say whether the keys existed. So it counts as a deletion with an unknown
  /// outcome, and a read that has found nothing during the same time.
  private func noteFlush(_ begun: RegisterOperation) {
    counters[.flushes] += 1
    let read = RegisterOperation(
      client: begun.client, call: begun.call, return: cluster.simulator.now, input: .get,
      output: .value(nil, version: nil))
    cluster.simulator.trace("linked keys: FLUSHDB \(read)")
    for operation in [begun, read] { notes.linked.add(operation, key: []) }
  }
}
