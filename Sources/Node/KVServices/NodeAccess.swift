import KVAccess
import KVBasics
import KVPorts
import KVWire

/// Who may connect to a node's ports, and what callers may do at the port for nodes.
package struct NodeAccess: Hashable, Sendable {
  /// The password with which nodes log in to each other; `nil`: they do not log in. It only applies
  /// from the start.
  package var nodePassword: [UInt8]?
  /// A second password that is accepted from nodes, while ``nodePassword`` is being changed.
  package var otherNodePassword: [UInt8]?
  /// The password that the next start will use. Nodes that have restarted already send it.
  private var nextNodePassword: [UInt8]?
  /// Whether nodes and native clients must log in.
  package var requiresLogin = false
  /// Ports that require a client certificate.
  package var certifiedPorts: Set<NodeStatus.OpenPort.Kind> = []
  /// The users who may not administer, by the common names of their certificates. All other
  /// certificates may be those of nodes.
  package var limitedCertificates: [String: Login] = [:]
  /// Names that reloads have taken from such users. They are refused until the next start, because
  /// a deleted user, or a file that was cut short, must not give a certificate all rights.
  package private(set) var withdrawnCertificates: Set<String> = []
  /// The names of the certificates of administrators and of this node.
  package var unlimitedCertificates: Set<String> = []
  /// Whether only some addresses may connect.
  package var isLimited = false
  /// The addresses at which the node listens, open or not. The program that listens sets them.
  package var ports: [NodeStatus.OpenPort] = []

  package init() {}

  /// The node's own login at other nodes.
  package var credentials: Credentials? {
    guard let nodePassword else { return nil }
    var credentials = Credentials(password: nodePassword)
    if nextNodePassword != nodePassword { credentials.nextPassword = nextNodePassword }
    return credentials
  }

  /// The warning that the next start will forget the password that this node uses now.
  var changeNotice: NodeStatus.Notice? {
    guard credentials?.nextPassword != nil, otherNodePassword != nodePassword else { return nil }
    return NodeStatus.Notice(
      "access",
      "The node password has changed since this node started. Change it on all nodes, then restart "
        + "one after the other: a node that restarts cannot reach those that lack the new password."
    )
  }

  /// The passwords that are accepted from nodes.
  package var nodePasswords: [[UInt8]] {
    [nodePassword, otherNodePassword, nextNodePassword].compactMap { $0 }
  }

  /// Whether `new` has a node password that this node does not know yet, and that would replace its
  /// own at the next start.
  package func isChanged(by new: Self) -> Bool {
    guard nodePassword != nil, let next = new.nodePassword else { return false }
    return !accepts(nodePassword: next)
  }

  /// Whether it is one of the ``nodePasswords``. This needs no array, since each request asks.
  package func accepts(nodePassword password: [UInt8]) -> Bool {
    password == nodePassword || password == otherNodePassword || password == nextNodePassword
  }

  /// Applies the settings that can change while a node runs. Without a password of its own, a node
  /// that requires logins would lock the other nodes out, so then it does not require them.
  mutating func change(as new: Self) {
    requiresLogin = new.requiresLogin && nodePassword != nil
    (otherNodePassword, nextNodePassword) = (new.otherNodePassword, new.nodePassword)
    certifiedPorts = new.certifiedPorts
    withdrawnCertificates = withdrawnCertificates.union(limitedCertificates.keys)
      .subtracting(new.limitedCertificates.keys).subtracting(new.unlimitedCertificates)
    limitedCertificates = new.limitedCertificates
    unlimitedCertificates = new.unlimitedCertificates
    isLimited = new.isLimited
  }
}

extension NodeSettings {
  /// Warnings about logins.
  package var accessNotices: [NodeStatus.Notice] {
    [certificateNotice, access.changeNotice, loginNotice, passwordNotice].compactMap { $0 }
  }

  private var hasRules: Bool { redis.accounts.users.contains(where: \.login.isLimited) }

  /// The hash for the cursors of SCAN if users have rules. Its key consists of the passwords, which
  /// all nodes share and no user knows in full.
  package var cursorHash: KeyedHash? {
    guard hasRules else { return nil }
    let others = [access.nodePassword, redis.accounts.password].compactMap { $0 }
    return KeyedHash(
      passwords: redis.accounts.users.flatMap(\.passwords) + others.map(PasswordHash.init(of:)))
  }

  /// The warning for a group that may have replicas of a version without rules.
  package func rulesNotice(at level: FeatureLevel) -> NodeStatus.Notice? {
    guard level < .userRules, hasRules else { return nil }
    return NodeStatus.Notice(
      "access",
      "Users have rules, but nodes of older versions do not apply them. Remove these users there, "
        + "or finish the upgrade: see 'shardkv-cli upgrade'.")
  }

  private var loginNotice: NodeStatus.Notice? {
    guard !access.requiresLogin, hasRules else { return nil }
    return NodeStatus.Notice(
      "access",
      "Users have rules, but the port for nodes gives native clients all keys without a login. Set "
        + "--require-login.")
  }

  private var passwordNotice: NodeStatus.Notice? {
    let names = redis.accounts.users.filter { $0.isEnabled && !$0.needsPassword }.map(\.login.text)
    guard !names.isEmpty else { return nil }
    return NodeStatus.Notice(
      "access",
      "The ACL file lets clients log in without a password as \(names.joined(separator: ", ")). "
        + "Replace nopass with a password, or on with off.")
  }

  /// The warning that any certificate opens the port for nodes. There is none if only this machine
  /// reaches the port, and no other port asks for a login.
  private var certificateNotice: NodeStatus.Notice? {
    guard access.certifiedPorts.contains(.node), !access.requiresLogin else { return nil }
    let isReachable = access.ports.contains {
      $0.kind == .node && !isOfThisMachine(Endpoint($0.address)?.host ?? "")
    }
    guard isReachable || redis.accounts.asksForLogin else { return nil }
    let text =
      "Any certificate that --tls-client-ca signs has all rights at the port for nodes, unless it "
      + "has a user's certificate-name and not the node's own name. Set --require-login."
    return NodeStatus.Notice("access", text)
  }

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
