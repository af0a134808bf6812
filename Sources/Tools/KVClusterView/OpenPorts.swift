import KVWire

/// Warnings about ports that other machines can use without a password.
extension ClusterView {
  /// Nodes with the same problem share a sentence.
  func openPorts() -> [(text: String, isGood: Bool)] {
    NodeStatus.OpenPort.Kind.allCases.flatMap { kind in
      [false, true].compactMap { isLimited in
        let nodes = groups.flatMap(\.replicas).filter { replica in
          replica.status?.openPorts.contains { $0.kind == kind && $0.isLimited == isLimited }
            ?? false
        }
        guard !nodes.isEmpty else { return nil }
        let names = nodes.map(\.address).joined(separator: ", ")
        return (kind.sentence(of: names, isLimited: isLimited), isLimited)
      }
    }
  }
}

extension NodeStatus.OpenPort {
  /// For the node's own log.
  package var sentence: String { kind.sentence(of: address, isLimited: isLimited) }
}

extension NodeStatus.OpenPort.Kind {
  fileprivate func sentence(of nodes: String, isLimited: Bool) -> String {
    let (port, gift, setting) =
      switch self {
      case .node:
        ("port for nodes", "can read and change all keys and the cluster", "--require-login")
      case .http: ("HTTP port", "can see the state of the cluster", "--redis-password-file")
      }
    return isLimited
      ? "The addresses in --allow \(gift) at the \(port) of \(nodes) without a password."
      : "Anybody who reaches the \(port) of \(nodes) \(gift): it asks for no password. Set "
        + "\(setting), or accept only some addresses with --allow."
  }
}
