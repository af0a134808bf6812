import KVBasics
import KVMetrics
import KVPorts
import KVServices
import KVShardMap
import KVWire

/// Slow requests, and how often they are logged.
struct SlowRequests: Sendable {
  var line = RareLine()
  /// How long the journal's last sync took, in nanoseconds.
  var lastSync: UInt64 = 0
}

/// Log lines for later investigation: who changed something, and which requests were slow.
extension Node {
  private func address(of requester: Requester) -> String {
    let address: String? =
      switch requester.origin {
      case .native, .http: callers[requester.connection]?.name
      case .redis: service.address(of: requester.connection)
      case .scripts: "a batch of scripts"
      case .coordinator, .participant: "a transaction over several groups"
      case .reader: "a read over several groups"
      case .clerk: "an HTTP or etcd client"
      }
    return address ?? "a client that has left"
  }

  /// A request was answered that took longer than ``NodeSettings/slowRequestNanoseconds``.
  mutating func noteSlow(_ requester: Requester, _ operation: RequestOperation, nanoseconds: UInt64)
  {
    guard let omitted = slowRequests.line.admit(at: now.monotonic) else { return }
    func text(_ nanoseconds: UInt64) -> String { "\(nanoseconds / nanosecondsPerMillisecond) ms" }
    var stages = ""
    if requester.begunAt >= requester.since, requester.begunAt > 0 {
      stages =
        ", including \(text(requester.begunAt - requester.since)) before the group was asked; the "
        + "disk's last sync took \(text(slowRequests.lastSync))"
    }
    effects.events.append(
      LogEvent(
        .warning,
        "slow: \(operation.name) of \(address(of: requester)) took \(text(nanoseconds))\(stages)"
          + omitted, isInHistory: true))
  }

  /// Applies the settings that can change while the node runs.
  mutating func take(_ new: NodeSettings) {
    if new.redis.accounts.password != settings.redis.accounts.password {
      let former =
        settings.redis.accounts.password == nil
        ? "" : "; the old one is accepted for 5 more minutes"
      effects.events.append(
        LogEvent(.info, "the password for clients has changed\(former)", audit: .settings))
    }
    if settings.access.isChanged(by: new.access) {
      effects.events.append(
        LogEvent(
          .warning,
          "the node password has changed: this node sends and accepts both passwords until its "
            + "next start", audit: .settings))
    }
    if new.access.requiresLogin, settings.access.nodePassword == nil {
      effects.events.append(
        LogEvent(
          .warning,
          "require-login has no effect yet, because it would lock out the other nodes: restart "
            + "this node with node-password-file first", audit: .settings))
    }
    if new.http.isEncrypted != settings.http.isEncrypted, settings.http.address != nil {
      // The other replicas learn the URL from a hello.
      for connection in peers.connections(to: roster.membership) {
        if let place = peers.place(of: connection) {
          dropPeer(place, "reconnecting to announce the change of TLS for HTTP")
        }
      }
    }
    settings.change(as: new, now: now.wall)
    clerk.logIn(with: settings.access.credentials)
    renewLogins()
    tell(.settingsChanged(settings))
    http.pages.settings = new.httpPages.settings
    http.change(settings.http)
  }

  /// An operator's request for other replicas or another leader has been accepted.
  mutating func noteOrder(_ command: MembershipCommand, of requester: Requester) {
    effects.events.append(
      LogEvent(
        .info, "\(command) of group \(identity.group), asked by \(address(of: requester))",
        audit: .administration))
  }

  /// An entry was applied: the leader logs what it has changed, and who requested it.
  mutating func noteChange(_ change: AppliedChange, for requester: Requester?) {
    guard raft.role == .leader else { return }
    let origin = requester.map { "asked by \(address(of: $0))" } ?? "automatically"
    let isAudited = requester != nil || change.isAudited
    for sentence in change.sentences {
      effects.events.append(
        LogEvent(.info, "\(sentence), \(origin)", audit: isAudited ? .administration : nil))
    }
  }
}
