import KVBackup
import KVBasics
import KVPorts
import KVRaftMessages
import KVSessions
import KVShardCommands
import KVShardMap
import KVStoreRequests
import KVWire
import Raft
import ShardKV
import Testing

@testable import KVNode
@testable import KVNodeFixtures
@testable import KVShardService

/// A replica that holds a shard for a backup gives it as it was at one moment, or says that it does
/// not.
struct HeldShardTests {
  /// Two of these do not fit into one piece.
  private static let longCount = 200 << 10

  private static func write(_ key: [UInt8], _ fill: UInt8, _ sequence: UInt64)
    -> ShardCommand
  {
    .write(
      WriteID(
        session: SessionID(issued: Seat.stamp, nonce: 1), sequence: sequence,
        firstUnanswered: sequence),
      key: key, .put(value: [UInt8](repeating: fill, count: longCount)))
  }

  /// Both are in the shard of "a".
  private static let keys: [[UInt8]] = [Array("{a}1".utf8), Array("{a}2".utf8)]

  private static func body(_ question: BackupQuestion) -> Request.Body {
    .redis(ShardID(3), work: StoreRequest.backup(question).encoded())
  }

  private static func answer(_ body: Reply.Body?) throws -> BackupAnswer {
    guard case .redis(let bytes)? = body, case .backup(let answer) = try StoreResult(encoded: bytes)
    else {
      Issue.record("\(String(describing: body)) is no answer for a backup")
      return .lost
    }
    return answer
  }

  private static func records(_ piece: BackupPiece) throws -> [BackupRecord] {
    var reader = ByteReader(piece.records)
    var records: [BackupRecord] = []
    while !reader.isAtEnd { records.append(try BackupRecord(from: &reader)) }
    return records
  }

  /// Wherever a piece ends: also if the end of a collection leaves no room for the next key.
  @Test func piecesHaveAllKeys() throws {
    var leader = try UpgradedLeader.make()
    let (client, text) = (leader.seat.table.redis(1), String(repeating: "x", count: 20_000))
    for number in 0..<6 {
      _ = try leader.ask("RPUSH {a}1 \(text)\r\nHSET {a}3 \(number) \(text)", client)
    }
    _ = try leader.ask("MSET {a}2 \(text) {a}4 short {a}5 \(text)", client)
    let machine = leader.seat.table.service.machine
    let state = try #require(machine.hold(machine.layout.shard(of: Self.keys[0])))
    var counts: Set<Int> = []
    for size in stride(from: 1_000, to: 200_000, by: 7_000) {
      var (held, question) = (HeldShards(pieceBytesMax: size, bugs: []), BackupQuestion(ticket: 7))
      var answer: BackupAnswer? = held.begin(
        question, of: ShardID(3), state, machine.group, machine.identity, index: LogIndex(1), now: 0
      )
      var keys: Set<[UInt8]> = []
      while case .piece(let piece)? = answer {
        keys.formUnion(try Self.records(piece).map(\.key))
        question.after = piece.next
        answer = piece.next == nil ? nil : held.answer(question, of: ShardID(3), now: 0)
      }
      counts.insert(keys.count { $0.starts(with: "{a}".utf8) })
    }
    #expect(counts == [5])
  }

  /// As version 0.3.0 of the command line sends them when it starts again.
  @Test func repeatedTicketsDoNotMixShardsOrCuts() throws {
    var leader = try UpgradedLeader.make()
    _ = try leader.ask("MSET {a}1 one {a}2 two", leader.seat.table.redis(1))
    let machine = leader.seat.table.service.machine
    let state = try #require(machine.hold(ShardID(3)))
    var held = HeldShards(pieceBytesMax: 1, bugs: [])
    let question = BackupQuestion(ticket: 7, cut: 1)
    _ = held.begin(
      question, of: ShardID(3), state, machine.group, machine.identity, index: LogIndex(1), now: 0)
    let answers = [
      held.answer(question, of: ShardID(3), now: 0), held.answer(question, of: ShardID(2), now: 0),
      held.answer(BackupQuestion(ticket: 7, cut: 2), of: ShardID(3), now: 0),
    ]
    #expect(answers.map { $0 != nil } == [true, false, false])
    held.release(cut: 1)
    #expect(held.deadline == .max)
  }

  @Test func theLastPieceOfAShardCanBeRequestedAgain() throws {
    let service = try UpgradedLeader.make().seat.table.service
    var (source, random) = (service.backups, SeededGenerator(seed: 1))
    func ask(_ step: CutRequest.Step) -> CutAnswer {
      source.answer(
        CutRequest(ticket: 1, step), service.machine, applied: LogIndex(1), address: "", now: 0,
        &random)
    }
    func read() -> BackupAnswer? {
      source.resume(BackupQuestion(ticket: 7, cut: 1), of: ShardID(3), now: 0)
    }
    if case .paused(let pause) = ask(.pause(milliseconds: 30)) { _ = ask(.capture(pause: pause)) }
    _ = ask(.complete([]))
    let answers = [read(), read()]
    _ = ask(.release)
    #expect(answers[0] != .lost && answers[1] == answers[0] && read() == .lost)
  }

  /// A follower with two long values, and the first piece that it gave of them.
  private static func begin(_ seat: inout Seat) throws -> BackupPiece {
    try seat.follow()
    let entries = [
      Seat.entry(3, 1, write(keys[0], 1, 2)), Seat.entry(4, 1, write(keys[1], 1, 3)),
    ]
    seat.table.take([
      try seat.mail(4, term: 1, Seat.append(entries, after: Seat.id(2, 1), commit: 4)),
      seat.mail(body(BackupQuestion(ticket: 7))),
    ])
    let number = try #require(try seat.questions(to: 4).first)
    #expect(try seat.answers().isEmpty)
    seat.table.take([
      try seat.mail(4, term: 1, .readIndexReply(context: number, index: LogIndex(4)))
    ])
    guard case .piece(let piece) = try answer(try seat.answers().first) else {
      throw ByteError.malformed(field: "answer", offset: 0)
    }
    return piece
  }

  @Test func allPiecesAreOfOneMoment() throws {
    var seat = try Seat()
    let first = try Self.begin(&seat)
    #expect(first.logIndex == 4 && !first.isOfLeader)
    #expect(seat.table.service.traffic.measures.backups.isEmpty)
    #expect(try Self.records(first).map(\.key) == [Seat.key, Self.keys[0]])
    let change = Seat.entry(5, 1, Self.write(Self.keys[1], 2, 4))
    seat.table.take([
      try seat.mail(4, term: 1, Seat.append([change], after: Seat.id(4, 1), commit: 5))
    ])
    let next = BackupQuestion(ticket: 7, after: first.next)
    guard
      case .piece(let second) = try Self.answer(
        try seat.table.ask(Self.body(next), on: seat.client))
    else {
      Issue.record("the shard was not held")
      return
    }
    #expect(second.next == nil && second.logIndex == 4)
    guard case .entry(let entry)? = try Self.records(second).first else {
      Issue.record("no entry")
      return
    }
    #expect(entry.key == Self.keys[1] && entry.value.allSatisfy { $0 == 1 })
    #expect(seat.table.service.traffic.measures.backups.map(\.shard) == [ShardID(3)])
    // All was given, and nothing is held any longer.
    #expect(try Self.answer(try seat.table.ask(Self.body(next), on: seat.client)) == .lost)
  }

  @Test func shardThatNobodyAsksForIsGivenUp() throws {
    var seat = try Seat()
    let first = try Self.begin(&seat)
    seat.table.pass(milliseconds: 61_000)
    let next = BackupQuestion(ticket: 7, after: first.next)
    #expect(try Self.answer(try seat.table.ask(Self.body(next), on: seat.client)) == .lost)
  }

  @Test func withLittleMemoryNothingIsHeld() throws {
    var seat = try Seat()
    let first = try Self.begin(&seat)
    seat.table.take([.memorySpace(MemorySpace(used: 990 << 20, limit: 1_000 << 20))])
    let next = BackupQuestion(ticket: 7, after: first.next)
    #expect(try Self.answer(try seat.table.ask(Self.body(next), on: seat.client)) == .lost)
  }

  @Test func fullNodeHoldsAShardWhileLittleChanges() throws {
    var (held, seat) = (HeldShards(pieceBytesMax: 1, bugs: []), try Seat())
    _ = try Self.begin(&seat)
    let state = try #require(seat.table.service.machine.hold(ShardID(3)))
    held.memoryChanged(isShort: true)
    _ = held.begin(
      BackupQuestion(ticket: 1), of: ShardID(3), state, Seat.group, GroupIdentity(rawValue: 2),
      index: LogIndex(4), now: 0)
    #expect(1..<UInt64.max ~= held.deadline)
    for _ in 0..<1_000 { held.noteEntry() }
    held.expire(now: 0)
    #expect(held.takeDiscarded().count == 1)
  }

  @Test(arguments: [false, true]) func writesSlowABackupOnlyWithoutIdleTime(isIdle: Bool) throws {
    var seat = try Seat()
    _ = try Self.begin(&seat)
    let state = try #require(seat.table.service.machine.hold(ShardID(3)))
    var held = HeldShards(pieceBytesMax: 256 << 10, bugs: [])
    held.hasIdleTime = isIdle
    for _ in 0..<100 { held.noteEntry() }
    let answer = held.begin(
      BackupQuestion(ticket: 1), of: ShardID(3), state, Seat.group, GroupIdentity(rawValue: 2),
      index: LogIndex(4), now: 1_000_000_000)
    let isBusy: Bool? = if case .piece(let piece) = answer { piece.isBusy } else { nil }
    #expect(isBusy == !isIdle)
  }

  @Test func onlySoManyAreHeld() throws {
    var held = HeldShards(pieceBytesMax: 256 << 10, bugs: [])
    var seat = try Seat()
    _ = try Self.begin(&seat)
    let state = try #require(seat.table.service.machine.hold(ShardID(3)))
    func begin(_ ticket: UInt64) -> BackupAnswer {
      held.begin(
        BackupQuestion(ticket: ticket), of: ShardID(3), state, Seat.group,
        GroupIdentity(rawValue: 2),
        index: LogIndex(4), now: 0)
    }
    for ticket in 1...UInt64(HeldShards.countMax) {
      guard case .piece = begin(ticket) else {
        Issue.record("refused")
        return
      }
    }
    #expect(begin(100) == .busy)
    held.expire(now: HeldShards.idleNanoseconds)
    #expect(begin(100) != .busy && held.takeDiscarded().count == HeldShards.countMax)
  }

  @Test func onlyChangedKeysComeWhole() throws {
    var seat = try Seat()
    _ = try Self.begin(&seat)
    let state = try #require(seat.table.service.machine.hold(ShardID(3)))
    var held = HeldShards(pieceBytesMax: 256 << 10, bugs: [])
    let question = BackupQuestion(ticket: 1, since: state.changes - 1)
    guard
      case .piece(let piece) = held.begin(
        question, of: ShardID(3), state, Seat.group, GroupIdentity(rawValue: 2), index: LogIndex(4),
        now: 0)
    else {
      Issue.record("refused")
      return
    }
    let records = try Self.records(piece)
    #expect(records.count == 3 && piece.entries == 1)
    #expect(records.first == .kept(key: Seat.key, modified: 1, deadline: 0))
  }
}
