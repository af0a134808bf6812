import KVBasics
import KVHTTP
import KVLinks
import KVPorts

/// The purpose of a request, as the owner of an ``HTTPPort`` reads it.
package protocol HTTPResource: Sendable {
  /// Whether the body of the request is needed. Otherwise it is discarded.
  var takesBody: Bool { get }
  /// A longer body is refused as soon as that shows.
  var bodyBytesMax: Int { get }
  /// Whether it is served above the limit of connections, because a supervisor would otherwise
  /// restart a healthy program.
  var isProbe: Bool { get }
  /// The answer for a client that has waited for ``HTTPClientLimits/answerMilliseconds``; `nil`:
  /// the source of the answer has a time limit of its own.
  func lateAnswer(seconds: UInt64) -> Result<Response, HTTPError>?
}

extension HTTPResource {
  package var bodyBytesMax: Int { .max }
  package var isProbe: Bool { false }
}

/// The clients of one HTTP port and their requests, which are carried out one after the other:
///
/// 1. ``handle(_:)`` takes the received bytes, and queues the client.
/// 2. ``next(_:)`` reads on, lets the owner decide by the head whether a request is carried out,
///    and returns complete requests.
/// 3. ``respond(_:to:)`` or ``answer(_:_:)`` answers them, at once or later.
/// 4. ``flush(into:_:)`` returns the responses.
package struct HTTPPort<Resource: HTTPResource>: Sendable {
  /// A complete request, which must be answered.
  package struct Request: Sendable {
    package let requester: Requester
    /// The address and port of the client.
    package let from: String
    package let resource: Resource
    /// Empty if the resource takes none.
    package let body: [UInt8]
    /// See ``HTTPPort/markAsShared(_:)``.
    package let isAtSharedPort: Bool
  }

  /// Decides by its head whether a request is carried out. Throws the client's answer otherwise.
  package typealias Admission = (HTTPRequestHead, _ isRemote: Bool) throws(HTTPError) -> Resource

  package let limits: HTTPClientLimits
  package private(set) var now = Moment(monotonic: 0, wall: 0)
  /// Whether connections end with the response to their current request.
  package var isDraining = false
  var clients: ClientTable<HTTPClient<Resource>>
  /// How many requests may still start in this turn, and how many bytes their answers may have.
  var requestsLeft = 0
  var bytesLeft = 0
  var events: [LogEvent] = []
  var wrongPasswords = RareLine()
  /// How many connections of this port another protocol serves. They count towards the limit.
  package var releasedCount = 0
  /// The connections above the limit, the oldest first.
  private var spares: [ConnectionID] = []

  package init(_ limits: HTTPClientLimits) {
    self.limits = limits
    clients = ClientTable(limits.table)
  }

  /// Called once at the beginning of each turn.
  package mutating func beginTurn(_ now: Moment) {
    self.now = now
    requestsLeft = limits.requestsPerTurnMax
    bytesLeft = limits.bytesPerTurnMax
  }

  /// Takes an event of a client's connection.
  package mutating func handle(_ link: LinkInput) {
    switch clients.handle(link, now: now.monotonic) {
    case .accepted(let connection, let from):
      accept(ClientState(connection, from: from, openedAt: now.monotonic))
    case .received(let client, let bytes): receive(bytes, from: client)
    case .left, nil: break
    }
  }

  private mutating func accept(_ state: ClientState) {
    if clients.excess(from: state.host) == .clientsOfAddress {
      return clients.refuse(state.connection, with: HTTPClientLimits.fullHouse)
    }
    let client = HTTPClient<Resource>(state, limits.message)
    if !spares.isEmpty { spares = spares.filter { clients.client(of: $0) != nil } }
    if clients.count - spares.count + releasedCount >= limits.table.clientsMax {
      if spares.count >= HTTPClientLimits.spareCount { refuseOldestSpare() }
      client.isSpare = true
      spares.append(state.connection)
    }
    clients.add(client)
  }

  /// Notes that a connection has come to a socket which other processes listen at too.
  package mutating func markAsShared(_ connection: ConnectionID) {
    clients.client(of: connection)?.isAtSharedPort = true
  }

  private mutating func refuseOldestSpare() {
    guard let client = clients.take(spares.removeFirst()) else { return }
    refuse(client, HTTPClientLimits.tooManyConnections)
    clients.close(client)
  }

  /// Gives a connection up if these bytes, which have just arrived, show that it speaks HTTP/2.
  /// Call this before ``handle(_:)``, and that only if the result is `nil`.
  /// - Returns: all bytes of the connection so far.
  package mutating func releaseHTTP2(_ connection: ConnectionID, _ bytes: [UInt8])
    -> (state: ClientState, bytes: [UInt8], isAtSharedPort: Bool, isSpare: Bool)?
  {
    guard let client = clients.client(of: connection),
      !client.isSpare
        || clients.count + releasedCount <= limits.table.clientsMax + HTTPClientLimits.spareCount,
      let before = client.firstBytes.take()
    else { return nil }
    // The method that is reserved for the preface (RFC 9113, section 3.4).
    let (first, method): ([UInt8], [UInt8]) = (before + bytes.prefix(4), Array("PRI ".utf8))
    if first.starts(with: method) {
      return (clients.release(client), before + bytes, client.isAtSharedPort, client.isSpare)
    }
    if method.starts(with: first) { client.firstBytes = first }
    return nil
  }

  private mutating func receive(_ bytes: [UInt8], from client: HTTPClient<Resource>) {
    client.parser.append(bytes)
    if clients.isFlooded(by: client) {
      // A waiting client would take the refusal for the answer to its request.
      if !client.isWaiting {
        refuse(
          client, .unavailable("tooManyBytes", "the requests of all clients use too much memory"))
      }
      return clients.close(client)
    }
    // Bytes behind a request are read when it is answered.
    if !client.isWaiting { clients.enqueue(client) }
    settle(client)
  }

  /// The next complete request; `nil`: no more start in this turn.
  package mutating func next(_ admit: Admission) -> Request? {
    endOverdue()
    while startsMore, let client = clients.nextReady() {
      let request = advance(client, admit)
      settle(client)
      if let request { return request }
    }
    return nil
  }

  /// Answers a client, if it is still connected and waits for this answer.
  package mutating func respond(_ result: Result<Response, HTTPError>, to requester: Requester) {
    answer(requester) { _ throws(HTTPError) in try result.get() }
  }

  /// Answers a client that waits for this answer with the result of `make`; `nil`: the resource
  /// does not match, and the client waits on.
  package mutating func answer(
    _ requester: Requester, _ make: (Resource) throws(HTTPError) -> Response?
  ) {
    guard isWaiting(requester), let client = clients.take(requester.connection) else { return }
    if case .success(let resource)? = client.request?.resource {
      do throws(HTTPError) {
        if let response = try make(resource) { respond(.success(response), to: client) }
      } catch {
        respond(.failure(error), to: client)
      }
    }
    settle(client)
  }

  /// Returns what must be done on connections, and the new log lines.
  package mutating func flush(into links: inout [LinkEffect], _ events: inout [LogEvent]) {
    if !self.events.isEmpty {
      events += self.events
      self.events.removeAll()
    }
    clients.flush(into: &links, now: now.monotonic)
  }

  /// The bytes of requests that are held for clients. The owner adds what it holds itself.
  package var heldBytes: Int {
    get { clients.heldBytes }
    set { clients.heldBytes = newValue }
  }
  /// The budget for large requests.
  package var large: LargeRequests { clients.large }
  /// About how many bytes of memory all requests take.
  package var requestBytes: Int { clients.requestBytes }
  package mutating func limitRequests(to allowance: RequestAllowance) {
    clients.limitRequests(to: allowance)
  }
  package mutating func take(_ verdicts: MemoryVerdicts) { clients.take(verdicts) }
  /// Whether ``flush(into:_:)`` has something for a connection.
  package var hasEffects: Bool { clients.hasEffects }
  package var isEmpty: Bool { clients.count == 0 }
  /// Whether a client is connected and waits for the answer to this request.
  package func isWaiting(_ requester: Requester) -> Bool {
    guard let client = clients.client(of: requester.connection) else { return false }
    return client.isWaiting && client.requestCount == requester.request
  }
  /// Whether a client waits for an answer.
  package var isBusy: Bool { clients.isBusy || clients.hasReady }
  /// Whether another turn must follow at once.
  package var wantsTurn: Bool { clients.hasReady }
  /// When a turn is needed even without an event, in monotonic nanoseconds.
  package var deadline: UInt64 { clients.deadline }

  var startsMore: Bool { requestsLeft > 0 && bytesLeft > 0 }

  /// Puts a client back that was taken out, or ends its connection if it is done.
  mutating func settle(_ client: HTTPClient<Resource>) {
    if !clients.settle(client, now: now.monotonic) { clients.close(client) }
  }

  /// Ends connections that are too slow or idle, and requests whose answer is late.
  private mutating func endOverdue() {
    guard now.monotonic >= clients.deadline else { return }
    while let oldest = spares.first,
      now.monotonic >= (clients.client(of: oldest)?.state.openedAt ?? 0) + HTTPClientLimits
        .spareMilliseconds * nanosecondsPerMillisecond
    {
      refuseOldestSpare()
    }
    for (client, _) in clients.takeOverdue(now: now.monotonic) {
      // An idle client could take a response for the answer to a request that is on its way.
      if client.request != nil || !client.parser.isBetweenRequests {
        let message = "the request was not complete in time"
        refuse(client, HTTPError(status: 408, code: "tooSlow", message: message))
      }
      clients.close(client)
    }
    for client in clients.takeStarved() {
      let message = "this server has too little memory for such a large request at the moment"
      refuse(client, .unavailable("tooManyBytes", message))
      clients.close(client)
    }
    var late: [(Requester, Result<Response, HTTPError>)] = []
    let patience = limits.answerMilliseconds * nanosecondsPerMillisecond
    clients.forEach { client in
      guard client.isWaiting, now.monotonic >= client.state.lastRequestAt + patience,
        case .success(let resource)? = client.request?.resource,
        let answer = resource.lateAnswer(seconds: limits.answerMilliseconds / 1_000)
      else { return }
      late.append((Requester(.http, client.connection, request: client.requestCount), answer))
    }
    for (requester, answer) in late { respond(answer, to: requester) }
  }
}
