import KVBalancing
import KVHTTPProxy
import KVProxy
import Testing

/// Timeouts and body limits of one pool or route.
struct OverrideTests {
  /// The route /own has settings of its own, and /pool only those of its pool.
  private var stage = HTTPStage("10.0.0.1:80") { settings in
    settings.limits.messages.bodyBytesMax = 10
    var api = PoolSettings(name: "api", backends: [Backend("10.0.0.2:80")])
    api.overrides.firstByte = 2_000_000_000
    api.overrides.bodyBytesMax = 5
    settings.pools.append(api)
    var own = Route(path: "/own", pool: "api")
    own.overrides.firstByte = 300_000_000_000
    own.overrides.bodyBytesMax = 20
    settings.routes = [Route(pool: "web"), Route(path: "/pool", pool: "api"), own]
  }

  @Test(arguments: [("/", 60), ("/pool", 2), ("/own", 300)])
  mutating func theMostSpecificTimeoutApplies(path: String, seconds: UInt64) {
    let client = stage.ask("GET \(path) HTTP/1.1\r\nHost: a\r\n\r\n")
    _ = stage.accept()
    stage.wait(milliseconds: seconds * 1_000 - 1)
    #expect(stage.text(on: client).isEmpty)
    stage.wait(milliseconds: 1)
    #expect(stage.text(on: client).hasPrefix("HTTP/1.1 504 "))
  }

  @Test(arguments: [("/", 10), ("/pool", 5), ("/own", 20)], [false, true])
  func theMostSpecificBodyLimitApplies(route: (path: String, limit: Int), isChunked: Bool) {
    for count in [route.limit, route.limit + 1] {
      var stage = Self().stage
      let body = String(repeating: "x", count: count)
      let rest =
        isChunked
        ? "Transfer-Encoding: chunked\r\n\r\n\(String(count, radix: 16))\r\n\(body)\r\n0\r\n\r\n"
        : "Content-Length: \(count)\r\n\r\n\(body)"
      let client = stage.ask("PUT \(route.path) HTTP/1.1\r\nHost: a\r\n" + rest)
      #expect(stage.accept().request.contains(body) == (count == route.limit))
      #expect(stage.text(on: client).hasPrefix("HTTP/1.1 413 ") == (count > route.limit))
    }
  }
}
