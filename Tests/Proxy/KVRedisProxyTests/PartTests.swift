import KVBalancing
import KVBasics
import Testing

@testable import KVCommandList
@testable import KVRESP
@testable import KVRedisCommands
@testable import KVRedisProxy
@testable import KVRedisSessions

/// The parts of the proxy alone.
struct PartTests {
  private let node = BackendAddress("10.0.0.9:6379")

  @Test func readsNodes() throws {
    let text = """
      07c3 127.0.0.1:30004@31004,host4 slave e7d1 0 1426238317239 4 connected
      67ed 127.0.0.1:30002@31002,,shard-id=69bc master,fail? - 0 14262 2 connected 5461-10922
      292f :30003@31003 myself,master - 0 0 3 connected 10923-16382 16383 [93-<-07c3] [77->-67ed]
      824f ::1:30006@31006 slave,fail 292f 0 1 3 disconnected
      e7d1 127.0.0.1:0@0 master,noaddr - 0 0 1 disconnected 0-5460
      nonsense
      """
    let view = try #require(ClusterNodes(text, asked: node))
    #expect(
      view.nodes.map(\.address.text)
        == ["127.0.0.1:30004", "127.0.0.1:30002", "10.0.0.9:30003", "[::1]:30006"])
    #expect(view.nodes.map(\.isMaster) == [false, true, true, false])
    #expect(view.nodes.map(\.hasFailed) == [false, false, false, true])
    #expect(view.nodes[2].slots == [10_923...16_382, 16_383...16_383])
    #expect(ClusterNodes("", asked: node) == nil)
  }

  @Test(
    arguments: [
      // Their own addresses, then names, then unknown ones.
      (["10.1.0.1", "10.1.0.2"], ["10.1.0.1:7000", "10.1.0.2:7001", "10.1.0.3:7002"]),
      (["one.example", "two.example"], ["one.example:7000", "two.example:7001", "10.1.0.3:7002"]),
      ([nil, nil], ["10.0.0.9:7000", "10.0.0.9:7001", "10.0.0.9:7002"]),
      (["?", "?"], ["10.1.0.1:7000", "10.1.0.2:7001", "10.1.0.3:7002"]),
    ])
  func nodesAreReachedAsTheyWant(hosts: [String?], addresses: [String]) throws {
    let text = """
      aa 10.1.0.1:7000@17000,one.example,shard-id=5 myself,master - 0 0 1 connected 0-8191
      bb 10.1.0.2:7001@17001,two.example master - 0 0 2 connected 8192-16383
      cc 10.1.0.3:7002@17002 slave aa 0 0 1 connected
      """
    let slots = zip(["aa", "bb"], hosts).map { id, host in
      RESPReply.array([
        .integer(0), .integer(1),
        .array([host.map { .bulk($0) } ?? .null, .integer(7_000), .bulk(id), .array([])]),
      ])
    }
    let endpoints = try #require(ClusterEndpoints(.array(slots)))
    let view = try #require(ClusterNodes(text, asked: node, endpoints: endpoints))
    #expect(view.nodes.map(\.address.text) == addresses)
    #expect(ClusterEndpoints(.error("ERR")) == nil)
  }

  @Test func theHigherEpochHasASlot() {
    func view(_ epochs: (UInt64, UInt64)) -> ClusterNodes {
      ClusterNodes(
        nodes: zip(["10.0.0.1:1", "10.0.0.2:1"], [epochs.0, epochs.1]).map { address, epoch in
          .init(
            id: address, address: BackendAddress(address), isMaster: true, hasFailed: false,
            epoch: epoch, slots: epoch == 0 ? [] : [0...16_383])
        })
    }
    for views in [[view((1, 0)), view((0, 5))], [view((0, 5)), view((1, 0))]] {
      var map = SlotMap()
      #expect(map.adopt(views) == [])
      #expect(map.owner(of: 7).flatMap { map.nodes[$0]?.address.text } == "10.0.0.2:1")
    }
  }

  @Test func placesOfNodesAreUsedAgain() {
    var map = SlotMap()
    _ = map.adopt([ClusterNodes(alone: BackendAddress("10.0.0.1:1"))])
    let gone = map.adopt([ClusterNodes(alone: BackendAddress("10.0.0.2:1"))])
    #expect(gone == [0])
    #expect(map.masters == [1])
    #expect(map.place(of: BackendAddress("10.0.0.3:1")) == 0)
  }

  @Test(
    arguments: [
      ("-MOVED 5 a.b:7\r\n", Redirection.moved(slot: 5, BackendAddress("a.b:7"))),
      ("-MOVED 5 ::1:7\r\n", .moved(slot: 5, BackendAddress("[::1]:7"))),
      ("-ASK 5 :7\r\n", .ask(BackendAddress("10.0.0.9:7"))),
      ("-MOVED 5 ?:7\r\n", .moved(slot: 5, BackendAddress("10.0.0.9:7"))),
      ("-TRYAGAIN x\r\n", .later(.tryagain)),
      ("-MOVED 16384 a:7\r\n", nil), ("-MOVED 5 a:0\r\n", nil), ("-MOVED\r\n", nil),
      ("-MOVEDX 5 a:7\r\n", nil), ("-ERR x\r\n", nil),
    ])
  func readsRedirections(text: String, expected: Redirection?) {
    #expect(Redirection(Array(text.utf8), from: node) == expected)
  }

  @Test(
    arguments: [
      ("GET a", [1]), ("MSET a 1 b 2", [1, 3]), ("BLPOP a b 0", [1, 2]),
      ("EVAL x 2 a b c", [3, 4]),
      ("EVAL x 0 a", []), ("EVAL x 5 a", []), ("EVAL x -1 a", []), ("EVAL x y a", []),
      ("XREAD COUNT 2 STREAMS a b 0 0", [4, 5]), ("XREAD streams a 0", [2]), ("XREAD a b c", []),
      ("ZUNIONSTORE d 2 a b WEIGHTS 1 2", [1, 3, 4]), ("BITOP AND d a b", [2, 3, 4]),
      ("GEORADIUS a 1 2 3 km STORE d", [1, 7]), ("SORT a LIMIT 0 1 store d", [1, 6]),
      ("LCS a b LEN", [1, 2]), ("OBJECT ENCODING a", [2]), ("PFMERGE d a b", [1, 2, 3]),
      ("XGROUP CREATE a g 0", [2]), ("PUBLISH c v", []), ("SPUBLISH c v", [1]),
      ("MIGRATE h 1 k 0 5 KEYS x y", [3, 7, 8]),
    ])
  func findsKeys(request: String, expected: [Int]) throws {
    let request = RESPRequest(request.split(separator: " ").map { Array($0.utf8) })
    let table = ProxyCommandTable.standard
    let command = table.command(try #require(table.find(request)))
    #expect(command.keyPlaces(in: request) == expected)
  }

  @Test func takesCommandsFromServers() throws {
    func map(_ pairs: [(String, RESPReply)]) -> RESPReply {
      .array(pairs.flatMap { [.bulk($0.0), $0.1] })
    }
    let rule = map([
      ("flags", .array([])),
      ("begin_search", map([("type", .bulk("index")), ("spec", map([("index", .integer(2))]))])),
      (
        "find_keys",
        map([
          ("type", .bulk("range")),
          (
            "spec",
            map([("lastkey", .integer(-1)), ("keystep", .integer(1)), ("limit", .integer(0))])
          ),
        ])
      ),
    ])
    let reply = RESPReply.array([
      .array([
        .bulk("ft.find"), .integer(-3), .array([.simple("readonly")]), .integer(2), .integer(-1),
        .integer(1), .array([]), .array([.bulk("response_policy:agg_sum")]), .array([rule]),
        .array([]),
      ]),
      // As before Redis 7.0.
      .array([.bulk("eval"), .integer(-3), .array([]), .integer(0), .integer(0), .integer(0)]),
    ])
    let table = try #require(ProxyCommandTable(reply))
    let entry = try #require(table.find(RESPRequest([Array("FT.Find".utf8)])))
    let command = table.command(entry)
    #expect(command.keys == [KeyRule(begin: .place(2), extent: .range(last: -1, step: 1))])
    #expect(command.flags == .readOnly && command.tips == [.sum])
    let eval = try #require(table.find(RESPRequest([Array("eval".utf8)])))
    #expect(table.command(eval).keys == [KeyRule(begin: .place(2), extent: .counted(step: 1))])
    #expect(table.find(RESPRequest([Array("get".utf8)])) == nil)
    #expect(ProxyCommandTable(.error("ERR")) == nil)
  }

  /// Nodes of shardkv describe their commands to a proxy as the table does, also with keys whose
  /// positions depend on other arguments.
  @Test func nodesDescribeCommandsAsTheTable() throws {
    func read(_ rows: [CommandDescription]) throws -> [ProxyCommand]? {
      var parser = ReplyParser()
      parser.append(
        ReplyStyle(version: .two, isMuted: false).bytes(.array(rows.map(\.infoReply))))
      return ProxyCommandTable(try #require(try parser.next()))?.commands
    }
    let standard = ProxyCommandTable.standard.commands
    let served = CommandTable.standard.all.count
    #expect(try read(CommandTable.standard.commands) == Array(standard[..<served]))
    // Redis does not tell all keys of SORT.
    for command in standard[served...] where command.name != "sort" {
      var entry = CommandEntry(["\(command.name) \(command.arity) generic 1.0.0", "-"])
      entry.flags = command.flags
      entry.keys = command.keys.map { KeySpec(access: .readsOnly, use: [], rule: $0) }
      entry.tips = command.tips
      let row = CommandDescription(entry, subcommands: [])
      #expect(try read([row]) == [command])
    }
  }

  /// Answers that come in any order leave in that of the requests.
  @Test(arguments: 1...20)
  func answersKeepTheirOrder(seed: Int) {
    var random = SeededGenerator(seed: UInt64(seed))
    var line = AnswerLine()
    var waiting: [UInt32] = []
    var expected: [UInt8] = []
    for number in 0..<2_000 {
      if waiting.count < 50, random.chance(0.55) {
        waiting.append(line.open())
        expected += Self.answer(waiting[waiting.count - 1])
      } else if !waiting.isEmpty {
        let request = waiting.remove(at: random.next(in: 0..<waiting.count))
        line.answer(request, Self.answer(request), 0..<Int(request % 700))
      }
      #expect(line.count >= waiting.count, "step \(number)")
    }
    for request in waiting { line.answer(request, Self.answer(request), 0..<Int(request % 700)) }
    #expect(line.output == expected)
    #expect(line.parkedBytes == 0 && line.isEmpty)
  }

  private static func answer(_ request: UInt32) -> [UInt8] {
    [UInt8](repeating: UInt8(truncatingIfNeeded: request), count: Int(request % 700))
  }

  @Test(
    arguments: [
      (Joint.Rule.union, ["*2;$1;a;$1;b;", "*2;$1;b;$1;c;"], "*3;$1;a;$1;b;$1;c;"),
      (.minima, ["*2;:1;:3;", "*2;:2;:0;"], "*2;:1;:0;"),
      (
        .subscribers, ["*4;$1;a;:1;$13;__keyevent@0_;:2;", "*4;$1;a;:1;$13;__keyevent@0_;:2;"],
        "*4;$1;a;:2;$13;__keyevent@0_;:2;"
      ),
      (.oneSucceeds, ["-NOTBUSY x;", "-UNKILLABLE x;"], "-UNKILLABLE x;"),
      (.running, ["*2;$1;r;*-1;", "*2;$1;r;*1;:1;"], "*2;$1;r;*1;:1;"),
      (.running, ["%1;$1;r;_;", "%1;$1;r;_;"], "%1;$1;r;_;"),
    ])
  func answersOfNodesBecomeOne(rule: Joint.Rule, replies: [String], answer: String) {
    let joint = Joint(rule, parts: replies.count, bytesMax: 1_000)
    var result: [UInt8]?
    for (part, reply) in replies.enumerated() {
      let bytes = Array(reply.replacing(";", with: "\r\n").utf8)
      result = joint.take(part, bytes, bytes.indices)
    }
    #expect(
      result.map { String(decoding: $0, as: UTF8.self) } == answer.replacing(";", with: "\r\n"))
  }

  @Test func aCursorOfAnotherNodeBeginsAnew() throws {
    let position = ScanPosition(0, nodes: ["x", "y", "z"])
    let reply = try #require(position.translate(Array("*2\r\n$2\r\n17\r\n*0\r\n".utf8)))
    let cursor = try #require(
      UInt64(String(decoding: reply.split(separator: 0x0A)[2].dropLast(), as: UTF8.self)))
    #expect(ScanPosition(cursor, nodes: ["x", "y", "z"]).cursor == 17)
    #expect(ScanPosition(cursor, nodes: ["new", "y", "z"]).cursor == 0)
    #expect(ScanPosition(17, nodes: ["x"]).cursor == 17)
    #expect(ScanPosition(.max, nodes: ["x", "y", "z"]).number < 3)
    #expect(position.translate(Array("*2\r\n$1\r\nx\r\n*0\r\n".utf8)) == nil)
  }
}
