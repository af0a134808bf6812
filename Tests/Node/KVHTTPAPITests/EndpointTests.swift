import KVAdmin
import KVBasics
import KVClerk
import KVHTTP
import KVLinks
import KVPorts
import KVRaftMessages
import KVShardMap
import KVWire
import Raft
import Testing

@testable import KVHTTPAPI

/// What each path answers.
struct EndpointTests {
  @Test func aNodeThatTurnsIsAlive() {
    var port = Port()
    port.replica.leader = nil
    port.replica.isDraining = true
    let answer = port.ask("GET /livez")
    #expect(answer.status == 200 && answer.text == "ok\n")
    #expect(answer["Cache-Control"] == "no-store")
    #expect(answer["Date"] == "Sun, 06 Nov 1994 08:49:37 GMT")
  }

  @Test func aNodeIsReadyOrSaysWhyNot() {
    var port = Port()
    #expect(port.ask("GET /readyz").text == "ok\n")
    let verbose = port.ask("GET /readyz?verbose")
    #expect(verbose.status == 200 && verbose.text.hasPrefix("[+]running ok\n[+]trust ok\n"))

    port.replica.isDraining = true
    port.replica.leader = nil
    port.status.doubt = .tornTail
    port.status.commitIndex = LogIndex(20_000)
    let answer = port.ask("GET /readyz")
    #expect(answer.status == 503)
    let words = ["draining", "doubt", "no known leader", "far behind"]
    let lines = answer.text.split(separator: "\n")
    #expect(lines.count == words.count)
    for (line, word) in zip(lines, words) { #expect(line.contains(word)) }
    #expect(
      port.ask("GET /readyz?verbose").text.contains("[-]leader: its group has no known leader\n"))
  }

  /// It still serves reads, and takes deletes unless the disk has no room for them either.
  @Test(arguments: [ReplicaState.Room.noGrowth, .noWrites])
  func aNodeWithoutRoomIsReady(room: ReplicaState.Room) {
    var port = Port()
    port.replica.room = room
    port.status.disk = NodeStatus.Disk(free: 0, total: 9, room: .out)
    port.status.memory = NodeStatus.Memory(used: 9, limit: 9, room: .out)
    let answer = port.ask("GET /readyz")
    #expect(answer.status == 200 && answer.text == "ok\n")
  }

  /// Whether writes are taken only the leader knows.
  @Test func healthTellsOfRefusedWrites() throws {
    var port = Port()
    func begin(_ port: inout Port) -> ConnectionID {
      let connection = port.connect()
      port.send("GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n", on: connection)
      return connection
    }
    let first = begin(&port)
    port.front.confirmed(port.reads[0], .noGrowth, leader: nil, port.status, &port.clerk)
    port.turn()
    let answer = try #require(port.responses(on: first).first)
    #expect(
      answer.status == 503 && answer.text.contains("writes that make the data grow are refused"))

    for (room, status) in [(NodeStatus.Room.enough, 200), (.low, 503), (.out, 503)] {
      let connection = begin(&port)
      port.front.confirmed(
        port.reads[port.reads.count - 1], .enough, leader: "a:1", port.status, &port.clerk)
      #expect(port.operations == [.status(address: "a:1")])
      var leader = Port.healthyStatus
      leader.groupRoom = room
      port.finish(.reply(.status(leader)))
      #expect(port.responses(on: connection).first?.status == status)
    }
  }

  @Test func theLeadersOfAllGroupsOfAMachineMustAcceptWrites() {
    var (follower, leader) = (Port.healthyStatus, Port.healthyStatus)
    let other = ReplicaAddress(id: ReplicaID(rawValue: 99), peer: "b:2")
    (follower.role, follower.leader, follower.replicas) = (.follower, other.id, [other])
    leader.notices = [NodeStatus.Notice("writes", "")]
    var check = WriteCheck(problem: nil, leader: nil, siblings: ["a:2"])
    for (address, status) in [("a:2", follower), ("b:2", leader)] {
      #expect(check.operation == .status(address: address))
      check.hear(.reply(.status(status)))
    }
    #expect(check.operation == nil && check.problem?.hasSuffix(WriteCheck.busy) == true)
    check = WriteCheck(problem: nil, leader: nil, siblings: ["a:2"])
    check.hear(.reply(.status(follower)))
    check.hear(.failed(ClerkError(code: .unavailable, message: "no reply")))
    #expect(check.problem?.hasSuffix("its leader does not answer") == true)
  }

  @Test func healthIsALinearizableRead() throws {
    var port = Port()
    let connection = port.connect()
    port.send("GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n", on: connection)
    #expect(port.front.isBusy && port.responses(on: connection).isEmpty)
    port.front.confirmed(port.reads[0], .enough, leader: nil, port.status, &port.clerk)
    port.turn()
    let answer = try #require(port.responses(on: connection).first)
    #expect(answer.status == 200 && answer.text == #"{"health":"true","reason":""}"#)

    port.send("GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n", on: connection)
    port.front.refused(port.reads[1], .refused(.noLeader))
    port.turn()
    let refused = try #require(port.responses(on: connection).first)
    #expect(refused.status == 503 && refused.text.hasPrefix(#"{"health":"false","reason":"no "#))
  }

  @Test(arguments: [("", "log in to see"), ("Authorization: Bearer a\r\n", "no leader")])
  func healthNeedsALoginOnlyForItsReason(field: String, reason: String) throws {
    var port = Port { $0.accounts.password = Array("a".utf8) }
    let connection = port.connect()
    port.send("GET /health HTTP/1.1\r\nHost: localhost\r\n\(field)\r\n", on: connection)
    port.front.refused(try #require(port.reads.first), .refused(.noLeader))
    port.turn()
    let answer = try #require(port.responses(on: connection).first)
    #expect(answer.status == 503 && answer.text.contains(reason))
  }

  @Test func healthIsBadWhenNobodyAnswersTheRead() throws {
    var port = Port()
    let connection = port.connect()
    port.send("GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n", on: connection)
    port.pass(milliseconds: 4_900)
    #expect(port.responses(on: connection).isEmpty)
    port.pass(milliseconds: 600)
    #expect(port.responses(on: connection).first?.status == 503)
    // What comes too late belongs to no other request.
    port.send("GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n", on: connection)
    port.front.confirmed(port.reads[0], .enough, leader: nil, port.status, &port.clerk)
    port.turn()
    #expect(port.responses(on: connection).isEmpty)
  }

  @Test func statusIsThatOfTheCommandLine() {
    var port = Port()
    let answer = port.ask("GET /status")
    #expect(answer["Content-Type"] == "application/json")
    #expect(answer.text.hasPrefix(#"{"address":"a:7111","id":"0000000000000001","answers":true,"#))
    #expect(answer.text.contains(#""lag":1,"#) && answer.text.contains(#""counters":{"syncs":4}"#))
    #expect(port.ask("GET /status?pretty").text.hasPrefix("{\n  \"address\": \"a:7111\",\n"))
  }

  @Test func configurationIsServedAsGiven() {
    var port = Port()
    #expect(port.ask("GET /config").text == #"{"settings":[]}"#)
    #expect(port.ask("GET /config?pretty").text == "{\n  \"settings\": []\n}\n")
  }

  @Test func textsStayAsTheyAreWhenIndented() {
    let document = #"{"a":"{\"b: \\","c":[1,{},[]],"d":null}"#
    let lines = #"""
      {
        "a": "{\"b: \\",
        "c": [
          1,
          {},
          []
        ],
        "d": null
      }

      """#
    #expect(String(decoding: indented(Array(document.utf8)), as: UTF8.self) == lines)
  }

  @Test func metricsComeInTheFormatThatIsAccepted() {
    var port = Port()
    let plain = port.ask("GET /metrics")
    #expect(plain.text == "prometheus")
    #expect(plain["Content-Type"] == "text/plain; version=0.0.4; charset=utf-8")
    let open = port.ask(
      "GET /metrics",
      "Accept: application/openmetrics-text;version=1.0.0;q=0.5,text/plain;version=0.0.4;q=0.3")
    #expect(open.text == "openMetrics")
    #expect(open["Content-Type"]?.hasPrefix("application/openmetrics-text; version=1.0.0") == true)
  }

  @Test func theDashboardLoadsNothingFromElsewhere() {
    var port = Port()
    let answer = port.ask("GET /")
    #expect(answer.text == "<p>" && answer["Content-Type"] == "text/html; charset=utf-8")
    #expect(answer["Content-Security-Policy"]?.hasPrefix("default-src 'self'") == true)
  }

  @Test(arguments: ["/livez", "/readyz", "/status", "/config", "/metrics", "/"])
  func headIsWhereGetIs(path: String) {
    var port = Port()
    let get = port.ask("GET \(path)")
    let head = port.ask("HEAD \(path)")
    #expect(head.status == get.status && head.body.isEmpty && !get.body.isEmpty)
    #expect(head["Content-Length"] == "\(get.body.count)")
  }

  @Test func otherMethodsAndPathsAreRefused() {
    var port = Port()
    let post = port.ask("POST /status", body: "x")
    #expect(post.status == 405 && post.code == "methodNotAllowed" && post["Allow"] == "GET, HEAD")
    let patch = port.ask("PATCH /v1/kv/a")
    #expect(patch.status == 405 && patch["Allow"] == "GET, HEAD, PUT, DELETE")
    #expect(port.ask("GET /nothing").code == "noPath")
    #expect(port.ask("GET /x/../livez").status == 200)
  }
}
