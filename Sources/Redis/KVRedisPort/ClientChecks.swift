import KVAccess
import KVLinks
import KVPorts

// What the Redis port and the port for Sentinel both check of their clients.

/// Failed logins at one port. Guessing passwords needs a new connection for every few attempts, and
/// is visible in the log.
struct WrongPasswords: Sendable {
  /// What the log calls a client of this port.
  private let title: String
  private var line: RareLine = RareLine()

  init(of title: String) { self.title = title }

  /// Takes a client's new failed logins, and ends its connection after `limit` of them.
  /// - Parameter now: monotonic nanoseconds.
  /// - Returns: the lines for the log.
  mutating func note(of client: RedisClient, limit: Int, now: UInt64) -> [LogEvent] {
    client.wrongPasswords = client.session.wrongPasswords
    var texts: [String] = []
    if let omitted = line.admit(at: now) { texts.append("a wrong password\(omitted)") }
    if client.wrongPasswords >= limit, !client.state.isClosing {
      client.state.isClosing = true
      texts.append("\(client.wrongPasswords) wrong passwords")
    }
    return texts.map { LogEvent(.warning, "\(title) \(client.from) sent \($0)", audit: .refusal) }
  }
}

extension RedisClient {
  /// Why its connection must end because of the bytes that have just arrived; `nil`: it need not. A
  /// client that begins with TLS would wait for the answer to a line that never ends.
  @inline(__always)
  func objection(to bytes: [UInt8]) -> String? {
    state.bytesReceived == UInt64(bytes.count) && bytes.starts(with: [22, 3])
      ? "it tried to use TLS, which this port does not support" : nil
  }
}

extension ClientTable<RedisClient> {
  /// Gives all sessions the new accounts.
  /// - Returns: the clients that were taken out and must be closed, each with the reason.
  mutating func follow(_ accounts: Accounts) -> [(RedisClient, String)] {
    var closed: [(connection: ConnectionID, reason: String)] = []
    forEach { client in
      let before = client.session.login
      if !client.session.follow(accounts) {
        closed.append((client.connection, "its user may no longer log in"))
      } else if client.session.login != before {
        client.interruptions.insert(.newLogin)
        if client.keepsPermissions { return }
        closed.append((client.connection, "its user may no longer receive what it waits for"))
      }
    }
    return closed.compactMap { connection, reason in take(connection).map { ($0, reason) } }
  }
}
