import KVBasics
import KVEtcdMessages
import KVEtcdPort
import KVSessions

/// The clients of one namespace during a run: writers, holders of leases, and watchers, at two
/// fronts.
final class SwarmNamespace {
  let cluster: SimulatedCluster
  let name: NamespaceName
  let model: NamespaceModel
  let fronts: [EtcdProcess]
  var generator: SeededGenerator
  var counters: SwarmTotals = SwarmTotals()
  private var watchers: [SwarmWatcher] = []
  private var fence: SwarmFence?
  /// The first results of each numbered write.
  private var answers: [WriteID: [NamespaceResult]] = [:]
  private(set) var isStopping: Bool = false
  /// The calls that have not ended, without watches.
  private(set) var openCalls: Int = 0

  static let keys: [[UInt8]] = ["a", "a\0", "a/1", "a/2", "b", "b/1", "c"].map { Array($0.utf8) }

  init(_ cluster: SimulatedCluster, _ options: SwarmOptions, generator: SeededGenerator) {
    var generator: SeededGenerator = generator
    (self.cluster, model) = (cluster, NamespaceModel(driftPPM: options.driftPPM))
    name = NamespaceName("n\(generator.next(in: 0..<100))".utf8) ?? .standard
    fronts = (0..<2).map { _ in EtcdProcess(cluster, seed: generator.next()) }
    self.generator = generator
    for watch in cluster.watches {
      watch.didChangeNamespace = { [unowned self] in take($0, $1) }
    }
  }

  /// Takes an entry when it is first applied.
  private func take(_ request: NamespaceRequest, _ results: [NamespaceResult]) {
    guard request.name == name else { return }
    if var id = request.id {
      id.firstUnanswered = 0
      if let first = answers[id] {
        counters[.repeatedWrites] += 1
        let isUnknown: Bool = results.allSatisfy { $0.outcome == .failure(.timedOut) }
        if results != first, !isUnknown { fail("\(request) got \(first), and then \(results)") }
        return
      }
      answers[id] = results
    }
    for (operation, result) in zip(request.operations, results) {
      if let problem = model.apply(operation, result, now: cluster.simulator.now) { fail(problem) }
    }
  }

  func fail(_ problem: String) {
    cluster.simulator.fail(.wrongResult, "namespace \(name): \(problem)")
  }

  func begin() {
    // Some namespaces are quiet for most of the time, and so are some leases.
    let pause: Int = [10, 60, 400, 20_000][generator.next(in: 0..<4)]
    for _ in 0..<2 { write(pause: pause) }
    for _ in 0..<(pause > 1_000 ? 1 : 3) { hold(isLast: pause > 1_000) }
    if pause < 1_000 { fence = SwarmFence(self) }
    watchers = (0..<6).map { SwarmWatcher(self, at: fronts[$0 % 2]) }
    for watcher in watchers { watcher.connect() }
  }

  /// No more writes and renewals begin, and watchers read all that they can get.
  func stop() { isStopping = true }

  /// Whether each lease has ended, and each watcher has all events.
  var isQuiet: Bool {
    openCalls == 0 && model.leases.isEmpty && watchers.allSatisfy { $0.position > model.revision }
  }

  func end() {
    for watcher in watchers { watcher.end() }
    counters[.expiredLeases] = model.expiredCount
  }

  func after(_ milliseconds: ClosedRange<Int>, _ act: @escaping () -> Void) {
    cluster.simulator.after(
      UInt64(generator.next(in: milliseconds)) * nanosecondsPerMillisecond, act)
  }

  func call<Response: ProtobufMessage>(
    _ method: EtcdMethod, _ request: some ProtobufMessage,
    then: @escaping (Result<Response, EtcdError>) -> Void
  ) {
    openCalls += 1
    fronts[generator.next(in: fronts.indices)].call(method, in: name, request) {
      [unowned self] (result: Result<Response, EtcdError>) in
      openCalls -= 1
      if case .failure(let error) = result, [.internal, .invalidArgument].contains(error.code) {
        fail("\(method) failed: \(error.message)")
      }
      then(result)
    }
  }

  /// The fields `key` and `range_end` of a random range.
  func someRange() -> (key: [UInt8], end: [UInt8]) {
    let key: [UInt8] = Self.keys[generator.next(in: Self.keys.indices)]
    return (key, [[], [0], [key[0] + 1]][generator.next(in: 0..<3)])
  }

  private func put(_ key: [UInt8], lease: Int64 = 0) -> RequestOp {
    var (operation, put): (RequestOp, PutRequest) = (RequestOp(), PutRequest())
    (put.key, put.value, put.lease) = (key, Array("\(generator.next())".utf8), lease)
    operation.put = put
    return operation
  }

  private func write(pause: Int) {
    if isStopping { return }
    var txn: TxnRequest = TxnRequest()
    if generator.chance(0.2) {
      var deletion: DeleteRangeRequest = DeleteRangeRequest()
      (deletion.key, deletion.rangeEnd) = someRange()
      txn.success = [RequestOp()]
      txn.success[0].deleteRange = deletion
    } else {
      txn.success = Self.keys.filter { _ in generator.chance(0.25) }.map { put($0) }
    }
    call(.txn, txn) { [unowned self] (_: Result<TxnResponse, EtcdError>) in
      if generator.chance(0.3) { list(someRange()) { _ in } }
      after(0...2 * pause) { [unowned self] in write(pause: pause) }
    }
  }

  /// Reads a range, sometimes at an earlier revision, and checks it.
  /// - Parameter then: gets the present revision; `nil`: the read has failed.
  func list(_ range: (key: [UInt8], end: [UInt8]), then: @escaping (Int64?) -> Void) {
    var request: RangeRequest = RangeRequest()
    (request.key, request.rangeEnd) = range
    let committed: Int64 = model.revision
    if generator.chance(0.5) {
      request.revision = max(1, committed - Int64(generator.next(in: 0...4)))
    }
    call(.range, request) { [unowned self] (result: Result<RangeResponse, EtcdError>) in
      guard case .success(let response) = result, let present = response.header?.revision else {
        return then(nil)
      }
      let expected: [KeyValue] = model.keys(
        in: KeySpan(range.key, range.end), at: request.revision > 0 ? request.revision : present)
      if present < committed || response.count != expected.count
        || response.keys.map(\.protobuf) != expected.map(\.protobuf)
      {
        fail("\(request) after revision \(committed) got \(response), not \(expected)")
      }
      then(present)
    }
  }

  /// Takes a lease and a lock, renews the lease a few times, often at its last moment, and then
  /// revokes or forgets it.
  /// - Parameter isLast: whether no other lease follows.
  private func hold(isLast: Bool) {
    if isStopping { return }
    var grant: LeaseGrantRequest = LeaseGrantRequest()
    // Some IDs are used again.
    grant.id = generator.chance(0.5) ? Int64(generator.next(in: 1...2)) : 0
    grant.timeToLive = Int64(isLast ? generator.next(in: 6...12) : generator.next(in: 2...3))
    call(.leaseGrant, grant) { [unowned self] (result: Result<LeaseResponse, EtcdError>) in
      guard case .success(let lease) = result else {
        return after(50...500) { [unowned self] in hold(isLast: isLast) }
      }
      var (lock, isFree): (TxnRequest, Compare) = (TxnRequest(), Compare())
      (isFree.key, isFree.target) = (someRange().key, .created)
      (lock.comparisons, lock.success) = ([isFree], [put(isFree.key, lease: lease.id)])
      call(.txn, lock) { [unowned self] (_: Result<TxnResponse, EtcdError>) in
        if !isLast { renew(lease, times: generator.next(in: 0...3)) }
      }
    }
  }

  private func renew(_ lease: LeaseResponse, times: Int) {
    let life: Int = Int(lease.timeToLive) * 1_000
    var request: LeaseName = LeaseName()
    request.id = lease.id
    after(generator.chance(0.6) ? life - 40...life : 0...life) { [unowned self] in
      guard !isStopping, times > 0 || generator.chance(0.5) else { return hold(isLast: false) }
      call(times > 0 ? .leaseKeepAlive : .leaseRevoke, request) {
        [unowned self] (_: Result<LeaseResponse, EtcdError>) in
        if times > 0 { renew(lease, times: times - 1) } else { hold(isLast: false) }
      }
    }
  }
}
