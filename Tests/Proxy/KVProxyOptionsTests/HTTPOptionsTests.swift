import KVArguments
import KVBalancing
import KVHTTPProxy
import KVProxy
import KVProxyOptions
import KVSettings
import Testing

/// What people write for the proxy, and what the workers get of it.
struct HTTPOptionsTests {
  private let proxy = ModeReader(table: HTTPTable.table, read: HTTPProxySettings.init)

  @Test func aCommandLineIsEnough() throws {
    let given = try proxy.given(
      nil, ["--listen", "8081", "http://127.0.0.1:9001=3", "Example.org:80", "9002", "[::1]:9=0"])
    #expect(given.process.listen == ["127.0.0.1:8081"])
    #expect(given.workers.pools.map(\.name) == ["default"])
    #expect(
      given.workers.pools[0].backends == [
        Backend("127.0.0.1:9001", weight: 3),
        Backend("example.org:80"),
        Backend("127.0.0.1:9002"),
        Backend("[::1]:9", weight: 0),
      ])
    #expect(given.workers.routes == [])
    #expect(
      given.effective.rows.first { $0.name == "backends" }?.value
        == "http://127.0.0.1:9001=3, Example.org:80, 9002, [::1]:9=0")
  }

  @Test func backendsCanSpeakTLS() throws {
    let given = try proxy.given(nil, ["https://Example.org=2", "http://a:1"])
    var secure = Backend("example.org:443", weight: 2)
    secure.isSecure = true
    #expect(given.workers.pools[0].backends == [secure, Backend("a:1")])
    #expect(!given.workers.forwarding.clientsUseTLS)
  }

  @Test func filesOfClientsAreOfNoUseWithoutACertificate() throws {
    let file = """
      backends = ["a:1"]
      [tls]
      key = "proxy.key"
      client-ca = "clients.pem"
      backend-ca = "backends.pem"
      """
    #expect(
      proxy.mistakes(file) == [
        "proxy.toml:3:7: tls-key has no effect without tls-cert, because client ports do not use "
          + "TLS",
        "proxy.toml:4:13: tls-client-ca has no effect without tls-cert, because client ports do "
          + "not use TLS",
      ])
    let given = try proxy.given(file + "\ncert = \"proxy.pem\"")
    #expect(given.workers.forwarding.clientsUseTLS)
    #expect(given.process.tls.certificate == "proxy.pem")
  }

  @Test(arguments: [
    ("http://a:1/api", "keep their own path"),
    ("ftp://a:1", "unsupported scheme 'ftp'"), ("a", "write HOST:PORT"), ("a:0", "write HOST:PORT"),
    ("http://u:p@a:1", "user name and password"), ("0.0.0.0:1", "only for listening"),
    ("a:99999", "write HOST:PORT"), ("a:1=x", "weight 'x'"),
    ("a:1=-1", "weight '-1': it is out of range (allowed: 0 to 65535)"),
    ("a:1=70000", "out of range"), ("a!:1", "not a valid host name"),
    ("::1:9001", "write HOST:PORT"),
  ])
  func aBackendThatIsNoneIsRefusedWithTheReason(text: String, reason: String) {
    let found = proxy.mistakes(nil, [text])
    #expect(found.count == 1 && found[0].hasPrefix("command line: "), "\(found)")
    #expect(found.first?.contains(reason) == true, "\(found)")
  }

  @Test func backendsMustBeThereAndOnlyOnce() {
    #expect(proxy.mistakes()[0].hasPrefix("command line: no backend is set: name one"))
    #expect(proxy.mistakes("[server]")[0].hasPrefix("proxy.toml: no backend is set: name one"))
    #expect(
      proxy.mistakes(nil, ["9001", "http://127.0.0.1:9001"])
        == ["command line: the backend 127.0.0.1:9001 is listed twice: delete one"])
  }

  @Test func theSimpleFileIsAList() throws {
    let forms = [
      "[proxy]\nbackends = [\"10.0.0.1:9001=3\", \"10.0.0.2:9001\"]",
      "backends = [\"10.0.0.1:9001=3\", \"10.0.0.2:9001\"]",
      "proxy.backends = \"10.0.0.1:9001=3, 10.0.0.2:9001\"",
      "[[backends]]\naddress = \"10.0.0.1:9001\"\nweight = 3\n[[backends]]\nurl = \"10.0.0.2:9001\"",
      "[[proxy.backends]]\naddr = 10.0.0.1:9001\nWEIGHT = \"3\"\n[[proxy.backends]]\nserver=\"http://10.0.0.2:9001/\"",
      "[proxy]\nbackends = [{ address = \"10.0.0.1:9001\", weight = 3 }, \"10.0.0.2:9001\"]",
    ]
    let expected = [
      Backend("10.0.0.1:9001", weight: 3),
      Backend("10.0.0.2:9001"),
    ]
    for form in forms {
      #expect(try proxy.given(form).workers.pools.map(\.backends) == [expected], "\(form)")
    }
  }

  @Test func poolsRoutesAndLimitsAreRead() throws {
    let given = try proxy.given(
      """
      backends = ["a:1"]
      [server]
      listen_addr = [":80", "[::1]:80"]
      connection_timeout_sec = 20
      max_connections = 5
      [proxy]
      balance = consistent-hash
      hash_key = "cookie:Session"
      via = no
      [health]
      interval_sec = 3
      timeout_ms = 500
      failure_threshold = 7
      [timeouts]
      answer = "5m"
      connect = 1.5
      [limits]
      body-bytes = "2MiB"
      [access]
      trusted-proxies = ["10.0.0.0/8", "::1"]
      [[pools]]
      name = "api"
      balance = "hash"
      hash-key = "header:X-User"
      fail-on = [502, 503]
      health-path = "/ok"
      backends = ["b:1=2", { address = "b:2", backup = true, max-fails = 0, fail-timeout = 1 }]
      [[routes]]
      host = "*.Example.org"
      path = "/api"
      pool = "api"
      """)
    #expect(given.process.listen == ["0.0.0.0:80", "[::1]:80"])
    #expect(given.process.connectionsMax == 5)
    #expect(given.workers.timeouts.body == 20_000_000_000)
    #expect(given.workers.timeouts.answer == 300_000_000_000)
    #expect(given.workers.timeouts.connect == 1_500_000_000)
    #expect(given.workers.limits.messages.bodyBytesMax == 2 << 20)
    #expect(!given.workers.forwarding.sendsVia)
    #expect(
      given.workers.forwarding.trustedProxies.map(\.description) == ["10.0.0.0/8", "::1/128"])
    let pools = given.workers.pools
    #expect(pools.map(\.name) == ["default", "api"])
    #expect(
      pools.map(\.balance) == [.consistentHash(.cookie("Session")), .hash(.header("x-user"))])
    #expect(pools.map(\.failsOn) == [[], [502, 503]])
    #expect(pools.map(\.check?.path) == ["/", "/ok"])
    #expect(pools.map(\.check?.interval) == [3_000_000_000, 3_000_000_000])
    #expect(pools.map(\.check?.timeout) == [500_000_000, 500_000_000])
    #expect(pools[1].check?.thresholds == HealthThresholds(successes: 2, failures: 7))
    let spare = pools[1].backends[1]
    #expect(spare.limits.isBackup && spare.limits.maxFails == 0)
    #expect(spare.limits.failTimeout == 1_000_000_000)
    // What no route takes goes to the backends that stand in no pool.
    #expect(
      given.workers.routes == [
        Route(host: "*.example.org", path: "/api", pool: "api"), Route(pool: "default"),
      ])
  }

  @Test func poolsAndRoutesHaveSettingsOfTheirOwn() throws {
    let workers = try proxy.given(
      """
      backends = ["a:1"]
      [proxy]
      sticky-cookie = "at"
      retry-on = [502, 503]
      [health]
      weight-header = "X-Weight"
      [timeouts]
      queue = 0
      [limits]
      kept-backend-age = "1m"
      keep-alive-requests = 7
      [[pools]]
      name = "my api"
      backends = ["b:1"]
      balance = "hash"
      hash-key = "query:User"
      retry-on = []
      first-byte-timeout = 2
      [[routes]]
      path = "/upload"
      pool = "my api"
      body_bytes = "1GiB"
      connect-timeout = "1m"
      """
    ).workers
    #expect(workers.pools.map(\.stickyCookie?.name) == ["at", "at-my_api"])
    #expect(workers.pools.map(\.retriesOn) == [[502, 503], []])
    #expect(workers.pools.map(\.check?.weightField) == ["X-Weight", "X-Weight"])
    #expect(workers.pools[1].balance == .hash(.query("User")))
    #expect(workers.pools.map(\.overrides.firstByte) == [nil, 2_000_000_000])
    #expect(workers.routes.map(\.overrides.bodyBytesMax) == [1 << 30, nil])
    #expect(workers.longestConnectTimeout == 60_000_000_000 && workers.timeouts.queue == 0)
    #expect(workers.limits.backendReuse.ageMax == 60_000_000_000)
    #expect(workers.limits.clientReuse.requestsMax == 7)
  }

  @Test(arguments: [("__Host-at", true), ("__secure-at", true), ("at", nil)])
  func cookiesWithAPrefixAreSecure(name: String, isSecure: Bool?) throws {
    let given = try proxy.given("backends = [\"a:1\"]\n[proxy]\nsticky-cookie = \"\(name)\"")
    #expect(given.workers.pools.map(\.stickyCookie?.isSecure) == [isSecure])
  }

  @Test(arguments: [
    (["--sticky-cookie", "a; Secure"], "write only a name"),
    (
      ["--sticky-cookie=a", "--sticky-cookie-same-site=none", "--sticky-cookie-secure=never"],
      "SameSite=None without Secure"
    ),
    (["--sticky-cookie=__host-a", "--sticky-cookie-secure=never"], "__Host- without Secure"),
    (["--retry-on", "200"], "retry-on '200': write a status from 400 to 599"),
    (["--hash-key", "query:"], "query:NAME"),
    (["--health-weight-header", "W", "--health-interval", "0"], "without health checks"),
    (["--tls-backend-key", "a.key"], "no effect without tls-backend-cert"),
    (["--tls-backend-name", "db:1"], "write only a host name"),
  ])
  func settingsThatCannotWorkAreRefused(arguments: [String], reason: String) {
    let found = proxy.mistakes(nil, arguments + ["a:1"])
    #expect(found.count == 1 && found[0].contains(reason), "\(found)")
  }

  @Test func aTimeoutThatNobodyGaveFollowsTheInterval() throws {
    func check(_ health: String) throws -> CheckSettings? {
      try proxy.given("backends = [\"a:1\"]\n[health]\n\(health)").workers.pools[0].check
    }
    #expect(try check("interval = \"5s\"")?.timeout == 2_500_000_000)
    #expect(try check("interval = \"60s\"")?.timeout == 5_000_000_000)
    #expect(try check("interval = 0") == nil)
    #expect(
      proxy.mistakes("backends = [\"a:1\"]\n[health]\ntimeout = \"20s\"") == [
        "proxy.toml:3:11: health-timeout: it must be shorter than health-interval"
      ])
  }

  @Test func namesMayHaveLettersOfOtherAlphabets() throws {
    let given = try proxy.given(
      """
      backends = ["http://bücher.example:81"]
      [health]
      host = "shop.test"
      [[pools]]
      name = "b"
      backends = ["b:1"]
      health-host = "Bücher.example:8080"
      [[routes]]
      host = ".Bücher.example"
      pool = "b"
      """)
    #expect(given.workers.routes.first?.host == ".xn--bcher-kva.example")
    #expect(given.workers.pools[0].backends[0].address.text == "xn--bcher-kva.example:81")
    #expect(given.workers.pools.map(\.check?.host) == ["shop.test", "xn--bcher-kva.example:8080"])
    #expect(
      proxy.mistakes("backends = [\"a:1\"]\n[health]\nhost = \"http://a\"")[0].contains(
        "write a host name as clients request it"))
  }

  @Test func allMistakesAreToldAtOnceWithTheirPlaces() {
    let file = """
      backends = ["a:1", "httpx://b:2", "a:1=3"]
      [server]
      listen = "nowhere"
      worker-threads = 0
      [proxy]
      balance = "leastconnections"
      hash-key = "colour"
      fail-on = [200]
      [health]
      interval = "2s"
      path = "ping"
      [access]
      allow = "10.0.0.0/40"
      [[pools]]
      backends = ["c:1"]
      [[pools]]
      name = "default"
      colour = "red"
      [[routes]]
      pool = "defualt"
      path = "api"
      [[routes]]
      host = "http://x"
      """
    #expect(
      proxy.mistakes(file, ["--health-timeout", "3s"]) == [
        "--health-timeout: health-timeout: it must be shorter than health-interval",
        "proxy.toml:1:20: backend 'httpx://b:2': unsupported scheme 'httpx': "
          + "write http://HOST:PORT, or https://",
        "proxy.toml:1:35: the backend a:1 is listed twice: delete one",
        "proxy.toml:3:10: listen 'nowhere': write HOST:PORT, such as 127.0.0.1:8080 or [::1]:8080",
        "proxy.toml:4:18: worker-threads '0': it is out of range (allowed: 1 to 1024)",
        "proxy.toml:6:11: balance 'leastconnections': it is not allowed; did you mean 'least-connections'? (allowed: weighted, round-robin, least-connections, random, response-time, hash or consistent-hash)",
        "proxy.toml:7:12: hash-key 'colour': write address, target, query:NAME, header:NAME or cookie:NAME",
        "proxy.toml:8:11: fail-on '200': write a status from 400 to 599",
        "proxy.toml:11:8: health-path 'ping': a path begins with /, and spaces and other special "
          + "characters are written as %20",
        "proxy.toml:13:9: allow '10.0.0.0/40': it is not an address range such as 10.0.0.0/8 or ::1 (allowed: one ADDRESS[/BITS] or a list of them)",
        "proxy.toml:14:3: a pool needs a name: name = \"…\"",
        "proxy.toml:16:3: the pool 'default' has no backends",
        "proxy.toml:17:8: 'default' is the name of the backends outside of all pools: choose "
          + "another name",
        "proxy.toml:18:1: unknown setting 'colour' in [pools]",
        "proxy.toml:20:8: there is no pool 'defualt': did you mean 'default'?",
        "proxy.toml:21:8: path 'api': a path begins with /",
        "proxy.toml:22:3: a route needs a pool: pool = \"NAME\"",
        "proxy.toml:23:8: host 'http://x': write only the name, without scheme, port and path",
      ])
  }

  @Test func variablesAreOfTheProxyAlone() throws {
    let given = try proxy.given(
      nil, environment: ["SHARDKV_PROXY_BACKENDS": "a:1=2 b:1", "SHARDKV_LISTEN": "x:1"])
    #expect(given.workers.pools[0].backends.map(\.weight) == [2, 1])
    #expect(given.process.listen == ["127.0.0.1:8080"])
  }

  @Test func defaultsAreThoseOfTheWorkers() throws {
    let given = try proxy.given(nil, ["a:1"])
    var expected = HTTPProxySettings(pools: [
      PoolSettings(name: "default", backends: [Backend("a:1")])
    ])
    #expect(given.workers == expected)
    expected.forwarding.sendsVia = false
    #expect(try proxy.given(nil, ["a:1", "--via=no"]).workers == expected)
  }
}
