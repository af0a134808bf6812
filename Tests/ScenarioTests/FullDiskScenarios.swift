import KVBasics
import KVClerk
import KVShardMap
import KVSimulation
import KVWire
import Testing

/// Disks that clients fill, and data folders that are deleted while their replicas run.
struct FullDiskScenarios {
  private static let group = GroupID(1)

  /// Whether a write is accepted. Fails the test if it ends in another way than by a refusal for
  /// lack of space.
  private static func isAccepted(_ client: LabClient, _ key: String, _ value: String) throws -> Bool
  {
    switch try client.outcome(of: .write(key: Array(key.utf8), .put(value: Array(value.utf8)))) {
    case .reply(.written): return true
    case .failed(let error) where error.code == .noRoom && !error.mayHaveBeenApplied: return false
    case let outcome:
      Issue.record("\(key): \(outcome)")
      return false
    }
  }

  /// Deletes need no new space, and after them there is a snapshot that makes the log shorter.
  @Test func diskThatClientsFillHasSpaceAfterDeletes() throws {
    let lab = try LabCluster.with { settings in
      settings.maxLogBytes = 1 << 20
      settings.diskReserveBytes = 512 << 10
    }
    let client = lab.makeClient()
    for server in lab.servers(of: Self.group) { lab.simulator.leaveRoom(8 << 20, on: server.host) }
    try lab.run(milliseconds: 200)
    let value = lab.randomText(20_000)
    var kept: Set<Int> = []
    var next = 0
    for _ in 0..<4 {
      while try Self.isAccepted(client, "\(next)", value) {
        kept.insert(next)
        next += 1
        try #require(next < 5_000, "the disk is never full")
      }
      // Less than a half, because the next snapshot must fit beside the last one.
      #expect(kept.count * value.utf8.count > 2 << 20)
      for key in kept.filter({ $0 % 3 > 0 }) {
        let outcome = try client.outcome(of: .write(key: Array("\(key)".utf8), .delete))
        #expect(outcome == .reply(.written(.written(version: 0))))
        kept.remove(key)
      }
      try lab.require("writes to be accepted again", within: 5) {
        (try? Self.isAccepted(client, "more", "x")) == true
      }
    }
    for server in lab.servers(of: Self.group) { lab.stop(server) }
    for server in lab.servers(of: Self.group) { lab.start(server) }
    for key in kept { #expect(try client.get("\(key)") == value) }
  }

  /// One replica without its folder costs nothing but the change of the leader.
  @Test func replicaWithoutItsFolderHandsOverAndPromisesNothing() throws {
    let lab = try LabCluster.with()
    let client = lab.makeClient()
    try client.put("a", "0")
    let servers = lab.servers(of: Self.group)
    let lost = try lab.leader(of: Self.group)
    lab.simulator.loseFolder(of: servers[lost].host)
    let begin = lab.seconds
    for number in 1...50 { try client.put("a", "\(number)") }
    #expect(lab.seconds - begin < 2)
    try lab.run(milliseconds: 1_000)
    #expect(try lab.leader(of: Self.group) != lost)
    // The others have everything without it, and cannot do without each other.
    let rest = servers.indices.filter { $0 != lost }
    lab.stop(servers[rest[0]])
    let outcome = try client.outcome(of: .write(key: Array("a".utf8), .put(value: [0x78])))
    if case .reply = outcome { Issue.record("a replica without a folder acknowledged a write") }
    lab.start(servers[rest[0]])
    try client.put("b", "1")
    #expect(servers[lost].node?.status().disk?.isFolderLost == true)
  }

  /// What is only in the memory of a group can still be read, so that it can be saved.
  @Test(arguments: [1, 3]) func groupWithoutFoldersServesReadsOnly(replicas: Int) throws {
    let lab = try LabCluster.with { $0.groups = [(Self.group, replicas)] }
    let client = lab.makeClient()
    try client.put("a", "1")
    for server in lab.servers(of: Self.group) { lab.simulator.loseFolder(of: server.host) }
    try lab.run(milliseconds: 3_000)
    for _ in 0..<5 {
      #expect(try Self.isAccepted(client, "a", "2") == false)
      #expect(try client.get("a") == "1")
      try lab.run(milliseconds: 1_000)
    }
  }
}
