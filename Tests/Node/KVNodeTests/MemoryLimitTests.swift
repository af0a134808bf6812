import KVBasics
import KVPorts
import KVRaftMessages
import KVRedisCommands
import KVSessions
import KVShardCommands
import KVShardMap
import KVWire
import Raft
import ShardKV
import Testing

@testable import KVNode
@testable import KVNodeFixtures

/// What a node takes and what it refuses when the process has nearly all memory that it may have.
struct MemoryLimitTests {
  private static let limit: UInt64 = 80 << 20
  private static let reserve: UInt64 = 20 << 20

  private static func used(_ used: UInt64) -> NodeInput {
    .memorySpace(MemorySpace(used: used, limit: limit))
  }

  @Test func growthIsRefusedAndDeletesMakeRoom() throws {
    var seat = try Seat()
    let term = try seat.lead()
    let client = seat.table.redis(1)
    try seat.acknowledge(seat.table.node.raft.lastIndex.rawValue, term: term)
    seat.table.take([Self.used(Self.limit - Self.reserve)])
    #expect(seat.table.node.watchesCapacity == false)
    try seat.sayRoom(false, term: term)
    seat.table.take([Self.used(Self.limit + 1)])
    #expect(seat.table.node.watchesCapacity == true)
    #expect(seat.table.node.capacity.memory.level == .low)
    let memory = seat.table.node.status().memory
    #expect(memory?.used == Self.limit + 1 && memory?.limit == Self.limit && memory?.room == .low)
    #expect(seat.ask("SET a 1", on: client).hasPrefix("-OOM command not allowed"))
    let write = Request.Body.write(
      WriteID(
        session: SessionID(issued: Seat.stamp, nonce: 1), sequence: 2, firstUnanswered: 2),
      key: Seat.key, .put(value: [2]))
    seat.table.take([seat.mail(write)])
    #expect(try seat.answers() == [.refused(.noRoom)])
    // However little is left.
    #expect(seat.ask("DEL a", on: client) == "")
    try seat.acknowledge(seat.table.node.raft.lastIndex.rawValue, term: term)
    #expect(seat.table.text(on: client) == ":1\r\n")
    try seat.sayRoom(true, term: term)
    // A tenth more than the reserve.
    seat.table.take([Self.used(Self.limit - Self.reserve * 11 / 10 + 4_096)])
    #expect(seat.table.node.capacity.memory.level == .low)
    seat.table.take([Self.used(Self.limit - Self.reserve * 11 / 10 - 1)])
    #expect(seat.table.node.watchesCapacity == false)
    #expect(seat.ask("SET a 1", on: client) == "")
    try seat.acknowledge(seat.table.node.raft.lastIndex.rawValue, term: term)
    #expect(seat.table.text(on: client) == "+OK\r\n")
  }

  /// The new state is made beside the old one, for which there must be memory.
  @Test(arguments: [false, true]) func aSnapshotForWhichThereIsNoMemoryMakesItStartOver(
    isShort: Bool
  )
    throws
  {
    var seat = try Seat()
    try seat.follow()
    let large = [UInt8](repeating: 7, count: 1 << 19)
    let put = ShardCommand.write(
      WriteID(
        session: SessionID(issued: Seat.stamp, nonce: 1), sequence: 2, firstUnanswered: 2),
      key: Seat.key, .put(value: large))
    seat.table.take([
      try seat.mail(
        4, term: 1, Seat.append([Seat.entry(3, 1, put)], after: Seat.id(2, 1), commit: 3))
    ])
    seat.table.take([
      .memorySpace(MemorySpace(used: 3 << 19, limit: (isShort ? 5 : 6) << 19))
    ])
    let metadata = SnapshotMetadata(
      last: Seat.id(9, 1), stamp: Seat.stamp, membership: seat.table.node.raft.membership,
      membershipIndex: .zero)
    let chunk = SnapshotChunk(metadata: metadata, section: 0, bytes: [1], isLast: false, round: 0)
    seat.table.sendAndStop([try seat.mail(4, term: 1, .snapshot(chunk))])
    let isStartedOver = if case .rebuild? = seat.table.stop { true } else { false }
    #expect(isStartedOver == isShort)
    if isShort { return }
    // The leader's state turns out to be larger than this one.
    let full = NodeInput.memorySpace(MemorySpace(used: 6 << 19, limit: 6 << 19))
    let next = SnapshotChunk(metadata: metadata, section: 1, bytes: [1], isLast: false, round: 0)
    seat.table.sendAndStop([full, try seat.mail(4, term: 1, .snapshot(next))])
    guard case .rebuild? = seat.table.stop else { throw CommandError("it has not started over") }
  }

  /// Of disk and memory one that has room does not make up for the other.
  @Test func bothAreNeeded() throws {
    var seat = try Seat()
    _ = try seat.lead()
    seat.table.take([Self.used(Self.limit)])
    seat.table.take([.diskSpace(.init(free: 1 << 40, total: 1 << 41))])
    #expect(seat.table.node.watchesCapacity == true)
    seat.table.take([.diskSpace(.init(free: 0, total: 1 << 41)), Self.used(0)])
    #expect(seat.table.node.watchesCapacity == true)
    #expect(seat.table.node.capacity.memory.level == .enough)
  }

  /// A shard that arrives is put off first, while clients may still write.
  @Test func shardsArePutOffFirst() {
    for more in 0...1 as ClosedRange<UInt64> {
      var account = MemoryAccount()
      let space = MemorySpace(used: Self.limit - Self.reserve * 5 / 4 + more, limit: Self.limit)
      account.measured(space, MemoryAccount.Facts(), now: 1)
      #expect(account.isTight == (more > 0) && account.level == .enough)
    }
  }

  @Test func writesWaitForMemoryThatComesBack() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let (writer, other) = (leader.seat.table.redis(1), leader.seat.table.redis(2))
    var busy = MemorySpace(used: Self.limit - Self.reserve / 4, limit: Self.limit)
    busy.isExact = false
    leader.seat.table.take([Self.used(0), .memorySpace(busy)])
    #expect(try leader.ask("SET k 1", writer) == "")
    try leader.pass(milliseconds: 3_200)
    #expect(try leader.ask("DEL k", other) == ":0;" && leader.text(writer) == "")
    leader.seat.table.take([Self.used(0)])
    try leader.settle()
    #expect(leader.text(writer) == "+OK;")
  }

  @Test func longAnswersWaitUntilOthersAreRead() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let (long, short) = (leader.seat.table.redis(1), leader.seat.table.redis(2))
    _ = try leader.ask("SETRANGE k 99999 x", long)
    var space = MemorySpace(used: Self.limit - Self.reserve / 4, limit: Self.limit)
    space.output = 40 << 20
    leader.seat.table.take([.memorySpace(space)])
    #expect(try leader.ask("MULTI\r\nGET k\r\nEXEC", long) == "+OK;+QUEUED;")
    #expect(try leader.ask("GETRANGE k -1 -1", short) == "$1;x;")
    #expect(try leader.ask("GET k", short).hasPrefix("$100000;"), "it comes in parts")
    leader.seat.table.take([Self.used(0)])
    try leader.settle()
    #expect(leader.text(long).hasPrefix("*1;$100000;"))
  }

  @Test func anAnswerThatCanNeverFitIsRefused() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let client = leader.seat.table.redis(1)
    _ = try leader.ask("SETRANGE k 9999999 x", client)
    leader.seat.table.take([Self.used(Self.limit / 2)])
    let answer = try leader.ask("MULTI\r\nGET k\r\nGET k\r\nEXEC", client)
    #expect(answer.contains("-ERR the answer would be longer than 17825792 bytes"))
  }

  @Test(arguments: [false, true]) func aSubscriberThatDoesNotReadIsClosed(isShort: Bool) throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let subscriber = leader.seat.table.redis(1)
    _ = try leader.ask("SUBSCRIBE news", subscriber)
    var space = MemorySpace(used: isShort ? Self.limit - Self.reserve / 4 : 0, limit: Self.limit)
    space.output = 40 << 20
    leader.seat.table.take([.memorySpace(space), .link(.congested(subscriber, true))])
    let line = "PUBLISH news " + String(repeating: "x", count: 60_000)
    for publisher in 2..<10 { _ = try leader.ask(line, leader.seat.table.redis(.init(publisher))) }
    #expect((leader.seat.table.node.service.address(of: subscriber) == nil) == isShort)
  }

  /// Another node forwards the requests of all its clients on one connection.
  @Test func aLargeRequestWithoutMemoryLeavesItsConnectionOpen() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let work = [UInt8](repeating: 1, count: 6 << 20)
    let frame = FrameCodec.encode(.request(Request(id: 7, body: .redis(ShardID(0), work: work))))
    let caller = leader.seat.client
    _ = try leader.seat.answers()
    leader.seat.table.take([Self.used(Self.limit - Self.reserve)])
    leader.seat.table.sendAndStop([.link(.received(caller, Array(frame[..<(5 << 20)])))])
    try leader.pass(milliseconds: 4_800)
    leader.seat.table.take([.link(.received(caller, Array(frame[(5 << 20)...])))])
    #expect(try leader.seat.answers() == [.refused(.noRoom)])
    guard case .status? = try leader.seat.table.ask(.status, on: caller) as Reply.Body? else {
      throw CommandError("the connection is closed")
    }
  }

  @Test func eachLargeOffsetOfAPipelineNeedsItsOwnMemory() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let client = leader.seat.table.redis(1)
    leader.seat.table.take([Self.used(Self.limit - Self.reserve - 5 << 20)])
    let lines = "SET a 1\r\nSETRANGE b 2999999 x\r\nSETBIT c 64000000 1\r\nGET a"
    #expect(try leader.ask(lines, client).hasPrefix("+OK;:3000000;-OOM"))
    let queued = try leader.ask("MULTI\r\nCOPY b d\r\nCOPY d e\r\nEXEC", client)
    #expect(queued.contains("-EXECABORT") && queued.contains("OOM"))
    #expect(try leader.ask("EXISTS a b c d e", client) == ":2;")
  }

  @Test func reserveIsAnEighthAndEnoughForASmallProcess() {
    #expect(MemorySpace(used: 0, limit: 80 << 20).reserve == 20 << 20)
    #expect(MemorySpace(used: 0, limit: 200 << 20).reserve == 32 << 20)
    #expect(MemorySpace(used: 0, limit: 16 << 30).reserve == 2 << 30)
  }
}
