import KVBalancing
import KVProxy
import Testing

@testable import KVProxyAdmin

/// What each path answers.
struct EndpointTests {
  private var port = Port()

  @Test mutating func aProxyThatServesSaysSo() {
    for path in ["/livez", "/readyz"] {
      let answer = port.ask("GET \(path)")
      #expect(answer.status == 200 && answer.text == "ok\n", "\(path)")
    }
    #expect(
      port.ask("GET /readyz?verbose").text == "[+]running ok\n[+]pool web ok\n[+]pool api ok\n")
    #expect(port.ask("GET /health").text == #"{"health":"true","reason":""}"#)
  }

  @Test mutating func whoKnowsNoBackendYetIsNotReady() {
    port.pools = [:]
    let answer = port.ask("GET /readyz")
    #expect(answer.status == 503 && answer.text.contains("no backend is known yet"))
  }

  /// One pool without backends is reason enough to send clients elsewhere, if there is another
  /// proxy; but this one still serves the other pools.
  @Test mutating func aPoolWithoutBackendsMakesItUnready() {
    port.pools["api"]?.setEnabled(BackendAddress("10.0.0.2:80"), false)
    #expect(port.ask("GET /readyz").status == 200)
    port.pools["api"]?.setEnabled(BackendAddress("[::1]:80"), false)
    let answer = port.ask("GET /readyz")
    #expect(answer.status == 503)
    #expect(answer.text == "no backend of the pool api is available\n")
    #expect(port.ask("GET /health").status == 200)
    for address in ["10.0.0.1:80", "10.0.0.2:80"] {
      port.pools["web"]?.setEnabled(BackendAddress(address), false)
    }
    let health = port.ask("GET /health")
    #expect(health.status == 503)
    #expect(health.text == #"{"health":"false","reason":"no backend is available"}"#)
  }

  @Test mutating func aProxyThatStopsIsAliveButNotReady() {
    port.admin.facts.isDraining = true
    #expect(port.ask("GET /livez").status == 200)
    let answer = port.ask("GET /readyz")
    #expect(answer.status == 503 && answer.text.hasPrefix("draining"))
    #expect(answer["Connection"] == "close")
  }

  @Test mutating func aWorkerThatHangsIsNoticed() {
    port.hangs = true
    let connection = port.send("GET /livez")
    port.pass(milliseconds: 4_900)
    #expect(port.response(on: connection).status == 999)
    port.pass(milliseconds: 600)
    let answer = port.response(on: connection)
    #expect(answer.status == 503 && answer.text.contains("workerSilent"))
    // Who asks meanwhile gets the next report, for which nobody has been asked twice.
    let other = port.send("GET /livez")
    #expect(port.orders == [.report])
    port.hangs = false
    port.admin.informed([port.report])
    port.turn()
    #expect(port.response(on: other).status == 200 && port.orders == [.report, .report])
  }

  @Test mutating func questionsOfClientsThatLeftAreForgotten() {
    port = Port { $0.clients.table.clientsMax = 10 }
    port.hangs = true
    for _ in 0..<100 {
      let connection = port.send("GET /status")
      port.turn([.closed(connection, reason: "reset")])
    }
    let connection = port.send("GET /status")
    #expect(port.admin.waiting.count <= 10)
    port.hangs = false
    port.admin.informed([port.report])
    port.turn()
    #expect(port.response(on: connection).status == 200)
  }

  @Test mutating func statusAddsUpWhatWorkersReport() {
    port.counts.responses = [200: 40, 404: 2]
    port.counts.failures = [.timeout: 1]
    port.counts.connections = 4
    port.counts.firstByte.record(nanoseconds: 150_000)
    let text = port.ask("GET /status").text
    for part in [
      #""mode":"http""#, #""uptimeSeconds":90,"#, #""workers":2,"clients":6,"requests":2,"#,
      #""refusals":{"503":4}"#, #""control":"open""#, #""durationBounds":[0.1,0.2,"#,
      #"{"address":"10.0.0.1:80","pool":"web","state":"up","reason":null,"#,
      #""responses":{"200":80,"404":4},"failures":{"timeout":2},"retries":{}"#,
      #""durations":[0,2,2,"#, #""connections":8,"#,
    ] {
      #expect(text.contains(part), "\(part)")
    }
    #expect(text.components(of: #""address":"#) == 4)
    #expect(port.ask("GET /status?pretty").text.hasPrefix("{\n  \"mode\": \"http\",\n"))
  }

  @Test mutating func itIsSaidWhyABackendGetsNothing() {
    let address = BackendAddress("10.0.0.1:80")
    func reason() -> String? {
      let text = port.ask("GET /backends/10.0.0.1:80").text
      return text.firstMatch(of: #/"state":"(\w+)","reason":"([^"]+)"/#).map { "\($0.1): \($0.2)" }
    }
    #expect(reason() == nil)
    port.pools["web"]?.began(address)
    let now = port.now.monotonic
    port.pools["web"]?.ended(address, .failure, now: now)
    #expect(reason() == "failed: requests to it failed: it is tested again every 10.0 s")
    port.pools["web"]?.observe(address, isHealthy: false)
    #expect(reason() == "down: its health checks fail")
    port.admin.facts.checkProblems[address] = "status 500"
    #expect(reason() == "down: its health checks fail: status 500")
    port.pools["web"]?.setEnabled(address, false)
    port.pools["web"]?.began(address)
    #expect(reason() == "drained: an operator drained it; active requests: 2")
    var backend = Backend(address)
    backend.limits.isDown = true
    port.pools["web"]?.update([backend, Backend("a:1")])
    #expect(reason() == "off: the settings disable it")
    backend.limits.isDown = false
    backend.limits.maxConnections = 1
    port.pools["web"] = BackendPool()
    port.pools["web"]?.update([backend])
    port.pools["web"]?.began(address)
    #expect(reason() == "full: it has as many requests as its limit allows")
    #expect(port.ask("GET /readyz").text == "ok\n", "requests wait for a backend that is only full")
  }

  @Test mutating func settingsAreServedAsGiven() {
    #expect(port.ask("GET /config").text == #"{"settings":[]}"#)
    port.admin.facts.settings = Array("{}".utf8)
    #expect(port.ask("GET /config?pretty").text == "{}\n")
    #expect(port.orders.isEmpty)
  }

  @Test mutating func metricsComeInTheFormatThatIsAccepted() {
    port.admin.facts.reloadProblem = "line 3: no such setting"
    let plain = port.ask("GET /metrics")
    #expect(plain["Content-Type"] == "text/plain; version=0.0.4; charset=utf-8")
    #expect(plain.text.contains("\nshardkv_proxy_reload_successful 0\n"))
    #expect(
      plain.text.contains("\nshardkv_proxy_backend_up{pool=\"api\",backend=\"[::1]:80\"} 1\n"))
    let open = port.ask("GET /metrics", "Accept: application/openmetrics-text")
    #expect(open.text.hasSuffix("# EOF\n"))
  }

  @Test mutating func theDashboardIsOneFile() {
    let page = port.ask("GET /")
    #expect(page["Content-Type"] == "text/html; charset=utf-8")
    #expect(page["Content-Security-Policy"]?.hasPrefix("default-src 'self'") == true)
    #expect(page.text.hasPrefix("<!doctype html>") && page.text.hasSuffix("</html>\n"))
    #expect(!page.text.contains("/* shared") && !page.text.contains("src="))
    #expect(page.text.contains("function patch(") && page.text.contains("--accent:"))
  }

  @Test(arguments: [
    "/livez", "/readyz", "/health", "/status", "/config", "/metrics", "/", "/backends",
  ])
  mutating func headIsWhereGetIs(path: String) {
    let get = port.ask("GET \(path)")
    let head = port.ask("HEAD \(path)")
    #expect(get.status == 200 && head.status == 200 && head.body.isEmpty && !get.body.isEmpty)
    #expect(head["Content-Length"] == "\(get.body.count)")
    let post = port.ask("POST \(path)")
    #expect(post.status == 405 && post["Allow"] == "GET, HEAD")
  }

  @Test(arguments: [
    "/nothing", "/backends/", "/backends/a:1/", "/backends/a:1/stop", "/backends/a:1/drain/x",
    "/backends//drain",
  ])
  mutating func otherPathsAreNotFound(path: String) {
    for method in ["GET", "POST"] {
      let answer = port.ask("\(method) \(path)")
      #expect(answer.status == 404 && answer.text.contains("noPath"), "\(method)")
    }
  }
}

extension String {
  fileprivate func components(of part: String) -> Int { ranges(of: part).count }
}
