import KVAccess
import KVBasics
import KVLinks
import KVPorts
import KVServices
import KVShardMap
import KVWire

/// All connections that others have opened to this node, except those of Redis clients. Times are
/// monotonic nanoseconds.
struct Callers: Sendable {
  /// Why a connection has expired.
  enum Overdue { case ended, silent, starved }

  private var table = ClientTable<AcceptedLink>(ClientLimits())
  /// The clerks of other nodes that know ``WireMessage/stopping`` and ``WireMessage/queued``.
  private(set) var forwarders: Set<ConnectionID> = []
  private var nextCheck: UInt64 = 0
  private var nextQueueNotice: UInt64 = 0
  /// Until when the ``forwarders`` are told that answers come later, and when next.
  private var busyNotices: (until: UInt64, next: UInt64) = (0, 0)
  /// The callers that may have queued requests, and when to look at them.
  private var queuers: Set<ConnectionID> = []
  private var nextPendingLook: UInt64 = 0
  /// Connections that do not take what was sent, and those that have enough for this turn.
  private var congested: Set<ConnectionID> = []
  private var filled: Set<ConnectionID> = []
  /// The callers that may have ``AcceptedLink/replies``.
  private var batched: [AcceptedLink] = []
  /// Log lines about failed logins.
  var refusals = RareLine()
  /// The same for requests that a user may not send.
  var denials = RareLine()
  /// The last logged reason for refusing a hello, and when.
  private var helloRefusal = (reason: "", at: UInt64(0))
  /// How long a connection may stay open without a hello, or after its end.
  let timeout: UInt64

  init(timeout: UInt64) { self.timeout = timeout }

  /// Whether to log why a hello is refused. Replicas try again several times a second, so the same
  /// reason is logged once a minute.
  mutating func isNews(_ reason: String, now: UInt64) -> Bool {
    let pause = 60_000 * nanosecondsPerMillisecond
    guard reason != helloRefusal.reason || now >= helloRefusal.at + pause else { return false }
    helloRefusal = (reason, now)
    return true
  }

  var count: Int { table.count }
  /// The memory of large frames that are arriving.
  var large: LargeRequests { table.large }
  /// When to look for expired connections, or at the clients that wait to be read.
  var deadline: UInt64 {
    count == 0 ? .max : min(min(nextCheck, table.queueDeadline), pendingDeadline)
  }
  /// About how many bytes of memory the frames take that are arriving.
  var requestBytes: Int { table.requestBytes }

  subscript(connection: ConnectionID) -> AcceptedLink? { table.client(of: connection) }

  func contains(_ connection: ConnectionID) -> Bool { self[connection] != nil }

  /// The callers that meet a condition, in the order of their connections.
  private func links(where isMeant: (AcceptedLink) -> Bool) -> [AcceptedLink] {
    var found: [AcceptedLink] = []
    table.forEach { if isMeant($0) { found.append($0) } }
    return found.sorted { $0.connection < $1.connection }
  }

  /// Replicas with their hellos, in the order of their connections.
  var peers: [(connection: ConnectionID, hello: ReplicaHello)] {
    links { !$0.isClient }.compactMap { link in
      if case .peer(let hello) = link.standing { (link.connection, hello) } else { nil }
    }
  }

  func hasPeer(_ replica: ReplicaID) -> Bool { !links { $0.peer == replica }.isEmpty }

  mutating func accept(_ connection: ConnectionID, from: String, now: UInt64) {
    let state = ClientState(connection, from: from, openedAt: now)
    table.add(AcceptedLink(state, .stranger(deadline: now + timeout)))
  }

  mutating func remove(_ connection: ConnectionID) {
    if let link = self[connection] {
      table.remove(link)
      link.isRemoved = true
    }
    congested.remove(connection)
    forwarders.remove(connection)
  }

  mutating func certified(_ connection: ConnectionID, as name: String) {
    self[connection]?.identity.certifiedName = name
  }

  /// The login of a caller with this hello; `nil`: it is refused.
  /// - Parameter now: milliseconds since 1970.
  mutating func logIn(
    _ hello: Hello, on connection: ConnectionID, _ settings: NodeSettings, now: UInt64
  ) -> Login? {
    self[connection]?.identity.take(hello, settings, now: now)
    return self[connection]?.identity.login(under: settings)
  }

  /// Gives all callers their rights under new settings, and returns those that have none.
  mutating func renewLogins(under settings: NodeSettings) -> [ConnectionID] {
    var refused: [ConnectionID] = []
    for link in links(where: \.isLoggedIn) {
      if let login = link.identity.login(under: settings) {
        link.login = login
      } else {
        refused.append(link.connection)
      }
    }
    return refused
  }

  mutating func greeted(
    _ connection: ConnectionID, as standing: AcceptedLink.Standing, _ login: Login,
    _ hello: Hello, ownLevel: FeatureLevel
  ) {
    let level = min(hello.level, ownLevel)
    guard let link = self[connection] else { return }
    if hello.takesParts, level.announcesStops, level.takesQueueNotices {
      forwarders.insert(connection)
      link.skipsQueue = true
    }
    (link.answers, link.level, link.login) = (AnswerForm(hello), level, login)
    (link.decoder.limits, link.standing) = (.conversation, standing)
  }

  mutating func keepWaiting(_ connection: ConnectionID) {
    self[connection]?.standing = .claimant
  }

  /// Counts the incomplete frame of a client, after its complete ones were taken.
  mutating func countInput(on connection: ConnectionID, now: UInt64) {
    if let link = self[connection] { table.recount(link, now: now) }
  }

  /// - Parameter readsOldest: whether the oldest large frame is read even without memory for it.
  mutating func limitRequests(to allowance: RequestAllowance, readsOldest: Bool) {
    table.limitRequests(to: allowance, readsOldest: readsOldest)
  }

  mutating func take(_ verdicts: MemoryVerdicts) { table.take(verdicts) }

  /// Skips the large request that is arriving; `false`: that is not possible.
  mutating func skipRequest(on connection: ConnectionID) -> Bool {
    self[connection]?.decoder.skipRequest() == true
  }

  func answers(on connection: ConnectionID) -> AnswerForm { self[connection]?.answers ?? .released }

  /// Above this, a connection gets no more answers to reads in a turn.
  private static let turnBytesMax = 8 << 20

  /// Notes how many bytes a connection gets in this turn.
  mutating func noteOutput(_ bytes: Int, on connection: ConnectionID) {
    if bytes > Self.turnBytesMax { filled.insert(connection) }
  }

  mutating func noteCongestion(_ isCongested: Bool, of connection: ConnectionID) {
    if isCongested, contains(connection) {
      congested.insert(connection)
    } else {
      congested.remove(connection)
    }
  }

  func isCongested(_ connection: ConnectionID) -> Bool { congested.contains(connection) }

  /// Whether answers to reads must wait for a later turn.
  @inline(__always)
  func isBackedUp(_ connection: ConnectionID) -> Bool {
    !filled.isEmpty && filled.contains(connection) || !congested.isEmpty && isCongested(connection)
  }

  /// Ends a turn, and returns which connections must be read, or no longer.
  mutating func flush(into effects: inout [LinkEffect], now: UInt64) {
    if !filled.isEmpty { filled = [] }
    let hadQueue = table.hasQueue
    table.flush(into: &effects, now: now)
    if hadQueue, now >= nextQueueNotice {
      nextQueueNotice = now + Self.queueNoticePause
      let waiting = links { $0.state.isQueued && $0.level.takesQueueNotices }
      effects += waiting.map { .send($0.connection, FrameCodec.encode(.queued)) }
    }
    if now < busyNotices.until, now >= busyNotices.next {
      busyNotices.next = now + Self.queueNoticePause
      effects += forwarders.sorted().map { .send($0, FrameCodec.encode(.queued)) }
    }
  }

  /// Much shorter than the time after which a clerk leaves a silent node.
  private static let queueNoticePause = 250 * nanosecondsPerMillisecond

  /// Tells other nodes until this time that their answers will come later.
  mutating func sendBusyNotices(until time: UInt64) {
    busyNotices.until = max(busyNotices.until, time)
  }

  /// Adds a reply to the caller's batch; `false`: it needs a frame of its own.
  mutating func batch(
    _ body: Reply.Body, to id: UInt64, of link: AcceptedLink, _ outbox: inout Outbox
  )
    -> Bool
  {
    guard link.decoder.hasReadBatch else { return false }
    if link.replies.isFull { link.flushReplies(into: &outbox) }
    let isFirst = link.replies.isEmpty
    guard link.replies.add(body, to: id) else { return false }
    if isFirst { batched.append(link) }
    return true
  }

  /// Sends the batches of this turn.
  @inline(__always)
  mutating func flushBatches(into outbox: inout Outbox) {
    if batched.isEmpty { return }
    for link in batched where !link.isRemoved { link.flushReplies(into: &outbox) }
    batched.removeEach()
  }

  /// A request waits in a queue of the service, or runs there.
  mutating func noteQueued(_ requester: Requester, now: UInt64) {
    guard let link = self[requester.connection], link.level.confirmsPendingRequests else { return }
    if queuers.isEmpty { nextPendingLook = now + Self.queueNoticePause }
    link.queued[requester.request] = false
    queuers.insert(requester.connection)
  }

  /// When to call ``takePending(now:)``.
  var pendingDeadline: UInt64 { queuers.isEmpty ? .max : nextPendingLook }

  /// The requests that were already queued at the last call, by their connections.
  mutating func takePending(now: UInt64) -> [(ConnectionID, [UInt64])] {
    nextPendingLook = now + Self.queueNoticePause
    let links = queuers.sorted().compactMap { self[$0] }.filter { !$0.queued.isEmpty }
    queuers = Set(links.map(\.connection))
    return links.compactMap { link in
      let old = link.queued.filter(\.value).keys.sorted()
      link.queued = link.queued.mapValues { _ in true }
      return old.isEmpty ? nil : (link.connection, old)
    }
  }

  /// The other side has ended its direction of the connection.
  mutating func ended(_ connection: ConnectionID, now: UInt64) {
    self[connection]?.endsAt = now + timeout
  }

  /// Returns connections without a hello, ended ones whose answers take too long, and those whose
  /// large frames find no memory.
  mutating func takeOverdue(now: UInt64) -> [(ConnectionID, Overdue)] {
    let starved = large.isEmpty ? [] : large.starved.map { ($0, Overdue.starved) }
    guard now >= nextCheck, starved.isEmpty else { return starved }
    nextCheck = now + timeout / 4
    return links { $0.endsAt != nil || !$0.isLoggedIn }.compactMap { link in
      if let end = link.endsAt, end <= now { return (link.connection, .ended) }
      guard case .stranger(let deadline) = link.standing, deadline <= now else { return nil }
      return (link.connection, .silent)
    }
  }
}
