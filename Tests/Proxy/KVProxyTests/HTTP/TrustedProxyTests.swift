import KVAccess
import KVHTTP
import KVLinks
import KVProxy
import Testing

@testable import KVHTTPProxy

/// Clients that a trusted proxy speaks for.
struct TrustedProxyTests {
  private func stage(_ change: (inout HTTPProxySettings) -> Void = { _ in }) throws -> HTTPStage {
    let trusted = try ["192.0.2.0/24", "10.0.0.0/8"].map { try #require(AddressRange($0)) }
    return HTTPStage("10.0.0.1:80", "10.0.0.2:80", "10.0.0.3:80") { settings in
      settings.forwarding.trustedProxies = trusted
      change(&settings)
    }
  }

  private func get(for client: String) -> String {
    "GET / HTTP/1.1\r\nHost: a\r\nX-Forwarded-For: \(client)\r\n\r\n"
  }

  @Test(arguments: [
    ("X-Forwarded-For: 203.0.113.1", "203.0.113.1"),
    ("X-Forwarded-For: 1.1.1.1, 203.0.113.1, 10.0.0.7", "203.0.113.1"),
    ("X-Forwarded-For: 1.1.1.1\r\nX-Forwarded-For: 203.0.113.1:5000", "203.0.113.1"),
    ("X-Forwarded-For: 10.0.0.8, 10.0.0.7", "10.0.0.8"),
    ("X-Forwarded-For: [2001:DB8::1]:80", "2001:db8::1"),
    ("X-Forwarded-For: 2001:db8:0::1", "2001:db8::1"),
    ("X-Forwarded-For: 1.1.1.1, unknown, 10.0.0.7", "10.0.0.7"),
    ("X-Forwarded-For: unknown", nil), ("X-Forwarded-For:", nil), ("X: 1.1.1.1", nil),
    (
      "Forwarded: for=1.1.1.1, proto=https; For=\"[2001:db8::1]:4711\", for=10.0.0.7", "2001:db8::1"
    ),
    ("Forwarded: proto=https", nil),
  ])
  func theLastOneThatIsNotTrustedIsTheClient(_ field: String, _ client: String?) throws {
    var parser = HTTPRequestParser()
    parser.append(Array("GET / HTTP/1.1\r\nHost: a\r\n\(field)\r\n\r\n".utf8))
    guard case .head(let head)? = try parser.next() else {
      Issue.record("there is no head")
      return
    }
    let trusted = try #require(AddressRange("10.0.0.0/8"))
    #expect(head.fields.client(behind: [trusted]) == client)
  }

  @Test func theyAreHashedByTheirOwnAddresses() throws {
    var stage = try stage { $0.pools[0].balance = .hash(.address) }
    for number in 0..<30 { _ = stage.ask(get(for: "203.0.113.\(number)")) }
    #expect(Set(stage.opened.map(\.address)).count == 3)
    let before = stage.opened.count
    for _ in 0..<10 { _ = stage.ask(get(for: "203.0.113.7")) }
    #expect(Set(stage.opened[before...].map(\.address)).count == 1)
  }

  @Test func theLogNamesThemAndTheProxy() throws {
    var stage = try stage()
    _ = stage.ask(get(for: "203.0.113.7"))
    stage.send(HTTPStage.ok, on: stage.accept().id)
    #expect(stage.records.map(\.client) == ["203.0.113.7"])
    #expect(stage.records.map(\.proxy) == ["192.0.2.1:5000"])
  }

  @Test func limitsAreForThemAndNotForTheProxy() throws {
    var stage = try stage { $0.limits.connectionsPerAddressMax = 2 }
    let clients = (0..<4).map { _ in stage.connect() }
    for client in clients[..<2] { stage.send(get(for: "203.0.113.7"), on: client) }
    let last = stage.accept().id
    stage.send(get(for: "203.0.113.7"), on: clients[2])
    #expect(stage.text(on: clients[2]).hasPrefix("HTTP/1.1 503 "))
    stage.send(get(for: "203.0.113.8"), on: clients[3])
    #expect(stage.text(on: clients[3]).isEmpty)
    // A request that is over makes room.
    stage.send(HTTPStage.ok, on: last)
    stage.send(get(for: "203.0.113.7"), on: stage.connect())
    #expect(stage.opened.count == 4)
  }
}
