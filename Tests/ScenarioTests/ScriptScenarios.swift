import KVBasics
import KVRESP
import KVRedisPort
import KVShardMap
import KVSimulation
import Testing

/// Scripts of Redis clients in virtual time, while leaders fail and shards move.
struct ScriptScenarios {
  private static let groups = [GroupID(1), GroupID(2)]

  /// A client that sends the next script as soon as the last one was answered.
  private final class Caller {
    private let client: LabRedisClient
    private let number: Int
    /// Scripts that were certainly carried out, and scripts of which that is unknown.
    private(set) var done = 0
    private(set) var unknown = 0
    private(set) var problem: String?
    /// The time at which the client got the lock; `nil`: it has none.
    private(set) var holdsSince: Double?
    private let lab: LabCluster
    private var step = 0
    var isStopping = false
    private(set) var isBusy = false

    init(_ lab: LabCluster, _ number: Int) {
      self.lab = lab
      self.number = number
      client = lab.makeRedisClient()
    }

    /// Counts; takes the lock; counts; releases it.
    func next() {
      guard !isStopping else { return isBusy = false }
      isBusy = true
      let line =
        switch step % 4 {
        case 1: "EVAL set,k1,a1,nx,px,20000 1 lock \(number)"
        case 3: "EVAL if,k1,a1;del,k1 1 lock \(number)"
        default: "EVAL incr,k1 1 count"
        }
      let asked = lab.seconds
      client.begin(line) { [unowned self] answer in take(answer, asked) }
    }

    private func take(_ answer: LabRedisClient.Answer, _ asked: Double) {
      let isCount = step % 2 == 0
      switch answer {
      case .lost:
        unknown += isCount ? 1 : 0
        client.address = client.addresses[lab.random(0...client.addresses.count - 1)]
        if step % 4 == 3 { holdsSince = nil }
        step += 1
      case .reply(.error(let text, _)): refused(String(decoding: text, as: UTF8.self), isCount)
      case .reply(let reply):
        if isCount { done += 1 }
        if step % 4 == 1, reply == .ok { holdsSince = lab.seconds }
        if step % 4 == 3 {
          if holdsSince != nil, reply != .integer(1), lab.seconds - asked < 1 {
            problem = "the lock of \(number) was lost"
          }
          holdsSince = nil
        }
        step += 1
      }
      lab.simulator.after(UInt64(lab.random(1...20)) * 1_000_000) { [weak self] in self?.next() }
    }

    private func refused(_ text: String, _ isCount: Bool) {
      let words = text.split(separator: " ")
      if words.first == "MOVED", words.count == 3 {
        client.address = String(words[2])
      } else if text.hasPrefix("ERR outcome unknown") {
        unknown += isCount ? 1 : 0
        if step % 4 == 3 { holdsSince = nil }
        step += 1
      } else if words.first != "TRYAGAIN", words.first != "CLUSTERDOWN" {
        problem = text
      }
    }
  }

  @Test(arguments: [RedisSettings.Routing.redirect, .proxy], 1...3)
  func noCountIsLostAndNoLockHeldTwice(_ routing: RedisSettings.Routing, _ seed: UInt64) throws {
    let lab = try LabCluster.with(groups: Self.groups, seed: seed) { $0.redis = routing }
    let layout = lab.settings.layout
    _ = try lab.settledConfiguration()
    let callers = (1...5).map { Caller(lab, $0) }
    for caller in callers { caller.next() }
    for round in 0..<8 {
      try lab.run(milliseconds: 1_500)
      let holders = callers.filter { $0.holdsSince != nil }
      #expect(holders.count <= 1)
      for caller in callers { #expect(caller.problem == nil) }
      let group = Self.groups[round % 2]
      let leader = lab.servers(of: group)[try lab.leader(of: group)]
      lab.stop(leader)
      let shard = layout.shard(of: Array((round % 4 < 2 ? "count" : "lock").utf8))
      let owner = try lab.query().owner(of: shard)
      try lab.move(shard, to: owner == Self.groups[0] ? Self.groups[1] : Self.groups[0])
      try lab.run(milliseconds: 1_000)
      lab.start(leader)
    }
    for caller in callers { caller.isStopping = true }
    try lab.require("the last answers") { !callers.contains(where: \.isBusy) }
    let reader = lab.makeRedisClient()
    guard case .bulk(let text) = try reader.ask("GET count") else {
      throw LabFailure("nothing was counted")
    }
    let count = Int(String(decoding: text, as: UTF8.self)) ?? 0
    let done = callers.reduce(0) { $0 + $1.done }
    let unknown = callers.reduce(0) { $0 + $1.unknown }
    #expect(done > 200)
    #expect(done...done + unknown ~= count)
  }

  @Test func scriptsAreKnownToNewLeadersAndAfterARestart() throws {
    let lab = try LabCluster.with { $0.redis = .redirect }
    _ = try lab.settledConfiguration()
    let client = lab.makeRedisClient()
    let digest = String(decoding: SHA1(of: Array("incr,k1".utf8)).digits, as: UTF8.self)
    #expect(try client.ask("EVALSHA \(digest) 1 a").isError)
    #expect(try client.ask("EVAL incr,k1 1 a") == .integer(1))
    let leader = lab.servers(of: Self.groups[0])[try lab.leader(of: Self.groups[0])]
    lab.stop(leader)
    #expect(try client.ask("EVALSHA \(digest) 1 a") == .integer(2))
    lab.start(leader)
    lab.stop(Self.groups[0])
    lab.start(Self.groups[0])
    #expect(try client.ask("EVALSHA \(digest) 1 a") == .integer(3))
  }
}
