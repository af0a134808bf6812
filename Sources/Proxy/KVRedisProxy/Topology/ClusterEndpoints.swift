import KVRESP

/// How nodes want to be reached by clients: `cluster-preferred-endpoint-type`. CLUSTER SLOTS and
/// redirections follow this setting, while CLUSTER NODES lists all addresses.
struct ClusterEndpoints: Sendable {
  enum Kind: Sendable {
    /// By IP address.
    case address
    case hostname
    /// At the host of the node that was asked, and the port of the node itself.
    case sameHost

    /// The node's `host:port`, perhaps without a host.
    /// - Parameter field: `address:port@bus,hostname,more`, as in CLUSTER NODES.
    func endpoint(_ field: Substring) -> Substring {
      let endpoint = field.prefix { $0 != "@" && $0 != "," }
      let port = endpoint.lastIndex(of: ":").map { endpoint[$0...] } ?? ""
      switch self {
      case .address: return endpoint
      case .sameHost: return port
      case .hostname:
        let name = Self.hostname(field)
        return name.isEmpty ? endpoint : name + port
      }
    }

    fileprivate static func hostname(_ field: Substring) -> Substring {
      let parts = field.split(separator: ",", omittingEmptySubsequences: false)
      return parts.count > 1 && !parts[1].contains("=") ? parts[1] : ""
    }
  }

  /// The hosts by the ids of the nodes; empty: none were reported.
  private var hosts: [String: String] = [:]

  /// Reads a node's answer to CLUSTER SLOTS; `nil` if it is something else.
  init?(_ reply: RESPReply) {
    guard case .array(let ranges) = reply else { return nil }
    for case .array(let range) in ranges.prefix(ClusterNodes.nodesMax) {
      for case .array(let node) in range.dropFirst(2) where node.count >= 3 {
        guard case .bulk(let id) = node[2] else { continue }
        var host = ""
        if case .bulk(let text) = node[0] { host = String(decoding: text, as: UTF8.self) }
        hosts[String(decoding: id, as: UTF8.self)] = host
      }
    }
  }

  /// The kind that this line of CLUSTER NODES indicates; `nil`: unknown.
  func kind(by fields: [Substring]) -> Kind? {
    // `?` means that the node wants to be reached by name, but has none.
    guard fields.count > 1, let host = hosts[String(fields[0])], host != "?" else { return nil }
    if host.isEmpty { return .sameHost }
    return host == Kind.hostname(fields[1]) ? .hostname : .address
  }
}
