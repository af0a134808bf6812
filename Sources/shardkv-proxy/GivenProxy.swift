import KVArguments
import KVBasics
import KVDaemon
import KVProxyAdmin
import KVProxyOptions
import KVSettings

/// The complete settings of a proxy, read and checked.
struct GivenProxy<Mode: ProxyMode>: Sendable {
  let effective: EffectiveSettings
  let process: ProcessSettings
  let settings: Mode.Worker.Settings
  let warnings: [String]

  /// Throws with all mistakes in the settings.
  init(_ source: inout SettingsSource) throws(Failure) {
    var reading = try source.reading()
    process = ProcessSettings(&reading)
    settings = Mode.settings(&reading)
    warnings = reading.warnings
    effective = try reading.settled()
  }

  /// The settings of the admin port. Throws if the token file cannot be used.
  func admin() throws(Failure) -> ProxyAdminSettings {
    var settings = ProxyAdminSettings()
    settings.steersBackends = Mode.steersBackends
    settings.hosts = process.adminHosts
    guard let file = process.adminTokenFile else { return settings }
    do throws(UsageError) {
      settings.token = try Secret.read(file, "token", of: "admin-token-file", "shardkv-proxy")
    } catch {
      throw Failure(.configuration, error.description)
    }
    return settings
  }
}
