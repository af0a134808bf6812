import KVBasics
import KVRESP

/// A Redis client that acts during the faults of a run, at any node.
class SwarmRedisUser: SwarmUser {
  private let process = RedisProcess()
  private let host: SimulatedHost
  /// Counts the requests, so that an answer is ignored after its time.
  private var requests = 0

  private static let patienceMilliseconds = 1_500

  init(_ cluster: SimulatedCluster, _ options: SwarmOptions, generator: SeededGenerator) {
    let simulator = cluster.simulator
    host = simulator.addHost(name: "redis\(simulator.hosts.count)", address: nil)
    simulator.start(host, with: process)
    super.init(cluster, options, generator: generator)
  }

  /// Does one step after the other, until the faults end.
  func begin() { pause(generator.next(in: 2...40)) { [unowned self] in step() } }

  /// Does one step, and calls ``begin()`` when that has ended.
  func step() { invariant(false, "a Redis client has no steps") }

  /// A replica of any shard group that runs; `nil`: there is none.
  func anyReplica() -> SimulatedCluster.Replica? {
    let running = cluster.replicas.filter { $0.group > 0 && $0.host.isUp }
    return running.isEmpty ? nil : running[generator.next(in: running.indices)]
  }

  /// Sends commands together.
  /// - Parameter then: gets all replies; `nil` if one is missing.
  func send(
    _ commands: [[String]], to replica: SimulatedCluster.Replica?,
    then: @escaping ([RESPReply]?) -> Void
  ) {
    guard let replica else { return then(nil) }
    requests += 1
    let request = requests
    func finish(_ replies: [RESPReply]?) {
      guard request == requests else { return }
      (requests, isBusy) = (requests + 1, false)
      then(replies)
    }
    isBusy = true
    var replies: [RESPReply] = []
    for words in commands {
      process.submit(words.map { Array($0.utf8) }, to: replica.member.redis) { answer in
        guard case .reply(let reply) = answer else { return finish(nil) }
        replies.append(reply)
        if replies.count == commands.count { finish(replies) }
      }
    }
    cluster.simulator.wake(host)
    after(milliseconds: Self.patienceMilliseconds) { [unowned self] in
      guard request == requests else { return }
      process.leave()
      cluster.simulator.wake(host)
      after(milliseconds: 1) { finish(nil) }
    }
  }
}
