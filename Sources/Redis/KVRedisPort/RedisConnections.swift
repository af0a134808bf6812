import KVACL
import KVAccess
import KVBasics
import KVLinks
import KVPorts
import KVRESP
import KVRedisCommands
import KVRedisSessions
import KVStoreRequests

/// The clients of a Redis port, and the other replicas of its machine. The parts of the port get
/// this to look clients up and to send to them.
struct RedisConnections: Sendable {
  /// The most bytes of messages that wait for the end of a long answer.
  static let delayedBytesMax = 32 << 20
  /// The most bytes of messages for a client that does not read, while answers lack memory.
  private static let unreadBytesMax = 256 << 10

  private let anchor = Anchor()
  var table: ClientTable<RedisClient>
  var ids: ClientIDs
  var siblings = Siblings()
  var denials = DenialRecorder()
  var counters = RedisCounters()
  var slowLog = SlowLog()
  /// The new lines for the log.
  var events: [LogEvent] = []
  /// The time of the present turn.
  var now = Moment(monotonic: 0, wall: 0)
  /// How many more bytes of requests and answers this turn may handle.
  var bytesLeft = 0
  var lacksMemoryForAnswers = false
  /// The clients that have missed a message for that reason, and must be closed.
  var lostSubscribers: [ConnectionID] = []

  init(_ limits: ClientLimits, of replica: ReplicaID) {
    (table, ids) = (ClientTable(limits), ClientIDs(of: replica))
  }

  @inline(__always)
  mutating func take(_ connection: ConnectionID) -> RedisClient? { table.take(connection) }

  @inline(__always)
  mutating func putBack(_ client: consuming RedisClient) { table.putBack(client) }

  @inline(__always)
  mutating func enqueue(_ client: RedisClient) { table.enqueue(client) }

  /// `nil`: the client has left, or is taken out.
  @inline(__always)
  func client(of connection: ConnectionID) -> RedisClient? { table.client(of: connection) }

  /// `nil`: this node has no such client, or it is taken out.
  func client(withID id: Int64) -> RedisClient? {
    ids.connections[id].flatMap { table.client(of: $0) }
  }

  /// Describes the clients with these IDs that are here; `nil`: all.
  func descriptions(of ids: [Int64]?) -> [ClientDescription] {
    var found = ids?.compactMap { client(withID: $0) } ?? []
    if ids == nil { table.forEach { found.append($0) } }
    return found.map { $0.session.description($0.link(at: now.monotonic)) }
  }

  mutating func send(_ bytes: [UInt8], _ connection: ConnectionID) {
    if bytes.isEmpty { return }
    counters.bytesOut += Int64(bytes.count)
    bytesLeft -= bytes.count
    table.send(bytes, to: connection)
  }

  /// Sends a message that no request has asked for, but not into the middle of a long answer.
  mutating func push(_ bytes: [UInt8], to connection: ConnectionID) {
    guard let client = table.client(of: connection) else { return send(bytes, connection) }
    push(bytes, to: client)
  }

  mutating func push(_ bytes: [UInt8], to client: RedisClient) {
    let connection = client.connection
    if lostSubscribers.contains(connection) { return }
    if lacksMemoryForAnswers, client.state.isCongested,
      client.unreadMessageBytes > Self.unreadBytesMax
    {
      // It is closed later, because the caller is going through the subscribers.
      return lostSubscribers.append(connection)
    }
    client.unreadMessageBytes =
      client.state.isCongested ? client.unreadMessageBytes + bytes.count : 0
    guard let count = client.delayed?.count else { return send(bytes, connection) }
    // Above the limit the client is closed instead of getting the next part.
    if count <= Self.delayedBytesMax { client.delayed? += bytes }
  }

  /// Repeats a change at the siblings. The client's answer waits for them.
  mutating func repeatAtSiblings(_ request: SiblingRequest, for client: RedisClient) {
    guard !siblings.addresses.isEmpty else { return }
    client.awaitedConfirmations += 1
    siblings.send(request, for: client.requester(Siblings.changeRequest))
  }

  /// Records the requests that the client's session has refused.
  mutating func noteDenials(of client: RedisClient) {
    events += denials.take(from: client, &counters, now: now)
  }

  // Requests and answers.

  /// Returns the client that waits for exactly this action.
  mutating func takeWaiting(_ requester: Requester) -> RedisClient? {
    guard let client = take(requester.connection) else { return nil }
    guard client.pipeline.number == requester.request, case .underWay = client.pipeline.phase else {
      putBack(consume client)
      return nil
    }
    return client
  }

  /// The same client, which is not taken out.
  func waiting(_ requester: Requester) -> RedisClient? {
    guard let client = self.client(of: requester.connection),
      client.pipeline.number == requester.request, case .underWay = client.pipeline.phase
    else { return nil }
    return client
  }

  /// Writes the known answers of the first stage, and ends a pipeline without a second one.
  mutating func writeAnswers(of client: RedisClient) {
    guard client.pipeline.stage == .commands else { return }
    send(client.pipeline.takeAnswers(&counters), client.connection)
    guard client.pipeline.openCount == 0 else { return }
    if client.pipeline.tail == nil { return end(client) }
    client.pipeline.stage = .tail
    client.pipeline.phase = .new
    client.pipeline.waitsSince = nil
  }

  mutating func finishTail(_ bytes: [UInt8], of client: RedisClient) {
    if client.pipeline.messages.isEmpty {
      counters.errors.add(answer: bytes)
      send(bytes, client.connection)
    } else {
      client.pipeline.answerMessages(client.pipeline.messages.map { _ in bytes })
      send(client.pipeline.takeAnswers(&counters), client.connection)
    }
    client.tailRequest = nil
    end(client)
  }

  mutating func finishTail(_ reply: RESPReply, of client: RedisClient) {
    switch client.pipeline.tail {
    case .keyspace(_, let style)?:
      let isBegun = client.pipeline.sweep?.hasEffect ?? false
      finishTail(style.bytes(isBegun ? PartialFailure.partial(reply) : reply), of: client)
    case .undivided(_, let style)?: finishTail(style.bytes(reply), of: client)
    case .replicas(let count)?: finishTail(count.style.bytes(reply), of: client)
    case .messages(_, let style)?: finishTail(style.bytes(reply), of: client)
    case .watch?, .commit?, .describe?, .transfer?, .held?, nil: break
    }
  }

  /// Ends the pipeline of a client whose answers are written.
  mutating func end(_ client: RedisClient) {
    let took: UInt64 = client.pipeline.hasWaited ? 0 : now.monotonic - client.pipeline.begunAt
    counters.byCommand.add(client.pipeline.commands.facts, nanoseconds: took)
    let microseconds = Int64(clamping: took) / 1_000
    if microseconds >= SlowLog.microsecondsMin, let command = client.pipeline.firstCommand {
      slowLog.add(
        time: Int64(clamping: now.wall / 1_000), microseconds: microseconds, command,
        address: client.from, client: client.session.clientName)
    }
    client.pipeline.clear()
    if client.scriptReads.areTracked { client.scriptReads = ScriptReads() }
    if client.parser.bufferedBytes == 0 { client.setbacks = RedisClient.Setbacks() }
  }

  /// Notes a request, and returns what it counts in limits.
  mutating func count(_ request: RESPRequest, of client: RedisClient) -> Int {
    counters.commands += 1
    client.state.requestCount += 1
    client.state.lastRequestAt = now.monotonic
    let cost = request.cost
    bytesLeft -= cost
    return cost
  }

  mutating func noteAdministration(_ command: String, of client: RedisClient) {
    let words = command.uppercased().replacing("|", with: " ")
    events.append(
      LogEvent(
        .info, "\(words), asked by \(client.session.login?.text ?? "") at \(client.from)",
        audit: .administration))
  }
}
