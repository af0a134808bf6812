import KVBasics
import KVLinks
import KVPorts
import KVSessions
import KVShardMap
import KVStoreRequests
import KVWire
import Raft
import Testing

@testable import KVNode
@testable import KVNodeFixtures

/// Commands above the size of an entry, and the memory that they need.
struct LargeCommandTests {
  private static func request(_ line: String, bytes: Int) -> [UInt8] {
    let words = line.split(separator: " ")
    let head = "*\(words.count + 1)\r\n" + words.map { "$\($0.count)\r\n\($0)\r\n" }.joined()
    return Array("\(head)$\(bytes)\r\n".utf8) + repeatElement(0x78, count: bytes) + [0x0D, 0x0A]
  }

  /// With a limit of 800 MiB, of which 100 are the reserve.
  private static func spare(_ bytes: UInt64) -> NodeInput {
    .memorySpace(MemorySpace(used: 700 << 20 - bytes, limit: 800 << 20))
  }

  @Test func smallWritesGoBetweenTheParts() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let (large, small) = (leader.seat.table.redis(1), leader.seat.table.redis(2))
    let before = leader.seat.table.node.raft.lastIndex
    leader.seat.table.receive(Self.request("SET k", bytes: 3 << 20), on: large)
    leader.seat.table.receive(Array("SET k small GET\r\n".utf8), on: small)
    let sizes = leader.seat.table.node.raft.entries(after: before).map(\.payload.count)
    #expect(sizes.count == 5 && sizes.allSatisfy { $0 < 1 << 20 } && sizes[4] < 100)
    try leader.settle()
    #expect([leader.text(small), leader.text(large)] == ["$-1;", "+OK;"])
    #expect(try leader.ask("STRLEN k", small) == ":\(3 << 20);")
    #expect(leader.seat.table.service.machine.parts.bytes == 0)
  }

  @Test func aCommandWaitsForMemoryAndThenFails() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let (large, small) = (leader.seat.table.redis(1), leader.seat.table.redis(2))
    for isFreed in [false, true] {
      leader.seat.table.take([Self.spare(9 << 20)])
      leader.seat.table.receive(Self.request("RPUSH k", bytes: 5 << 20), on: large)
      try leader.pass(milliseconds: 3_200)
      #expect(try leader.ask("SET small 1", small) == "+OK;" && leader.text(large) == "")
      if isFreed { leader.seat.table.take([Self.spare(11 << 20)]) }
      try leader.pass(milliseconds: 1_200)
      #expect(leader.text(large).hasPrefix(isFreed ? ":1;" : "-OOM"))
      #expect(try leader.ask("EXISTS k", large) == (isFreed ? ":1;" : ":0;"))
    }
    // A string is not copied.
    leader.seat.table.take([Self.spare(9 << 20)])
    leader.seat.table.receive(Self.request("SET k", bytes: 5 << 20), on: large)
    try leader.pass(milliseconds: 400)
    #expect(leader.text(large) == "+OK;")
  }

  @Test(arguments: [false, true])
  func aRequestIsNotReadWithoutMemory(isInTransaction: Bool) throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let client = leader.seat.table.redis(1)
    leader.seat.table.take([Self.spare(1 << 20)])
    let request = Self.request("SET k", bytes: 6 << 20)
    if isInTransaction { #expect(try leader.ask("MULTI", client) == "+OK;") }
    leader.seat.table.receive(Array(request[..<(5 << 20)]), on: client)
    try leader.pass(milliseconds: 3_200)
    #expect(leader.seat.table.paused == [client])
    try leader.pass(milliseconds: 1_600)
    #expect(leader.seat.table.paused == [])
    leader.seat.table.receive(Array(request[(5 << 20)...]), on: client)
    #expect(leader.text(client).hasPrefix("-OOM this server has too little memory"))
    if isInTransaction {
      let answer = try leader.ask("SET other 1\r\nEXEC", client)
      #expect(answer.hasPrefix("+QUEUED;-EXECABORT") && answer.contains("too little memory"))
    }
    #expect(try leader.ask("EXISTS k other", client) == ":0;")
  }

  @Test func aGroupThatIsNotUpgradedSaysSo() throws {
    var leader = try UpgradedLeader.make(isProxy: true, level: .four)
    let client = leader.seat.table.redis(1)
    let long = Self.request("RPUSH l", bytes: 1 << 20 + 1)
    let transaction =
      Array("MULTI\r\n".utf8)
      + repeatElement(Self.request("RPUSH l", bytes: 1 << 20), count: 5).joined()
      + Array("EXEC\r\n".utf8)
    for request in [long, transaction, Self.request("PUBLISH c", bytes: 2 << 20)] {
      leader.seat.table.receive(Array("SET a 1\r\n".utf8) + request, on: client)
      try leader.settle()
      let answer = leader.text(client)
      #expect(answer.hasPrefix("+OK;") && answer.contains("1048576 bytes, and a command"))
    }
    #expect(try leader.ask("LLEN l", client) == ":0;")
    let id = WriteID(
      session: SessionID(issued: Seat.stamp, nonce: 1), sequence: 2, firstUnanswered: 2)
    let write = Request.Body.write(id, key: [1], .put(value: long))
    #expect(
      try leader.seat.table.ask(write, on: leader.seat.client)
        == .refused(.invalid(Reason(Limits.beforeUpgrade, .upgradeNeeded))))
  }

  @Test func aSettingLowersTheLimits() throws {
    var leader = try UpgradedLeader.make(isProxy: true) {
      ($0.redis.sizes.valueBytesMax, $0.redis.sizes.commandBytesMax) = (2_000, 3_000)
    }
    let client = leader.seat.table.redis(1)
    leader.seat.table.receive(Self.request("SET k", bytes: 2_001), on: client)
    #expect(leader.text(client).contains("accepts at most 2000"))
    let push = Self.request("RPUSH l", bytes: 2_000)
    leader.seat.table.receive(Array("MULTI\r\n".utf8) + push + push, on: client)
    #expect(leader.text(client).hasSuffix("at most 3000 bytes;"))
    let id = WriteID(
      session: SessionID(issued: Seat.stamp, nonce: 1), sequence: 2, firstUnanswered: 2)
    #expect(
      try leader.seat.table.ask(.write(id, key: [1], .put(value: push)), on: leader.seat.client)
        == .refused(.invalid("a value of \(push.count) bytes: the limit is 2000")))
  }

  /// A released program would close its connection at a longer frame, and try again for ever.
  @Test func callersGetWhatTheyCanRead() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let client = leader.seat.table.redis(1)
    _ = try leader.ask("SETRANGE {k}1 \(9 << 20) x\r\nSETRANGE {k}2 \(9 << 20) x", client)
    let work = StoreRequest.values([Array("{k}1".utf8), Array("{k}2".utf8)]).encoded()
    let newer = leader.seat.table.accept(9)
    var hello = Hello(versions: 1...1, cluster: nil, replica: nil)
    hello.level = .five
    leader.seat.table.receive(FrameCodec.encode(.hello(hello)), on: newer)
    for (caller, count) in [(leader.seat.client, 1), (newer, 2)] {
      _ = try leader.seat.table.ask(.redis(ShardID(0), work: work), on: caller)
      try leader.settle()
      guard case .reply(let reply)? = try leader.seat.table.messages(on: caller).last,
        case .redis(let bytes) = reply.body
      else { return #expect(Bool(false), "no answer") }
      #expect(try ValuesRequest.answer(bytes).count { $0.value != nil } == count)
    }
  }

  @Test func readsWaitUntilTheirCallerTakesMore() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    _ = try leader.ask("SETRANGE k \(5 << 20) x", leader.seat.table.redis(1))
    let caller = leader.seat.client
    let reads = (1...6).map { leader.seat.mail(.get(key: Array("k".utf8)), id: $0) }
    leader.seat.table.take(reads + [.link(.congested(caller, true))])
    try leader.settle()
    #expect(try leader.seat.answers().isEmpty)
    leader.seat.table.take([.link(.congested(caller, false))])
    #expect(try leader.seat.answers().count == 6)
    #expect(leader.seat.table.largestTurnBytes < 11 << 20)
  }

  @Test func messagesFollowALongAnswer() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let (reader, publisher) = (leader.seat.table.redis(1), leader.seat.table.redis(2))
    _ = try leader.ask("SETRANGE k \(3 << 20) x\r\nHELLO 3\r\nSUBSCRIBE c", reader)
    leader.seat.table.receive(Array("GET k\r\n".utf8), on: reader)
    // Two turns: the read is confirmed, and its first part is sent.
    let round = try leader.seat.sent(to: 4).compactMap(Seat.round).last ?? 0
    let raft = leader.seat.table.node.raft
    let confirmation = Seat.matched(raft.lastIndex.rawValue, round: round)
    leader.seat.table.sendAndStop([try leader.seat.mail(4, term: raft.term.rawValue, confirmation)])
    leader.seat.table.sendAndStop([.link(.congested(reader, true))])
    let begin = leader.text(reader)
    #expect(begin.hasPrefix("$\(3 << 20 + 1);") && begin.utf8.count < 3 << 20)
    _ = try leader.ask("PUBLISH c hello", publisher)
    #expect(leader.text(reader) == "")
    leader.seat.table.take([.link(.congested(reader, false))])
    #expect(leader.text(reader).hasSuffix("x;>3;$7;message;$1;c;$5;hello;"))
  }
}
