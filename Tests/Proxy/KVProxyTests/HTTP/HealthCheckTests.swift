import KVBalancing
import KVHTTPProxy
import KVLinks
import KVProxy
import Testing

struct HealthCheckTests {
  private var world = CheckedBackends()
  private let second = CheckedBackends.second
  private let a = BackendAddress("10.0.0.1:80")
  private let b = BackendAddress("10.0.0.2:80")
  private let c = BackendAddress("[::1]:80")

  private func pool(
    _ addresses: [BackendAddress], _ change: (inout CheckSettings) -> Void = { _ in }
  ) -> PoolSettings {
    var pool = PoolSettings(name: "web", backends: addresses.map { Backend($0) })
    var check = CheckSettings()
    change(&check)
    pool.check = check
    return pool
  }

  @Test mutating func allAreAskedSoonThenAtTheirInterval() {
    world.update([pool([a, b, c])])
    let start = world.now
    world.run(25 * second)
    for (number, address) in [a, b, c].enumerated() {
      let first = second / 3 * UInt64(number)
      let times = world.requests.filter { $0.address == address }.map { $0.time - start }
      #expect(times == [first, first + 10 * second, first + 20 * second])
    }
    #expect(world.takeNews().orders.isEmpty)
    #expect(world.open.isEmpty, "nothing stays open")
  }

  @Test mutating func thresholdsDecideWhenHealthChanges() {
    world.update([pool([a, b])])
    world.behaviours[a] = .status(503)
    world.run(19 * second)
    #expect(world.takeNews().orders.isEmpty, "two failures are too few")
    world.run(2 * second)
    var news = world.takeNews()
    #expect(news.orders == [.healthy(a, false)])
    #expect(news.events == ["warning: backend 10.0.0.1:80 is unhealthy: it answered 503 (GET /)"])
    world.run(60 * second)
    #expect(world.takeNews().orders.isEmpty, "said once")
    world.behaviours[a] = .status(302)
    world.run(10 * second)
    #expect(world.takeNews().orders.isEmpty, "one success is too few")
    world.run(10 * second)
    news = world.takeNews()
    #expect(news.orders == [.healthy(a, true)])
    #expect(news.events == ["info: backend 10.0.0.1:80 is healthy again"])
  }

  /// Many servers have no page at the root, and are there.
  @Test(arguments: [("/", true), ("/healthz", false)])
  mutating func aMissingPageCountsOnlyWhereOneWasNamed(_ path: String, _ isWell: Bool) {
    var settings = pool([a, b])
    settings.check?.path = path
    world.update([settings])
    world.behaviours[a] = .status(404)
    world.run(30 * second)
    #expect(world.takeNews().orders == (isWell ? [] : [.healthy(a, false)]))
  }

  private static let failures: [(CheckedBackends.Behaviour, String)] = [
    (.refuses, "cannot connect: Connection refused"),
    (.isSilent, "no complete response within 5.0 s"),
    (.isGone, "no connection to it within 5.0 s"),
    (.status(500), "it answered 500"),
    (.answers(""), "closed by the other side"),
    (.answers("SSH-2.0\r\n"), "the response does not begin with HTTP/1.1 and a status"),
    (.answers("HTTP/1.1 200 \r\nA: b", thenCloses: false), "no complete response within 5.0 s"),
    (.answers("HTTP/1.1 200 \r\nA: b"), "the response ends before it is complete"),
    (
      .answers("HTTP/1.1 200 \r\nContent-Length: 9\r\n\r\nhalf"),
      "the response ends before it is complete"
    ),
    (
      .answers(String(repeating: "HTTP/1.1 102 \r\n\r\n", count: 9_000), thenCloses: false),
      "its response has no end"
    ),
  ]

  @Test(arguments: failures)
  mutating func whatIsNoAnswerIsAFailure(behaviour: CheckedBackends.Behaviour, reason: String) {
    world.behaviours[a] = behaviour
    world.update([pool([a]) { $0.thresholds = HealthThresholds() }])
    world.run(6 * second)
    let news = world.takeNews()
    #expect(news.orders == [.healthy(a, false)])
    #expect(news.events == ["warning: backend 10.0.0.1:80 is unhealthy: \(reason) (GET /)"])
    #expect(world.open.isEmpty)
  }

  private static let successes: [CheckedBackends.Behaviour] = [
    .status(204), .answers("HTTP/1.0 200 OK\r\n\r\nuntil it closes"),
    .answers("HTTP/1.1 100 \r\n\r\nHTTP/1.1 200 \r\nContent-Length: 0\r\n\r\n", thenCloses: false),
    // A long page is no fault.
    .answers("HTTP/1.1 200 \r\n\r\n" + String(repeating: "page", count: 30_000), thenCloses: false),
  ]

  @Test(arguments: successes)
  mutating func whoAnswersIsWell(behaviour: CheckedBackends.Behaviour) {
    world.behaviours[a] = .refuses
    let once = pool([a]) { $0.thresholds = HealthThresholds() }
    world.update([once])
    world.run(second)
    world.behaviours[a] = behaviour
    world.run(10 * second)
    #expect(world.takeNews().orders == [.healthy(a, false), .healthy(a, true)])
    #expect(world.open.isEmpty)
  }

  @Test mutating func aFailedRequestBringsTheNextCheckForward() {
    world.update([pool([a, b])])
    world.run(2 * second)
    let before = world.requests.count
    for _ in 0..<4 { world.handle(.failed(a)) }
    world.handle(.failed(BackendAddress("unknown:1")))
    world.handle(.enabled(b, false))
    world.run(second)
    #expect(world.requests[before...].map(\.address) == [a])
    // From there on at the interval.
    world.run(10 * second)
    #expect(world.requests[before...].filter { $0.address == a }.count == 2)
  }

  @Test mutating func anAddressOfTwoPoolsIsHealthyWhileAllItsPathsAre() {
    let once = HealthThresholds()
    let (one, other) = (
      pool([a]) { ($0.path, $0.thresholds) = ("/one", once) },
      pool([a, b]) { ($0.path, $0.thresholds) = ("/other", once) }
    )
    world.update([one, other, one])
    world.run(2 * second)
    #expect(world.requests.map(\.path) == ["/one", "/other", "/other"])
    world.behaviours[a] = .refuses
    world.run(10 * second)
    #expect(world.takeNews().orders == [.healthy(a, false)])
    world.behaviours[a] = nil
    world.run(8 * second + second / 5)
    #expect(world.requests.last?.path == "/one")
    #expect(world.takeNews().orders.isEmpty, "the other path has not answered yet")
    world.run(second)
    #expect(world.takeNews().orders == [.healthy(a, true)])
  }

  @Test mutating func otherSettingsKeepWhatIsKnown() {
    world.behaviours[a] = .refuses
    world.update([pool([a, b])])
    world.run(21 * second)
    #expect(world.takeNews().orders == [.healthy(a, false)])
    // Another path, and a pool in which the backend is new: its workers have to be told again.
    world.update([pool([a, c]) { $0.path = "/health" }])
    #expect(world.takeNews().orders == [.healthy(a, false)])
    world.behaviours[a] = .status(200)
    world.run(11 * second)
    #expect(world.takeNews().orders == [.healthy(a, true)])
    #expect(!world.requests.suffix(4).contains { $0.address == b })
  }

  @Test mutating func settingsThatStayDoNotDisturbAQuestion() {
    world.behaviours[b] = .isSilent
    world.update([pool([a, b])])
    world.run(second)
    let open = world.open
    #expect(open.count == 1)
    world.update([pool([c, b])])
    #expect(world.open == open)
    world.update([pool([a])])
    #expect(world.open.isEmpty)
    world.run(30 * second)
    #expect(world.takeNews().orders.isEmpty)
  }

  @Test mutating func whatIsNoLongerCheckedCountsAsHealthy() {
    (world.behaviours[a], world.behaviours[b]) = (.refuses, .refuses)
    world.update([pool([a, b])])
    world.run(22 * second)
    #expect(world.takeNews().orders == [.healthy(a, false), .healthy(b, false)])
    var unchecked = pool([a])
    unchecked.check = nil
    world.update([unchecked])
    let news = world.takeNews()
    #expect(news.orders == [.healthy(a, true), .healthy(b, true)])
    #expect(news.events.count == 1 && news.events[0].contains("10.0.0.1:80"))
    #expect(world.checks.deadline == .max)
  }

  @Test mutating func whoIsDownForGoodIsNotAsked() {
    var pool = pool([a, b])
    pool.backends[0].limits.isDown = true
    world.update([pool])
    world.run(20 * second)
    #expect(Set(world.requests.map(\.address)) == [b])
  }

  @Test mutating func strangeSettingsDoNoHarm() {
    world.update([
      pool([a]) { ($0.path, $0.interval, $0.timeout) = ("a b#c\r\nd/ä", 0, 0) },
      pool([b]) { ($0.interval, $0.timeout) = (.max, .max) },
    ])
    world.run(second)
    #expect(world.requests.first?.path == "/a%20b%23c%0D%0Ad/%C3%A4")
    #expect((100...102).contains(world.requests.count), "at most every 10 ms")
  }

  @Test func strangeInputsAreIgnored() {
    var checks = HealthChecks<PageQuestion>()
    let unknown = ConnectionID(.proxyChecks, 9)
    for link in [
      .connected(unknown), .received(unknown, [1]), .closed(unknown, reason: ""),
      .finished(unknown), .congested(unknown, true),
    ] as [LinkInput] { checks.handle(link) }
    checks.turn(now: .max)
    var effects = WorkerEffects()
    checks.flush(into: &effects)
    #expect(effects.links.isEmpty && effects.orders.isEmpty && effects.events.isEmpty)
  }
}
