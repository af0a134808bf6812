import KVRESP
import KVShardMap
import Testing

@testable import KVSimulation

/// Locks and decisions that wait for a group which does not answer.
struct DepartureScenarios {
  private let three: TransactionLab
  /// A key of group 1 and one of group 2.
  private let pair: [String]

  init() throws {
    three = try TransactionLab(groups: 3)
    pair = [try three.keys(of: 1)[0], try three.keys(of: 2)[0]]
  }

  /// Gives the shards of a group to group 3, and lets it leave.
  private func leave(_ group: Int) throws {
    for shard in try three.shards(of: group) { try three.lab.move(shard, to: GroupID(3)) }
    _ = try three.lab.settledConfiguration()
    try three.lab.leave([three.groups[group - 1]])
    try three.lab.run(milliseconds: 1_000)
  }

  @Test func aLockEndsIfItsCoordinatorHasLeft() throws {
    try three.client(at: 1).begin(["MULTI", "INCR \(pair[0])", "GET \(pair[1])", "EXEC"]) { _ in }
    try three.step { three.hasTransactions(2) }
    three.stop(2)
    try three.lab.run(milliseconds: 4_000)
    try leave(1)
    three.stop(1)
    three.start(2)
    try three.step { three.hasTransactions(2) }
    try three.lab.require("the lock to end", within: 8) { !three.hasTransactions(2) }
  }

  @Test func aDecisionEndsIfItsParticipantHasLeft() throws {
    let (client, other) = (try three.client(at: 1), try three.client(at: 2))
    for _ in 0..<2 { _ = try client.ask("MSET \(pair[0]) 1 \(pair[1]) 1") }
    #expect(try other.ask("GET \(pair[1])") == .bulk("1"))
    three.stop(1)
    try leave(2)
    three.stop(2)
    three.start(1)
    try three.step { three.hasTransactions(1) }
    try three.lab.require("the decision to end", within: 8) { !three.hasTransactions(1) }
  }

  /// The coordinator is no member, but keeps its last shard because it has a decision.
  @Test func aLockStaysIfItsCoordinatorHasNotFinishedLeaving() throws {
    var isCommitted = false
    try three.client(at: 1).begin("MSET \(pair[0]) 1 \(pair[1]) 1") { _ in isCommitted = true }
    try three.step { three.hasTransactions(2) }
    cut(from: 1, to: 2)
    try three.step { isCommitted }
    three.stop(2)
    try leave(1)
    three.stop(1)
    three.lab.simulator.changeNetwork { $0.healAll(now: three.lab.simulator.now) }
    three.start(2)
    try three.lab.run(milliseconds: 10_000)
    #expect(try three.lockNotice(2).contains("group 1, does not answer"))
    three.start(1)
    #expect(
      try three.client(at: 2).ask("MGET \(pair[0]) \(pair[1])") == .array([.bulk("1"), .bulk("1")]))
  }

  /// The script has locked a key of group 2, and its thread is slow.
  @Test func theStatusDoesNotBlameACoordinatorThatAnswers() throws {
    try three.client(at: 1).begin("EVAL incr,k1;incr,k2 2 \(pair[0]) \(pair[1])") { _ in }
    try three.step { three.hasTransactions(2) }
    three.lab.simulator.timing.background = 4_000_000_000...4_000_000_000
    try three.lab.run(milliseconds: 3_000)
    let notice = try three.lockNotice(2)
    #expect(notice.contains("group 1, still works on it") && !notice.contains("give it up"))
  }

  private func cut(from: Int, to: Int) {
    let hosts = [from, to].map { three.lab.servers(of: three.groups[$0 - 1])[0].host.index }
    three.lab.simulator.changeNetwork { $0.cut(from: hosts[0], to: hosts[1]) }
  }
}
