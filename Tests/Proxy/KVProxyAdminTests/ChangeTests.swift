import KVBalancing
import KVProxy
import Testing

@testable import KVProxyAdmin

/// Changes of backends: what they do, and who may make them.
struct ChangeTests {
  private var port = Port()
  private let first = BackendAddress("10.0.0.1:80")
  private let second = BackendAddress("10.0.0.2:80")

  @Test(arguments: ["POST", "PUT"])
  mutating func drainAndEnableTellWhatIsTrueThen(method: String) throws {
    let drained = port.ask("\(method) /backends/10.0.0.1:80/drain")
    #expect(drained.status == 200)
    #expect(drained.text.contains(#""state":"drained","reason":"an operator drained it""#))
    #expect(port.orders == [.report, .change(.enabled(first, false)), .report])
    let event = try #require(port.events.last)
    #expect(event.level == .info)
    #expect(
      event.message
        == "admin client 127.0.0.1:5000 drains 10.0.0.1:80, which was up in pool web with weight 2")
    let enabled = port.ask("\(method) /backends/10.0.0.1:80/enable")
    #expect(enabled.text.contains(#""state":"up","reason":null"#))
    #expect(port.events.count == 2)
  }

  /// The same server may stand in several pools.
  @Test mutating func weightsCountInAllPools() {
    let answer = port.ask("PUT /backends/10.0.0.2:80/weight?pretty", body: "7\n")
    #expect(answer.status == 200 && port.orders.contains(.change(.weight(second, 7))))
    #expect(answer.text.ranges(of: "\"weight\": 7").count == 2)
    let none = port.ask("PUT /backends/10.0.0.2:80/weight", body: "0")
    #expect(none.text.contains(#""state":"drained","reason":"its weight is 0""#))
  }

  @Test(arguments: ["", "-1", "65536", "1.5", "many", "{\"weight\":1}"])
  mutating func otherWeightsAreRefused(body: String) {
    let answer = port.ask("PUT /backends/10.0.0.1:80/weight", body: body)
    #expect(answer.status == 400 && answer.text.contains("badWeight"))
    #expect(port.orders.isEmpty && port.events.isEmpty)
  }

  @Test mutating func addressesAreFoundInAnySpelling() {
    for path in ["[::1]:80", "%5B0:0:0:0:0:0:0:1%5D%3A80"] {
      #expect(port.ask("POST /backends/\(path)/drain").status == 200, "\(path)")
    }
  }

  @Test mutating func unknownBackendsAreToldApart() {
    for line in ["POST /backends/10.0.0.9:80/drain", "GET /backends/10.0.0.9:80"] {
      let answer = port.ask(line)
      #expect(answer.status == 404)
      #expect(
        answer.text.contains(
          "unknown backend; the backends are 10.0.0.1:80, 10.0.0.2:80, "
            + "[::1]:80"))
    }
    #expect(port.orders == [.report, .report] && port.events.isEmpty)
    port.pools = [:]
    #expect(port.ask("GET /backends/10.0.0.1:80").text.contains("the proxy has no backends"))
  }

  @Test mutating func withoutATokenOnlyThisMachineChangesAnything() {
    for from in ["10.0.0.7:5000", "[2001:db8::1]:5000", "::ffff:10.0.0.7"] {
      let answer = port.ask("POST /backends/10.0.0.1:80/drain", from: from)
      #expect(answer.status == 403 && answer.text.contains("tokenNeeded"), "\(from)")
      #expect(port.ask("GET /status", from: from).text.contains(#""control":"none""#))
    }
    #expect(!port.orders.contains(.change(.enabled(first, false))))
    #expect(port.ask("POST /backends/10.0.0.1:80/drain", from: "[::1]:5000").status == 200)
  }

  /// Not even who has the token changes what the servers decide among themselves.
  @Test mutating func whatIsDecidedElsewhereIsNotChangedHere() {
    port = Port {
      $0.token = Array("s3cret".utf8)
      $0.steersBackends = false
    }
    let answer = port.ask("POST /backends/10.0.0.1:80/drain", "Authorization: Bearer s3cret")
    #expect(answer.status == 409 && answer.text.contains("change it there"))
    #expect(port.orders.isEmpty && port.events.isEmpty)
    #expect(port.ask("GET /status").text.contains(#""control":"fixed""#))
  }

  @Test mutating func theTokenIsAskedForWhereThereIsOne() {
    port = Port { $0.token = Array("s3cret".utf8) }
    let drain = "POST /backends/10.0.0.1:80/drain"
    for field in [
      "X: none", "Authorization: Bearer s3cre", "Authorization: Bearer s3crets",
      "Authorization: Basic s3cret", "Authorization: s3cret", "Authorization: Bearer ",
    ] {
      let answer = port.ask(drain, field)
      #expect(answer.status == 401, "\(field)")
      #expect(answer["WWW-Authenticate"]?.hasPrefix("Bearer ") == true)
    }
    #expect(port.orders.isEmpty && port.events.map(\.level) == [.warning])
    #expect(port.ask("GET /status", from: "10.0.0.7:1").text.contains(#""control":"token""#))
    #expect(
      port.ask(drain, "Authorization: Bearer s3cret", from: "10.0.0.7:5000").status == 200)

    var settings = ProxyAdminSettings()
    settings.token = Array("other".utf8)
    port.admin.change(settings)
    #expect(port.ask(drain, "Authorization: Bearer s3cret").status == 401)
    #expect(port.ask(drain, "Authorization: Bearer other").status == 200)
  }

  /// A page of a foreign site can have the browser of somebody send requests to here.
  @Test mutating func pagesOfForeignSitesChangeNothing() {
    port = Port { $0.hosts = ["Proxy.example."] }
    let drain = "POST /backends/10.0.0.1:80/drain"
    for (host, origin) in [
      ("127.0.0.1:9900", "http://evil.example"), ("127.0.0.1:9900", "null"),
      ("127.0.0.1:9900", "http://127.0.0.1:8080"), ("127.0.0.1:9900", "http://localhost:9900"),
    ] {
      #expect(port.ask(drain, "Host: \(host)", "Origin: \(origin)").status == 403, "\(origin)")
    }
    let foreign = port.ask(drain, "Host: evil.example:9900")
    #expect(foreign.status == 421 && foreign.text.contains("--admin-hosts"))
    #expect(port.orders.isEmpty)
    // Load balancers call proxies by names of their own.
    #expect(port.ask("GET /livez", "Host: evil.example:9900").status == 200)
    let own = port.ask(
      drain, "Host: proxy.example:9900", "Origin: http://proxy.example:9900")
    #expect(own.status == 200)
  }

  /// A change begins when it is known that there is such a backend.
  @Test mutating func aClientThatLeavesBeforeThatChangesNothing() {
    port.hangs = true
    let connection = port.send("POST /backends/10.0.0.1:80/drain")
    port.turn([.closed(connection, reason: "reset")])
    port.admin.informed([port.report])
    port.turn()
    #expect(port.orders == [.report] && port.events.isEmpty)
  }
}
