import KVAccess
import KVBasics
import KVLinks
import KVPorts
import KVServices
import KVShardMap
import KVWire

/// A connection that another process has opened.
struct AcceptedLink: Sendable {
  enum Standing: Sendable {
    /// Before a hello, nothing else is allowed. The connection is closed at the deadline, in
    /// monotonic nanoseconds.
    case stranger(deadline: UInt64)
    case client
    /// A replica with a new address, which must wait until its group knows this address. Nothing is
    /// read from it.
    case claimant
    /// A replica, with its hello.
    case peer(ReplicaHello)
  }

  var standing: Standing
  var decoder = FrameDecoder()
  var from: String
  var identity = CallerIdentity()
  var login = Login.everybody
  var answers = AnswerForm.released
  /// Whether a large frame is arriving, which ``Callers/large`` counts.
  var isLarge = false
  /// Whether the queue for admission counts the frame that is arriving, and whether it waits there.
  var isCounted = false
  var isQueued = false
  /// The newest feature level that both programs know.
  var level = FeatureLevel.zero
  /// Requests on this connection that are not answered yet.
  var openRequests = 0
  /// Set when the other side has ended its direction: the connection closes when everything is
  /// answered, or at this time at the latest, in monotonic nanoseconds.
  var endsAt: UInt64?

  /// The replica that has opened the connection, if it was one.
  var peer: ReplicaID? { if case .peer(let hello) = standing { hello.from } else { nil } }
  var isClient: Bool { if case .client = standing { true } else { false } }

  /// The caller's name for log lines.
  var name: String { login.isNamed ? "\(login.text) at \(from)" : from }
}

/// All connections that others have opened to this node, except those of Redis clients. Times are
/// monotonic nanoseconds.
struct Callers: Sendable {
  /// Why a connection has expired.
  enum Overdue { case ended, silent, starved }

  private var links: [ConnectionID: AcceptedLink] = [:]
  /// The clerks of other nodes that know ``WireMessage/stopping`` and ``WireMessage/queued``.
  private(set) var forwarders: Set<ConnectionID> = []
  private var nextCheck: UInt64 = 0
  /// The memory of large frames that are arriving.
  private(set) var large = LargeRequests()
  private var admission = AdmissionQueue()
  private var nextQueueNotice: UInt64 = 0
  /// Until when the ``forwarders`` are told that answers come later, and when next.
  private var busyNotices: (until: UInt64, next: UInt64) = (0, 0)
  /// Connections that do not take what was sent, and those that have enough for this turn.
  private var congested: Set<ConnectionID> = []
  private var filled: Set<ConnectionID> = []
  /// Log lines about failed logins.
  var refusals = RareLine()
  /// How long a connection may stay open without a hello, or after its end.
  let timeout: UInt64

  init(timeout: UInt64) { self.timeout = timeout }

  var count: Int { links.count }
  /// When to look for expired connections, or at the clients that wait to be read.
  var deadline: UInt64 { links.isEmpty ? .max : min(nextCheck, admission.deadline) }
  /// About how many bytes of memory the frames take that are arriving.
  var requestBytes: Int { max(large.total, admission.total) }

  subscript(connection: ConnectionID) -> AcceptedLink? { links[connection] }

  func contains(_ connection: ConnectionID) -> Bool { links.index(forKey: connection) != nil }

  /// Whether this replica has opened the connection.
  mutating func isPeer(_ replica: ReplicaID, on connection: ConnectionID) -> Bool {
    withLink(connection) { $0.peer == replica } ?? false
  }

  /// Replicas with their hellos, in the order of their connections.
  var peers: [(connection: ConnectionID, hello: ReplicaHello)] {
    links.keys.sorted().compactMap { connection in
      if case .peer(let hello)? = links[connection]?.standing { (connection, hello) } else { nil }
    }
  }

  func hasPeer(_ replica: ReplicaID) -> Bool { links.values.contains { $0.peer == replica } }

  mutating func accept(_ connection: ConnectionID, from: String, now: UInt64) {
    links[connection] = AcceptedLink(standing: .stranger(deadline: now + timeout), from: from)
  }

  mutating func remove(_ connection: ConnectionID) {
    if links.removeValue(forKey: connection)?.isLarge == true { large.note(0, of: connection) }
    admission.note(0, of: connection)
    congested.remove(connection)
    forwarders.remove(connection)
  }

  mutating func certified(_ connection: ConnectionID, as name: String) {
    links[connection]?.identity.certifiedName = name
  }

  /// The login of a caller with this hello; `nil`: it is refused.
  /// - Parameter now: milliseconds since 1970.
  mutating func logIn(
    _ hello: Hello, on connection: ConnectionID, _ settings: NodeSettings, now: UInt64
  ) -> Login? {
    links[connection]?.identity.take(hello, settings, now: now)
    return links[connection]?.identity.login(under: settings)
  }

  /// Gives all callers their rights under new settings, and returns those that have none.
  mutating func renewLogins(under settings: NodeSettings) -> [ConnectionID] {
    var refused: [ConnectionID] = []
    for (connection, link) in links.sorted(by: { $0.key < $1.key }) {
      if case .stranger = link.standing { continue }
      if let login = link.identity.login(under: settings) {
        links[connection]?.login = login
      } else {
        refused.append(connection)
      }
    }
    return refused
  }

  mutating func greeted(
    _ connection: ConnectionID, as standing: AcceptedLink.Standing, _ login: Login,
    _ hello: Hello, ownLevel: FeatureLevel
  ) {
    let level = min(hello.level, ownLevel)
    if contains(connection), hello.takesParts, level.announcesStops, level.takesQueueNotices {
      forwarders.insert(connection)
    }
    links[connection]?.answers = AnswerForm(hello)
    links[connection]?.level = level
    links[connection]?.login = login
    links[connection]?.decoder.limits = .conversation
    links[connection]?.standing = standing
  }

  mutating func keepWaiting(_ connection: ConnectionID) {
    links[connection]?.standing = .claimant
  }

  /// Reads or changes a connection in place, for what each request needs: every other access copies
  /// all its fields. `nil`: the connection is gone.
  @inline(__always)
  private mutating func withLink<Result>(
    _ connection: ConnectionID, _ body: (inout AcceptedLink) -> Result
  ) -> Result? {
    guard let place = links.index(forKey: connection) else { return nil }
    return body(&links.values[place])
  }

  /// - Returns: the ID of a skipped request that has ended with these bytes.
  mutating func received(_ bytes: [UInt8], on connection: ConnectionID) -> UInt64? {
    withLink(connection) { link in
      link.decoder.append(bytes)
      return link.decoder.takeSkipped()
    } ?? nil
  }

  /// The next complete message; `nil`: there is none, or the connection is gone.
  mutating func nextMessage(on connection: ConnectionID) throws -> WireMessage? {
    guard let place = links.index(forKey: connection) else { return nil }
    return try links.values[place].decoder.next()
  }

  /// Counts the incomplete frame of a client, after its complete ones were taken.
  /// - Returns: whether the connection must be paused or resumed; `nil`: neither.
  mutating func countInput(on connection: ConnectionID) -> LinkEffect? {
    guard
      let (bytes, wasCounted) = withLink(connection, { ($0.decoder.bufferedBytes, $0.isCounted) }),
      wasCounted || bytes > AdmissionQueue.bytesMin, var link = links[connection], link.isClient
    else { return nil }
    let (wasLarge, wasQueued) = (link.isLarge, link.isQueued)
    link.isCounted = bytes > AdmissionQueue.bytesMin
    link.isLarge = large.note(bytes, of: connection)
    // Other nodes are few, and their next messages may end transactions.
    link.isQueued =
      !forwarders.contains(connection)
      && admission.note(bytes, of: connection, isLarge: link.isLarge)
    links[connection] = link
    if link.isQueued { return .pause(connection) }
    return wasQueued || wasLarge && !link.isLarge ? .resume(connection) : nil
  }

  /// - Parameter readsOldest: whether the oldest large frame is read even without memory for it.
  mutating func limitRequests(to allowance: RequestAllowance, readsOldest: Bool) {
    large.measured(spare: allowance.spare, readsOldest: readsOldest)
    if allowance.isFreeing { large.noteProgress() }
    admission.allowance = allowance
  }

  /// Skips the large request that is arriving; `false`: that is not possible.
  mutating func skipRequest(on connection: ConnectionID) -> Bool {
    guard withLink(connection, { $0.decoder.skipRequest() }) == true else { return false }
    links[connection]?.isLarge = false
    large.note(0, of: connection)
    return true
  }

  mutating func answers(on connection: ConnectionID) -> AnswerForm {
    withLink(connection) { $0.answers } ?? .released
  }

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
    if admission.hasWaiters { advanceQueue(into: &effects, now: now) }
    if now < busyNotices.until, now >= busyNotices.next {
      busyNotices.next = now + Self.queueNoticePause
      effects += forwarders.sorted().map { .send($0, FrameCodec.encode(.queued)) }
    }
    if large.isEmpty { return }
    effects += large.takeChanges(now: now).map { $1 ? .pause($0) : .resume($0) }
  }

  /// Much shorter than the time after which a clerk leaves a silent node.
  private static let queueNoticePause = 250 * nanosecondsPerMillisecond

  /// Tells other nodes until this time that their answers will come later.
  mutating func sendBusyNotices(until time: UInt64) {
    busyNotices.until = max(busyNotices.until, time)
  }

  private mutating func advanceQueue(into effects: inout [LinkEffect], now: UInt64) {
    for connection in admission.admit(besides: large, now: now) {
      links[connection]?.isQueued = false
      effects.append(.resume(connection))
    }
    guard now >= nextQueueNotice else { return }
    nextQueueNotice = now + Self.queueNoticePause
    let waiting = links.filter { $0.value.isQueued && $0.value.level.takesQueueNotices }
    effects += waiting.keys.sorted().map { .send($0, FrameCodec.encode(.queued)) }
  }

  /// Counts a request, and returns who has sent it; `nil`: the caller is no client.
  mutating func beginRequest(on connection: ConnectionID) -> Login? {
    withLink(connection) { link in
      guard link.isClient else { return nil }
      link.openRequests += 1
      return link.login
    } ?? nil
  }

  mutating func endRequest(on connection: ConnectionID) {
    withLink(connection) { $0.openRequests -= 1 }
  }

  /// The other side has ended its direction of the connection.
  mutating func ended(_ connection: ConnectionID, now: UInt64) {
    links[connection]?.endsAt = now + timeout
  }

  /// Whether the connection has ended and all its requests are answered.
  mutating func isDone(_ connection: ConnectionID) -> Bool {
    withLink(connection) { $0.endsAt != nil && $0.openRequests <= 0 } ?? false
  }

  /// Returns connections without a hello, ended ones whose answers take too long, and those whose
  /// large frames find no memory.
  mutating func takeOverdue(now: UInt64) -> [(ConnectionID, Overdue)] {
    let starved = large.isEmpty ? [] : large.starved(now: now).map { ($0, Overdue.starved) }
    guard now >= nextCheck, starved.isEmpty else { return starved }
    nextCheck = now + timeout / 4
    return links.keys.sorted().compactMap { connection in
      if let end = links[connection]?.endsAt, end <= now { return (connection, .ended) }
      if case .stranger(let deadline)? = links[connection]?.standing, deadline <= now {
        return (connection, .silent)
      }
      return nil
    }
  }
}
