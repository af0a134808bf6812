import KVBasics
import KVLinks
import KVPorts
import KVRESP
import KVRedisCommands
import KVRedisSessions
import KVServerReplies

/// The port at which a node is only a Redis Sentinel: it names the leader, announces a new one, and
/// carries neither keys nor the messages of applications. Times are monotonic nanoseconds.
package struct SentinelPort: Sendable {
  /// The most bytes of names that one client, and all clients, may subscribe to.
  private static let subscriptionBytesMax: Int = 16 << 10
  private static let subscriptionBytesTotalMax: Int = 16 << 20
  private static let requestLimits: RequestLimits = .known(
    argumentBytesMax: 4 << 10, requestBytesMax: 16 << 10)
  /// The commands besides SENTINEL and its subcommands.
  private static let commands: Set<String> = [
    "acl|whoami", "auth", "client|getname", "client|id", "client|setinfo", "client|setname",
    "hello", "info", "ping", "psubscribe", "punsubscribe", "quit", "role", "subscribe",
    "unsubscribe",
  ]

  private var settings: RedisSettings
  private var server: SessionServer
  private var clients: ClientTable<RedisClient>
  private var announcements: SentinelAnnouncements = SentinelAnnouncements()
  private var lastID: Int64 = 0
  private var events: [LogEvent] = []
  private var wrongPasswords: WrongPasswords = WrongPasswords(of: "Sentinel client")
  /// Whether it has clients or output. The other calls of a turn are only needed then.
  package private(set) var isActive: Bool = false

  /// - Parameter address: the `host:port` of this node's Redis port.
  package init(_ settings: RedisSettings, address: String) {
    self.settings = settings
    clients = ClientTable(settings.clients)
    var own: RedisServerSettings = settings.server(port: Endpoint(address)?.port ?? 0)
    own.sentinelOffset = settings.sentinelOffset
    server = SessionServer(settings: own, routing: settings.routing)
  }

  private var view: SentinelView { SentinelView(server.map, server.settings) }

  /// When to call ``serve(_:)`` again; 0: at once.
  package var deadline: UInt64 { clients.hasReady ? 0 : max(1, clients.deadline) }

  /// Takes the map of nodes, and tells subscribers what has changed.
  package mutating func learn(_ map: ClusterMap) {
    guard settings.sentinelOffset != nil else { return }
    server.map = map
    for message in announcements.follow(view) {
      for (subscription, subscribers) in server.topics.receivers(of: message) {
        let bytes: [UInt8] = message.bytes(for: subscription)
        for subscriber in subscribers {
          let isPush: Bool = clients.client(of: subscriber)?.session.version == .three
          clients.send(isPush ? [UInt8(ascii: ">")] + bytes.dropFirst() : bytes, to: subscriber)
        }
      }
    }
  }

  /// Applies the settings that can change while clients are served.
  package mutating func change(_ settings: RedisSettings) {
    (self.settings, clients.limits) = (settings, settings.clients)
    server.settings.accounts = settings.accounts
    for (client, reason) in clients.follow(settings.accounts) { close(client, reason) }
  }

  /// Takes an event of a client's connection.
  package mutating func handle(_ link: LinkInput, now: UInt64) {
    isActive = true
    switch clients.handle(link, now: now) {
    case .accepted(let connection, let from):
      accept(ClientState(connection, from: from, openedAt: now))
    case .received(let client, let bytes):
      if let reason = client.objection(to: bytes) { return close(client, reason) }
      client.parser.append(bytes)
      if clients.isFlooded(by: client) { return close(client, "requests use too much memory") }
      clients.enqueue(client)
      settle(client, now)
    case .left(let client, _): server.topics.remove(client)
    case nil: break
    }
  }

  private mutating func accept(_ state: ClientState) {
    if let line = settings.refusal(of: state.host, excess: clients.excess(from: state.host)) {
      return clients.refuse(state.connection, with: line)
    }
    lastID += 1
    let session = RedisSession(
      id: lastID, settings: server.settings, isLocal: isOfThisMachine(state.host))
    let limits: RequestLimits = session.isAuthenticated ? Self.requestLimits : .stranger
    clients.add(RedisClient(state, to: "", session: session, limits))
  }

  /// Answers as many requests as one turn allows. Call ``learn(_:)`` before.
  package mutating func serve(_ now: Moment) {
    server.replica.now = now
    for (client, reason) in clients.takeOverdue(now: now.monotonic) { close(client, reason) }
    var bytesLeft: Int = settings.bytesPerTurnMax
    while bytesLeft > 0, let client = clients.nextReady() {
      var output: [UInt8] = []
      while bytesLeft > 0, let bytes = nextAnswer(for: client) {
        output += bytes
        bytesLeft -= max(bytes.count, settings.bytesPerTurnMax / settings.requestsPerTurnMax)
      }
      if bytesLeft <= 0 { clients.enqueue(client) }
      clients.send(output, to: client.connection)
      settle(client, now.monotonic)
    }
  }

  /// `nil`: the client has no complete request, or must not get more answers.
  private mutating func nextAnswer(for client: RedisClient) -> [UInt8]? {
    if client.state.isCongested || client.state.isClosing { return nil }
    do throws(ProtocolError) {
      guard let request = try client.parser.next() else { return nil }
      client.state.noteRequest()
      client.state.lastRequestAt = server.replica.now.monotonic
      if let excess = client.parser.takeExcess() { return client.session.refuse(request, excess) }
      defer { followLogin(of: client) }
      return answer(request, of: client)
    } catch {
      events.append(LogEvent(.warning, "Sentinel client \(client.from) sent \(error.summary)"))
      client.state.isClosing = true
      return error.reply.map { [UInt8(ascii: "-")] + $0 + [0x0D, 0x0A] } ?? []
    }
  }

  private mutating func answer(_ request: RESPRequest, of client: RedisClient) -> [UInt8] {
    let style: ReplyStyle = client.session.style
    let name: String? = CommandTable.standard.lookUp(request)?.name
    if let name, !Self.commands.contains(name), !name.hasPrefix("sentinel") {
      if name.hasPrefix("client|") {
        return style.bytes(.error("ERR the port for Sentinel does not serve '\(name)'"))
      }
      let note: String = "(this is the port for Sentinel; keys are at \(server.settings.port))"
      return style.bytes(.error(CommandError.unknownCommand(request, note: Array(note.utf8)).text))
    }
    let step: Step = client.session.receive(request, server)
    if step.closes { client.state.isClosing = true }
    switch step.action {
    case .answer(let bytes): return bytes
    case .describe where name == "role": return style.bytes(view.role)
    case .describe:
      return style.bytes(view.information(Array(request.dropFirst()), settings.program))
    case .messages(.unsubscribe(let kind, let names), _):
      return server.topics.unsubscribe(client, kind, names)
    case .messages(.subscribe(let kind, let names), _):
      do throws(CommandError) {
        return try server.topics.subscribe(
          client, kind, names, bytesMax: Self.subscriptionBytesMax,
          totalMax: Self.subscriptionBytesTotalMax)
      } catch {
        return style.bytes(.error(error.text))
      }
    default: fatalError("invariant broken: '\(name ?? "")' needs more than a sentinel has")
    }
  }

  private mutating func followLogin(of client: RedisClient) {
    if client.isLoggedIn { client.parser.limits = Self.requestLimits }
    guard client.session.wrongPasswords > client.wrongPasswords else { return }
    let now: UInt64 = server.replica.now.monotonic
    events += wrongPasswords.note(of: client, limit: settings.wrongPasswordsMax, now: now)
  }

  private mutating func settle(_ client: RedisClient, _ now: UInt64) {
    if !clients.settle(client, now: now) { close(client, nil) }
  }

  private mutating func close(_ client: RedisClient, _ reason: String?) {
    if let reason {
      events.append(LogEvent(.info, "closed Sentinel client \(client.from): \(reason)"))
    }
    server.topics.remove(client)
    clients.close(client)
  }

  /// Returns what must be done on connections, and the new log lines.
  package mutating func flush(into links: inout [LinkEffect], _ events: inout [LogEvent]) {
    clients.flush(into: &links, now: server.replica.now.monotonic)
    events += self.events
    self.events = []
    isActive = clients.count > 0
  }
}
