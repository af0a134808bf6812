import KVBasics
import KVClerk
import KVEtcdMessages
import KVShardMap

/// A client that writes ordinary keys under a lock, and gives the lock up at about the same time.
/// A write that succeeds must have been committed while the lock's key existed.
final class SwarmFence {
  private unowned let run: SwarmNamespace
  private let client: SimulatedCluster.Client
  /// The locks of the writes in progress, by the values that these write.
  private var locks: [[UInt8]: (key: [UInt8], token: Int64)] = [:]
  private var committedInTime: Set<[UInt8]> = []

  init(_ run: SwarmNamespace) {
    (self.run, client) = (run, run.cluster.addClient())
    for watch in run.cluster.watches {
      watch.didCommit = { [unowned self] commands in
        for value in commands.compactMap({ $0.arguments.last }) {
          guard let lock = locks[value], run.model.creation(of: lock.key) == lock.token else {
            continue
          }
          committedInTime.insert(value)
        }
      }
    }
    next()
  }

  private func next() {
    run.after(0...300) { [unowned self] in
      if run.isStopping { return }
      var grant: LeaseGrantRequest = LeaseGrantRequest()
      grant.timeToLive = 2
      run.call(.leaseGrant, grant) { [unowned self] (result: Result<LeaseResponse, EtcdError>) in
        if case .success(let lease) = result { lock(with: lease.id) } else { next() }
      }
    }
  }

  private func lock(with lease: Int64) {
    var put: PutRequest = PutRequest()
    (put.key, put.lease) = (Array("0".utf8) + LockKey.suffix(of: lease), lease)
    run.call(.put, put) { [unowned self] (result: Result<PutResponse, EtcdError>) in
      guard let token = try? result.get().header?.revision else { return next() }
      run.after(0...10) { [unowned self] in write(under: put.key, token: token) }
      run.after(0...30) { [unowned self] in
        var name: LeaseName = LeaseName()
        name.id = lease
        run.call(.leaseRevoke, name) { (_: Result<HeaderResponse, EtcdError>) in }
      }
    }
  }

  private func write(under lock: [UInt8], token: Int64) {
    let value: [UInt8] = Array("fenced \(token)".utf8)
    // The first byte may choose the shard.
    let key: [UInt8] = [UInt8(run.generator.next(in: 0x61...0x68))] + "fenced".utf8
    let request: TransactRequest = TransactRequest(
      conditions: [KeyCondition(key: run.name.fence(of: lock), .namespaceKey(created: token))],
      commands: [[Array("SET".utf8), key, value]])
    locks[value] = (lock, token)
    run.cluster.submit(
      .transact(nil, request), by: client, timeout: 3_000 * nanosecondsPerMillisecond
    ) { [unowned self] outcome in
      let isInTime: Bool = committedInTime.remove(value) != nil
      locks[value] = nil
      next()
      guard case .reply(.redis(let bytes)) = outcome else { return }
      switch try? TransactAnswer(encoded: bytes) {
      case .applied? where isInTime: run.counters[.fencedWrites] += 1
      case .refused?:
        run.model.takeRefusal(under: lock, token: token)
        run.counters[.fencedOutWrites] += 1
      case let answer: run.fail("a write with the token \(token) got \(String(describing: answer))")
      }
    }
  }
}
