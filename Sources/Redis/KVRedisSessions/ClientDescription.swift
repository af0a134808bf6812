import KVRedisCommands

/// A connection as CLIENT LIST shows it.
package struct ClientDescription: Hashable, Sendable {
  /// What the server knows about the connection besides the session.
  package struct Link: Hashable, Sendable {
    /// The client's `host:port`.
    package var address: [UInt8]
    /// The `host:port` that the client connected to.
    package var localAddress: [UInt8]
    package var descriptor: Int32 = -1
    package var ageSeconds: Int64 = 0
    package var idleSeconds: Int64 = 0
    /// Bytes that were received and not processed yet.
    package var inputBytes = 0
    /// Bytes that were not sent yet.
    package var outputBytes = 0
    /// The numbers of subscriptions, by kind.
    package var channels = 0
    package var patterns = 0
    package var shardChannels = 0
    /// Whether the connection waits in a blocking command.
    package var isBlocked = false
    var isSubscriber: Bool { channels + patterns + shardChannels > 0 }

    package init(address: [UInt8], localAddress: [UInt8]) {
      self.address = address
      self.localAddress = localAddress
    }
  }

  package let id: Int64
  package let link: Link
  /// `nil`: the client has not logged in.
  package let user: [UInt8]?
  let name: [UInt8]
  let libraryName: [UInt8]
  let libraryVersion: [UInt8]
  let database: Int
  let redirection: Int64
  let flags: String
  /// The number of commands since MULTI; `nil`: no transaction is open.
  let queued: Int?
  let queuedBytes: Int
  let watchedKeys: Int
  let command: String
  let version: Int

  package var kind: ClientFilter.Kind { link.isSubscriber ? .pubsub : .normal }
  package var address: [UInt8] { link.address }
  package var localAddress: [UInt8] { link.localAddress }

  /// The line of CLIENT LIST, with its line end. Redis' fields without a meaning here are 0.
  package var line: [UInt8] {
    var bytes: [UInt8] = []
    func add(_ text: String) { bytes += Array(text.utf8) }
    add("id=\(id) addr=")
    bytes += link.address
    add(" laddr=")
    bytes += link.localAddress
    add(" fd=\(link.descriptor) name=")
    bytes += name
    add(" age=\(link.ageSeconds) idle=\(link.idleSeconds) flags=\(flags) db=\(database)")
    add(" sub=\(link.channels) psub=\(link.patterns) ssub=\(link.shardChannels)")
    add(" multi=\(queued ?? -1) watch=\(watchedKeys)")
    add(" qbuf=\(link.inputBytes) qbuf-free=0 argv-mem=0")
    add(" multi-mem=\(queuedBytes) rbs=0 rbp=0 obl=\(link.outputBytes) oll=0 omem=0")
    add(" tot-mem=\(link.inputBytes + link.outputBytes + queuedBytes) events=r cmd=\(command)")
    add(" user=")
    bytes += user ?? Array("(superuser)".utf8)
    add(" redir=\(redirection) resp=\(version) lib-name=")
    bytes += libraryName
    add(" lib-ver=")
    bytes += libraryVersion
    bytes.append(0x0A)
    return bytes
  }
}

extension ClientFilter {
  /// Whether this connection matches.
  package func matches(_ client: ClientDescription, isOwn: Bool) -> Bool {
    if isOwn, skipsOwn { return false }
    if let id, id != client.id { return false }
    if let ageMin, client.link.ageSeconds < ageMin { return false }
    if let kind, kind != client.kind { return false }
    if let address, address != client.address { return false }
    if let localAddress, localAddress != client.localAddress { return false }
    return users.last.map { $0 == client.user } ?? true
  }
}
