import KVBasics
import KVLinks
import KVPorts
import KVRedisCommands
import KVShardMap
import KVStoreRequests
import KVWire
import ShardKV
import Testing

@testable import KVNode
@testable import KVNodeFixtures

/// What other nodes are told about the writes that they have forwarded to a leader without memory.
struct WaitingWriteTests {
  private var leader: UpgradedLeader
  private let caller: ConnectionID

  init() throws {
    leader = try UpgradedLeader.make(isProxy: true)
    caller = leader.seat.table.accept(9)
    var hello = Hello(versions: 1...1, cluster: nil, replica: nil)
    hello.level = .newest
    leader.seat.table.receive(FrameCodec.encode(.hello(hello)), on: caller)
    var busy = MemorySpace(used: 75 << 20, limit: 80 << 20)
    busy.isExact = false
    leader.seat.table.take([
      .memorySpace(MemorySpace(used: 0, limit: 80 << 20)), .memorySpace(busy),
    ])
  }

  private static func set(bytes: Int) -> KeyedCommands {
    let command = KeyedCommand("SET", Seat.key, String(repeating: "x", count: bytes))
    return KeyedCommands([command].compactMap(\.self))
  }

  private mutating func send(_ request: StoreRequest, id: UInt64 = 1, on connection: ConnectionID) {
    let body = Request.Body.redis(ShardID(0), work: request.encoded())
    leader.seat.table.receive(
      FrameCodec.encode(.request(Request(id: id, body: body))), on: connection)
  }

  private mutating func answers(on connection: ConnectionID) throws -> [Reply.Body] {
    try leader.seat.table.messages(on: connection).compactMap {
      if case .reply(let reply) = $0 { reply.body } else { nil }
    }
  }

  private static let later = Reply.Body.redis(StoreResult.commands([.later]).encoded())

  @Test mutating func aTransactionIsSentAgainWithoutUsingUpItsTime() throws {
    let released = leader.seat.client
    _ = try answers(on: released)
    for connection in [caller, released] {
      send(.multiExec(Transaction(commands: Self.set(bytes: 1))), on: connection)
    }
    try leader.pass(milliseconds: 800)
    #expect(try answers(on: caller) == [Self.later])
    #expect(try answers(on: released) == [.refused(.notReady)])
  }

  @Test mutating func onlyNewClientsAreToldThatTheyWaitToBeRead() throws {
    let body = Request.Body.redis(ShardID(0), work: [UInt8](repeating: 1, count: 1_000_000))
    let beginning = Array(FrameCodec.encode(.request(Request(id: 1, body: body))).dropLast())
    var released: [ConnectionID] = []
    for number in 10..<16 as Range<UInt64> { released.append(try leader.seat.table.client(number)) }
    _ = try answers(on: caller)
    for connection in released + [caller] {
      leader.seat.table.sendAndStop([.link(.received(connection, beginning))])
    }
    leader.seat.table.pass(milliseconds: 260)
    #expect(try leader.seat.table.messages(on: caller).contains(.queued))
    for connection in released { #expect(try leader.seat.table.messages(on: connection) == []) }
  }

  @Test mutating func furtherWritesWaitAtTheirSender() throws {
    for id in 1...5 as ClosedRange<UInt64> {
      send(.commands(Self.set(bytes: 1_000_000)), id: id, on: caller)
    }
    send(.commands(Self.set(bytes: 1)), id: 6, on: caller)
    #expect(try answers(on: caller) == [Self.later, Self.later, Self.later])
    #expect(leader.seat.table.node.waiters.blocked.count == 3)
  }
}
