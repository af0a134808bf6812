import KVBasics
import KVLinks
import KVProxy

/// The state that all clients of one worker share.
struct MongoWorkerState: Sendable {
  var now = Moment(monotonic: 0, wall: 0)
  var settings: MongoProxySettings
  var backends: MongoBackends
  var affinity = Affinity()
  var timers = Timers()
  var effects = WorkerEffects()
  /// Whether connections are closed as soon as they have no unanswered request.
  var isDraining = false
  /// How many clients did not get a backend.
  var refusals = 0
  /// Client connections that must be closed, because their client now uses another backend.
  var moved: [ConnectionID] = []

  init(_ settings: MongoProxySettings, seed: UInt64) {
    self.settings = settings
    backends = MongoBackends(settings.pool, seed: seed)
  }

  mutating func send(_ bytes: [UInt8], on connection: ConnectionID) {
    if !bytes.isEmpty { effects.links.append(.send(connection, bytes)) }
  }

  mutating func close(_ connection: ConnectionID) { effects.links.append(.close(connection)) }
}
