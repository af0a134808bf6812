import KVAccess
import KVArguments
import KVBalancing
import KVProxyOptions
import KVRedisProxy
import KVSettings
import Testing

/// What people write for the proxy in front of a Redis Cluster, and what the workers get of it.
struct RedisOptionsTests {
  private let proxy = ModeReader(table: RedisTable.table, operands: "cluster-nodes") { reading in
    RedisProxySettings(&reading) { file, setting throws(UsageError) in
      guard file != "/absent" else { throw UsageError("\(file) of --\(setting): not there") }
      return Array("in \(file)".utf8)
    }
  }

  @Test func aCommandLineIsEnough() throws {
    let (process, redis, _) = try proxy.given(
      nil, ["10.0.0.1:6379", "redis://Db.example.org/", "7001"])
    #expect(process.listen == ["127.0.0.1:6380"] && process.accessLog == nil)
    var expected = RedisProxySettings(nodes: [
      BackendAddress("10.0.0.1:6379"), BackendAddress("db.example.org:6379"),
      BackendAddress("127.0.0.1:7001"),
    ])
    expected.port = 6380
    // What is said of defaults in the table is what counts.
    #expect(redis == expected)
  }

  @Test func allNodesUseTLSOrNone() throws {
    let redis = try proxy.given(nil, ["--replica-reads", "on-request", "rediss://a", "b:1"]).workers
    #expect(redis.nodesUseTLS && redis.nodes.map(\.text) == ["a:6379", "b:1"])
    #expect(redis.replicaReads == .onRequest)
    #expect(try proxy.given(nil, ["--tls-to-backends", "a:1"]).workers.nodesUseTLS)
    #expect(
      proxy.mistakes(nil, ["rediss://a", "redis://b"])
        == ["command line: node 'redis://b': either all nodes use TLS or none: write rediss://"])
    #expect(
      proxy.mistakes(nil, ["--tls-backend-ca", "ca.pem", "a:1"]).first?.contains(
        "has no effect without tls-to-backends") == true)
  }

  /// With the names of Puerta, too.
  @Test func aFileSaysMore() throws {
    let (process, redis, _) = try proxy.given(
      """
      [server]
      listen_addr = "0.0.0.0:7000"
      connection_timeout_sec = 20
      [proxy]
      mode = "redis"
      cluster_nodes = ["10.0.0.1:6379", "10.0.0.2:6379"]
      slot_refresh_interval_sec = 30
      max_redirects = 5
      node-user = "proxy"
      node-password-file = "/node"
      [timeouts]
      hold = "8s"
      [limits]
      request-bytes = "1MiB"
      pipeline = 16
      [access]
      password-file = "/clients"
      allow-admin = true
      """)
    #expect(process.listen == ["0.0.0.0:7000"] && redis.port == 7000)
    #expect(redis.nodes == [BackendAddress("10.0.0.1:6379"), BackendAddress("10.0.0.2:6379")])
    #expect(redis.refreshInterval == 30_000_000_000 && redis.redirectsMax == 5)
    #expect(redis.timeouts.answer == 20_000_000_000 && redis.timeouts.held == 8_000_000_000)
    #expect(redis.limits.request.requestBytesMax == 1 << 20 && redis.limits.pipelineMax == 16)
    #expect(redis.accounts.password == Array("in /clients".utf8) && redis.allowsAdmin)
    #expect(
      redis.upstream
        == Credentials(user: Array("proxy".utf8), password: Array("in /node".utf8)))
  }

  @Test func allMistakesAreToldAtOnce() {
    #expect(proxy.mistakes(nil)[0].hasPrefix("command line: no node is set: name one"))
    let found = proxy.mistakes(
      """
      [proxy]
      mode = "http"
      cluster-nodes = ["a:1", "redis://a:1", "http://b:2", "c"]
      node-user = "proxy"
      [access]
      password-file = "/absent"
      """)
    let expected = [
      "proxy.toml:2:8: mode: this command only serves redis",
      "proxy.toml:3:17: the node a:1 is listed twice",
      "proxy.toml:3:17: node 'http://b:2': unsupported scheme 'http': write redis://HOST:PORT",
      "proxy.toml:3:17: node 'c': write HOST:PORT",
      "proxy.toml:4:13: node-user: a user needs a password",
      "proxy.toml:6:17: /absent of --password-file: not there",
    ]
    #expect(found.count == expected.count, "\(found)")
    for (found, expected) in zip(found, expected) {
      #expect(found.hasPrefix(expected), "\(found)")
    }
  }
}
