import KVArguments
import KVBasics
import KVSettings

/// The nodes that systemd runs on this machine, according to their settings files.
package enum InstalledNodes {
  /// The unit `shardkv@` reads one file per node here.
  package static let folder = "/etc/shardkv"

  /// The unit `shardkv` reads the variables for `start` from this file there.
  private static let machineFile = "machine.env"

  /// The data folder of the unit `shardkv`.
  package static let machineFolder = "/var/lib/shardkv"

  /// The variables of the unit `shardkv`; empty: there are none, or they cannot be read.
  package static func machineVariables(in folder: String = folder) -> [String: String] {
    readableMachineVariables(in: folder) ?? [:]
  }

  /// The same; `nil`: their file exists, but cannot be read.
  package static func readableMachineVariables(in folder: String = folder) -> [String: String]? {
    guard Files.names(in: folder)?.contains(machineFile) != false else { return [:] }
    return Files.text("\(folder)/\(machineFile)", max: 1 << 20).map(EnvironmentFile.variables)
  }

  /// Addresses of supervisors that are in their certificates, which loopback usually is not.
  private static func namedSupervisors(_ variables: [String: String]) -> [String] {
    let own = variables["SHARDKV_ADVERTISE"].map { [$0] } ?? []
    return (own + Endpoint.items(typed: variables["SHARDKV_JOIN"] ?? "")).compactMap {
      try? Endpoint.address(typed: $0.lowercased(), usualPort: 7_100)
    }
  }

  /// The path of a node's settings file; `nil`: it has none.
  package static func file(of node: String) -> String? {
    Files.names(in: folder)?.contains("\(node).toml") == true ? "\(folder)/\(node).toml" : nil
  }

  private static func settings(of node: String) -> SettingsFile? {
    guard let path = file(of: node), let bytes = try? SettingsSource.contents(of: path) else {
      return nil
    }
    return SettingsFile(name: path, bytes: bytes)
  }

  /// The controllers' addresses in a node's settings file.
  package static func controllers(of node: String) -> [String] {
    settings(of: node).map { ServerSettings.controllers(in: $0) } ?? []
  }

  /// The addresses for Redis and HTTP clients in a node's settings file.
  package static func listenAddresses(of node: String) -> [String] {
    settings(of: node).map { ServerSettings.clientAddresses(in: $0) } ?? []
  }

  /// The controllers' addresses from the settings of all nodes, or that of the machine's
  /// supervisor, which knows them.
  ///
  /// Skips files that cannot be read, because only their node needs access. Throws if the nodes
  /// belong to different clusters: choosing one would be arbitrary.
  /// - Parameter isEncrypted: whether the caller will check certificates.
  package static func controllers(in folder: String = folder, isEncrypted: Bool = false)
    throws(UsageError) -> [String]
  {
    if Files.names(in: folder)?.contains(machineFile) == true {
      let variables = machineVariables(in: folder)
      if isEncrypted, case let named = namedSupervisors(variables), !named.isEmpty { return named }
      guard let text = variables["SHARDKV_LISTEN"], let listen = Endpoint(text) else {
        return ["127.0.0.1:7100"]
      }
      return [listen.isEveryAddress ? "127.0.0.1:\(listen.port)" : text]
    }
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
