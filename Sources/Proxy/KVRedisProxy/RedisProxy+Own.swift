import KVBalancing
import KVBasics
import KVLinks
import KVPorts
import KVRESP
import KVRedisCommands
import KVRedisSessions
import KVShardMap

/// The proxy as clients see it: one server that has all keys.
struct RedisProxyFacts: ServerFacts {
  var settings: RedisServerSettings
  let wallMicroseconds: Int64
  var details: ServerDetails?
  let ownID: String

  var takesWrites: Bool { true }
  var seesAllKeys: Bool { false }

  /// One node with all slots. It has no host, which means the address that the client connected to:
  /// real addresses would make clients bypass the proxy.
  func clusterMap() -> ClusterMap {
    let node = ClusterMap.Node(
      id: ownID, host: "", port: settings.port, peerPort: settings.port)
    let group = ClusterMap.Group(
      slots: [0...ShardLayout.slotCount - 1], nodes: [node], leader: 0, epoch: 1)
    return ClusterMap(groups: [group], epoch: 1, own: ownID)
  }

  func refusal(of keys: KeySlots, mayBeStale: Bool, isAsking: Bool) -> CommandError? { nil }
  func subscriberCount(of message: ChannelMessage) -> Int { 0 }
}

extension RedisProxySettings {
  /// The most wrong passwords on one connection; after the last it is closed.
  static var wrongPasswordsMax: Int { 16 }

  /// The settings of a server that clients may see.
  var server: RedisServerSettings {
    var server = RedisServerSettings()
    server.port = port
    server.databases = 1
    server.accounts = accounts
    server.wrongPasswordsMax = Self.wrongPasswordsMax
    return server
  }
}

/// Commands that the proxy answers without a node: all that concern the connection, and questions
/// about the server.
extension RedisProxy {
  mutating func answerHere(
    _ request: RESPRequest, _ command: ProxyCommand, _ client: ProxyClient
  ) {
    if client.isSubscriber, command.name == "ping", client.session.version == .two {
      return answer(
        client, .array([.bulk("pong"), .bulk(request.count > 1 ? request[1] : [])]))
    }
    // Later answers may use another protocol version, and so another connection.
    let changesVersion = command.name == "hello" || command.name == "reset"
    if changesVersion, delay(request, client) { return }
    if command.name == "reset" { reset(client) }
    let bytes = carryOutHere(request, command, client)
    give(client.answers.open(), bytes, client)
    clients.mark(client)
  }

  /// Carries out the command, and returns its answer, if it has one.
  mutating func carryOutHere(
    _ request: RESPRequest, _ command: ProxyCommand, _ client: ProxyClient
  ) -> [UInt8] {
    var facts = RedisProxyFacts(
      settings: settings.server,
      wallMicroseconds: Int64(clamping: now.wall).multipliedClamped(by: 1_000), ownID: ownID)
    // The proxy appears as a single server, so clients need not know about slots. Clients that do
    // may still say whether they accept answers from replicas.
    facts.settings.isCluster =
      command.name.hasPrefix("cluster") || Self.ofClusterClients.contains(command.name)
    let before = (client.session.isAuthenticated, client.session.wrongPasswords)
    var step = client.session.receive(request, facts)
    if case .describe = step.action {
      facts.details = details(client)
      step = client.session.receive(request, facts)
    }
    noteLogIn(client, wasAuthenticated: before.0, wrongPasswords: before.1)
    if step.closes { client.isClosing = true }
    for case .closeClients(let ids) in step.effects {
      for other in clients.clients.compactMap(\.self) where ids.contains(other.session.id) {
        end(other)
      }
    }
    return if case .answer(let bytes) = step.action { bytes } else { [] }
  }

  private static let ofClusterClients: Set = ["readonly", "readwrite", "asking"]

  private mutating func noteLogIn(
    _ client: ProxyClient, wasAuthenticated: Bool, wrongPasswords: Int
  ) {
    if client.session.isAuthenticated != wasAuthenticated {
      client.parser.limits = wasAuthenticated ? .stranger : settings.limits.request
    }
    let count = client.session.wrongPasswords
    guard count > wrongPasswords else { return }
    if count >= RedisProxySettings.wrongPasswordsMax { client.isClosing = true }
    if let omitted = wrongPassword.admit(at: now.monotonic) {
      effects.events.append(
        LogEvent(
          .warning, "Redis client \(client.from) sent a wrong password\(omitted)", audit: .refusal))
    }
  }

  /// Ends everything that RESET ends and that the session does not know about.
  private mutating func reset(_ client: ProxyClient) {
    client.transaction = nil
    endWatch(client)
    endSubscriptions(client)
  }

  /// The proxy's node id in answers to CLUSTER, the same for every worker.
  private var ownID: String {
    var hash = StableHash()
    for node in settings.nodes { hash.add(Array(node.text.utf8)) }
    let digits = String(hash.value, radix: 16)
    return String((digits + digits + digits + String(repeating: "0", count: 40)).prefix(40))
  }

  private func details(_ client: ProxyClient) -> ServerDetails {
    let (now, port) = (now, settings.port)
    let all = clients.clients.compactMap(\.self)
    var information = InfoFacts()
    information.connectedClients = clients.count
    information.transactionClients = all.count { $0.transaction != nil }
    information.watchingClients = all.count { $0.watch != nil }
    information.subscribers = all.count(where: \.isSubscriber)
    information.connectionsReceived = Int64(clamping: counters.connections)
    information.commandsProcessed = Int64(clamping: counters.requests)
    information.wallMicroseconds = Int64(clamping: now.wall).multipliedClamped(by: 1_000)
    return ServerDetails(
      information: information, link: client.link(at: now.monotonic, port: port),
      otherClients: all.filter { $0 !== client }.map {
        $0.session.description($0.link(at: now.monotonic, port: port))
      })
  }
}
