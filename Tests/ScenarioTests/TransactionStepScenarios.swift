import KVBasics
import KVRESP
import KVShardMap
import KVSimulation
import KVWire
import Testing

/// At each step of a transfer over two groups, the leader of the coordinator's group, of the other
/// group, or both are killed.
struct TransactionStepScenarios {
  enum Step: CaseIterable, Comparable {
    case participantLocks, commitProposed, committed, resolved
  }

  private static let (coordinator, participant) = (GroupID(1), GroupID(2))
  private static let groups = [coordinator, participant]
  /// With so many bytes of commands, the coordinator locks its own keys, too.
  private static let largeBytes = 300_000

  private let lab: LabCluster
  /// A key of each group.
  private let accounts: [String]

  init() throws {
    lab = try LabCluster.with(groups: Self.groups) { $0.redis = .proxy }
    try lab.awaitShards(of: Self.groups)
    let configuration = try lab.query()
    accounts = Self.groups.compactMap { group in
      (0..<200).map { "{\($0)}" }.first {
        configuration.owner(of: configuration.layout.shard(of: Array($0.utf8))) == group
      }
    }
  }

  @Test(arguments: Step.allCases, [false, true])
  func leadersAreKilled(at step: Step, isLarge: Bool) throws {
    for victims in [[Self.coordinator], [Self.participant], Self.groups] {
      let answer = try transfer(killing: victims, at: step, isLarge: isLarge)
      let balances = try lab.makeRedisClient().ask("MGET \(accounts[0]) \(accounts[1])")
      let isApplied = balances == .array([.bulk("999"), .bulk("1001")])
      #expect(isApplied || balances == .array([.bulk("1000"), .bulk("1000")]), "\(victims)")
      #expect(isApplied || step < .committed, "\(victims)")
      #expect(Self.allows(answer, isApplied: isApplied), "\(victims): \(answer)")
      try lab.require("no locks or decisions", within: 5) {
        Self.groups.flatMap(lab.servers).allSatisfy { $0.node?.hasTransactions == false }
      }
    }
    try lab.check()
  }

  /// - Returns: the answer to EXEC, after the killed nodes are back.
  private func transfer(killing victims: [GroupID], at step: Step, isLarge: Bool) throws
    -> LabRedisClient.Answer
  {
    let client = lab.makeRedisClient()
    try lab.run(milliseconds: 2_000)
    #expect(try client.ask("MSET \(accounts[0]) 1000 \(accounts[1]) 1000") == .ok)
    try lab.run(milliseconds: 1_000)
    var commands = ["DECR \(accounts[0])", "INCR \(accounts[1])"]
    if isLarge {
      commands.append("SET \(accounts[0])receipt \(String(repeating: "x", count: Self.largeBytes))")
    }
    var answer: LabRedisClient.Answer?
    client.address = try leader(Self.coordinator).member.redis
    client.begin(["MULTI"] + commands + ["EXEC"]) { answer = $0.last }
    for next in Step.allCases where next <= step { try advance(to: next, isLarge: isLarge) }
    for server in try victims.map(leader) {
      lab.stop(server)
      lab.start(server)
    }
    for group in Self.groups { _ = try leader(group) }
    try lab.run(milliseconds: 2_000)
    #expect(try Self.groups.map(leadingNode).map(\.hasTransactions) == [false, false])
    try lab.require("an answer to EXEC") { answer != nil }
    return try #require(answer)
  }

  private func advance(to step: Step, isLarge: Bool) throws {
    let deadline = lab.seconds + 1
    while try !hasReached(step, isLarge: isLarge) {
      guard lab.seconds < deadline else { throw LabFailure("the step \(step) is not reached") }
      // Shorter than any commit, so that no step is missed.
      lab.simulator.run(until: lab.simulator.now + 50_000)
    }
  }

  private func hasReached(_ step: Step, isLarge: Bool) throws -> Bool {
    func hasProposed(_ node: any SimulatedNode) -> Bool {
      let status = node.status()
      return status.lastIndex > status.commitIndex
    }
    // The participant has only locks. The coordinator has its own locks, and later its decision.
    let (own, other) = (try leadingNode(Self.coordinator), try leadingNode(Self.participant))
    return switch step {
    case .participantLocks: !other.hasTransactions && hasProposed(other)
    case .commitProposed:
      other.hasTransactions && own.hasTransactions == isLarge && hasProposed(own)
    case .committed: own.hasTransactions && !hasProposed(own) && hasProposed(other)
    case .resolved: !other.hasTransactions
    }
  }

  private func leader(_ group: GroupID) throws -> SimulatedCluster.Replica {
    lab.servers(of: group)[try lab.leader(of: group)]
  }

  private func leadingNode(_ group: GroupID) throws -> any SimulatedNode {
    try #require(try leader(group).node)
  }

  private static func allows(_ answer: LabRedisClient.Answer, isApplied: Bool) -> Bool {
    switch answer {
    case .lost: return true
    case .reply(.array): return isApplied
    case .reply(.error(let bytes, _)):
      let text = String(decoding: bytes, as: UTF8.self).lowercased()
      return text.contains("unknown") || (!isApplied && text.contains("nothing was changed"))
    case .reply: return false
    }
  }
}
