import KVBalancing
import KVBasics
import KVHTTP
import KVHTTPProxy
import KVProxy
import Testing

struct HashKeyTests {
  /// The servers 1, 2 and 3 have weights 1, 3 and 2, and two users ask in turn.
  @Test(arguments: [
    (Balance.roundRobin, "122233"), (.weighted, "232123"), (.leastConnections, "231232"),
    (.responseTime, "231231"), (.random, "212321"), (.hash(.header("x-user")), "323232"),
    (.consistentHash(.header("x-user")), "222222"),
  ])
  func eachBalanceChoosesInItsOwnWay(balance: Balance, expected: String) {
    var stage = HTTPStage { settings in
      settings.pools[0].balance = balance
      settings.pools[0].backends = [(1, 1), (2, 3), (3, 2)].map { Backend("b\($0):1", weight: $1) }
    }
    for number in 0..<6 {
      let user = number % 2 == 0 ? "user123" : "user456"
      _ = stage.ask("GET / HTTP/1.1\r\nHost: a\r\nX-User: \(user)\r\n\r\n")
    }
    let chosen = stage.opened.map { $0.address.text.dropFirst().prefix(1) }.joined()
    #expect(chosen == expected)
  }

  private func text(
    _ key: HashKey, _ fields: KeyValuePairs<String, String> = [:], target: String = "/"
  ) throws -> String {
    let head = HTTPRequestHead(
      method: "GET", target: try HTTPTarget(target), fields: try HTTPFields(fields))
    return String(decoding: key.bytes(of: head, from: "10.0.0.1"), as: UTF8.self)
  }

  @Test func addressHeaderAndTarget() throws {
    #expect(try text(.address) == "10.0.0.1")
    #expect(try text(.header("x-user"), ["X-User": "user123"]) == "user123")
    #expect(try text(.header("x-user"), ["X-User": "a", "X-USER": "b"]) == "a, b")
    #expect(try text(.header("x-user"), ["X-User-ID": "a"]) == "")
    #expect(try text(.target, target: "/a%20b?c=d") == "/a%20b?c=d")
    #expect(try text(.target, target: "http://example.org?c") == "/?c")
  }

  @Test(arguments: [
    ("sid=1", "1"), ("a=2; sid=1", "1"), ("a=2;sid=1;b=3", "1"), ("sid=\"1\"; a=2", "1"),
    ("SID=2; sid=1", "1"), ("xsid=2; sid=1", "1"), ("sid=1; sid=2", "1"), ("sid=a=b", "a=b"),
    ("a=\"sid=2\"; sid = 3; sid=1", "1"), (" sid=1 ; a=2", "1"), ("sid=\"", "\""), ("sid=", ""),
    ("sid", ""), ("", ""), (";;=;", ""), ("a=2", ""),
  ])
  func cookies(line: String, value: String) throws {
    #expect(try text(.cookie("sid"), ["Cookie": line]) == value)
    #expect(try text(.cookie("sid"), ["Cookie": "b=3", "cookie": line]) == value)
  }

  @Test(arguments: [
    ("/?id=1", "1"), ("/?a=2&id=1&id=3", "1"), ("/?xid=2&id&id=a=b", "a=b"), ("/id=1", ""),
    ("/?id=a%20b+%zz", "a%20b+%zz"), ("/?ID=1", "1"), ("/?&&=", ""), ("/?", ""),
  ])
  func arguments(target: String, value: String) throws {
    #expect(try text(.query("id"), target: target) == value)
  }

  @Test func randomQueriesAreReadAsTheTargetsOwnParserReadsThem() throws {
    var random = SeededGenerator(seed: 1)
    let pieces = ["id=", "xid=", "i", "=", "&", "&", "1", "?", ";"]
    for _ in 0..<2_000 {
      let query = (0..<random.next(in: 0...8)).map { _ in pieces[random.next(in: pieces.indices)] }
      let target = "/?" + query.joined()
      #expect(try text(.query("id"), target: target) == HTTPTarget(target).parameter("id") ?? "")
    }
  }

  @Test func policiesWithoutAKeyHaveNone() throws {
    let head = HTTPRequestHead(method: "GET", target: try HTTPTarget("/"))
    #expect(Balance.leastConnections.key(of: head, from: "10.0.0.1").isEmpty)
    #expect(Balance.hash(.address).key(of: head, from: "a") == Array("a".utf8))
    #expect(Balance.consistentHash(.target).key(of: head, from: "a") == Array("/".utf8))
  }
}
