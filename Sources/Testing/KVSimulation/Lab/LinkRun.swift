import KVBasics
import KVClerk
import KVClusterView
import KVRESP
import KVShardMap

/// One run with one seed in which single links are cut, in one direction or both, and replicas
/// restart. It checks what the cluster says and promises meanwhile:
///
/// - If `status` says that a group survives some failures, it does.
/// - A client with a cache hears of each change within ``invalidationMilliseconds``.
/// - With one cut link, every node serves the keys of every group.
/// - A time to live is kept within a sixteenth.
package final class LinkRun {
  private typealias Replica = SimulatedCluster.Replica

  private static let invalidationMilliseconds = 3_000
  /// After this time `status` must know of a cut.
  private static let noticeMilliseconds = 5_000

  private let seed: UInt64
  private let lab: LabCluster
  private let groups = [GroupID(1), GroupID(2)]
  private let writer: LabClient
  /// One key of each group.
  private var keys: [String] = []

  package init(seed: UInt64, bugs: PlantedBugs, tracer: ((String) -> Void)? = nil) {
    guard let layout = ShardLayout(mapping: .slots, shardCount: 2) else {
      fatalError("two shards are possible")
    }
    var settings = LabCluster.Settings(layout: layout)
    settings.groups = [(groups[0], seed % 3 == 0 ? 5 : 3), (groups[1], 3)]
    (settings.controllers, settings.redis, settings.bugs, settings.seed) = (1, .proxy, bugs, seed)
    (self.seed, lab) = (seed, LabCluster(settings))
    lab.simulator.tracer = tracer
    writer = lab.makeClient()
  }

  package func run() -> SwarmResult {
    do {
      try lab.join(groups)
      let configuration = try lab.settledConfiguration()
      keys = groups.compactMap { group in
        (0...).lazy.map { "k\($0)" }.first {
          configuration.owner(of: configuration.layout.shard(of: Array($0.utf8))) == group
        }
      }
      for _ in 0..<2 {
        try cutLinks()
        try restartReplicas(ofGroupAt: draw(0...1))
      }
      try lab.checkHistory()
    } catch {
      if lab.simulator.failure == nil { lab.simulator.fail(.wrongResult, "\(error)") }
    }
    return SwarmResult(seed: seed, of: [lab.simulator])
  }

  private var nodes: [Replica] { groups.flatMap(lab.servers) }

  private func draw(_ range: ClosedRange<Int>) -> Int { lab.generator.next(in: range) }

  private func pick(_ replicas: [Replica]) -> Replica {
    replicas[draw(0...replicas.count - 1)]
  }

  private func leader(of group: GroupID) throws -> Replica {
    lab.servers(of: group)[try lab.leader(of: group)]
  }

  private func client(at node: Replica) -> LabRedisClient {
    let client = lab.makeRedisClient()
    client.address = node.member.redis
    return client
  }

  private func view() throws -> ClusterView {
    let statuses = lab.cluster.replicas.compactMap { replica in
      replica.node.map { (replica.member.peer, $0.status()) }
    }
    return ClusterView(
      try lab.query(), nil, controllers: lab.cluster.plan.controllerAddresses,
      Dictionary(uniqueKeysWithValues: statuses))
  }

  private func awaitHealth() throws {
    let deadline = lab.seconds + 15
    while case let view = try view(), !view.isHealthy {
      guard lab.seconds < deadline else {
        throw LabFailure("a whole cluster is not healthy: \(view.sentences())")
      }
      try lab.run(milliseconds: 200)
    }
  }

  // Cut links.

  private func cutLinks() throws {
    try awaitHealth()
    let caches = try nodes.map { node in
      let cache = client(at: node)
      for line in ["HELLO 3", "CLIENT TRACKING on"] + keys.map({ "GET \($0)" }) {
        _ = try cache.ask(line)
      }
      return cache
    }
    let (count, begin) = (draw(1...3), lab.seconds)
    for _ in 0..<count { try cutLink() }
    try lab.run(milliseconds: draw(0...1_000))
    try checkInvalidations(caches)
    for cache in caches { cache.leave() }
    try lab.run(milliseconds: max(0, Self.noticeMilliseconds - Int((lab.seconds - begin) * 1_000)))
    if count == 1 { try checkDetours() }
    try checkSurvival(ofGroupAt: draw(0...1))
  }

  /// Links of leaders and links within a group matter most, so they are cut more often.
  private func cutLink() throws {
    let group = groups[draw(0...1)]
    let one = draw(0...1) == 0 ? try leader(of: group) : pick(lab.servers(of: group))
    let choices = [lab.servers(of: group), lab.servers(of: group), nodes, try groups.map(leader)]
    let other = pick(choices[draw(0...3)].filter { $0.host !== one.host })
    let ways = [(one, other), (other, one)]
    for (from, to) in [ways, [ways[0]], [ways[1]]][draw(0...2)] {
      lab.simulator.trace("the path from \(from.host.name) to \(to.host.name) is cut")
      lab.simulator.changeNetwork { $0.cut(from: from.host.index, to: to.host.index) }
    }
  }

  /// - Returns: whether the write was acknowledged within ten seconds.
  private func write(_ key: String) throws -> Bool {
    var isDone = false
    writer.begin(.put(Array(lab.randomText(4).utf8)), key: key) { _ in isDone = true }
    return try lab.wait(upToMilliseconds: 10_000) { isDone }
  }

  private func checkInvalidations(_ caches: [LabRedisClient]) throws {
    let key = keys[draw(0...1)]
    // Several cuts may stop the group.
    guard try write(key) else { return }
    let told = [RESPReply.array([.bulk(key)]), .null].map {
      RESPReply.push([.bulk("invalidate"), $0])
    }
    var stale: [String] {
      caches.filter { !$0.messages.contains(where: told.contains) }.map(\.address)
    }
    guard try lab.wait(upToMilliseconds: Self.invalidationMilliseconds, until: { stale.isEmpty })
    else {
      throw LabFailure("the clients at \(stale) have not heard that \(key) has changed")
    }
  }

  private func checkDetours() throws {
    for node in nodes {
      let (client, begin) = (client(at: node), lab.seconds)
      let reply = try client.ask("MGET \(keys[0]) \(keys[1])")
      client.leave()
      guard !reply.isError, lab.seconds < begin + 4 else {
        throw LabFailure(
          "with one cut link, \(node.host.name) answers \(reply) after \(lab.seconds - begin) s")
      }
    }
  }

  /// Stops as many replicas as `status` allows, and then repairs everything.
  private func checkSurvival(ofGroupAt place: Int) throws {
    let allowed = try view().view(of: groups[place])?.survives ?? 0
    var stopped: [Replica] = []
    while stopped.count < allowed {
      stopped.append(pick(lab.servers(of: groups[place]).filter(\.host.isUp)))
      lab.simulator.crash(stopped[stopped.count - 1].host, losesUnsynced: false, silently: false)
    }
    if allowed > 0, try !write(keys[place]) {
      throw LabFailure(
        "status says that group \(groups[place]) survives \(allowed) failures, but it has "
          + "stopped without \(stopped.map(\.host.name))")
    }
    lab.simulator.changeNetwork { $0.healAll(now: lab.simulator.now) }
    for replica in stopped { lab.start(replica) }
  }

  // Restarts.

  /// Restarts replicas one after the other while a key lives. The machines' clocks may be set, so
  /// that a replica cannot rely on them.
  private func restartReplicas(ofGroupAt place: Int) throws {
    try awaitHealth()
    let (group, key, lifetime) = (groups[place], "{\(keys[place])}lock", 600_000)
    let step = Int64([0, 0, -60_000, 60_000][draw(0...3)])
    for replica in lab.servers(of: group) { replica.host.clock.wallOffset += step }
    // The key gets its deadline at some time between the request and the answer.
    var set: ClosedRange<Double>?
    for _ in 0..<draw(1...3) {
      let replica = pick(lab.servers(of: group))
      lab.simulator.crash(replica.host, losesUnsynced: false, silently: false)
      while set == nil {
        let begin = lab.seconds
        let reply = try client(at: pick(nodes.filter(\.host.isUp))).ask(
          "SET \(key) 1 PX \(lifetime)")
        if reply == .ok { set = begin...lab.seconds }
      }
      try lab.run(milliseconds: draw(0...8_000))
      lab.start(replica)
      try awaitHealth()
      try lab.run(milliseconds: 600)
      _ = try writer.outcome(
        of: .membership(group, try lab.query().groups[group], .transfer(to: replica.member.id)))
    }
    let (reader, asked) = (client(at: try leader(of: group)), lab.seconds)
    let reply = try reader.ask("PTTL \(key)")
    let least = Int((asked - (set?.upperBound ?? 0)) * 1_000)
    let most = Int((lab.seconds - (set?.lowerBound ?? 0)) * 1_000)
    guard case .integer(let left) = reply,
      least - least / 16 - 50...most + most / 16 + 50 ~= lifetime - Int(left)
    else {
      throw LabFailure(
        "\(least) to \(most) ms after a key got \(lifetime) ms to live, it has \(reply)")
    }
  }
}
