import KVBalancing
import KVHTTPProxy
import KVLinks
import KVProxy
import Testing

/// Requests that wait because their backends have reached their limits.
struct QueueTests {
  private let a = BackendAddress("10.0.0.1:80")
  private let b = BackendAddress("10.0.0.2:80")

  /// Each backend has room for one request.
  private func makeStage(
    backends: Int = 1, worker: Int = 0, sharing occupancy: PlainOccupancy = PlainOccupancy(),
    _ change: (inout HTTPProxySettings) -> Void = { _ in }
  ) -> HTTPStage {
    HTTPStage(worker: worker, sharing: occupancy) { settings in
      settings.pools[0].balance = .roundRobin
      settings.pools[0].backends = [a, b].prefix(backends).map { address in
        var backend = Backend(address)
        backend.limits.maxConnections = 1
        return backend
      }
      change(&settings)
    }
  }

  private func get(_ number: Int) -> String { "GET /\(number) HTTP/1.1\r\nHost: a\r\n\r\n" }

  @Test func requestsWaitInOrderAndAPipelineOvertakesNobody() {
    var stage = makeStage()
    _ = stage.ask(get(0) + get(3))
    let backend = stage.accept().id
    for number in 1...2 { _ = stage.ask(get(number)) }
    stage.tell(.report)
    #expect(stage.report?.queued == 2 && stage.report?.requests == 3)
    for _ in 0..<4 {
      stage.wait(milliseconds: 100)
      stage.send(HTTPStage.ok, on: backend)
    }
    #expect(stage.records.map(\.target) == ["/0", "/1", "/2", "/3"])
    #expect(stage.records.map { $0.queueTook / 1_000_000 } == [0, 100, 200, 200])
    #expect(stage.opened.count == 1)
  }

  @Test func limitAndOrderHoldForAllWorkersTogether() {
    let occupancy = PlainOccupancy()
    var stages = (0..<3).map { makeStage(worker: $0, sharing: occupancy) }
    let workers = [0, 1, 0, 2, 2, 1, 0]
    for (number, worker) in workers.enumerated() {
      _ = stages[worker].ask(get(number))
      for place in stages.indices { stages[place].wait(milliseconds: 1) }
    }
    for (number, worker) in workers.enumerated() {
      for place in stages.indices { stages[place].tell(.report) }
      let active = stages.map { $0.report?.backends[0].peer.inFlight }
      #expect(active == stages.indices.map { $0 == worker ? 1 : 0 }, "request \(number)")
      let (backend, request) = stages[worker].accept()
      #expect(request.hasPrefix("GET /\(number) "))
      stages[worker].send(HTTPStage.ok, on: backend)
      for order in stages[worker].takeOrders() {
        for other in stages.indices where other != worker { stages[other].tell(.order(order)) }
      }
    }
  }

  @Test func roomGoesOnToTheNextWorkerIfItsRequestHasLeft() {
    let occupancy = PlainOccupancy()
    var stages = (0..<3).map { makeStage(worker: $0, sharing: occupancy) }
    let clients = stages.indices.map { number in
      stages[number].wait(milliseconds: UInt64(number))
      return stages[number].ask(get(number))
    }
    stages[0].send(HTTPStage.ok, on: stages[0].accept().id)
    stages[2].tell(.order(.room))
    #expect(stages[2].opened.isEmpty)
    stages[1].tell(.link(.closed(clients[1], reason: "reset")))
    #expect(stages[1].takeOrders() == [.room])
    stages[2].tell(.order(.room))
    #expect(stages[2].opened.count == 1)
  }

  @Test func aBodyWaitsWithItsRequest() {
    var stage = makeStage()
    _ = stage.ask(get(0))
    let backend = stage.accept().id
    let body = String(repeating: "x", count: 20_000)
    let client = stage.ask("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 20000\r\n\r\n" + body)
    #expect(stage.paused == [client])
    stage.send(HTTPStage.ok, on: backend)
    #expect(stage.text(on: backend).hasSuffix("\r\n\r\n" + body) && stage.paused.isEmpty)
  }

  @Test func waitingHasLimitsInTimeAndNumber() {
    var stage = makeStage { $0.limits.queuedMax = 1 }
    let clients = (0..<3).map { stage.ask(get($0)) }
    _ = stage.accept()
    #expect(stage.text(on: clients[2]).contains("error=connection_limit_reached"))
    stage.wait(milliseconds: 9_999)
    #expect(stage.text(on: clients[1]).isEmpty)
    stage.wait(milliseconds: 1)
    let refusal = stage.text(on: clients[1])
    #expect(refusal.hasPrefix("HTTP/1.1 503 ") && refusal.contains("Retry-After: 1\r\n"))
    #expect(stage.records.map(\.problem) == ["queueFull", "queueTimeout"])
    stage.tell(.report)
    #expect(stage.report?.queued == 0)
  }

  @Test func withoutAQueueTheRefusalComesAtOnce() {
    var stage = makeStage { $0.timeouts.queue = 0 }
    for number in 0..<2 { _ = stage.ask(get(number)) }
    #expect(stage.records.map(\.problem) == ["noBackend"])
  }

  @Test func aClientThatLeavesGivesUpItsPlace() {
    var stage = makeStage()
    let clients = (0..<3).map { stage.ask(get($0)) }
    let backend = stage.accept().id
    stage.wait(milliseconds: 1_000)
    stage.tell(.link(.finished(clients[1])))
    stage.send(HTTPStage.ok, on: backend)
    #expect(stage.text(on: backend).hasPrefix("GET /2 "))
  }

  @Test func aChangeOfBackendsEndsTheWaiting() {
    var stage = makeStage(backends: 2)
    stage.tell(.order(.healthy(b, false)))
    for number in 0..<3 { _ = stage.ask(get(number)) }
    stage.tell(.order(.healthy(b, true)))
    #expect(stage.opened.map(\.address) == [a, b])
    stage.tell(.order(.enabled(a, false)), .order(.enabled(b, false)))
    #expect(stage.records.map { "\($0.target) \($0.problem ?? "")" } == ["/2 noBackend"])
  }

  @Test func aRetryWaitsForAWorkingBackendBeforeLaterRequests() {
    var stage = makeStage(backends: 2)
    _ = stage.ask(get(0))
    let first = stage.accept().id
    _ = stage.ask(get(1))
    let second = stage.accept().id
    stage.wait(milliseconds: 1)
    _ = stage.ask(get(2))
    stage.tell(.link(.finished(second)))
    #expect(stage.opened.count == 2, "the suspended backend gets nothing")
    stage.send(HTTPStage.ok, on: first)
    #expect(stage.text(on: first).hasPrefix("GET /1 "))
  }

  @Test func aRequestThatABackendHasSeenNeverGets503() {
    var stage = makeStage(backends: 2)
    _ = stage.ask(get(0))
    _ = stage.accept()
    let client = stage.ask(get(1))
    stage.tell(.link(.finished(stage.accept().id)))
    stage.wait(milliseconds: 10_000)
    #expect(stage.text(on: client).hasPrefix("HTTP/1.1 502 "))
  }

  @Test func aClientWithACookieWaitsForItsOwnBackendAndHoldsUpNobody() throws {
    var stage = makeStage(backends: 2) { $0.pools[0].stickyCookie = CookieSettings(name: "at") }
    let client = stage.ask(get(0))
    let own = stage.accept().id
    stage.send(HTTPStage.ok, on: own)
    let cookie = try #require(stage.text(on: client).firstMatch(of: /at=\w+/)?.output)
    let request = "GET /own HTTP/1.1\r\nHost: a\r\nCookie: \(cookie)\r\n\r\n"
    for _ in 0..<2 { _ = stage.ask(request) }
    #expect(stage.opened.count == 1)
    for number in 1...2 { _ = stage.ask(get(number)) }
    let other = stage.accept().id
    for backend in [other, other, own, own] { stage.send(HTTPStage.ok, on: backend) }
    #expect(stage.records.map(\.target) == ["/0", "/1", "/2", "/own", "/own"])
    #expect(stage.records.map(\.backend) == [a, b, b, a, a])
  }

  @Test(arguments: [Balance.hash(.target), .consistentHash(.target)])
  func aKeyWaitsForItsOwnBackendAndHoldsUpNobody(balance: Balance) {
    var stage = makeStage(backends: 2) { $0.pools[0].balance = balance }
    for _ in 0..<2 { _ = stage.ask(get(0)) }
    #expect(stage.opened.count == 1)
    let own = stage.accept().id
    for number in 1...20 { _ = stage.ask(get(number)) }
    let other = stage.accept().id
    stage.send(HTTPStage.ok, on: other)
    #expect(stage.text(on: other).hasPrefix("GET /"))
    stage.send(HTTPStage.ok, on: own)
    #expect(stage.text(on: own).hasPrefix("GET /0 "))
  }

  @Test(arguments: [true, false])
  func waitingRequestsFollowTheirPool(isOnlyRenamed: Bool) {
    var settings = HTTPProxySettings(pools: [])
    var stage = makeStage { settings = $0 }
    for number in 0..<3 { _ = stage.ask(get(number)) }
    let old = stage.accept().id
    settings.pools[0].name = "green"
    if !isOnlyRenamed {
      settings.pools[0].backends = [Backend(b)]
      settings.pools[0].backends[0].limits.maxConnections = 1
    }
    stage.tell(.settings(settings))
    #expect(stage.opened.map(\.address) == (isOnlyRenamed ? [a] : [a, b]))
    let new = stage.accept().id
    for backend in [old, new, new] { stage.send(HTTPStage.ok, on: backend) }
    #expect(stage.records.map { "\($0.target) \($0.status)" } == ["/0 200", "/1 200", "/2 200"])
  }

  @Test(arguments: ["left", "stays", "is answered early"])
  func aLargeRequestIsOnlyCompletedForAClientThatIsThere(fate: String) {
    var stage = makeStage()
    _ = stage.ask(get(0))
    let backend = stage.accept().id
    let body = String(repeating: "x", count: 20_000)
    let client = stage.ask("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 20003\r\n\r\n" + body)
    stage.wait(milliseconds: 1_000)
    stage.send(HTTPStage.ok, on: backend)
    stage.send("end", on: client)
    if fate == "left" { stage.tell(.link(.finished(client))) }
    if fate == "is answered early" { stage.send(HTTPStage.ok, on: backend) }
    stage.wait(milliseconds: 2)
    #expect(stage.text(on: backend).hasSuffix("end") == (fate != "left"))
    #expect(stage.aborted == (fate == "left" ? [backend] : []))
  }

  @Test(arguments: [("/other", 404), ("/", 413)])
  func newSettingsCanRefuseAWaitingRequest(path: String, status: Int) {
    var settings = HTTPProxySettings(pools: [])
    var stage = makeStage { settings = $0 }
    _ = stage.ask(get(0))
    _ = stage.ask("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\nhello")
    settings.routes = [Route(path: path, pool: "web")]
    settings.limits.messages.bodyBytesMax = 2
    stage.tell(.settings(settings), .report)
    #expect(stage.records.map(\.status) == [status] && stage.report?.queued == 0)
  }
}
