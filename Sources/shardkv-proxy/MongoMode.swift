import KVBasics
import KVEventLoop
import KVMongoProxy
import KVProxy
import KVProxyOptions
import KVSettings

/// `shardkv-proxy mongodb`
enum MongoMode: ProxyMode {
  typealias Question = HelloQuestion

  static let name = "mongodb"
  static let table = MongoTable.table
  /// Nothing: drivers understand a closed connection, and try again.
  static func refusal(at time: Moment) -> [UInt8] { [] }

  static func trial(at address: String, isSecure: Bool) -> String {
    "mongosh 'mongodb://\(address)/?loadBalanced=true'"
  }

  static func gift(_ settings: MongoProxySettings) -> String? {
    "can connect to the servers behind the proxy"
  }

  static func settings(_ reading: inout SettingsReading) -> MongoProxySettings {
    MongoProxySettings(&reading)
  }

  static func pools(_ settings: MongoProxySettings) -> [PoolSettings] { [settings.pool] }

  static func limits(_ settings: MongoProxySettings) -> LoopLimits {
    LoopLimits(relaying: settings.connectTimeout)
  }

  static func makeWorker(
    _ settings: MongoProxySettings, _ number: Int, of count: Int, seed: UInt64
  ) -> MongoProxy {
    MongoProxy(settings, seed: seed &+ UInt64(number))
  }
}
