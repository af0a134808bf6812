import KVBasics
import KVKeyspace
import KVLinks
import KVNode
import KVRaftMessages
import KVRedisCommands
import KVServices
import KVSessions
import KVShardCommands
import KVShardMap
import KVShardService
import KVStoreRequests
import KVWire
import Raft
import ShardKV
import Testing

@testable import KVNodeFixtures

/// Features that wait until all nodes are upgraded.
struct LevelTests {
  /// What the node says of itself.
  private func status(_ seat: inout Seat) throws -> NodeStatus {
    guard case .status(let status) = try seat.table.ask(.status, on: seat.client) else {
      throw Unexpected()
    }
    return status
  }
  private struct Unexpected: Error {}

  /// Everything that the leader has is acknowledged, some ticks long.
  private func settle(_ seat: inout Seat, term: UInt64) throws {
    for _ in 0..<20 {
      seat.table.pass(milliseconds: 10)
      try seat.acknowledge(try status(&seat).lastIndex.rawValue, term: term)
    }
  }

  private func raise(_ seat: inout Seat) throws -> Reply.Body? {
    try seat.table.ask(.membership(.raise(to: .one)), on: seat.client)
  }

  @Test func newGroupUsesWhatItsMembersKnow() throws {
    for level: FeatureLevel in [.zero, .one] {
      var settings = NodeSettings()
      settings.level = level
      var node = try LoneNode<ShardGroupService>(group: 4, settings: settings)
      node.pass(milliseconds: 2_000)
      let client = try node.client(1)
      guard case .status(let status)? = try node.ask(.status, on: client) else {
        throw Unexpected()
      }
      #expect(status.level == level)
      #expect(status.knownLevel == level)
    }
  }

  @Test func upgradeIsConfirmedOnceAllMembersKnowTheLevel() throws {
    var seat = try Seat(level: .zero)
    let term = try seat.lead()
    try settle(&seat, term: term)
    guard case .refused(.invalid(let reason)) = try raise(&seat) else {
      Issue.record("raised above what the others know")
      return
    }
    #expect(reason.text.contains("0000000000000004 at 127.0.0.1:7112 supports only level 0"))
    for other: UInt64 in [4, 5] {
      seat.table.receive(Seat.hello(other, level: .one), on: seat.table.accept(10 + other))
    }
    try settle(&seat, term: term)
    #expect(try status(&seat).level == .zero, "nobody confirmed the upgrade")
    #expect(try raise(&seat) == .done(.zero))
    try settle(&seat, term: term)
    #expect(try status(&seat).level == .one)
    #expect(try status(&seat).isMembershipSettled)
    #expect(try raise(&seat) == .done(.zero), "a repeat changes nothing")
  }

  @Test func olderProgramIsSentAwayAfterThat() throws {
    var seat = try Seat()
    let term = try seat.lead()
    try settle(&seat, term: term)
    #expect(try raise(&seat) == .done(.zero))
    try settle(&seat, term: term)
    let link = seat.table.accept(20)
    seat.table.receive(Seat.hello(4, level: .zero), on: link)
    guard case .dismissal(let reason)? = try seat.table.messages(on: link).first else {
      Issue.record("it was let in")
      return
    }
    #expect(reason.contains("Run the newer program"))
    #expect(seat.table.closed.contains(link))
  }

  @Test func replicaStopsAtAnEntryThatItCannotRead() throws {
    var seat = try Seat()
    try seat.follow()
    let unknown = Entry(
      id: Seat.id(3, 1), kind: .command, stamp: Seat.stamp, payload: [2, 200, 1])
    let next = Seat.entry(4, 1, Seat.put(9, sequence: 2))
    let body = Seat.append([unknown, next], after: Seat.id(2, 1), commit: 4)
    seat.table.take([try seat.mail(4, term: 1, body)])
    guard case .dismissed(let reason)? = seat.table.stop else {
      Issue.record("it went on: \(String(describing: seat.table.stop))")
      return
    }
    #expect(reason.contains("newer program"))
    #expect(seat.table.node.applied == LogIndex(2))
  }

  // Commands that an older program cannot read in the log.

  private static let refusal =
    "this command is not available until the upgrade of the servers with these keys is confirmed, "
    + "because the previous version cannot read it. 'shardkv-cli upgrade' shows what to do. "
    + "Nothing was changed"
  private static let refused = Reason("ERR " + refusal, .upgradeNeeded)

  /// What a Redis client is answered once the log is on the disks of a majority.
  private func answers(
    _ seat: inout Seat, _ lines: String, term: UInt64, to client: ConnectionID
  ) throws -> [String] {
    let text = lines.split(separator: "|").map { $0 + "\r\n" }.joined()
    seat.table.receive(Array(text.utf8), on: client)
    try settle(&seat, term: term)
    return seat.table.text(on: client).split(separator: "\r\n").map(String.init)
  }

  @Test(arguments: [
    "BITOP NOT {a}b a", "BITFIELD a SET u8 0 1", "BITFIELD a GET u8 0", "BITPOS a 1",
    "BITFIELD_RO a GET u8 0",
  ])
  func mixedGroupRefusesWhatOlderReplicasCannotRead(line: String) throws {
    var seat = try Seat(level: .zero)
    let term = try seat.lead()
    try settle(&seat, term: term)
    let client = seat.table.redis(1)
    let last = seat.table.node.raft.lastIndex
    #expect(seat.ask(line, on: client) == "-ERR \(Self.refusal)\r\n")
    #expect(
      seat.ask("MULTI", "SET a 5", line, "EXEC", on: client)
        == "+OK\r\n+QUEUED\r\n+QUEUED\r\n-EXECABORT Transaction discarded because of: "
        + Self.refusal + "\r\n")
    #expect(seat.table.node.raft.lastIndex == last, "it was proposed")
    // Of a pipeline the others are carried out, in one entry.
    #expect(
      try answers(&seat, "SET a 1|\(line)|INCR a", term: term, to: client)
        == ["+OK", "-ERR \(Self.refusal)", ":2"])
    #expect(seat.table.node.raft.lastIndex == last.next)
  }

  @Test func mixedGroupRefusesTheSameOfAnotherNode() throws {
    var seat = try Seat(level: .zero)
    let term = try seat.lead()
    try settle(&seat, term: term)
    let last = seat.table.node.raft.lastIndex
    let command = try Self.command("BITOP NOT {a}b a")
    let works: [StoreRequest] = [
      .commands([try Self.command("SET a 1"), command]),
      .multiExec(Transaction(conditions: [], commands: [command])),
    ]
    for work in works {
      let body = Request.Body.redis(try Self.shard, work: work.encoded())
      #expect(
        try seat.table.ask(body, on: seat.client) == .refused(.invalid(Self.refused)))
    }
    #expect(seat.table.node.raft.lastIndex == last, "it was proposed")
  }

  @Test func mixedGroupStoresNoKeysOfBackups() throws {
    var seat = try Seat(level: .zero)
    let term = try seat.lead()
    try settle(&seat, term: term)
    let last = seat.table.node.raft.lastIndex
    let shard = try Self.shard
    var keys = RestoredKeys.Builder()
    keys.add(key: Seat.key, value: [1], version: 1, deadline: 0)
    let ticket = RestoreTicket(session: SessionID(issued: 1, nonce: 1), changes: 0, keys: 0)
    let entry = keys.entry(ticket, number: 1, first: 1, isReplacing: false)
    let question = KeyspaceQuestion(
      topic: .restoreTicket, shards: shard.index..<shard.index + 1)
    let works: [StoreRequest] = [
      .restore(try RestoredKeys(entry: entry)), .keyspace(question),
    ]
    for work in works {
      let body = Request.Body.redis(shard, work: work.encoded())
      #expect(
        try seat.table.ask(body, on: seat.client) == .refused(.invalid(Self.refused)))
    }
    #expect(seat.table.node.raft.lastIndex == last, "it was proposed")
  }

  @Test func upgradedGroupServesThem() throws {
    var seat = try Seat(level: .zero)
    let term = try seat.lead()
    try settle(&seat, term: term)
    for other: UInt64 in [4, 5] {
      seat.table.receive(Seat.hello(other, level: .one), on: seat.table.accept(10 + other))
    }
    try settle(&seat, term: term)
    #expect(try raise(&seat) == .done(.zero))
    let client = seat.table.redis(1)
    let lines = "SET a a|BITOP NOT {a}b a|BITPOS {a}b 1|BITFIELD a INCRBY u8 0 1|GET a"
    let expected = ["+OK", ":1", ":0", "*1", ":98", "$1", "b"]
    #expect(try answers(&seat, lines, term: term, to: client) == expected)
    #expect(
      try answers(&seat, "MULTI|BITFIELD a GET u8 0|EXEC", term: term, to: client)
        == ["+OK", "+QUEUED", "*1", "*1", ":98"])
  }

  /// The leader of another group, whose program is older, says only that it cannot read the work.
  @Test func whatAnotherGroupCannotReadIsToldAsSuch() throws {
    let controller = "127.0.0.1:7101"
    let leader = LoneNode<ShardGroupService>.address(3).peer
    var settings = NodeSettings()
    settings.controllers = [controller]
    settings.redis.routing = .proxy
    var seat = try Seat(settings: settings)
    try seat.follow()
    let configuration = try Seat.configuration(1)
    let client = seat.table.redis(1)
    #expect(seat.ask("SET a 1", "BITOP NOT {a}b a", "GET a", on: client) == "")
    var works: [[String]] = []
    for (address, group) in [(controller, GroupID.none), (leader, Seat.group)] {
      let link = try #require(seat.table.opened[address])
      seat.table.take([.link(.connected(link))])
      let welcome = Welcome(
        version: 1, cluster: ClusterID(rawValue: 1), group: group,
        identity: GroupIdentity(rawValue: 2), replica: ReplicaID(rawValue: 3))
      seat.table.receive(FrameCodec.encode(.welcome(welcome)), on: link)
      for _ in 0..<3 {
        for case .request(let request) in try seat.table.messages(on: link) {
          let answer: Reply.Body
          if case .query = request.body {
            answer = .configuration(configuration, controllers: [])
          } else {
            guard case .redis(_, let work) = request.body,
              case .commands(let commands) = try StoreRequest(encoded: work)
            else { continue }
            works.append(commands.map { String(decoding: $0.arguments[0], as: UTF8.self) })
            answer =
              works.count == 1
              ? .refused(.invalid("these bytes are no work for a Redis client"))
              : .redis(StoreResult.commands([.reply(.ok), .reply(.bulk("1"))]).encoded())
          }
          seat.table.receive(
            FrameCodec.encode(.reply(Reply(id: request.id, body: answer))), on: link)
        }
      }
    }
    #expect(works == [["SET", "BITOP", "GET"], ["SET", "GET"]])
    #expect(seat.table.text(on: client) == "+OK\r\n-ERR \(Self.refusal)\r\n$1\r\n1\r\n")
  }

  /// Released clients search for the words.
  @Test func unreadableWorkIsRefusedByCodeAndWords() throws {
    var seat = try Seat(level: .newest)
    try settle(&seat, term: try seat.lead())
    let body = Request.Body.redis(try Self.shard, work: [255, 255])
    #expect(
      try seat.table.ask(body, on: seat.client)
        == .refused(
          .invalid(
            Reason("these bytes are not a valid request of a Redis client", .unreadable))))
  }

  /// Were it to go on without the entry, it would have another state than the others.
  @Test(arguments: [FeatureLevel.zero, .one])
  func olderReplicaStopsAtSuchAnEntry(level: FeatureLevel) throws {
    var settings = NodeSettings()
    settings.level = level
    var seat = try Seat(settings: settings)
    try seat.follow()
    let entries = [
      Seat.entry(3, 1, .commands([try Self.command("SET a 2")])),
      Seat.entry(4, 1, .commands([try Self.command("BITFIELD a SET u8 0 1")])),
    ]
    seat.table.take([
      try seat.mail(4, term: 1, Seat.append(entries, after: Seat.id(2, 1), commit: 4))
    ])
    #expect(seat.table.node.applied == LogIndex(level == .zero ? 3 : 4))
    #expect((seat.table.stop != nil) == (level == .zero))
  }

  private static func command(_ line: String) throws -> KeyedCommand {
    try #require(
      KeyedCommand(line.split(separator: " ").map { Array($0.utf8) }))
  }

  private static var shard: ShardID {
    get throws { try #require(ShardLayout(mapping: .slots, shardCount: 4)).shard(of: Seat.key) }
  }
}
