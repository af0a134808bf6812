import KVACL
import KVAccess
import KVLinks
import KVPorts
import KVRESP
import KVRedisCommands

/// Requests that logins forbid, also after they were read.
extension RedisPort {
  /// Ends what the new accounts forbid of all that lasts. Other requests are checked again before
  /// they are submitted.
  mutating func follow(_ accounts: Accounts) {
    server.settings.accounts = accounts
    for (client, reason) in clients.table.follow(accounts) { close(client, reason) }
    blocking.endForbiddenWaits(&clients)
    for connection in tracking.index.clients where redirectsToOtherUser(connection) {
      guard let client = clients.take(connection) else { continue }
      close(client, "its user may no longer send invalidations to the client of another")
    }
  }

  private func redirectsToOtherUser(_ connection: ConnectionID) -> Bool {
    guard let client = clients.client(of: connection), client.interruptions.contains(.newLogin),
      let user = client.permissions?.user, let id = client.session.tracking?.redirection,
      let target = clients.client(withID: id)
    else { return false }
    return target.session.login?.name != user
  }

  /// Checks the next stage of a pipeline that was read under an earlier login.
  /// - Returns: whether a request was refused.
  mutating func refusesForLogin(_ client: RedisClient) -> Bool {
    guard client.interruptions.contains(.newLogin) else { return false }
    defer { clients.noteDenials(of: client) }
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

  /// Takes a call that a script was not allowed. Its client may be at another node.
  package mutating func note(scriptDenial denial: Denial) {
    record(denial, from: "script:0")
    clients.events += clients.denials.audit(denial, from: "a script", now: now)
  }

  /// Takes a denial at another port of this node, which is in the audit log already.
  package mutating func record(_ denial: Denial, from address: String) {
    clients.denials.add(denial, from: address, &clients.counters, now: now)
  }
}
