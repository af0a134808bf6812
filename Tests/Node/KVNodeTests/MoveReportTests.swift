import KVBasics
import KVControllerService
import KVNode
import KVServices
import KVSessions
import KVShardMap
import KVWire
import Testing

@testable import KVNodeFixtures

/// A controller of which groups ask for configurations and tell it how their copies get on.
struct MoveReportTests {
  private func record(_ group: UInt32) -> GroupRecord {
    GroupRecord(
      identity: GroupIdentity(rawValue: UInt64(group) * 11), membershipIndex: 1,
      replicas: [
        ReplicaAddress(id: ReplicaID(rawValue: UInt64(group)), peer: "127.0.0.1:72\(group)1")
      ])
  }

  private func report(
    _ group: UInt32, ready: [ReadyShard] = [], finished: [FinishedMove] = []
  ) -> Request.Body {
    .report(
      nil,
      GroupReport(
        group: GroupID(group), identity: record(group).identity, level: .two, ready: ready,
        finished: finished))
  }

  private func configuration(_ reply: Reply.Body?) throws -> Configuration {
    var answer: Configuration?
    if case .configuration(let configuration, _, _) = reply { answer = configuration }
    return try #require(answer, "\(String(describing: reply))")
  }

  @Test func aShardChangesHandsWhenItsCopyIsReadyAndARestartKnowsTheRest() throws {
    var settings = NodeSettings()
    settings.snapshotBytes = 1
    settings.snapshotFactor = 0
    var node = try LoneNode<ControllerService>(group: 0, settings: settings)
    node.pass(milliseconds: 2_000)
    let client = try node.client(1)
    guard case .session(let session) = try node.ask(.openSession(nil), on: client) else {
      Issue.record("no session")
      return
    }
    for group in 1...2 as ClosedRange<UInt32> {
      _ = try node.ask(.register(GroupID(group), record(group)), on: client)
      _ = try node.ask(report(group), on: client)
      let id = WriteID(session: session, sequence: UInt64(group), firstUnanswered: UInt64(group))
      let join = ControlCommand.join([JoinRequest(group: GroupID(group), seeds: [])])
      #expect(
        try node.ask(.control(id, join), on: client) == .done(ConfigNumber(UInt64(group))))
    }
    var newest = try configuration(node.ask(report(2), on: client))
    let shards = newest.goal.targets.keys.sorted()
    #expect(shards.count == newest.shards.count / 2)
    #expect(newest.shards.allSatisfy { $0.owner == GroupID(1) })

    let ready = ReadyShard(shard: shards[0], since: newest.shards[shards[0].index].since)
    _ = try node.ask(report(2, ready: [ready]), on: client)
    node.pass(milliseconds: 100)
    let move = FinishedMove(shard: shards[0], number: ConfigNumber(3), duration: 50, pause: 2)
    newest = try configuration(node.ask(report(1, finished: [move]), on: client))
    #expect(newest.number == ConfigNumber(3))
    #expect(newest.owner(of: shards[0]) == GroupID(2))
    #expect(newest.goal.targets.count == shards.count - 1)
    node.pass(milliseconds: 1_000)

    var after = try LoneNode<ControllerService>(node.files, settings: settings)
    after.pass(milliseconds: 2_000)
    let again = try after.client(1)
    newest.move = move
    #expect(try configuration(after.ask(.query(nil), on: again)) == newest)
    #expect(after.node.service.stateHash() == node.node.service.stateHash())
  }
  /// Thousands of shards are told once, not ten times a second.
  @Test func whoHasTheNewestConfigurationIsToldNoMoreThanThat() throws {
    var node = try LoneNode<ControllerService>(group: 0)
    node.pass(milliseconds: 2_000)
    let client = try node.client(1)
    func ask(_ number: UInt64, known: UInt64?) throws -> Reply.Body? {
      let report = GroupReport(
        group: GroupID(1), identity: record(1).identity, level: .two, known: known)
      return try node.ask(.report(ConfigNumber(number), report), on: client)
    }
    let newest = try configuration(ask(1, known: nil))
    #expect(try ask(1, known: newest.fingerprint) == .done(newest.number))
    // Asked for by its number, or unlike what is known, it is told in full.
    #expect(try configuration(ask(0, known: newest.fingerprint)) == newest)
    #expect(try configuration(ask(1, known: newest.fingerprint ^ 1)) == newest)

    guard case .session(let session) = try node.ask(.openSession(nil), on: client) else {
      Issue.record("no session")
      return
    }
    let id = WriteID(session: session, sequence: 1, firstUnanswered: 1)
    _ = try node.ask(.control(id, .moveRate(1 << 20)), on: client)
    #expect(try configuration(ask(100, known: newest.fingerprint)).goal.moveRate == 1 << 20)
  }
}
