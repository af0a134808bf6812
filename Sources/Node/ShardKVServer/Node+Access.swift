import Access
import Basics
import Links
import Ports
import Services
import ShardMap
import Wire

/// Who may do what at the port for nodes and native clients.
extension Node {
  /// The login of this hello; `nil`: a login is required, and the hello has no valid one.
  func login(of hello: Hello) -> Login? {
    guard settings.access.requiresLogin else { return .everybody }
    guard let given = hello.credentials else { return nil }
    if given.user == nil,
      settings.access.nodePassword?.equalsInConstantTime(given.password) ?? false
    {
      return .everybody
    }
    let accounts = settings.redis.accounts
    guard hello.replica == nil, accounts.asksForLogin else { return nil }
    return accounts.logIn(given.user, given.password, at: now.wall)
  }

  mutating func refuseLogin(_ hello: Hello, from: String, on connection: ConnectionID) {
    let reason =
      hello.credentials == nil
      ? Reason("this node asks for a log-in, and got none", .loginRequired)
      : Reason("wrong user or password", .loginWrong)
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
