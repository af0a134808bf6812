import KVBasics
import KVClerk
import KVRaftMessages
import KVShardMap
import KVSimulation
import KVWire
import Raft
import Testing

/// Majorities that are lost for good, and what people do about it.
struct RecoveryScenarios {
  private static let group = GroupID(1)

  /// Clients that write each key once, and what they were told.
  private final class Writers {
    var isOver = false
    private(set) var acknowledged: [String] = []
    private var clients: [LabClient] = []

    init(_ count: Int, _ lab: LabCluster) {
      clients = (0..<count).map { _ in lab.makeClient() }
      for (number, client) in clients.enumerated() {
        var written = 0
        client.work { [self] in
          guard !isOver else { return nil }
          written += 1
          let key = "\(number)-\(written)"
          return .operation(.put(Array(key.utf8)), key: key) { _ in self.acknowledged.append(key) }
        }
      }
    }

    func finish(_ lab: LabCluster) throws {
      isOver = true
      try lab.require("the writers to finish") { clients.allSatisfy { $0.openCount == 0 } }
    }
  }

  /// Two of three folders are lost at any moment, the third may have been cut off before.
  @Test("no acknowledged write disappears without being told", arguments: 1...6)
  func whatIsLostWasTold(seed: UInt64) throws {
    let lab = try KeyValueLab.makeLab(
      servers: 3, maxLogBytes: seed % 3 == 0 ? 20_000 : nil, seed: seed)
    let writers = Writers(5, lab)
    try lab.run(milliseconds: lab.random(200...1_500))
    let place = lab.random(0...2)
    let others = [0, 1, 2].filter { $0 != place }
    if seed % 2 == 0 {
      lab.partition(Self.group, [others, [place]])
      try lab.run(milliseconds: lab.random(0...2_500))
    }
    let servers = lab.servers(of: Self.group)
    for server in servers { lab.stop(server) }
    lab.heal(Self.group)
    // Acknowledgements that are on their way belong to the time before the recovery.
    try lab.run(milliseconds: 100)
    var entries: [[UInt8]: EntryID] = [:]
    for server in servers {
      entries.merge(try lab.cluster.writes(of: server)) { max($0, $1) }
    }
    let told = try lab.cluster.recoverGroup(from: servers[place])
    let known = writers.acknowledged
    lab.start(servers[place])
    let client = lab.makeClient()
    let before = lab.seconds
    try client.put("after", "all")
    #expect(lab.seconds - before < 10)

    // Folders that turn up again change nothing.
    for other in others { lab.start(servers[other]) }
    try lab.run(milliseconds: 3_000)
    for other in others { #expect(servers[other].host.dismissal != nil) }
    try writers.finish(lab)
    for key in known where try client.get(key) != key {
      let entry = entries[Array(key.utf8)]
      #expect(entry.map { $0 > told.last } ?? false, "\(key) at \(String(describing: entry))")
    }
    for key in writers.acknowledged.dropFirst(known.count) { #expect(try client.get(key) == key) }
    try lab.check()
  }

  /// New replicas join, and the group goes on without the one that was left.
  @Test func groupIsWholeAgainWithNewReplicas() throws {
    let lab = try KeyValueLab.makeLab(servers: 3)
    let client = lab.makeClient()
    try client.put("key", "value")
    let servers = lab.servers(of: Self.group)
    for server in servers { lab.stop(server) }
    _ = try lab.cluster.recoverGroup(from: servers[1])
    lab.start(servers[1])
    try client.append("key", " and more")
    for _ in 0..<2 {
      let new = lab.cluster.addJoiner(to: servers[0].group)
      lab.start(new)
      for command in [MembershipCommand.add(new.member), .promote(new.member.id)] {
        try lab.require("\(command)") {
          let record = try? lab.query().groups[Self.group]
          let outcome = try? client.outcome(of: .membership(Self.group, record, command))
          if case .reply(.done)? = outcome { return true }
          return false
        }
      }
    }
    try lab.run(milliseconds: 1_000)
    lab.stop(servers[1])
    #expect(try client.get("key") == "value and more")
    try lab.check()
  }

  /// Shards move while one replica of each side is cut off, and then the others are lost. None of
  /// them hangs, whichever steps the survivor lacks.
  @Test("shards that were on their way arrive or are served as they are", arguments: 1...6)
  func shardsOnTheirWay(seed: UInt64) throws {
    let stage = try ShardedLab.with2025(groups: 3, seed: seed)
    let lab = stage.lab
    let victim = stage.groups[seed % 2 == 0 ? 0 : 1]
    let servers = lab.servers(of: victim)
    if seed % 3 == 0 { try stage.join(1) }
    lab.partition(victim, [[0, 1], [2]])
    try stage.join(seed % 3 == 0 ? 2 : 1)
    try lab.run(milliseconds: lab.random(0...1_500))
    if seed % 4 == 0 { try stage.join(2) }
    try lab.run(milliseconds: lab.random(0...1_500))
    for server in servers { lab.stop(server) }
    lab.heal(victim)
    _ = try lab.cluster.recoverGroup(from: servers[2])
    lab.start(servers[2])
    for key in stage.model.indices { try stage.client.append("\(key)", "+") }
    _ = try lab.settledConfiguration()
    // Every shard can go on moving.
    let survivor = try #require(stage.groups.firstIndex(of: victim))
    let rest = stage.groups.indices.filter { $0 != survivor }
    for group in rest where try lab.query().groups[stage.groups[group]] == nil {
      try stage.join(group)
    }
    try stage.leave(survivor)
    _ = try lab.settledConfiguration()
    for key in stage.model.indices { #expect(try stage.client.get("\(key)").hasSuffix("+")) }
    try lab.check()
  }

  /// The controllers' survivor lacks configurations that groups have adopted.
  @Test("controllers get back what groups know", arguments: 1...3)
  func controllers(seed: UInt64) throws {
    let stage = try ShardedLab.with2025(groups: 3, seed: seed)
    let lab = stage.lab
    let servers = lab.servers(of: .none)
    let place = lab.random(0...2)
    let others = [0, 1, 2].filter { $0 != place }
    lab.partition(.none, [others, [place]])
    try stage.join(1)
    try lab.run(milliseconds: lab.random(0...2_000))
    let newest = try lab.query()
    for server in servers { lab.stop(server) }
    lab.heal(.none)
    _ = try lab.cluster.recoverGroup(from: servers[place])
    lab.start(servers[place])
    let before = lab.seconds
    try stage.join(2)
    #expect(lab.seconds - before < 10)
    let settled = try lab.settledConfiguration()
    #expect(settled.number > newest.number)
    #expect(settled.groupIDs == stage.groups.sorted())
    try stage.check()
    try stage.checkAndAppend()
    try lab.check()
  }

  /// Two groups have shards that moved some times, and nothing is left of the controllers.
  private func loseControllers(seed: UInt64) throws -> (ShardedLab, Configuration) {
    let stage = try ShardedLab.with2025(groups: 3, seed: seed)
    try stage.join(1)
    let newest = try stage.lab.settledConfiguration()
    // The third group, which has no shards, must know the last configuration, too.
    try stage.lab.run(milliseconds: 500)
    for server in stage.lab.servers(of: .none) { stage.lab.stop(server) }
    return (stage, newest)
  }

  private func start(_ stage: ShardedLab, isRebuilt: Bool) {
    stage.lab.cluster.remakeControllers(isRebuilt: isRebuilt)
    for server in stage.lab.servers(of: .none) { stage.lab.start(server) }
  }

  @Test("new controllers learn from the groups", arguments: 1...3)
  func rebuiltControllers(seed: UInt64) throws {
    let (stage, newest) = try loseControllers(seed: seed)
    let appenders = stage.startAppenders(pauseMilliseconds: 50)
    start(stage, isRebuilt: true)
    try stage.join(2)
    let settled = try stage.lab.settledConfiguration()
    #expect(settled.number > newest.number && settled.groupIDs == stage.groups.sorted())
    try stage.finish(appenders)
    try stage.checkAndAppend()
    try stage.lab.check()
  }

  /// The survivor of group 1 has missed several moves of each shard, and returns only when new
  /// controllers have made up the configurations that it has.
  @Test("a late survivor follows new controllers", arguments: 1...6)
  func lateSurvivor(seed: UInt64) throws {
    let stage = try ShardedLab.with2025(groups: 3, seed: seed)
    let (lab, group) = (stage.lab, stage.groups[0])
    try stage.join(1)
    let old = try lab.settledConfiguration()
    try lab.run(milliseconds: 500)
    let servers = lab.servers(of: group)
    lab.stop(servers[2])
    try stage.join(2)
    for _ in 0..<30 {
      _ = try lab.settledConfiguration()
      let (shard, next) = (ShardID(lab.random(0...11)), stage.groups[lab.random(0...2)])
      if try lab.query().owner(of: shard) != next { try lab.move(shard, to: next) }
    }
    let newest = try lab.settledConfiguration()
    #expect(!old.showsAllMoves(of: group, in: newest))
    try lab.run(milliseconds: 500)
    for server in servers.prefix(2) + lab.servers(of: .none) { lab.stop(server) }
    start(stage, isRebuilt: true)
    while try lab.query().number < newest.number { try lab.run(milliseconds: 100) }
    _ = try lab.cluster.recoverGroup(from: servers[2])
    lab.start(servers[2])

    // A shard that has left and returned keeps the keys that the survivor has.
    let arrived = (0..<12).filter {
      newest.shards[$0].owner == group && newest.shards[$0].since > old.number
    }
    for key in stage.model.indices {
      let shard = newest.layout.shard(of: Array("\(key)".utf8))
      if arrived.contains(shard.index), old.owner(of: shard) != group { stage.model[key] = "" }
    }
    try stage.checkAndAppend()
    let notices = try #require(servers[2].node?.status().notices).map(\.text)
    let list = ranges(arrived).split(separator: " ").joined(separator: ",")
    #expect(notices.count == 1 && notices[0].contains("--only-shards \(list)'"), "\(notices)")
    try stage.leave(0)
    _ = try lab.settledConfiguration()
    try stage.checkAndAppend()
    try lab.check()
  }

  /// Group 1 has lost nothing, but was down while the others exchanged shards.
  @Test func aGroupThatWasDownFollowsNewControllers() throws {
    let stage = try ShardedLab.with2025(groups: 3)
    let lab = stage.lab
    try stage.join(1, 2)
    let old = try lab.settledConfiguration()
    let shard = try #require(old.shards.firstIndex { $0.owner == stage.groups[1] })
    try lab.run(milliseconds: 500)
    stage.stop(0)
    for next in [2, 1, 2] {
      try lab.move(ShardID(shard), to: stage.groups[next])
      try lab.run(milliseconds: 2_000)
    }
    let newest = try lab.query()
    for server in lab.servers(of: .none) { lab.stop(server) }
    start(stage, isRebuilt: true)
    while try lab.query().number < newest.number { try lab.run(milliseconds: 100) }
    stage.start(0)
    try stage.leave(0)
    _ = try lab.settledConfiguration()
    try stage.checkAndAppend()
    try lab.check()
  }

  /// What no group knows any more is not made up.
  @Test func rebuiltControllersKnowWhatLedToTheLastConfiguration() throws {
    let (stage, newest) = try loseControllers(seed: 1)
    start(stage, isRebuilt: true)
    // Nobody is told before that there are no groups.
    #expect(try stage.lab.query().number > .zero)
    while try stage.lab.query().number < newest.number { try stage.lab.run(milliseconds: 100) }
    let restored = try stage.lab.query(newest.number)
    #expect(restored.cause == newest.cause && restored.madeAt == newest.madeAt)
    let lost = try stage.lab.query(ConfigNumber(1))
    #expect(lost.isReconstructed && lost.madeAt == 0)
    #expect(lost.reason == "unknown, restored from the groups")
  }

  /// They are made by the same commands as the lost ones, and so have the same ids.
  @Test("controllers that no group knows decide nothing", arguments: 1...3)
  func strangeControllers(seed: UInt64) throws {
    let (stage, newest) = try loseControllers(seed: seed)
    let lab = stage.lab
    start(stage, isRebuilt: false)
    let client = lab.makeClient()
    try lab.run(milliseconds: 1_000)
    for group in stage.groups {
      let request = JoinRequest(group: group, seeds: [])
      let outcome = try client.outcome(of: .control(.join([request])))
      guard case .failed(let error) = outcome else { throw LabFailure("\(outcome)") }
      #expect(error.message.contains("'shardkv-server init --rebuild'"), "\(error.message)")
    }
    try stage.checkAndAppend()
    for server in lab.servers(of: .none) { lab.stop(server) }
    start(stage, isRebuilt: true)
    try stage.join(2)
    #expect(try lab.settledConfiguration().number > newest.number)
    try stage.checkAndAppend()
    try lab.check()
  }

  /// Nodes of an old cluster may find the controllers of a new one that has its name.
  @Test func controllersForgetStrangeGroupsThatAreGone() throws {
    let (stage, _) = try loseControllers(seed: 1)
    start(stage, isRebuilt: false)
    try stage.lab.run(milliseconds: 2_000)
    let command = ClerkOperation.control(.policy(.weighted))
    guard case .failed = try stage.lab.makeClient().outcome(of: command) else {
      throw LabFailure("a change while a group knows more")
    }
    stage.stop(0, 1, 2)
    try stage.lab.run(milliseconds: 4_000)
    guard case .reply(.done) = try stage.lab.makeClient().outcome(of: command) else {
      throw LabFailure("no change though that group is gone")
    }
  }

  /// Nobody could tell such controllers while they decided: the groups that know more were down.
  @Test("groups follow no controllers that have another past", arguments: 1...3)
  func controllersPassGroups(seed: UInt64) throws {
    let (stage, newest) = try loseControllers(seed: seed)
    let lab = stage.lab
    stage.stop(0, 1, 2)
    start(stage, isRebuilt: false)
    while try lab.query().number <= newest.number.next {
      for policy in [PlacementPolicy.weighted, .balanced] { try lab.control(.policy(policy)) }
    }
    stage.start(0, 1, 2)
    try lab.run(milliseconds: 3_000)
    for group in stage.groups.prefix(2) {
      let status = try #require(lab.cluster.leader(of: group)?.node?.status())
      #expect(status.configuration <= newest.number)
      #expect(status.notices.map(\.kind) == ["controllers"])
    }
    for server in lab.servers(of: .none) { lab.stop(server) }
    start(stage, isRebuilt: true)
    try stage.join(2)
    #expect(try lab.settledConfiguration().number > newest.number)
    try stage.checkAndAppend()
    try lab.check()
  }
}

private func max(_ left: EntryID, _ right: EntryID) -> EntryID { left > right ? left : right }

extension EntryID {
  /// As a log goes on: by the term, then by the index.
  fileprivate static func > (left: Self, right: Self) -> Bool {
    (left.term, left.index) > (right.term, right.index)
  }
}
