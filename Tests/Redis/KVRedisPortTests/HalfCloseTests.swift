import KVBasics
import KVNode
import KVRaftMessages
import KVWire
import Raft
import Testing

@testable import KVNodeFixtures

/// Clients that have sent everything when they are answered: `printf 'GET a\r\n' | nc -N HOST
/// PORT`.
struct HalfCloseTests {
  @Test func redisClientsGetAllAnswersBeforeTheEnd() throws {
    var seat = try Seat()
    let term = try seat.lead()
    let client = seat.table.redis(1)
    let requests = Array("SET a 1\r\nINCR a\r\nPING\r\n".utf8)
    seat.table.take([.link(.received(client, requests)), .link(.finished(client))])
    #expect(!seat.table.closed.contains(client))
    try seat.acknowledge(seat.table.node.raft.lastIndex.rawValue, term: term)
    #expect(seat.table.text(on: client) == "+OK\r\n:2\r\n+PONG\r\n")
    #expect(seat.table.closed.contains(client))
    // A request that will never be complete is none.
    let idle = seat.table.redis(2)
    seat.table.receive(Array("PING\r\nPI".utf8), on: idle)
    seat.table.take([.link(.finished(idle))])
    #expect(seat.table.text(on: idle) == "+PONG\r\n" && seat.table.closed.contains(idle))
  }

  /// Behind answers that the client does not take there may be more requests.
  @Test func whoReadsSlowlyGetsTheRestToo() throws {
    var seat = try Seat()
    _ = try seat.lead()
    let client = seat.table.redis(1)
    seat.table.take([
      .link(.congested(client, true)), .link(.received(client, Array("PING\r\n".utf8))),
      .link(.finished(client)),
    ])
    #expect(seat.table.text(on: client) == "" && !seat.table.closed.contains(client))
    seat.table.take([.link(.congested(client, false))])
    #expect(seat.table.text(on: client) == "+PONG\r\n" && seat.table.closed.contains(client))
  }

  /// The node has too much to do, so it reads the end of the connection long after it has arrived.
  @Test(arguments: [0, 1, 5])
  func aCloseThatIsNoticedLateDropsNothing(turnsBefore count: Int) throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let (client, other) = (leader.seat.table.redis(1), leader.seat.table.redis(2))
    _ = try leader.ask("CLIENT PAUSE 60000 WRITE", other)
    _ = leader.seat.ask("INCR n", on: client)
    leader.seat.table.pause(milliseconds: 120)
    // One turn may be late for a poll that was in time. Others have not read everything.
    for _ in 0..<count { leader.seat.table.sendAndStop(count > 1 ? [.inputLeft] : []) }
    leader.seat.table.take([.link(.finished(client))])
    _ = try leader.ask("CLIENT UNPAUSE", other)
    #expect(leader.text(client) == ":1;")
  }

  @Test func aClientThatHasWaitedIsToldThatItsWriteIsDropped() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let (client, other) = (leader.seat.table.redis(1), leader.seat.table.redis(2))
    _ = try leader.ask("CLIENT PAUSE 60000 WRITE", other)
    _ = leader.seat.ask("INCR n", on: client)
    leader.seat.table.pass(milliseconds: 150)
    leader.seat.table.take([.link(.finished(client))])
    #expect(try leader.ask("CLIENT UNPAUSE\r\nEXISTS n", other) == "+OK;:0;")
    #expect(leader.text(client).hasPrefix("-TRYAGAIN the client has closed"))
  }

  /// The leader loses its office before it can confirm the read.
  @Test func eachDroppedRequestGetsAnError() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let client = leader.seat.table.redis(1)
    #expect(leader.seat.ask("GET a", "TIME", on: client) == "")
    leader.seat.table.pass(milliseconds: 150)
    leader.seat.table.take([.link(.finished(client))])
    let rival = AppendRequest(previous: .zero, entries: [], commit: .zero, round: 0, clock: 0)
    let term = leader.seat.table.node.raft.term.rawValue + 1
    leader.seat.table.take([try leader.seat.mail(4, term: term, .append(rival))])
    let error =
      "-TRYAGAIN the client has closed its connection while it waited; nothing was changed;"
    #expect(leader.text(client) == error + error)
  }

  @Test func nativeClientsGetAllAnswersBeforeTheEnd() throws {
    var seat = try Seat()
    let term = try seat.lead()
    seat.table.take([
      seat.mail(.get(key: Seat.key), id: 1), seat.mail(.get(key: Seat.key), id: 2),
      .link(.finished(seat.client)),
    ])
    #expect(!seat.table.closed.contains(seat.client))
    try seat.acknowledge(seat.table.node.raft.lastIndex.rawValue, term: term)
    #expect(try seat.table.messages(on: seat.client).count == 2)
    #expect(seat.table.closed.contains(seat.client))
  }

  @Test func whoAskedForNothingIsClosedAtOnce() throws {
    var seat = try Seat()
    let (stranger, redis) = (seat.table.accept(8), seat.table.redis(1))
    seat.table.take([.link(.finished(stranger)), .link(.finished(redis))])
    #expect(seat.table.closed.isSuperset(of: [stranger, redis]))
  }
}
