import KVBalancing
import KVBasics

/// Facts about a proxy that its workers do not know. The program keeps them up to date.
package struct ProxyFacts: Sendable {
  /// The protocol of the clients, such as `http`.
  package var mode: String
  package var version = programVersion
  /// The commit that the program was built from; empty: unknown.
  package var commit = ""
  /// The start time in milliseconds since 1970.
  package var startedAt: UInt64
  /// The effective settings and the source of each, as one line of JSON without secrets.
  package var settings: [UInt8]
  /// When the settings in force were read, in milliseconds since 1970.
  package var settingsReadAt: UInt64
  /// Why the newest settings were refused, in one line; `nil`: they are in force.
  package var reloadProblem: String?
  /// Why backends fail their health checks, in a few words each, if known.
  package var checkProblems: [BackendAddress: String] = [:]
  /// Warnings about ports that other machines can reach and that need no password, one sentence
  /// each without a full stop.
  package var notices: [String] = []
  /// When the first certificate in use expires, in seconds since 1970; `nil`: there is none.
  package var certificateExpiry: Int64?
  /// Whether the proxy is about to stop, and only finishes its active requests.
  package var isDraining = false

  /// - Parameter startedAt: also counts as the time at which the first settings were read.
  package init(mode: String, startedAt: UInt64, settings: [UInt8]) {
    self.mode = mode
    self.startedAt = startedAt
    self.settings = settings
    settingsReadAt = startedAt
  }
}
