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
/// Blocking commands, tracking, monitors, messages and pauses are parts with their own state, which
/// reach the clients through ``RedisConnections``.
///
/// The path of a request:
///
/// 1. ``handle(_:)`` takes its bytes, and queues the client.
/// 2. ``next(_:)`` starts the client's requests: they are parsed, the session answers those about
///    the connection and the server, and the rest becomes one ``StoreRequest`` or several.
/// 3. Each of these gets a ``RunPlan``. The replica gets it as an ``PortAction``, another group is
///    asked, or it waits for a leader, a shard or the end of a pause.
/// 4. ``finished(_:_:)`` takes the result of a write, ``answer(_:_:)`` the result of a read, and
///    ``refused(_:_:)`` the reason why there is none. What was certainly not carried out is
///    submitted again; otherwise the client gets an error.
/// 5. The answers are written in the order of the requests, and leave with ``flush(into:_:)``.
package struct RedisPort: Sendable {
  private let anchor = Anchor()
  package var settings: RedisSettings
  /// The address at which clients reach this node.
  private(set) var address: String
  var server: SessionServer
  private(set) var topology: Topology
  var clients: RedisConnections
  package var knowsOlderGroup: Bool {
    get { server.knowsOlderGroup }
    set { server.knowsOlderGroup = newValue }
  }

  var blocking = BlockingCommands()
  var tracking = ClientTracking()
  var monitors = Monitors()
  var broker = MessageBroker()
  var pause = Pausing()
  var departures = Departures()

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
  private var nextPipeline: UInt64 = 1
  /// Set while the node stops: until when commands may begin, in monotonic nanoseconds.
  var stopDeadline: UInt64?
  /// Where scans continue that a leader of the released version has answered.
  var cursors = ScanCursors()
  /// The version of the keyspace notifications that CONFIG GET shows.
  var notificationsVersion: SharedVersion = .none
  var wrongPasswords: WrongPasswords = WrongPasswords(of: "Redis client")
  private var slowClients = RareLine()

  /// - Parameter address: the `host:port` at which clients reach this node; empty: none.
  package init(
    _ settings: RedisSettings, address: String, replica: ReplicaID, group: GroupID,
    identity: GroupIdentity, layout: ShardLayout
  ) {
    self.settings = settings
    self.address = address
    topology = Topology(group: group, identity: identity, layout: layout)
    clients = RedisConnections(settings.clients, of: replica)
    server = SessionServer(
      settings: settings.server(port: settings.machinePort ?? Endpoint(address)?.port ?? 0),
      routing: settings.routing)
    server.placesDatabases = layout.mapping == .databases
  }

  var now: Moment { clients.now }
  /// The newest configuration that the replica has applied.
  @inline(__always)
  package var configuration: Configuration { topology.configuration }
  @inline(__always)
  package var counters: RedisCounters { clients.counters }
  /// Whether a CLIENT PAUSE is in force, which needs the scripts.
  package var hasPause: Bool { pause.isActive }
  package var lacksMemoryForAnswers: Bool {
    get { clients.lacksMemoryForAnswers }
    set { clients.lacksMemoryForAnswers = newValue }
  }
  /// Whether its clients can use keys that another group has.
  package var servesOtherGroups: Bool { settings.routing == .proxy && !topology.ownsAll }

  // Information for the port.

  /// Takes the newest configuration that the replica has applied.
  package mutating func learn(_ configuration: Configuration) {
    // Keys that have moved change elsewhere.
    let isNew = configuration.number != topology.configuration.number
    if tracksKeys, isNew { invalidateAll() }
    topology.learn(configuration)
    clients.ids.learn(configuration)
    server.ownsAll = topology.ownsAll
    if tracksKeys, !server.seesAllKeys {
      for connection in tracking.index.clients {
        guard let client = clients.take(connection) else { continue }
        close(client, "its keys can no longer be tracked, because another group has some of them")
      }
    }
    server.hasConfiguration = configuration.number > .zero
    server.hasUnownedShards = configuration.shards.contains { $0.owner == .none }
    if isNew, !blocking.waiting.isEmpty { blocking.retryAfterMoves(topology, now: now.monotonic) }
  }

  /// Takes the map of slots and nodes for clients.
  package mutating func learn(_ map: ClusterMap, address: String) {
    server.map = map
    topology.learn(map)
    self.address = address
    tellSentinelClients()
  }

  /// Takes the scripts that the group knows.
  package mutating func learn(_ scripts: ScriptTexts) { pause.current?.scripts = scripts }

  /// Applies the settings that can change while clients are served.
  package mutating func change(_ settings: RedisSettings) {
    self.settings = settings
    clients.table.limits = settings.clients
    if server.settings.accounts != settings.accounts { follow(settings.accounts) }
  }

  /// Call this once at the beginning of each turn.
  package mutating func beginTurn(_ now: Moment) {
    departures.polls.beginTurn(after: clients.now.monotonic)
    (server.replica.now, clients.now) = (now, now)
    requestsLeft = settings.requestsPerTurnMax
    clients.bytesLeft = settings.bytesPerTurnMax
  }

  /// Takes an event of a client's connection.
  package mutating func handle(_ link: LinkInput) {
    switch clients.table.handle(link, now: now.monotonic) {
    case .accepted(let connection, let from): accept(connection, from)
    case .received(let client, let bytes): receive(bytes, of: client)
    case .left(let client, let fault):
      if let fault { noteSlowness(of: client, fault) }
      departures.noteDeparture(of: client)
      forget(client)
    case nil: if case .finished(let connection) = link { noteHalfClose(of: connection) }
    }
  }

  // Actions for the replica.

  /// The next action for a client; `nil`: no more in this turn.
  package mutating func next(_ replica: ReplicaState) -> PortAction? {
    (server.replica, clients.now) = (replica, replica.now)
    blocking.leaderOutage.note(hasLeader: replica.leader != nil, now: now.monotonic)
    blocking.asksOwnLeader = !replica.isLeader && replica.level.ordersWaiters
    if broker.hasOutgoing { return broker.takeOutgoing() }
    if now.monotonic >= clients.siblings.deadline, let action = nextForSiblings() { return action }
    if now.monotonic >= departures.deadline { departures.withdrawScripts(&clients) }
    if clients.table.count == 0 {
      stalled = []
      return nil
    }
    for (client, reason) in clients.table.takeOverdue(now: now.monotonic) { close(client, reason) }
    if !clients.table.large.isEmpty { refuseStarved() }
    if tracksKeys { tracking.advance(seesChanges: replica.isCurrent, &clients) }
    if pause.isActive, pause.current?.until ?? 0 <= now.monotonic { pause.current = nil }
    if !blocking.waiting.isEmpty { blocking.advance(pause, &clients) }
    if !stalled.isEmpty, now.monotonic >= nextRetry {
      clients.table.enqueue(stalled)
      stalled = []
      nextRetry = now.monotonic + settings.retryMilliseconds * nanosecondsPerMillisecond
    }
    if replica.isDraining { continueStop() }
    if replica.isRemoved { sendClientsAway() }
    while beginsMore, let client = clients.table.nextReady() {
      let action = advance(client)
      settle(consume client)
      if let action { return action }
    }
    return pause.isDraining && answerPausers() ? next(replica) : nil
  }

  /// Checks waiting clients without a pause, because what they wait for may be available.
  package mutating func retryNow() { nextRetry = 0 }

  /// Takes how many shards have not arrived. Clients of those that have need not wait for a tick.
  package mutating func learn(awaitedShards count: Int) {
    if count < awaitedShards { retryNow() }
    awaitedShards = count
  }

  var beginsMore: Bool { requestsLeft > 0 && clients.bytesLeft > 0 }

  /// Adds what commands have found.
  package mutating func count(_ keys: KeyCounts) { clients.counters.keys += keys }

  package var large: LargeRequests { clients.table.large }

  /// About how many bytes of memory the requests of clients take.
  package var requestBytes: Int { clients.table.requestBytes }

  /// - Parameter copies: how often a complete large request is copied.
  package mutating func limitRequests(to allowance: RequestAllowance, copies: Int) {
    clients.table.limitRequests(to: allowance, copies: copies)
  }

  package var clientCount: Int { clients.table.count }

  /// The hosts that send the most, as of the last ``updateLoads()``.
  package var hostLoads: HostLoads { clients.table.loads }

  package mutating func updateLoads() { clients.table.updateLoads(now: now.monotonic) }

  /// The address of a client; `nil`: it has left.
  package func address(of connection: ConnectionID) -> String? {
    clients.client(of: connection)?.from
  }
  /// Whether a client waits for an answer.
  package var isBusy: Bool { clients.table.isBusy }
  /// Whether something can continue at once.
  package var wantsTurn: Bool { clients.table.hasReady }
  /// Whether the next tick may allow something to continue.
  package var hasStalled: Bool { !stalled.isEmpty }
  /// When the clients must be checked again, in monotonic nanoseconds.
  @inline(__always)
  package var deadline: UInt64 {
    min(
      min(clients.table.deadline, departures.deadline),
      min(blocking.deadline, clients.siblings.deadline))
  }

  mutating func makePipelineNumber() -> UInt64 {
    defer { nextPipeline += 1 }
    return nextPipeline
  }

  // Output.

  /// Returns what must be done on connections, and the new log lines.
  package mutating func flush(into links: inout [LinkEffect], _ events: inout [LogEvent]) {
    if !clients.lostSubscribers.isEmpty { closeLostSubscribers() }
    // Not when a key is noted: its reader is taken out then, and would not be told.
    if tracking.index.isFull { invalidateAll() }
    clients.table.flush(into: &links, now: now.monotonic)
    if !clients.events.isEmpty {
      events += clients.events
      clients.events = []
    }
  }

  // Connections.

  private mutating func accept(_ connection: ConnectionID, _ from: String) {
    clients.counters.connections += 1
    let state = ClientState(connection, from: from, openedAt: now.monotonic)
    if server.replica.isRemoved { return refuse(connection, Self.removed) }
    if let line = settings.refusal(of: state.host, excess: clients.table.excess(from: state.host)) {
      return refuse(connection, line)
    }
    let session = RedisSession(
      id: clients.ids.next(at: now.wall), settings: server.settings,
      isLocal: isOfThisMachine(state.host))
    let limits = settings.requestLimits(isLoggedIn: session.isAuthenticated)
    clients.table.add(RedisClient(state, to: addressForClients, session: session, limits))
    clients.ids.connections[session.id] = connection
    clients.siblings.askForPauseOnce()
  }

  private mutating func refuse(_ connection: ConnectionID, _ line: [UInt8]) {
    clients.counters.rejected += 1
    clients.counters.bytesOut += Int64(line.count)
    clients.table.refuse(connection, with: line)
  }

  private mutating func receive(_ bytes: [UInt8], of client: RedisClient) {
    clients.counters.bytesIn += Int64(bytes.count)
    if stopDeadline != nil { return settle(consume client) }
    if let reason = client.objection(to: bytes) { return close(client, reason) }
    client.parser.append(bytes)
    // Bytes that wait behind other work are handled when that is done.
    if client.pipeline.isIdle { clients.enqueue(client) }
    if clients.table.isFlooded(by: client) {
      let reason = "incomplete requests of all clients use too much memory"
      clients.send(Array("-ERR \(reason)\r\n".utf8), client.connection)
      return close(client, reason)
    }
    settle(consume client)
  }

  /// A client has not read what was sent. Many subscribers can be too slow at the same time.
  private mutating func noteSlowness(of client: RedisClient, _ fault: String) {
    clients.counters.dropped += 1
    guard let omitted = slowClients.admit(at: now.monotonic) else { return }
    clients.events.append(LogEvent(.info, "closed Redis client \(client.from): \(fault)\(omitted)"))
  }

  mutating func close(_ client: RedisClient, _ reason: String?) {
    if let reason {
      clients.counters.dropped += 1
      clients.events.append(LogEvent(.info, "closed Redis client \(client.from): \(reason)"))
    }
    forget(client)
    clients.table.close(client)
  }

  private mutating func forget(_ client: RedisClient) {
    clients.ids.connections[client.session.id] = nil
    server.topics.remove(client)
    departures.withdrawAttempt(of: client, spansGroups: servesOtherGroups, now: now.monotonic)
    if client.session.isMonitor { monitors.remove(client) }
    blocking.remove(client)
    blocking.endAttempt(of: client, topology, settings.bugs)
    if client.session.isTracking { tracking.remove(client) }
  }

  /// Call this when a client may have got a reply or an error.
  @inline(__always)
  mutating func endFinishedAttempt(of client: RedisClient) {
    guard client.reportedWait != nil || client.foreignAttempt != nil, !client.isBlocked else {
      return
    }
    blocking.giveUpPlace(of: client)
    blocking.endAttempt(of: client, topology, settings.bugs)
  }

  /// Puts a client back that was taken out, or closes its connection if it is done.
  mutating func settle(_ client: RedisClient) {
    endFinishedAttempt(of: client)
    if !clients.table.settle(client, now: now.monotonic) { close(client, nil) }
  }
}
