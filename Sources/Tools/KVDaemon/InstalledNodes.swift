import KVArguments
import KVSettings

/// The nodes that systemd runs on this machine, according to their settings files.
package enum InstalledNodes {
  /// The unit `shardkv@` reads one file per node here.
  package static let folder = "/etc/shardkv"

  /// The controllers' addresses from the settings of all nodes.
  ///
  /// Skips files that cannot be read, because only their node needs access. Throws if the nodes
  /// belong to different clusters: choosing one would be arbitrary.
  package static func controllers(in folder: String = folder) throws(UsageError) -> [String] {
    var controllers: [String] = []
    var first = ""
    for name in Files.names(in: folder) ?? [] where name.hasSuffix(".toml") {
      let path = "\(folder)/\(name)"
      guard let bytes = try? SettingsSource.contents(of: path) else { continue }
      let named = ServerSettings.controllers(in: SettingsFile(name: path, bytes: bytes))
      let new = named.filter { !controllers.contains($0) }
      if controllers.isEmpty { first = path }
      guard controllers.isEmpty || new.count < named.count || named.isEmpty else {
        throw UsageError(
          "\(first) and \(path) name different controllers: choose a cluster with --endpoints")
      }
      controllers += new
    }
    return controllers
  }
}
