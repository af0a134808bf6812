import KVBalancing
import KVLinks
import KVProxy

@testable import KVMongoProxy

typealias MongoStage = ProxyStage<MongoProxy>

extension MongoStage {
  static let first = BackendAddress("10.0.0.1:27017")
  static let second = BackendAddress("10.0.0.2:27017")
  static let third = BackendAddress("10.0.0.3:27017")

  init(
    _ backends: [BackendAddress] = [first, second],
    change: (inout MongoProxySettings) -> Void = { _ in }
  ) {
    var settings = Self.settings(backends)
    change(&settings)
    self.init(MongoProxy(settings, seed: 0))
  }

  static func settings(_ backends: [BackendAddress]) -> MongoProxySettings {
    var settings = MongoProxySettings(
      pool: PoolSettings(name: "default", backends: backends.map { Backend($0) }))
    settings.recordsConnections = true
    return settings
  }

  /// A new client that has a backend.
  mutating func join(
    from address: String = "192.0.2.1:5000", _ hello: [UInt8] = Wire.hello()
  ) -> (id: ConnectionID, backend: ConnectionID, address: BackendAddress) {
    let id = connect(from: address)
    send(hello, on: id)
    let backend = letIn()
    return (id, backend, opened.last?.address ?? BackendAddress(""))
  }
}
