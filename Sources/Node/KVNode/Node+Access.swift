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

  /// The request as it is carried out for a caller; `nil`: it was refused.
  @inline(never)
  mutating func authorize(_ request: ServiceRequest, of requester: Requester, _ link: AcceptedLink)
    -> ServiceRequest?
  {
    let login = link.login
    do throws(Denial) {
      guard login.right >= request.right else {
        let held = login.isLimited ? "is limited by rules" : "only has the right to \(login.right)"
        throw Denial(
          .command, request.right.rawValue.utf8, user: login.name,
          detail: "\(login.text) \(held): this needs the right to \(request.right)")
      }
      guard let permissions = login.permissions else { return request }
      return try request.limited(by: permissions)
    } catch {
      note(error.arriving(by: .native), from: link.from)
      reply(requester, .refused(.invalid(Reason(error.explanation, .rightMissing))))
      return nil
    }
  }

  /// Records that the native or HTTP client at this address was refused.
  @inline(never)
  mutating func note(_ denial: Denial, from: String) {
    tell(.denied(denial, from: from))
    guard let omitted = callers.denials.admit(at: now.monotonic) else { return }
    effects.events.append(
      LogEvent(.warning, "refused \(from): \(denial.explanation)\(omitted)", audit: .refusal))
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
