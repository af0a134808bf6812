import KVAccess
import KVBasics
import KVHTTP
import Testing

@testable import KVHTTPAPI

/// Who is served: pages of foreign sites are not, nor who lacks the password.
struct AccessTests {
  @Test(arguments: [
    "127.0.0.1", "127.0.0.1:7211", "10.1.2.3", "[::1]:7211", "localhost", "LOCALHOST:80",
    "localhost.", "n1.example", "N1.example:7211", "",
  ])
  func ownNamesAndAddressesAreServed(host: String) {
    var port = Port { $0.hosts = ["N1.example"] }
    #expect(port.ask("GET /status", "Host: \(host)").status == 200)
  }

  /// The site's own name may resolve to this machine.
  @Test(arguments: [
    "evil.example", "127.0.0.1.evil.example", "localhost.evil.example", "1.2.3", "a",
  ])
  func foreignHostsAreRefused(host: String) {
    var port = Port()
    for line in ["GET /", "GET /status", "PUT /v1/kv/a"] {
      let answer = port.ask(line, "Host: \(host):7211")
      #expect(answer.status == 421 && answer.code == "foreignHost")
      #expect(answer.text.contains("--http-hosts"))
    }
  }

  /// Probes come by names that only the prober knows.
  @Test func probesAreAnsweredByAnyName() {
    var port = Port()
    for path in ["/livez", "/readyz", "/readyz?verbose"] {
      #expect(port.ask("GET \(path)", "Host: shardkv-0.shardkv.default.svc:7211").status == 200)
    }
  }

  /// Host belongs to the target if that names one.
  @Test func theHostOfTheTargetCounts() {
    var port = Port()
    #expect(port.ask("GET http://evil.example/status", "Host: localhost").status == 421)
  }

  @Test func programsMayLeaveOutTheHost() {
    var port = Port()
    let connection = port.connect()
    port.send("GET /status HTTP/1.0\r\n\r\n", on: connection)
    #expect(port.responses(on: connection).first?.status == 200)
  }

  @Test(arguments: ["http://evil.example", "https://evil.example:7211", "null", "", "localhost"])
  func pagesOfForeignSitesAreRefused(origin: String) {
    var port = Port()
    for line in ["GET /v1/kv/a", "PUT /v1/kv/a", "DELETE /v1/kv/a"] {
      let answer = port.ask(line, "Host: localhost", "Origin: \(origin)")
      #expect(answer.status == 403 && answer.code == "foreignOrigin")
    }
    #expect(port.operations.isEmpty)
  }

  @Test func onlyItsOwnPagesChangeKeys() {
    var port = Port()
    let other = "Origin: http://127.0.0.1:8080"
    #expect(port.ask("DELETE /v1/kv/a", "Host: 127.0.0.1:7211", other).status == 403)
    #expect(port.ask("GET /status", "Host: 127.0.0.1:7211", other).status == 200)
    _ = port.ask("DELETE /v1/kv/a", "Host: Localhost:7211", "Origin: http://localhost:7211")
    #expect(port.operations.count == 1)
  }

  @Test func thePasswordIsAskedForButForProbes() {
    var port = Port { $0.accounts.password = Array("se:cret".utf8) }
    for path in ["/livez", "/readyz", "/readyz?verbose"] {
      #expect(port.ask("GET \(path)").status == 200)
    }
    for path in ["/", "/status", "/config", "/metrics", "/v1/kv/a", "/nothing"] {
      let answer = port.ask("GET \(path)")
      #expect(answer.status == 401 && answer.code == "unauthorized")
      #expect(answer["WWW-Authenticate"]?.hasPrefix("Basic realm=") == true)
    }
    // A key is no path of a probe.
    #expect(port.ask("GET /v1/kv/../../livez").status == 401)
  }

  @Test func thePasswordComesInTwoWays() {
    var port = Port { $0.accounts.password = Array("se:cret".utf8) }
    func basic(_ pair: String) -> String { "Authorization: Basic \(Base64.text(Array(pair.utf8)))" }
    let right = [basic("anybody:se:cret"), basic(":se:cret"), "Authorization: bearer se:cret"]
    for field in right { #expect(port.ask("GET /status", field).status == 200) }
    let wrong = [
      basic("se:cret"), basic("a:se:cre"), basic("a:se:crets"), basic(""), "Authorization: Basic x",
      "Authorization: Bearer ", "Authorization: se:cret", "Authorization: Digest se:cret",
      "Authorization: Bearer se:cretse:cret",
    ]
    for field in wrong { #expect(port.ask("GET /status", field).status == 401, "\(field)") }
  }

  @Test func usersMayDoWhatTheirRightSays() {
    func user(_ name: String, _ right: Right) -> User {
      User(
        name: Array(name.utf8), passwords: [PasswordHash(of: Array("\(name)'s".utf8))], right: right
      )
    }
    var port = Port { $0.accounts.users = [user("ada", .read), user("bob", .write)] }
    func basic(_ pair: String) -> String { "Authorization: Basic \(Base64.text(Array(pair.utf8)))" }
    #expect(port.ask("GET /status").status == 401)
    #expect(port.ask("GET /status", basic("ada:ada's")).status == 200)
    #expect(port.ask("GET /status", basic("ada:bob's")).status == 401)
    for method in ["PUT", "DELETE"] {
      let answer = port.ask("\(method) /v1/kv/a", basic("ada:ada's"), "Content-Length: 0")
      #expect(answer.status == 403 && answer.code == "notAllowed")
    }
    #expect(port.operations.isEmpty)
    _ = port.ask("GET /v1/kv/a", basic("ada:ada's"))
    _ = port.ask("DELETE /v1/kv/a", basic("bob:bob's"))
    #expect(port.operations.count == 2)
  }
}
