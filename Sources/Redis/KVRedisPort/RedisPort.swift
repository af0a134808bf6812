import KVACL
import KVBasics
import KVDataCommands
import KVLinks
import KVPorts
import KVRESP
import KVRedisCommands
import KVRedisSessions
import KVShardCommands
import KVShardMap
import KVStoreRequests

/// The Redis clients of one replica of a shard group. Requests that a client sends together form
/// one pipeline: its commands on keys become one entry of the log if one of them writes, otherwise
/// one linearizable read. Until that is done, no further request of this client is read, so its
/// requests are carried out in order.
///
/// The path of a request:
///
/// 1. ``handle(_:)`` takes its bytes, and queues the client.
/// 2. ``next(_:)`` starts the client's requests: they are parsed, the session answers those about
///    the connection and the server, and the rest becomes one ``StoreRequest`` or several.
/// 3. Each of these is routed: the replica gets it as an ``Action``, another group is asked, or it
///    waits for a leader, a shard or the end of a pause.
/// 4. ``finished(_:_:)`` takes the result of a write, ``answer(_:_:)`` the result of a read, and
///    ``refused(_:_:)`` the reason why there is none. What was certainly not carried out is
///    submitted again; otherwise the client gets an error.
/// 5. The answers are written in the order of the requests, and leave with ``flush(into:_:)``.
package struct RedisPort: Sendable {
  /// What a client needs from the replica. Each action gets an answer, at least by
  /// ``refused(_:_:)``.
  package enum Action: Sendable {
    /// Propose an entry that carries out the request.
    case write(Requester, StoreRequest)
    /// Confirm the present state, and answer ``takeReader(_:)`` from it.
    case read(Requester)
    /// Answer ``takeReader(_:)`` from the applied state.
    case readApplied(Requester)
    /// Ask the group that owns the shard, with an encoded ``StoreRequest``. Send a write only once:
    /// without an answer its outcome is unknown. `isLong`: the answer may take as long as a script.
    case ask(Requester, ShardID, request: [UInt8], isWrite: Bool, isLong: Bool)
    /// Send each group its share of the commands, with those of other clients, and call
    /// ``finished(_:)``.
    case batch(Requester, KeyedCommands)
    /// Report the server's details with ``informed(_:_:)``.
    case report(Requester)
    /// The same, with the keys of all groups.
    case reportWithKeys(Requester)
    /// Report how many replicas have everything up to this index of the log, with
    /// ``counted(_:replicas:isFinal:)``.
    case countReplicas(Requester, upTo: UInt64)
    /// Send all keys as an RDB file, with ``answer(_:part:isLast:)``.
    case transfer(Requester, TransferOptions)
    /// Pass the request to all other nodes, or one for siblings to those, and call
    /// ``answered(_:_:)`` with the answers of all nodes together. The last value is the answer of
    /// this node. `nil`: nobody waits.
    indirect case tellNodes(Requester?, MessageRequest, MessageAnswer)
  }

  /// The read that a client waits for.
  package enum Question: Sendable {
    case store(StoreRequest)
    /// Commands whose answers can be written together in this version of the protocol: see
    /// ``answer(_:written:)``.
    case commands(KeyedCommands, RESPVersion)
    /// A command on the slots of this node itself.
    indirect case slots(KeyspaceCommand)
  }

  private let anchor = Anchor()
  package var settings: RedisSettings
  /// The address at which clients reach this node.
  private(set) var address: String
  private let group: GroupID
  private let groupIdentity: GroupIdentity
  var server: SessionServer
  package private(set) var configuration: Configuration
  /// This node's own group in the configuration; `nil`: the group there with this number is another
  /// one.
  private(set) var ownGroup: GroupID?
  /// Whether the group owns all shards.
  private(set) var ownsAll = false
  /// Whether one group owns all shards, this one or another.
  private(set) var hasOneOwner = false
  package var knowsOlderGroup: Bool {
    get { server.knowsOlderGroup }
    set { server.knowsOlderGroup = newValue }
  }

  private(set) var health = LeaderAvailability()
  var clients: ClientTable<RedisClient>
  private(set) var clientIDs: ClientIDs
  var blocked = BlockedClients()
  var keyChecks = KeyChecks()
  var leaderOutage = LeaderOutage()
  var polls = PollTimes()
  var abandonedScripts = AbandonedScripts()
  /// Whether clients that have begun to track keys wait for ``noteRemoteChanges()``.
  package internal(set) var awaitsRemoteChanges = false
  package var lacksMemoryForAnswers = false
  /// Clients that have missed a message for that reason.
  var lostSubscribers: [ConnectionID] = []
  var foreignWaits: [ForeignWait] = []
  /// Clients that wait for a leader, a shard or the end of a pause.
  var stalled: [ConnectionID] = []
  /// When to check these clients again, in monotonic nanoseconds.
  private var nextRetry: UInt64 = 0
  private var awaitedShards = 0
  /// When locks were last known to be held by work that advances, in monotonic nanoseconds. Until
  /// then, waiting does not count towards a client's time limit.
  package var slowLocksAt: UInt64 = 0
  /// How many more requests may start in this turn.
  var requestsLeft = 0
  var bytesLeft = 0
  private var nextPipeline: UInt64 = 1
  var pause: ClientPause? { didSet { hasPause = pause != nil } }
  /// Whether a CLIENT PAUSE is in force, which needs the scripts. Stored, since each request asks.
  package private(set) var hasPause = false
  var pauseDrain = PauseDrain()
  /// Set while the node stops: until when commands may begin, in monotonic nanoseconds.
  var stopDeadline: UInt64?
  /// Where scans continue that a leader of the released version has answered.
  var cursors = ScanCursors()
  /// The version of the keyspace notifications that CONFIG GET shows.
  var notificationsVersion: SharedVersion = .none
  package internal(set) var counters = RedisCounters()

  var events: [LogEvent] = []
  var wrongPasswords: WrongPasswords = WrongPasswords(of: "Redis client")
  private var slowClients = RareLine()
  var denials = DenialLog()
  var denialLine = RareLine()
  /// Messages from transactions and scripts that other nodes must get.
  var outgoing: [ChannelMessage] = []
  /// The clients that have sent MONITOR.
  var monitors: [ConnectionID] = []
  var siblings = Siblings()

  /// - Parameter address: the `host:port` at which clients reach this node; empty: none.
  package init(
    _ settings: RedisSettings, address: String, replica: ReplicaID, group: GroupID,
    identity: GroupIdentity, layout: ShardLayout
  ) {
    self.settings = settings
    self.address = address
    self.group = group
    groupIdentity = identity
    clientIDs = ClientIDs(of: replica)
    configuration = Configuration(layout: layout)
    clients = ClientTable(settings.clients)
    server = SessionServer(
      settings: settings.server(port: settings.machinePort ?? Endpoint(address)?.port ?? 0),
      routing: settings.routing)
  }

  var now: Moment { server.replica.now }
  var layout: ShardLayout { configuration.layout }
  /// Whether its clients can use keys that another group has.
  package var servesOtherGroups: Bool { settings.routing == .proxy && !ownsAll }

  // Information for the port.

  /// Takes the newest configuration that the replica has applied.
  package mutating func learn(_ configuration: Configuration) {
    // Keys that have moved change elsewhere.
    let isNew = configuration.number != self.configuration.number
    if tracksKeys, isNew { invalidateAll() }
    self.configuration = configuration
    clientIDs.learn(configuration)
    ownGroup = configuration.groups[group]?.identity == groupIdentity ? group : nil
    let owner = configuration.onlyOwner
    hasOneOwner = owner != nil
    ownsAll = hasOneOwner && owner == ownGroup
    server.ownsAll = ownsAll
    if tracksKeys, !server.seesAllKeys {
      for connection in server.tracking.clients {
        guard let client = clients.take(connection) else { continue }
        close(client, "its keys can no longer be tracked, because another group has some of them")
      }
    }
    server.hasConfiguration = configuration.number > .zero
    server.hasUnownedShards = configuration.shards.contains { $0.owner == .none }
    if isNew, !blocked.isEmpty { retryAfterMoves() }
  }

  /// Takes the map of slots and nodes for clients.
  package mutating func learn(_ map: ClusterMap, address: String) {
    server.map = map
    health = LeaderAvailability(map, configuration)
    self.address = address
    tellSentinelClients()
  }

  /// Applies the settings that can change while clients are served.
  package mutating func change(_ settings: RedisSettings) {
    self.settings = settings
    clients.limits = settings.clients
    if server.settings.accounts != settings.accounts { follow(settings.accounts) }
  }

  /// Call this once at the beginning of each turn.
  package mutating func beginTurn(_ now: Moment) {
    polls.beginTurn(after: server.replica.now.monotonic)
    server.replica.now = now
    requestsLeft = settings.requestsPerTurnMax
    bytesLeft = settings.bytesPerTurnMax
  }

  /// Takes an event of a client's connection.
  package mutating func handle(_ link: LinkInput) {
    switch clients.handle(link, now: now.monotonic) {
    case .accepted(let connection, let from): accept(connection, from)
    case .received(let client, let bytes): receive(bytes, of: client)
    case .left(let client, let fault):
      if let fault { noteSlowness(of: client, fault) }
      noteDeparture(of: client)
      forget(client)
    case nil: if case .finished(let connection) = link { endWait(of: connection) }
    }
  }

  // Actions for the replica.

  /// The next action for a client; `nil`: no more in this turn.
  package mutating func next(_ replica: ReplicaState) -> Action? {
    server.replica = replica
    leaderOutage.note(hasLeader: replica.leader != nil, now: now.monotonic)
    if !outgoing.isEmpty { return takeOutgoing() }
    if now.monotonic >= siblings.deadline, let action = nextForSiblings() { return action }
    if now.monotonic >= abandonedScripts.deadline { withdrawScripts() }
    if clients.count == 0 {
      stalled = []
      return nil
    }
    for (client, reason) in clients.takeOverdue(now: now.monotonic) { close(client, reason) }
    if !clients.large.isEmpty { refuseStarved() }
    if tracksKeys { noteFreshness() }
    if hasPause, pause?.until ?? 0 <= now.monotonic { pause = nil }
    if !blocked.isEmpty { endWaits() }
    if !stalled.isEmpty, now.monotonic >= nextRetry {
      clients.enqueue(stalled)
      stalled = []
      nextRetry = now.monotonic + settings.retryMilliseconds * nanosecondsPerMillisecond
    }
    if replica.isDraining { continueStop() }
    if replica.isRemoved { sendClientsAway() }
    while beginsMore, let client = clients.nextReady() {
      let action = advance(client)
      settle(consume client)
      if let action { return action }
    }
    return pauseDrain.isAwaited && answerPausers() ? next(replica) : nil
  }

  /// Checks waiting clients without a pause, because what they wait for may be available.
  package mutating func retryNow() { nextRetry = 0 }

  /// Takes how many shards have not arrived. Clients of those that have need not wait for a tick.
  package mutating func learn(awaitedShards count: Int) {
    if count < awaitedShards { retryNow() }
    awaitedShards = count
  }

  var beginsMore: Bool { requestsLeft > 0 && bytesLeft > 0 }

  /// Adds what commands have found.
  package mutating func count(_ keys: KeyCounts) { counters.keys += keys }

  package var large: LargeRequests { clients.large }

  /// About how many bytes of memory the requests of clients take.
  package var requestBytes: Int { clients.requestBytes }

  /// - Parameter copies: how often a complete large request is copied.
  package mutating func limitRequests(to allowance: RequestAllowance, copies: Int) {
    clients.limitRequests(to: allowance, copies: copies)
  }

  package var clientCount: Int { clients.count }

  /// The hosts that send the most, as of the last ``updateLoads()``.
  package var hostLoads: HostLoads { clients.loads }

  package mutating func updateLoads() { clients.updateLoads(now: now.monotonic) }

  /// The address of a client; `nil`: it has left.
  package func address(of connection: ConnectionID) -> String? {
    clients.client(of: connection)?.from
  }
  /// Whether a client waits for an answer.
  package var isBusy: Bool { clients.isBusy }
  /// Whether something can continue at once.
  package var wantsTurn: Bool { clients.hasReady }
  /// Whether the next tick may allow something to continue.
  package var hasStalled: Bool { !stalled.isEmpty }
  /// When the clients must be checked again, in monotonic nanoseconds.
  package var deadline: UInt64 {
    let waits = min(min(blocked.deadline, keyChecks.deadline), siblings.deadline)
    return min(min(clients.deadline, abandonedScripts.deadline), waits)
  }

  mutating func makePipelineNumber() -> UInt64 {
    defer { nextPipeline += 1 }
    return nextPipeline
  }

  // Output.

  /// Returns what must be done on connections, and the new log lines.
  package mutating func flush(into links: inout [LinkEffect], _ events: inout [LogEvent]) {
    if !lostSubscribers.isEmpty { closeLostSubscribers() }
    // Not when a key is noted: its reader is taken out then, and would not be told.
    if server.tracking.isFull { invalidateAll() }
    clients.flush(into: &links, now: now.monotonic)
    if !self.events.isEmpty {
      events += self.events
      self.events = []
    }
  }

  mutating func send(_ bytes: [UInt8], _ connection: ConnectionID) {
    if bytes.isEmpty { return }
    counters.bytesOut += Int64(bytes.count)
    bytesLeft -= bytes.count
    clients.send(bytes, to: connection)
  }

  // Connections.

  private mutating func accept(_ connection: ConnectionID, _ from: String) {
    counters.connections += 1
    let state = ClientState(connection, from: from, openedAt: now.monotonic)
    if server.replica.isRemoved { return refuse(connection, Self.removed) }
    if let line = settings.refusal(of: state.host, excess: clients.excess(from: state.host)) {
      return refuse(connection, line)
    }
    let session = RedisSession(
      id: clientIDs.next(at: now.wall), settings: server.settings,
      isLocal: isOfThisMachine(state.host))
    let limits = settings.requestLimits(isLoggedIn: session.isAuthenticated)
    clients.add(RedisClient(state, to: addressForClients, session: session, limits))
    clientIDs.connections[session.id] = connection
    siblings.askForPauseOnce()
  }

  private mutating func refuse(_ connection: ConnectionID, _ line: [UInt8]) {
    counters.rejected += 1
    counters.bytesOut += Int64(line.count)
    clients.refuse(connection, with: line)
  }

  private mutating func receive(_ bytes: [UInt8], of client: RedisClient) {
    counters.bytesIn += Int64(bytes.count)
    if stopDeadline != nil { return settle(consume client) }
    if let reason = client.objection(to: bytes) { return close(client, reason) }
    client.parser.append(bytes)
    // Bytes that wait behind other work are handled when that is done.
    if client.pipeline.isIdle { clients.enqueue(client) }
    if clients.isFlooded(by: client) {
      let reason = "incomplete requests of all clients use too much memory"
      send(Array("-ERR \(reason)\r\n".utf8), client.connection)
      return close(client, reason)
    }
    settle(consume client)
  }

  /// A client has not read what was sent. Many subscribers can be too slow at the same time.
  private mutating func noteSlowness(of client: RedisClient, _ fault: String) {
    counters.dropped += 1
    guard let omitted = slowClients.admit(at: now.monotonic) else { return }
    events.append(LogEvent(.info, "closed Redis client \(client.from): \(fault)\(omitted)"))
  }

  mutating func close(_ client: RedisClient, _ reason: String?) {
    if let reason {
      counters.dropped += 1
      events.append(LogEvent(.info, "closed Redis client \(client.from): \(reason)"))
    }
    forget(client)
    clients.close(client)
  }

  private mutating func forget(_ client: RedisClient) {
    clientIDs.connections[client.session.id] = nil
    endSubscriptions(of: client)
    withdrawAttempt(of: client)
    if client.session.isMonitor { monitors.removeAll { $0 == client.connection } }
    if let wait = client.pipeline.blocked { blocked.remove(wait.order) }
    endAttempt(of: client)
    if client.session.isTracking { server.tracking.remove(client.connection) }
  }

  /// Puts a client back that was taken out, or closes its connection if it is done.
  mutating func settle(_ client: RedisClient) {
    endFinishedAttempt(of: client)
    if !clients.settle(client, now: now.monotonic) { close(client, nil) }
  }
}
