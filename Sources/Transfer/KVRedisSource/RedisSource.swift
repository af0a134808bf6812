import KVBasics
import KVLiveCopy
import KVRESP
import KVTLS

/// The Redis or Valkey that a live copy reads: one server, one that sentinels name, or a cluster.
package final class RedisSource {
  package let url: SourceURL
  private let tls: TLSContext?
  private let password: [UInt8]?
  private let sentinelPassword: [UInt8]?
  /// Whom to ask for the masters, the one that has last answered first.
  private var contacts: [String]
  private var contact: RedisConnection?
  /// `nil`: not known yet.
  private var isCluster: Bool?

  /// How long a server may be silent, in milliseconds: as a rule, and if another can be asked.
  private static let (patience, shortPatience): (Int32, Int32) = (10_000, 1_000)

  /// - Parameters:
  ///   - password: that of the servers, unless the URL has one.
  ///   - sentinelPassword: `nil`: if the sentinels need a login, it is that of the servers.
  package init(_ url: SourceURL, tls: TLSContext?, password: [UInt8]?, sentinelPassword: [UInt8]?) {
    (self.url, self.tls, contacts) = (url, tls, url.addresses)
    (self.password, self.sentinelPassword) = (url.password ?? password, sentinelPassword)
  }

  /// A connection that is logged in.
  package func connect(to master: SourceMaster) throws(SourceError) -> RedisConnection {
    let connection: RedisConnection = try RedisConnection(
      to: master.address, tls: tls, patience: Self.patience)
    try logIn(connection, user: url.user, password)
    return connection
  }

  private func logIn(_ connection: RedisConnection, user: [UInt8]?, _ password: [UInt8]?)
    throws(SourceError)
  {
    guard let password else { return }
    try connection.send([[Array("AUTH".utf8)] + (user.map { [$0] } ?? []) + [password]])
    guard case .error(let text, _) = try connection.reply() else { return }
    // The server needs no password. The variable may still be set for another source.
    let needless = ["ERR AUTH <password> called without any", "ERR Client sent AUTH, but no"]
    if needless.contains(where: { text.starts(with: $0.utf8) }) { return }
    // The error for an unknown command quotes its arguments.
    let reason = text.prefix { !"'`\"".utf8.contains($0) }
    throw SourceError(refused: "the login", reason).at(connection.address)
  }

  /// The servers that have the keys now. A single server is only asked the first time.
  package func masters() throws(SourceError) -> [SourceMaster] {
    if isCluster == false { return [SourceMaster(address: contacts[0])] }
    var failure: SourceError?
    for address in contacts {
      do {
        let connection: RedisConnection =
          if let contact, contact.address == address { contact } else { try greet(address) }
        let found: [SourceMaster] = try masters(by: connection)
        let others: [String] =
          contacts
          + (isCluster == true ? found.map(\.address).filter { !contacts.contains($0) } : [])
        (contact, contacts) = (
          isCluster == false ? nil : connection, [address] + others.filter { $0 != address }
        )
        return found
      } catch {
        contact = nil
        if failure?.isPermanent != true { failure = error }
      }
    }
    throw failure ?? SourceError("there is no address")
  }

  /// Throws while a sentinel of the URL replaces the master, because two servers then take writes.
  /// Sentinels that do not answer are passed over.
  package func checkNoFailover() throws(SourceError) {
    guard let name = url.masterName else { return }
    for address in contacts {
      guard case .array(let fields)? = try? greet(address).ask("SENTINEL", "MASTER", name),
        case .bulk(let flags)? = fields.drop(while: { $0 != .bulk("flags") }).dropFirst().first,
        flags.contains("failover_in_progress".utf8)
      else { continue }
      throw SourceError("is in the middle of a failover")
    }
  }

  private func greet(_ address: String) throws(SourceError) -> RedisConnection {
    let connection: RedisConnection = try RedisConnection(
      to: address, tls: tls, patience: contacts.count > 1 ? Self.shortPatience : Self.patience,
      isTyped: url.addresses.contains(address))
    if url.masterName == nil {
      try logIn(connection, user: url.user, password)
    } else if let sentinelPassword {
      try logIn(connection, user: nil, sentinelPassword)
    } else if try connection.attempt(["PING"]).isError {
      try logIn(connection, user: url.user, password)
    }
    return connection
  }

  private func masters(by connection: RedisConnection) throws(SourceError) -> [SourceMaster] {
    if let name = url.masterName {
      guard
        case .array(let parts) = try connection.ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", name),
        parts.count == 2,
        case (.bulk(let host), .bulk(let port)) = (parts[0], parts[1])
      else {
        throw SourceError("the sentinel knows no master of this name", isPermanent: true).at(
          connection.address)
      }
      return [
        SourceMaster(
          address: SourceMaster.address(
            String(decoding: host, as: UTF8.self), String(decoding: port, as: UTF8.self)))
      ]
    }
    if isCluster == nil { isCluster = try Self.isCluster(connection) }
    guard isCluster == true else { return [SourceMaster(address: connection.address)] }
    let slots: RESPReply = try connection.ask("CLUSTER", "SLOTS")
    do {
      return try SourceMaster.all(inSlots: slots, from: Endpoint(connection.address)?.host ?? "")
    } catch {
      throw error.at(connection.address)
    }
  }

  /// Every user may send HELLO. Servers before Redis 6 have neither users nor that command.
  private static func isCluster(_ connection: RedisConnection) throws(SourceError) -> Bool {
    let reply: RESPReply = try connection.attempt(["HELLO", "2"])
    if case .error(let text, _) = reply, text.starts(with: "NOAUTH".utf8) {
      throw SourceError(
        "it needs a password: give --source-password-file FILE or set SHARDKV_SOURCE_PASSWORD",
        isPermanent: true
      ).at(connection.address)
    }
    guard case .array(let fields) = reply else {
      return try connection.information("cluster")["cluster_enabled"] == "1"
    }
    guard !fields.contains(.bulk("sentinel")) else {
      throw SourceError(
        "this is a sentinel: write redis+sentinel://HOST:PORT/MASTER", isPermanent: true
      ).at(connection.address)
    }
    return fields.contains(.bulk("cluster"))
  }
}
