import Access
import Basics
import Ports
import Wire

/// Who may connect to a node's ports, and what callers may do at the port for nodes.
package struct NodeAccess: Hashable, Sendable {
  /// The password with which nodes log in to each other; `nil`: they do not log in. It only applies
  /// from the start.
  package var nodePassword: [UInt8]?
  /// Whether nodes and native clients must log in.
  package var requiresLogin = false
  /// Ports that require a client certificate.
  package var certifiedPorts: Set<NodeStatus.OpenPort.Kind> = []
  /// Whether only some addresses may connect.
  package var isLimited = false
  /// The addresses at which the node listens, open or not. The program that listens sets them.
  package var ports: [NodeStatus.OpenPort] = []

  package init() {}

  /// The node's own login at other nodes.
  package var credentials: Credentials? { nodePassword.map { Credentials(password: $0) } }

  /// Applies the settings that can change while a node runs. Without a password of its own, a node
  /// that requires logins would lock the other nodes out, so then it does not require them.
  mutating func change(as new: Self) {
    requiresLogin = new.requiresLogin && nodePassword != nil
    certifiedPorts = new.certifiedPorts
    isLimited = new.isLimited
  }
}

extension NodeSettings {
  /// Ports that other machines can reach and that need neither password nor certificate. The port
  /// for Redis clients is never among them, because without a login it serves only this machine.
  package var openPorts: [NodeStatus.OpenPort] {
    access.ports.compactMap { port in
      let isAsking =
        switch port.kind {
        case .node: access.requiresLogin
        case .http: http.accounts.asksForLogin
        }
      guard !isAsking, !access.certifiedPorts.contains(port.kind),
        !isOfThisMachine(Endpoint(port.address)?.host ?? "")
      else { return nil }
      var port = port
      port.isLimited = access.isLimited
      return port
    }
  }
}
