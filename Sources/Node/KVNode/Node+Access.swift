import KVAccess
import KVBasics
import KVLinks
import KVPorts
import KVServices
import KVShardMap
import KVWire

/// Who may do what at the port for nodes and native clients.
extension Node {
  /// Applies new settings to the callers that are connected.
  mutating func renewLogins() {
    for connection in callers.renewLogins(under: settings) {
      tell(.withdrawn(request: nil, on: connection))
      close(connection, "the settings have changed, and its login is no longer valid")
    }
  }

  mutating func refuseLogin(_ hello: Hello, from: String, on connection: ConnectionID) {
    var reason =
      hello.credentials == nil
      ? Reason("this node asks for a log-in, and got none", .loginRequired)
      : Reason("wrong user or password", .loginWrong)
    if !settings.access.requiresLogin {
      reason = Reason(
        hello.replica == nil
          ? "the certificate-name of this certificate was withdrawn: log in with a password"
          : "the certificate of a user who may not administer cannot be that of a node",
        .loginRequired)
    }
    if let omitted = callers.refusals.admit(at: now.monotonic) {
      effects.events.append(
        LogEvent(.warning, "refused \(from): \(reason)\(omitted)", audit: .refusal))
    }
    outbox.send(.goodbye(reason: reason), on: connection)
    close(connection, nil)
  }

  /// The refusal for a login without the right to this request; `nil`: it may be carried out.
  func refusal(of request: ServiceRequest, for login: Login) -> Reply.Body? {
    // A login with all rights needs no check.
    guard login.right < .administer, login.right < request.right else { return nil }
    return .refused(
      .invalid(
        Reason(
          "\(login.text) only has the right to \(login.right): this needs the right to "
            + "\(request.right)", .rightMissing)))
  }

  /// The hosts of all nodes that this one knows, as in their addresses.
  package var knownHosts: [String] {
    let configuration = service.configuration
    let groups = configuration.groupIDs + configuration.departed.keys.sorted()
    let addresses =
      settings.controllers + roster.members.map(\.address.peer)
      + groups.flatMap { configuration.record(of: $0)?.replicas.map(\.peer) ?? [] }
    return Set(addresses.compactMap { Endpoint($0)?.host }).sorted()
  }
}
