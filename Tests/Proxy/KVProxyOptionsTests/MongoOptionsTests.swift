import KVArguments
import KVBalancing
import KVMongoProxy
import KVProxy
import KVProxyOptions
import KVSettings
import Testing

/// What people write for the proxy of MongoDB, and what the workers get of it.
struct MongoOptionsTests {
  private let proxy = ModeReader(table: MongoTable.table, read: MongoProxySettings.init)

  @Test func aCommandLineIsEnough() throws {
    let (process, mongo, _) = try proxy.given(
      nil, ["10.0.0.1:27017=2", "mongodb://Db.example.org/", "9002"])
    #expect(process.listen == ["127.0.0.1:27018"])
    #expect(
      mongo.pool.backends == [
        Backend("10.0.0.1:27017", weight: 2),
        Backend("db.example.org:27017"),
        Backend("127.0.0.1:9002"),
      ])
    #expect(mongo.hasAffinity && !mongo.tellsApplicationsApart && mongo.proxyHeader == nil)
    #expect(mongo.sessionTimeout == 3_600_000_000_000)
  }

  /// With the names of Puerta, too.
  @Test func aFileSaysMore() throws {
    let mongo = try proxy.given(
      """
      [server]
      listen_addr = "0.0.0.0:27018"
      [proxy]
      mode = "mongodb"
      mongos_endpoints = ["10.0.0.1:27017", "10.0.0.2:27017"]
      session_affinity_enabled = false
      session_timeout_sec = 60
      send-proxy = "v2"
      [health]
      interval_sec = 2
      timeout = "1s"
      """
    ).workers
    #expect(mongo.pool.backends.count == 2 && !mongo.hasAffinity)
    #expect(mongo.sessionTimeout == 60_000_000_000)
    #expect(mongo.entrances == [BackendAddress("0.0.0.0:27018")])
    #expect((mongo.proxyHeader, mongo.pool.check?.proxyHeader) == (.v2, .v2))
    #expect(mongo.pool.check?.interval == 2_000_000_000)
  }

  @Test func allMongosCanUseTLS() throws {
    let pool = try proxy.given("[tls]\nto-backends = true", ["a:1", "b:1"]).workers.pool
    #expect(pool.backends.map(\.isSecure) == [true, true])
    #expect(
      proxy.mistakes(nil, ["--tls-backend-ca", "ca.pem", "a:1"]).first?.contains(
        "tls-backend-ca has no effect without tls-to-backends") == true)
    #expect(
      proxy.mistakes(nil, ["--tls-to-backends", "--send-proxy", "v2", "a:1"]).first?.contains(
        "send-proxy cannot be used together with tls-to-backends") == true)
  }

  @Test func mistakesAreTold() {
    #expect(proxy.mistakes(nil)[0].contains("no backend is set: name a mongos"))
    #expect(proxy.mistakes(nil, ["http://a:1"])[0].contains("write mongodb://HOST:PORT"))
    #expect(
      proxy.mistakes("backends = \"a:1\"\n[proxy]\nmode = \"http\"")[0]
        == "proxy.toml:3:8: mode: this command only serves mongodb; use 'run' for other modes")
    #expect(proxy.mistakes("[proxy]\nbalance = \"random\"", ["a:1"])[0].contains("unknown setting"))
  }
}
