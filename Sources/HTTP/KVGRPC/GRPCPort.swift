import KVBasics
import KVHTTP2
import KVLinks
import KVPorts

/// The clients of gRPC at one port, and their calls. It knows no service and no message.
///
/// 1. ``adopt(_:_:_:now:)`` and ``handle(_:now:)`` take connections and their events.
/// 2. ``next(now:)`` returns what happens to calls. After ``Event/began(_:_:_:)`` the owner calls
///    ``admit(_:isStreaming:)`` or ``finish(_:_:)``; otherwise the call can have one short request.
/// 3. ``send(_:to:)`` and ``finish(_:_:)`` respond, at any time.
/// 4. ``write(now:)`` and ``flush(into:_:now:)`` return the bytes.
///
/// Times are monotonic nanoseconds.
package struct GRPCPort: Sendable {
  package enum Event: Sendable {
    case began(GRPCCallID, HTTP2Request, ClientState)
    case message(GRPCCallID, [UInt8])
    case requestsEnded(GRPCCallID)
    /// The call has ended without its owner: the client has left, or has made a mistake.
    case canceled(GRPCCallID)
    /// The client has read enough after ``GRPCPort/send(_:to:)`` has found it congested.
    case drained(GRPCCallID)
    /// A request that is not gRPC, and its content. See ``GRPCPort/respond(_:to:)``.
    case plain(GRPCCallID, HTTP2Request, from: String, HTTP2Arrival, isEnd: Bool)
    case content(GRPCCallID, [UInt8], isEnd: Bool)
  }

  package var limits: GRPCLimits
  var clients: ClientTable<GRPCClient>
  var events: Queue<Event> = Queue()
  /// The clients that may have something to send.
  var touched: [ConnectionID] = []
  /// The client whose frames are being read, and how many more.
  private var reading: (connection: ConnectionID, frames: Int)?
  private var turn: (now: UInt64, frames: Int) = (.max, 0)
  var bytesLeft: Int = 0
  var partialBytes: Int = 0
  var unsentBytes: Int = 0
  private var uploads = Uploads()
  var isDraining: Bool = false
  /// When clients that have not answered the first GOAWAY get the second one.
  var finalGoAwayAt: UInt64 = .max
  package internal(set) var callCount: Int = 0
  var strangerCount = 0
  var lines: [LogEvent] = []
  var disconnections: RareLine = RareLine()

  package init(_ limits: GRPCLimits, clients table: ClientLimits) {
    (self.limits, clients) = (limits, ClientTable(table))
  }

  package var clientCount: Int { clients.count }
  package func serves(_ connection: ConnectionID) -> Bool { clients.client(of: connection) != nil }
  /// About how many bytes of memory requests and responses take.
  package var heldBytes: Int { clients.heldBytes + unsentBytes }
  /// Whether another turn must follow at once.
  package var hasWork: Bool {
    !events.isEmpty || !touched.isEmpty || reading != nil || clients.hasReady
  }
  /// When a turn is needed even without an event.
  package var deadline: UInt64 { min(clients.deadline, uploads.deadline) }

  // Connections.

  /// Serves a connection that has sent these bytes so far.
  package mutating func adopt(
    _ state: ClientState, _ bytes: [UInt8], _ arrival: HTTP2Arrival = HTTP2Arrival(), now: UInt64
  ) {
    let client: GRPCClient = GRPCClient(state, limits.connection)
    client.arrival = arrival
    if isDraining { client.http.goAway(Self.stopping) }
    clients.add(client)
    handle(.received(state.connection, bytes), now: now)
  }

  package var connectionCount: Int { clients.count }

  /// Takes an event of a connection that it ``serves(_:)``.
  package mutating func handle(_ link: LinkInput, now: UInt64) {
    switch clients.handle(link, now: now) {
    case .received(let client, let bytes):
      client.http.append(bytes)
      guard !clients.isFlooded(by: client) else {
        let reason: String = "the requests of all clients use too much memory"
        return close(client, HTTP2Error(.enhanceYourCalm, reason), now: now)
      }
      if reading?.connection != client.connection { clients.enqueue(client) }
      settle(client, now: now)
    case .left(let client, _): forget(client)
    case .accepted, nil:
      guard let client = clients.client(of: link.connection) else { return }
      client.http.isCongested = client.state.isCongested
      touch(client)
    }
  }

  /// Puts a client back that was taken out, or ends its connection if it is done.
  mutating func settle(_ client: GRPCClient, now: UInt64) {
    if clients.settle(client, now: now) { return }
    clients.close(client)
    forget(client)
  }

  /// Disconnects a client that was taken out, and tells it why.
  mutating func close(_ client: GRPCClient, _ error: HTTP2Error, now: UInt64) {
    client.http.goAway(error)
    clients.send(client.http.takeOutput(), to: client.connection)
    if client.state.isCongested { clients.abort(client) } else { clients.close(client) }
    forget(client)
    guard error.code != .noError, let omitted = disconnections.admit(at: now) else { return }
    lines.append(
      LogEvent(.warning, "closed the gRPC client \(client.from): \(error.reason)\(omitted)"))
  }

  private mutating func forget(_ client: GRPCClient) {
    unsentBytes -= client.http.unsentBytes
    for stream in client.calls.keys.sorted() { cancel(stream, of: client) }
  }

  // Requests.

  /// What has happened to a call; `nil`: nothing more in this turn.
  package mutating func next(now: UInt64) -> Event? {
    if turn.now != now {
      (turn, bytesLeft) = ((now, limits.framesPerTurnMax.all), limits.bytesPerTurnMax)
      if now >= clients.deadline { endOverdue(now: now) }
    }
    while events.isEmpty, turn.frames > 0 {
      if reading == nil, let client = clients.nextReady() {
        reading = (client.connection, limits.framesPerTurnMax.client)
        touch(client)
        clients.putBack(client)
      }
      guard let (connection, frames) = reading.take() else { break }
      // One that does not read is not read either, so answers to its PINGs cannot pile up.
      guard let client = clients.client(of: connection), !client.state.isCongested else { continue }
      turn.frames -= 1
      guard readFrame(of: client, now: now) else { continue }
      if frames > 1 { reading = (connection, frames - 1) } else { clients.enqueue(client) }
    }
    if events.isEmpty, let client = reading.take().flatMap({ clients.client(of: $0.connection) }) {
      clients.enqueue(client)
    }
    return events.popFirst()
  }

  /// - Returns: whether the client may have another one.
  private mutating func readFrame(of client: GRPCClient, now: UInt64) -> Bool {
    let before: Int = client.http.unsentBytes
    let result: Result<HTTP2Connection.Event?, HTTP2Error> = Result { () throws(HTTP2Error) in
      try client.http.next(now: now)
    }
    unsentBytes += client.http.unsentBytes - before
    switch result {
    case .success(.request(let stream, let request, let isEnd)):
      begin(request, isEnd: isEnd, on: stream, of: client, now: now)
    case .success(.data(let stream, let bytes, let isEnd)):
      take(bytes, isEnd: isEnd, on: stream, of: client)
    case .success(.reset(let stream)): cancel(stream, of: client)
    case .success(.control): break
    case .success(nil): return false
    case .failure(let error):
      if let client = clients.take(client.connection) { close(client, error, now: now) }
      return false
    }
    return true
  }

  private static let post: [UInt8] = Array("POST".utf8)
  private static let tooManyCalls = HeaderBlock([HeaderField(":status", "503")])
  private static let tooManyClients = HTTP2Error(
    .noError, "too many HTTP connections are open")

  private mutating func begin(
    _ request: HTTP2Request, isEnd: Bool, on stream: Int, of client: GRPCClient, now: UInt64
  ) {
    if client.arrival.isSpare { client.http.goAway(Self.tooManyClients) }
    // A browser adds an origin to each POST, so no web page can make a call.
    guard request.method == Self.post, request["origin"] == nil, let type = request["content-type"],
      type.prefix(while: { $0 != 0x2B && $0 != 0x3B }).elementsEqual("application/grpc".utf8)
    else { return beginPlain(request, isEnd: isEnd, on: stream, of: client) }
    let timeout: UInt64?? = request["grpc-timeout"].map(GRPCCall.timeout)
    let refusal: GRPCStatus? =
      callCount >= limits.callsMax || client.arrival.isSpare
      ? .overloaded
      : timeout == .some(nil)
        ? .malformed("grpc-timeout is malformed") : isEnd ? .malformed("there is no request") : nil
    if let refusal { return client.http.end(stream, with: refusal.trailers(hasBegun: false)) }
    let deadline: UInt64 = timeout?.map { now + $0 } ?? .max
    client.calls[stream] = GRPCCall(
      deadline: deadline, messageBytesMax: limits.strangerMessageBytesMax)
    client.calls[stream]?.isStranger = true
    (client.deadline, callCount) = (min(client.deadline, deadline), callCount + 1)
    (client.strangerCount, strangerCount) = (client.strangerCount + 1, strangerCount + 1)
    events.append(
      .began(GRPCCallID(connection: client.connection, stream: stream), request, client.state))
  }

  private mutating func beginPlain(
    _ request: HTTP2Request, isEnd: Bool, on stream: Int, of client: GRPCClient
  ) {
    guard callCount < limits.callsMax else {
      return client.http.end(stream, with: Self.tooManyCalls)
    }
    client.calls[stream] = GRPCCall(deadline: .max, messageBytesMax: 0)
    client.calls[stream]?.isPlain = true
    client.http.hold(stream, false)
    (client.plainCount, callCount) = (client.plainCount + 1, callCount + 1)
    client.state.noteRequest()
    let id = GRPCCallID(connection: client.connection, stream: stream)
    events.append(.plain(id, request, from: client.from, client.arrival, isEnd: isEnd))
  }

  /// Lets a call have requests of the full size, and its client stay connected without calls.
  /// - Parameter isStreaming: whether it has any number of requests, instead of one.
  package mutating func admit(_ id: GRPCCallID, isStreaming: Bool) {
    guard let client = clients.client(of: id.connection),
      let place = client.calls.index(forKey: id.stream)
    else { return }
    client.mayBeIdle = true
    if exchange(&client.calls.values[place].isStranger, with: false) { forgetStranger(of: client) }
    client.calls.values[place].isStreaming = isStreaming
    client.calls.values[place].messageBytesMax = limits.messageBytesMax
  }

  /// Lets the client of a call that was not admitted stay connected without further requests.
  package mutating func keepOpen(_ id: GRPCCallID) {
    clients.client(of: id.connection)?.mayBeIdle = true
  }

  private mutating func take(
    _ bytes: ArraySlice<UInt8>, isEnd: Bool, on stream: Int, of client: GRPCClient
  ) {
    guard let place = client.calls.index(forKey: stream) else { return }
    let id: GRPCCallID = GRPCCallID(connection: client.connection, stream: stream)
    if client.calls.values[place].isPlain {
      return events.append(.content(id, Array(bytes), isEnd: isEnd))
    }
    let before: Int = client.calls.values[place].partial.count
    let result: Result<[[UInt8]], GRPCStatus> = Result { () throws(GRPCStatus) in
      try client.calls.values[place].take(bytes, isEnd: isEnd)
    }
    let growth: Int = client.calls.values[place].partial.count - before
    (client.partialBytes, partialBytes) = (client.partialBytes + growth, partialBytes + growth)
    do throws(GRPCStatus) {
      guard growth <= 0 || partialBytes <= limits.partialBytesMax else { throw .overloaded }
      let messages = try result.get()
      if growth != 0 { noteUpload(id, of: client, at: place) }
      for message in messages {
        client.state.noteRequest()
        events.append(.message(id, message))
        // A frame can have thousands of them.
        turn.frames -= 1
      }
      if isEnd { events.append(.requestsEnded(id)) }
    } catch {
      finish(id, error)
      events.append(.canceled(id))
    }
  }

  /// Holds a long message that has begun, or forgets one that is complete.
  private mutating func noteUpload(
    _ id: GRPCCallID, of client: GRPCClient, at place: Dictionary<Int, GRPCCall>.Index
  ) {
    let bytes = client.calls.values[place].announcedBytes
    let isUpload = bytes >= Uploads.bytesMin
    guard isUpload != client.calls.values[place].isUpload else { return }
    client.calls.values[place].isUpload = isUpload
    client.http.hold(id.stream, isUpload, mayWiden: true)
    if isUpload { uploads.add(id, bytes: bytes) } else { uploads.remove(id) }
  }

  /// Lets clients send the rest of their long messages. Call this before ``write(now:)``.
  /// - Parameter room: how many more bytes of requests the owner can take.
  package mutating func admitUploads(room: Int, now: UInt64) {
    guard uploads.hasWaiting else { return }
    for id in uploads.admit(room: room, now: now) {
      guard let client = clients.client(of: id.connection) else { continue }
      client.http.hold(id.stream, false, mayWiden: true)
      touch(client)
    }
  }

  private mutating func cancel(_ stream: Int, of client: GRPCClient) {
    guard remove(stream, of: client) != nil else { return }
    events.append(.canceled(GRPCCallID(connection: client.connection, stream: stream)))
  }

  mutating func remove(_ stream: Int, of client: GRPCClient) -> GRPCCall? {
    guard let call = client.calls.removeValue(forKey: stream) else { return nil }
    if call.isPlain {
      (client.plainCount, client.state.lastRequestAt) = (client.plainCount - 1, turn.now)
    }
    if call.isStranger { forgetStranger(of: client) }
    if call.isUpload { uploads.remove(GRPCCallID(connection: client.connection, stream: stream)) }
    client.partialBytes -= call.partial.count
    (partialBytes, callCount) = (partialBytes - call.partial.count, callCount - 1)
    return call
  }

  private mutating func forgetStranger(of client: GRPCClient) {
    (client.strangerCount, strangerCount) = (client.strangerCount - 1, strangerCount - 1)
  }

  /// Ends connections that are too slow or idle, and calls whose time is over.
  private mutating func endOverdue(now: UInt64) {
    for (client, reason) in clients.takeOverdue(now: now) {
      close(client, HTTP2Error(.noError, reason), now: now)
    }
    if now >= finalGoAwayAt { sendFinalGoAways() }
    var late: [GRPCCallID] = []
    clients.forEach { client in
      guard client.deadline <= now else { return }
      let streams: [Int] = client.calls.filter { $0.value.deadline <= now }.keys.sorted()
      late += streams.map { GRPCCallID(connection: client.connection, stream: $0) }
      client.deadline = client.calls.values.map(\.deadline).filter { $0 > now }.min() ?? .max
    }
    for id in late {
      finish(id, .deadlineExceeded)
      events.append(.canceled(id))
    }
  }
}
