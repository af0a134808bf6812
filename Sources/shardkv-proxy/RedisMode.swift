import KVArguments
import KVBasics
import KVDaemon
import KVEventLoop
import KVHTTPProxy
import KVProxy
import KVProxyOptions
import KVRedisProxy
import KVSettings

/// `shardkv-proxy redis`
enum RedisMode: ProxyMode {
  /// Never asked, because there are no pools: each worker asks the cluster, which knows which nodes
  /// have failed.
  typealias Question = PageQuestion

  static let name = "redis"
  static let table = RedisTable.table
  static func refusal(at time: Moment) -> [UInt8] {
    Array("-ERR max number of clients reached\r\n".utf8)
  }

  // The cluster decides which node has which keys.
  static let steersBackends = false
  // Clients share the connections to nodes, except while they block or watch.
  static let filesPerClient = 1

  static func trial(at address: String, isSecure: Bool) -> String {
    "redis-cli -u redis\(isSecure ? "s" : "")://\(address)"
  }

  static func gift(_ settings: RedisProxySettings) -> String? {
    settings.accounts.asksForLogin ? nil : "can read and change all keys"
  }

  static func settings(_ reading: inout SettingsReading) -> RedisProxySettings {
    RedisProxySettings(&reading) { file, setting throws(UsageError) in
      try Secret.read(file, "password", of: setting, "shardkv-proxy")
    }
  }

  static func pools(_ settings: RedisProxySettings) -> [PoolSettings] { [] }

  static func connectsByTLS(_ settings: RedisProxySettings) -> Bool { settings.nodesUseTLS }

  static func limits(_ settings: RedisProxySettings) -> LoopLimits {
    var limits = LoopLimits(relaying: settings.timeouts.connect)
    // The worker keeps what has arrived until the request or answer is complete.
    limits.passesLargeReads = false
    // Must be at least what the worker allows to wait for one connection, so that the loop does not
    // close it.
    let bounds = settings.limits
    let ofRequests = bounds.pendingBytesMax + bounds.request.requestBytesMax
    let ofAnswers = bounds.parkedBytesMax + bounds.answerBytesMax
    limits.outputHardMax = limits.outputSoftMax + max(ofRequests, ofAnswers)
    limits.outputTotalMax += limits.outputHardMax
    limits.readAheadMax = 256 << 20
    return limits
  }

  static func makeWorker(
    _ settings: RedisProxySettings, _ number: Int, of count: Int, seed: UInt64
  ) -> RedisProxy {
    RedisProxy(settings, worker: number, of: count, seed: seed &+ UInt64(number))
  }
}
