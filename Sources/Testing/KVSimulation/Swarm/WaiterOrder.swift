import KVBasics
import KVRESP

/// Clients begin to wait for one queue at any nodes, one after the other, and must get its jobs in
/// that order. A node that hangs must not keep the jobs from the others.
struct WaiterOrder {
  private final class Waiter {
    let client: SwarmRedisClient
    var reply: RESPReply??

    init(at node: SimulatedCluster.Replica, _ simulator: Simulator) {
      client = SwarmRedisClient(of: node, simulator)
    }
  }

  private let swarm: SwarmRun
  private let holders: [SwarmRun.Holder]
  private let queue: String
  private var simulator: Simulator { swarm.simulator }

  init(_ swarm: SwarmRun, _ holders: [SwarmRun.Holder]) {
    (self.swarm, self.holders, queue) = (swarm, holders, swarm.key("ordered", of: holders[0]))
  }

  func run() {
    var generator = SeededGenerator(seed: swarm.options.seed ^ 0x0DE2)
    let nodes = holders.flatMap { swarm.cluster.voters(of: $0.group) }
    // A first request finds the connections that earlier faults have broken.
    for node in nodes { _ = swarm.ask(SwarmRedisClient(of: node, simulator), "LLEN \(queue)") }
    guard let leader = swarm.cluster.leader(of: holders[0].group) else { return }
    let (producer, leaders) = (SwarmRedisClient(of: leader, simulator), swarm.cluster.leaderships)
    let waiters = (0..<6).map { _ in wait(at: nodes[generator.next(in: nodes.indices)]) }
    defer { for waiter in waiters { waiter.client.leave() } }
    for (place, waiter) in waiters.enumerated() {
      guard waiter.reply == nil, swarm.ask(producer, "RPUSH \(queue) \(place)") == .integer(1)
      else { return }
      swarm.wait("a worker for job \(place)", nil) {
        waiters[place...].contains { $0.reply != nil }
      }
      guard leaders == swarm.cluster.leaderships else { return }
      guard waiter.reply != nil else {
        return simulator.fail(.wrongResult, "client \(place) was overtaken while it waited")
      }
      swarm.counters[.orderedWaiters] += 1
    }
    if let node = nodes.first(where: { $0.host !== leader.host }) { hang(node, leader, producer) }
  }

  private func wait(at node: SimulatedCluster.Replica) -> Waiter {
    let waiter = Waiter(at: node, simulator)
    waiter.client.send(["BLPOP \(queue) 0"]) { waiter.reply = .some($0) }
    // Long enough for its attempt and the report of its node on the slowest network.
    swarm.pass(milliseconds: 400)
    return waiter
  }

  private func hang(
    _ node: SimulatedCluster.Replica, _ leader: SimulatedCluster.Replica,
    _ producer: SwarmRedisClient
  ) {
    guard swarm.cluster.voters(of: holders[0].group).count != 2 else { return }
    let (first, second) = (wait(at: node), wait(at: leader))
    let leaders = swarm.cluster.leaderships
    simulator.pause(node.host)
    producer.send(["RPUSH \(queue) last"])
    swarm.pass(milliseconds: 480)
    if second.reply == nil, leaders == swarm.cluster.leaderships {
      simulator.fail(.noProgress, "a job waits for the client of a node that hangs")
    }
    simulator.resume(node.host)
    for waiter in [first, second] { waiter.client.leave() }
    swarm.pass(milliseconds: 500)
  }
}
