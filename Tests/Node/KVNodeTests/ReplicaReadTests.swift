import KVBasics
import KVJournal
import KVNode
import KVRaftMessages
import KVServices
import KVShardMap
import KVShardService
import KVWire
import Raft
import ShardKV
import Testing

@testable import KVNodeFixtures

/// What a replica that does not lead answers to clients that let it, and when it does not.
struct ReplicaReadTests {
  private static let moved = "-MOVED 15495 127.0.0.1:7312\r\n"
  private static let loading = "-LOADING Redis is loading the dataset in memory\r\n"

  /// A leader that has committed nothing in its own term may not know of all that was acknowledged.
  private static func followUnknowing(_ seat: inout Seat) throws {
    let entries = [
      Seat.entry(1, 1, try Seat.adopt(1)), Seat.entry(2, 1, Seat.put(1, sequence: 1)),
    ]
    seat.table.take([try seat.mail(4, term: 2, Seat.append(entries, commit: 2))])
  }

  private static func learn(_ seat: inout Seat) throws {
    let entry = Seat.entry(3, 2, Seat.put(2, sequence: 2))
    seat.table.take([
      try seat.mail(4, term: 2, Seat.append([entry], after: Seat.id(2, 1), commit: 3))
    ])
  }

  @Test func clientsAreSentOnUntilItKnowsWhatIsCommitted() throws {
    var seat = try Seat()
    try Self.followUnknowing(&seat)
    let client = seat.table.redis(1)
    #expect(seat.ask("READONLY", "GET a", on: client) == "+OK\r\n" + Self.moved)
    #expect(
      seat.ask("MULTI", "GET a", "EXEC", on: client) == "+OK\r\n+QUEUED\r\n" + Self.moved)
    #expect(seat.ask("DBSIZE", on: client) == Self.loading)
    let before = seat.ask("INFO persistence", on: client)
    #expect(before.contains("\r\nloading:1\r\n"))
    try Self.learn(&seat)
    #expect(seat.ask("GET a", "DBSIZE", on: client) == "$1\r\n\u{2}\r\n:1\r\n")
    let after = seat.ask("INFO persistence", on: client)
    #expect(after.contains("\r\nloading:0\r\n"))
  }

  /// It was just started, and has not even heard who has which keys.
  @Test func requestsWaitForTheFirstNewsAndNotForEver() throws {
    var seat = try Seat()
    let (early, late) = (seat.table.redis(1), seat.table.redis(2))
    #expect(seat.ask("READONLY", "GET a", on: early) == "+OK\r\n")
    seat.table.pass(milliseconds: 1_000)
    #expect(seat.ask("READONLY", "GET a", on: late) == "+OK\r\n")
    seat.table.pass(milliseconds: 1_100)
    #expect(seat.table.text(on: early) == Self.loading)
    try Self.followUnknowing(&seat)
    try Self.learn(&seat)
    seat.table.pass(milliseconds: 20)
    #expect(seat.table.text(on: late) == "$1\r\n\u{2}\r\n")
  }

  /// A proxy that has no map yet took all keys for deleted.
  @Test func proxyWaitsForItsMapBeforeItCountsKeys() throws {
    var settings = NodeSettings()
    settings.redis.routing = .proxy
    var seat = try Seat(settings: settings)
    let client = seat.table.redis(1)
    for request in ["DBSIZE", "SCAN 0", "KEYS *", "FLUSHALL"] {
      #expect(seat.ask(request, on: client) == "")
      seat.table.pass(milliseconds: 2_100)
      let answer = seat.table.text(on: client)
      #expect(answer == "-CLUSTERDOWN The cluster is down\r\n", "\(request)")
    }
  }

  /// What it has discarded may be acknowledged, and its leader may need it to know of that.
  @Test func replicaInDoubtAnswersNothing() throws {
    var seat = try Seat()
    try seat.follow()
    var folder = seat.table.files
    folder.perform(Journal.orderDiscard(.wrongState))
    var table = try LoneNode<ShardGroupService>(folder)
    let (leader, own) = (ReplicaID(rawValue: 4), ReplicaID(rawValue: 3))
    let link = table.accept(4)
    let hello = ReplicaHello(
      group: Seat.group, identity: GroupIdentity(rawValue: 2), from: leader, to: own,
      incarnation: Incarnation(rawValue: 74), address: LoneNode<ShardGroupService>.address(4).peer)
    table.receive(
      FrameCodec.encode(
        .hello(Hello(versions: 1...1, cluster: ClusterID(rawValue: 1), replica: hello))), on: link)
    let entries = [
      Seat.entry(1, 1, try Seat.adopt(1)), Seat.entry(2, 1, Seat.put(1, sequence: 1)),
    ]
    let message = Message(
      from: leader, to: own, term: Term(1), body: Seat.append(entries, commit: 2))
    table.receive(FrameCodec.encode(.raft(message)), on: link)
    #expect(table.node.raft.isInDoubt && table.node.applied == LogIndex(2))
    let client = table.redis(1)
    table.receive(Array("READONLY\r\nGET a\r\n".utf8), on: client)
    #expect(table.text(on: client) == "+OK\r\n" + Self.moved)
    let native = try table.client(2)
    #expect(try table.ask(.staleGet(key: Seat.key), on: native) == .refused(.notReady))
  }
}
