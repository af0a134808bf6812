import KVBasics
import KVEventLoop
import KVProxy
import KVSettings

/// A mode of the proxy: its settings, and the worker that makes its decisions. Each mode has its
/// own file; the rest of the program is the same for all.
protocol ProxyMode: Sendable {
  associatedtype Worker: ProxyWorker
  /// How backends are checked.
  associatedtype Question: HealthQuestion

  /// The name of the mode in the settings file and in metrics.
  static var name: String { get }
  static var table: SettingsTable { get }
  /// What a client above the limit of connections receives.
  static func refusal(at time: Moment) -> [UInt8]
  /// How many open files a client may need: its connection, and perhaps one to a backend.
  static var filesPerClient: Int { get }
  /// Whether operators can change which backends get requests.
  static var steersBackends: Bool { get }
  /// A command with which a person can try the proxy at this address.
  static func trial(at address: String, isSecure: Bool) -> String

  /// What anybody who reaches a client port can do without a login, such as `can read all keys`;
  /// `nil`: nothing.
  static func gift(_ settings: Worker.Settings) -> String?

  /// Reads the settings of the workers. Adds mistakes to the reading.
  static func settings(_ reading: inout SettingsReading) -> Worker.Settings
  static func pools(_ settings: Worker.Settings) -> [PoolSettings]
  /// Whether the proxy connects to any backend by TLS.
  static func connectsByTLS(_ settings: Worker.Settings) -> Bool
  /// The limits of a worker's loop.
  static func limits(_ settings: Worker.Settings) -> LoopLimits
  static func makeWorker(
    _ settings: Worker.Settings, _ number: Int, of count: Int, seed: UInt64
  ) -> Worker
}

extension ProxyMode {
  static var steersBackends: Bool { true }
  static var filesPerClient: Int { 2 }

  static func connectsByTLS(_ settings: Worker.Settings) -> Bool {
    pools(settings).contains { $0.backends.contains(where: \.isSecure) }
  }
}

extension LoopLimits {
  /// The limits of a loop that relays bytes.
  /// - Parameter connectTimeout: how long a backend may take to accept a connection, in
  ///   nanoseconds.
  init(relaying connectTimeout: UInt64) {
    self.init()
    // The worker has its own deadlines for all of these, and backends may be slow to read.
    self.connectTimeout = connectTimeout
    deliveryTimeout = 120_000 * nanosecondsPerMillisecond
    closeTimeout = 5_000 * nanosecondsPerMillisecond
    // When so many bytes wait for one side, the loop stops reading from the other.
    outputSoftMax = 256 << 10
    passesLargeReads = true
  }
}
