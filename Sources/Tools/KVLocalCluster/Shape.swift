import KVArguments

/// The composition of a new cluster, from the flags of `up`.
struct Shape {
  /// Values without the defaults.
  private var given: [String: Int] = [:]
  var groups: Int { given["groups"] ?? 2 }
  var replicas: Int { given["replicas"] ?? 3 }
  var controllers: Int { given["controllers"] ?? 3 }
  var shards: Int { given["shards"] ?? 64 }
  var portBase: Int { given["port-base"] ?? LocalPorts.standardBase }
  let isEncrypted: Bool

  init(_ command: ParsedCommand) throws(UsageError) {
    isEncrypted = command.isOn("tls")
    for name in ["groups", "replicas", "controllers"] {
      given[name] = try command.integer(name, in: NodeName.digits)
    }
    given["shards"] = try command.integer("shards", in: 1...4_096)
    let base = try command.integer("port-base", in: LocalPorts.bases)
    if command.isGiven("port-base") { given["port-base"] = base }
  }

  /// The first given value that an existing cluster does not have; `nil`: all match.
  func difference(from cluster: Cluster) -> String? {
    let record = cluster.record
    let present = [
      ("groups", cluster.dataGroups.count), ("replicas", record.replicas),
      ("controllers", record.controllers), ("shards", record.shards),
      ("port-base", record.ports.base),
    ]
    var ignored = present.compactMap { name, value in
      given[name].flatMap { $0 == value ? nil : "--\(name) \($0) (it has \(value))" }
    }
    if isEncrypted, !record.isEncrypted { ignored.append("--tls (it has none)") }
    return ignored.isEmpty ? nil : ignored.joined(separator: ", ")
  }
}
