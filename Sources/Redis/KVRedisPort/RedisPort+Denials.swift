import KVACL
import KVAccess
import KVLinks
import KVPorts
import KVRESP
import KVRedisCommands

/// Requests that logins forbid, also after they were read, and their records for ACL LOG, INFO and
/// the audit log.
extension RedisPort {
  /// Ends what the new accounts forbid of all that lasts. Other requests are checked again before
  /// they are submitted.
  mutating func follow(_ accounts: Accounts) {
    server.settings.accounts = accounts
    for (client, reason) in clients.follow(accounts) { close(client, reason) }
    for connection in blocked.connections {
      guard let client = clients.take(connection) else { continue }
      if let reply = refusalToWait(of: client) { endWait(of: client, with: reply) }
      clients.putBack(client)
    }
    for connection in server.tracking.clients where redirectsToOtherUser(connection) {
      guard let client = clients.take(connection) else { continue }
      close(client, "its user may no longer send invalidations to the client of another")
    }
  }

  private func redirectsToOtherUser(_ connection: ConnectionID) -> Bool {
    guard let client = clients.client(of: connection), client.interruptions.contains(.newLogin),
      let user = client.permissions?.user, let id = client.session.tracking?.redirection,
      let target = self.client(withID: id)
    else { return false }
    return target.session.login?.name != user
  }

  /// The error for a blocked client whose new login forbids its command; `nil`: it may wait on.
  mutating func refusalToWait(of client: RedisClient) -> RESPReply? {
    guard client.interruptions.contains(.newLogin), let command = client.pipeline.firstOpen,
      let error = client.session.refusal(of: command)
    else { return nil }
    noteDenials(of: client)
    return .error(error.text)
  }

  /// Checks the next stage of a pipeline that was read under an earlier login.
  /// - Returns: whether a request was refused.
  mutating func refusesForLogin(_ client: RedisClient) -> Bool {
    guard client.interruptions.contains(.newLogin) else { return false }
    defer { noteDenials(of: client) }
    if client.pipeline.stage == .commands {
      if client.pipeline.tail == nil { client.interruptions.remove(.newLogin) }
      client.pipeline.phase = .new
      return client.refuseForbiddenCommands()
    }
    // It is checked when it has become the commands of a pipeline.
    if case .undivided? = client.pipeline.tail { return false }
    client.interruptions.remove(.newLogin)
    guard let error = client.refusalOfTail() else { return false }
    fail(client, error)
    return true
  }

  mutating func noteDenials(of client: RedisClient) {
    let line = client.session.description(client.link(at: now.monotonic)).line
    for denial in client.session.denials {
      record(denial, client: line.dropLast())
      // Wrong passwords have their own lines.
      if denial.cause != .auth { audit(denial, from: client.from) }
    }
    client.session.denials = []
  }

  /// Takes a call that a script was not allowed. Its client may be at another node.
  package mutating func note(scriptDenial denial: Denial) {
    record(denial, from: "script:0")
    audit(denial, from: "a script")
  }

  /// Takes a denial at another port of this node, which is in the audit log already.
  package mutating func record(_ denial: Denial, from address: String) {
    // Libraries read these fields as numbers, and fail without them.
    let zeros = "age idle db sub psub ssub qbuf qbuf-free argv-mem obl oll omem tot-mem"
      .split(separator: " ").map { "\($0)=0" }.joined(separator: " ")
    record(denial, client: "id=0 addr=\(address) \(zeros) multi=-1 user=".utf8 + denial.user)
  }

  private mutating func record(_ denial: Denial, client: [UInt8]) {
    counters.denials[denial.cause, default: 0] += 1
    denials.add(denial, client: client, now: now.wall)
  }

  private mutating func audit(_ denial: Denial, from: String) {
    guard let omitted = denialLine.admit(at: now.monotonic) else { return }
    events.append(
      LogEvent(.warning, "refused \(from): \(denial.explanation)\(omitted)", audit: .refusal))
  }
}
