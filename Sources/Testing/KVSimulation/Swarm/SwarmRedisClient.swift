import KVRESP

/// A Redis client of a run, on a host of its own, that sends all requests to one node.
final class SwarmRedisClient {
  private let simulator: Simulator
  private let process = RedisProcess()
  private let host: SimulatedHost
  private let address: String
  /// How often ``repeat(_:all:)`` still takes replies.
  var roundsLeft = Int.max

  init(of replica: SimulatedCluster.Replica, _ simulator: Simulator) {
    self.simulator = simulator
    address = replica.member.redis
    host = simulator.addHost(name: "redis\(simulator.hosts.count)", address: nil)
    simulator.start(host, with: process)
  }

  /// Sends commands together, each as words with spaces between them.
  /// - Parameter then: gets the reply to the last one; `nil`: the connection has ended.
  func send(_ lines: [String], then: @escaping (RESPReply?) -> Void = { _ in }) {
    exchange(lines) { then($0?.last) }
  }

  /// The same with all replies.
  private func exchange(_ lines: [String], then: @escaping ([RESPReply]?) -> Void) {
    var replies: [RESPReply] = []
    for (place, line) in lines.enumerated() {
      process.submit(line.split(separator: " ").map { Array($0.utf8) }, to: address) { answer in
        if case .reply(let reply) = answer { replies.append(reply) }
        if place == lines.count - 1 { then(replies.count == lines.count ? replies : nil) }
      }
    }
    simulator.wake(host)
  }

  /// Sends commands again and again, until the client leaves or its connection ends.
  func `repeat`(
    _ lines: @escaping () -> [String], all: @escaping ([RESPReply]) -> Void = { _ in }
  ) {
    exchange(lines()) { [self] replies in
      guard let replies, roundsLeft > 0 else { return roundsLeft = 0 }
      all(replies)
      roundsLeft -= 1
      if roundsLeft > 0 { self.repeat(lines, all: all) }
    }
  }

  /// Closes the connection, without waiting for answers.
  func leave() {
    roundsLeft = 0
    process.leave()
    simulator.wake(host)
  }
}
