extension Cluster {
  /// The text after the start of a cluster.
  /// - Parameters:
  ///   - serving: what each node serves, from its line `ready`.
  ///   - redirects: whether Redis clients need cluster support.
  func introduction(
    caller: Caller, serving: [NodeName: String], redirects: Bool, milliseconds: Int
  ) -> String {
    var lines = groups.map { group in
      let name = group.number == 0 ? "controllers" : "group \(group.number)"
      return column(name, 12) + " " + column(members(group), 22) + " " + addresses(of: group)
    }
    lines.append("")
    var rows = [
      ("try", "\(caller.client) put greeting hello"), ("", "\(caller.client) get greeting"),
      ("", "\(caller.client) status"),
    ]
    let nodes = groups.flatMap(\.nodes)
    if let node = nodes.first(where: { serving[$0]?.contains(" redis ") == true }),
      let port = ports.redis(node)
    {
      let trust = authority.map { " --tls --cacert \(Caller.quoted("\($0.folder)/ca.pem"))" } ?? ""
      rows.append(("", "redis-cli \(redirects ? "-c " : "")-p \(port)\(trust) incr visits"))
    }
    if let node = dataGroups.first?.nodes.first {
      rows.append(("break", "\(caller.command) kill \(node)        (and: start \(node))"))
    }
    rows.append(("grow", "\(caller.command) add-group"))
    if let node = nodes.first(where: { serving[$0]?.contains(" http ") == true }) {
      rows.append(
        ("see", "http\(authority == nil ? "" : "s")://\(LocalPorts.host):\(ports.http(node))/"))
    }
    lines += rows.map { "  " + column($0, 6) + " " + $1 }
    let seconds = "\(milliseconds / 1_000).\(milliseconds % 1_000 / 100)"
    let kind = redirects ? "redirect: they need cluster support" : "proxy: any node has all keys"
    lines += ["", "Redis clients get routing \(kind)."]
    lines += ["Every group has committed a write. Ready in \(seconds) s. Data: \(folder)"]
    return lines.joined(separator: "\n")
  }

  /// One line per node, for scripts.
  func processList(_ seen: Observation, ids: [NodeName: Int]) -> String {
    nodes(made: seen.made).map { node in
      let word =
        switch seen.processes[node] {
        case .up: "up"
        case .paused: "paused"
        case .ending: "ending"
        case nil: "down"
        }
      let process = ids[node].map { "pid \($0)" } ?? ""
      return "\(column("\(node)", 6)) \(ports.address(node))  \(column(word, 6)) \(process)"
    }.joined(separator: "\n")
  }
}

private func column(_ text: String, _ width: Int) -> String {
  text + String(repeating: " ", count: max(0, width - text.count))
}
