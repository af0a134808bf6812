import KVBasics
import KVEventLoop
import KVHTTP
import KVHTTPProxy
import KVProxy
import KVProxyOptions
import KVSettings
import Synchronization

/// `shardkv-proxy http`
enum HTTPMode: ProxyMode {
  typealias Question = PageQuestion

  static let name = "http"
  static let table = HTTPTable.table

  static func refusal(at time: Moment) -> [UInt8] {
    var writer = HTTPWriter()
    writer.write(.tooManyClients(at: time))
    return writer.takeBytes()
  }

  static func trial(at address: String, isSecure: Bool) -> String {
    "curl http\(isSecure ? "s" : "")://\(address)/"
  }

  static func gift(_ settings: HTTPProxySettings) -> String? {
    "can send any request to the backends"
  }

  static func settings(_ reading: inout SettingsReading) -> HTTPProxySettings {
    HTTPProxySettings(&reading)
  }

  static func pools(_ settings: HTTPProxySettings) -> [PoolSettings] { settings.pools }

  static func limits(_ settings: HTTPProxySettings) -> LoopLimits {
    LoopLimits(relaying: settings.longestConnectTimeout)
  }

  static func makeWorker(
    _ settings: HTTPProxySettings, _ number: Int, of count: Int, seed: UInt64
  ) -> HTTPProxy {
    HTTPProxy(settings, worker: number, sharing: occupancy, seed: seed)
  }

  /// A process has one set of workers.
  private static let occupancy = LockedOccupancy()
}

private final class LockedOccupancy: SharedOccupancy {
  private let value = Mutex(Occupancy())

  func access<Result: Sendable>(_ body: (inout Occupancy) -> Result) -> Result {
    value.withLock { body(&$0) }
  }
}
