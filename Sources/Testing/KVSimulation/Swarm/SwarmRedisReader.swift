import KVBasics
import KVRESP
import KVShardMap

/// Reads the keys of the native clients at any replica, for their history. In a cluster of one
/// group it also watches keys of its own expire.
final class SwarmRedisReader: SwarmRedisUser {
  private let number: Int
  private let notes: SwarmClient.Notes
  private var expiring = 0

  init(
    _ number: Int, _ cluster: SimulatedCluster, _ options: SwarmOptions, _ notes: SwarmClient.Notes,
    generator: SeededGenerator
  ) {
    (self.number, self.notes) = (number, notes)
    super.init(cluster, options, generator: generator)
  }

  override func step() {
    if number == 0, options.groups.count == 1 { return addExpiringKey() }
    let (key, call) = (generator.next(in: 0..<options.keys), cluster.simulator.now)
    send([["GET", "\(key)"]], to: anyReplica()) { [unowned self] replies in
      var operation = RegisterOperation(client: 100 + number, call: call, input: .get)
      operation.return = cluster.simulator.now
      switch replies?.first {
      case .bulk(let value)?: operation.output = .value(value, version: nil)
      case .null?: operation.output = .value(nil, version: nil)
      default: return begin()
      }
      counters[.operations] += 1
      cluster.simulator.trace("key \(key) \(operation)")
      notes.history.add(operation, key: SwarmClient.key(key))
      begin()
    }
  }

  private func addExpiringKey() {
    expiring += 1
    let key = "expiring\(expiring)"
    let commands = [
      ["SET", key, "1", "PX", "\(generator.next(in: 50...400))"], ["PEXPIRETIME", key],
    ]
    send([["MULTI"]] + commands + [["EXEC"]], to: anyReplica()) { [unowned self] replies in
      guard case .array(let results)? = replies?.last, case .integer(let deadline)? = results.last
      else { return begin() }
      watch(key, until: UInt64(clamping: deadline), before: nil)
    }
  }

  /// Reads the time that a key has left until it is gone.
  /// - Parameter before: the last answer, and who led when it was requested.
  private func watch(_ key: String, until deadline: UInt64, before: (left: Int64, [String])?) {
    guard !isStopping, let replica = anyReplica() else { return }
    let leaders = cluster.leaderships
    send([["PTTL", key]], to: replica) { [unowned self] replies in
      guard case .integer(let left)? = replies?.first else { return begin() }
      guard left >= 0 else {
        checkExpiry(of: key, at: deadline)
        return begin()
      }
      if let (earlier, former) = before, left > earlier, former == cluster.leaderships {
        cluster.simulator.fail(.wrongResult, "\(key) had \(earlier) ms left, and then \(left)")
      }
      after(milliseconds: generator.next(in: 0...10)) { [unowned self] in
        watch(key, until: deadline, before: (left, leaders))
      }
    }
  }

  /// Without an entry after its deadline, a leader with a slower clock would show the key again.
  private func checkExpiry(of key: String, at deadline: UInt64) {
    counters[.expiredKeys] += 1
    guard cluster.watches[1].appliedClock < deadline else { return }
    cluster.simulator.fail(.wrongResult, "\(key) is gone before an entry has passed its deadline")
  }
}
