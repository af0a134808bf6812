import KVBasics
import KVLinks

/// The clients of one port, whatever protocol they speak: accepts them within limits, reads from
/// them as fast as they are served, tells whose turn it is, and finds those that are too slow.
///
/// 1. ``handle(_:now:)`` takes what happened to a connection, and gives the port its part of it.
/// 2. ``enqueue(_:)`` and ``nextReady()`` serve clients in the order in which they became ready.
/// 3. ``settle(_:now:)`` puts a client back that was taken out.
/// 4. ``send(_:to:)`` works at any time, also for messages that no request asked for.
/// 5. ``flush(into:now:)`` returns what must be done on connections.
package struct ClientTable<Client: PortClient>: Sendable {
  /// What is left for the port to do after an event. Clients in it are taken out.
  package enum Event {
    /// Call ``add(_:)`` or ``refuse(_:with:)``.
    case accepted(ConnectionID, from: String)
    case received(Client, [UInt8])
    /// The client is removed. `fault`: why the connection had to be closed; `nil`: the client has
    /// ended it.
    case left(Client, fault: String?)
  }

  /// Why a new client is not served.
  package enum Excess {
    case clients
    case clientsOfAddress
  }

  package var limits: ClientLimits
  private var clients: [Client?] = []
  private var freePlaces: [Int] = []
  private var places: [ConnectionID: Int] = [:]
  private var perAddress: [String: Int] = [:]
  /// Clients whose next requests or next stage can start.
  private var ready = Queue<ConnectionID>()
  /// When to look for clients that are too slow, in monotonic nanoseconds.
  private var nextCheck: UInt64 = 0
  private var links: [LinkEffect] = []
  package private(set) var loads = HostLoads()
  /// The bytes of all clients' requests that are incomplete or have not started. The port can add
  /// what it holds for them elsewhere.
  package var heldBytes = 0
  /// Above so many ``heldBytes``, clients that wait for an answer are not read, unless blocked.
  private var inputMax = Int.max
  /// Large requests have a budget of their own, and are not in ``heldBytes``.
  package private(set) var large = LargeRequests()
  private var admission = AdmissionQueue()

  package init(_ limits: ClientLimits) { self.limits = limits }

  package var count: Int { places.count }
  /// Whether some client can continue at once.
  package var hasReady: Bool { count > 0 && !ready.isEmpty }
  /// When to call ``takeOverdue(now:)`` and ``flush(into:now:)`` again, in monotonic nanoseconds.
  package var deadline: UInt64 { count > 0 ? min(nextCheck, admission.deadline) : .max }
  /// When to look at the clients that wait to be read, for a port with timeouts of its own.
  package var queueDeadline: UInt64 { admission.deadline }
  package var hasQueue: Bool { admission.hasWaiters }
  /// Whether a client waits for an answer.
  package var isBusy: Bool {
    clients.contains { client in
      client?.state.visitCount += 1
      return client?.isIdle == false
    }
  }

  /// About how many bytes of memory all requests take.
  package var requestBytes: Int { max(heldBytes + large.total, admission.total) }

  /// - Parameters:
  ///   - copies: how often a complete large request is copied.
  ///   - readsOldest: whether the oldest large request is read even without memory for it.
  package mutating func limitRequests(
    to allowance: RequestAllowance, copies: Int = 1, readsOldest: Bool = false
  ) {
    large.measured(spare: allowance.spare, copies: copies, readsOldest: readsOldest)
    (inputMax, admission.allowance) = (allowance.inputMax, allowance)
  }

  package mutating func take(_ verdicts: MemoryVerdicts) { large.take(verdicts) }

  // Events.

  /// - Parameter now: monotonic nanoseconds, like all times here.
  package mutating func handle(_ link: LinkInput, now: UInt64) -> Event? {
    switch link {
    case .accepted(let connection, let from): return .accepted(connection, from: from)
    case .received(let connection, let bytes):
      guard let client = take(connection) else { return nil }
      client.state.bytesReceived += UInt64(bytes.count)
      return .received(client, bytes)
    case .closed(let connection, let reason, let fault):
      guard let client = take(connection) else { return nil }
      remove(client)
      return .left(client, fault: fault == .overfull ? reason : nil)
    case .congested(let connection, let isCongested):
      guard let client = take(connection) else { return nil }
      client.state.isCongested = isCongested
      if !isCongested { enqueue(client) }
      return end(client, now)
    case .finished(let connection):
      guard let client = take(connection) else { return nil }
      client.state.isFinished = true
      return end(client, now)
    case .certified(let connection, let name):
      client(of: connection)?.state.certifiedName = name
      return nil
    case .connected, .name: return nil
    }
  }

  private mutating func end(_ client: Client, _ now: UInt64) -> Event? {
    if settle(client, now: now) { return nil }
    close(client)
    return .left(client, fault: nil)
  }

  /// Whether one more client from this address is too many.
  package func excess(from host: String) -> Excess? {
    if count >= limits.clientsMax { return .clients }
    if let most = limits.perAddressMax, !isOfThisMachine(host), perAddress[host] ?? 0 >= most {
      return .clientsOfAddress
    }
    return nil
  }

  package mutating func add(_ client: Client) {
    let place = freePlaces.popLast() ?? clients.count
    if place == clients.count { clients.append(nil) }
    places[client.connection] = place
    perAddress[client.state.host, default: 0] += 1
    clients[place] = client
  }

  /// Closes a connection that no client was made for.
  package mutating func refuse(_ connection: ConnectionID, with bytes: [UInt8]) {
    send(bytes, to: connection)
    links.append(.close(connection))
  }

  // One client.

  /// The client, if it is not taken out. If its bytes change, call ``recount(_:now:)``.
  package func client(of connection: ConnectionID) -> Client? {
    places[connection].flatMap { clients[$0] }
  }

  /// Takes a client out; `nil` if it is gone, or already taken out.
  package mutating func take(_ connection: ConnectionID) -> Client? {
    guard let place = places[connection] else { return nil }
    defer { clients[place] = nil }
    return clients[place]
  }

  package mutating func putBack(_ client: consuming Client) {
    guard let place = places[client.connection] else { return }
    countBytes(of: client)
    // It is not settled while it is blocked, and only reading shows whether it has left.
    if client.state.isPaused, client.isBlocked { updateReading(of: client) }
    clients[place] = consume client
  }

  @inline(__always)
  private mutating func countBytes(of client: Client) {
    if client.state.isCounted || client.memoryBytes > AdmissionQueue.bytesMin {
      countRequest(of: client)
    }
    let held = client.state.isLarge ? 0 : client.heldBytes
    heldBytes += held - client.state.countedBytes
    client.state.countedBytes = held
  }

  @inline(never)
  private mutating func countRequest(of client: Client) {
    if client.state.isLarge || client.requestBytes > LargeRequests.bytesMin {
      client.state.isLarge = large.note(
        client.requestBytes, of: client.connection, isComplete: !client.isIdle)
      if !client.state.isLarge { client.state.isHeld = false }
    }
    client.state.isCounted = client.memoryBytes > AdmissionQueue.bytesMin
    if client.skipsQueue { return }
    let stage: AdmissionQueue.Stage =
      client.isBlocked ? .blocked : client.isIdle || client.state.isCongested ? .client : .node
    client.state.isQueued = admission.note(
      client.memoryBytes, of: client.connection, at: stage, isLarge: client.state.isLarge)
  }

  /// Closes the connection of a client that was taken out, and removes it.
  package mutating func close(_ client: Client) {
    links.append(.close(client.connection))
    remove(client)
  }

  /// The same without sending what waits.
  package mutating func abort(_ client: Client) {
    links.append(.abort(client.connection))
    remove(client)
  }

  /// Removes a client that was taken out, whose connection another table serves from now on.
  package mutating func release(_ client: Client) -> ClientState {
    remove(client)
    var state: ClientState = ClientState(
      client.connection, from: client.from, openedAt: client.state.openedAt)
    state.certifiedName = client.state.certifiedName
    return state
  }

  /// Removes a client whose connection is closed by other means.
  package mutating func remove(_ client: Client) {
    guard let place = places.removeValue(forKey: client.connection) else { return }
    clients[place] = nil
    loads.left(client)
    freePlaces.append(place)
    heldBytes -= client.state.countedBytes
    if client.state.isLarge { large.note(0, of: client.connection) }
    if client.state.isCounted { admission.note(0, of: client.connection) }
    let host = client.state.host
    if let count = perAddress[host] { perAddress[host] = count > 1 ? count - 1 : nil }
  }

  /// Whether the waiting bytes of all clients are too many because of this one, which was taken
  /// out. The port tells the client, and closes it.
  package func isFlooded(by client: Client) -> Bool {
    !client.state.isLarge
      && heldBytes + client.heldBytes - client.state.countedBytes > limits.inputTotalMax
  }

  /// Puts a client back that was taken out, and reads from it or pauses that.
  /// - Returns: `false` if the client is done. Then it is not put back: close it.
  package mutating func settle(_ client: consuming Client, now: UInt64) -> Bool {
    let hasMore = client.state.isReady || client.state.isCongested
    if client.isIdle, client.state.isClosing || client.state.isFinished && !hasMore { return false }
    guard let place = places[client.connection] else { return true }
    countBytes(of: client)
    updatePause(of: client, now)
    clients[place] = consume client
    return true
  }

  /// Counts the request of a client that stays in its place, and reads from it or pauses that.
  @inline(__always)
  package mutating func recount(_ client: Client, now: UInt64) {
    guard client.state.isCounted || client.memoryBytes > AdmissionQueue.bytesMin else { return }
    countRequest(of: client)
    updatePause(of: client, now)
  }

  /// Pauses or resumes reading from a client.
  /// - Returns: whether its next request waits for something else than its own bytes.
  @inline(__always) @discardableResult
  private mutating func updateReading(of client: Client) -> Bool {
    let held = client.heldBytes
    let isFull =
      held > limits.inputBytesMax
      || held > 0
        && (heldBytes > limits.inputTotalMax / 2 || heldBytes > inputMax && !client.isBlocked)
    let lacksMemory = client.state.isHeld || client.state.isQueued
    // Read on while a request is incomplete, but not while one only waits for its turn.
    let isWaiting =
      !client.isIdle || client.state.isReady || client.state.isCongested || lacksMemory
    let holds = isFull && isWaiting || client.state.isFinished || lacksMemory
    if holds != client.state.isPaused {
      client.state.isPaused = holds
      if holds, !client.state.isFinished { client.state.wasPaused = true }
      links.append(holds ? .pause(client.connection) : .resume(client.connection))
    }
    return isWaiting
  }

  @inline(__always)
  private mutating func updatePause(of client: Client, _ now: UInt64) {
    if updateReading(of: client) || client.heldBytes == 0 {
      // The latest bytes may also be incomplete; that shows when they are read.
      if !client.state.isReady { client.state.partial = nil }
    } else if client.state.partial == nil {
      client.state.partial = (now, client.state.bytesReceived)
    }
  }

  /// Calls `body` for all clients that are not taken out, in the order of their places.
  package func forEach(_ body: (Client) -> Void) {
    for case let client? in clients {
      client.state.visitCount += 1
      body(client)
    }
  }

  // Turns.

  /// Queues a client. Its requests start after those of the clients before it.
  package mutating func enqueue(_ client: Client) {
    if client.state.isReady { return }
    client.state.isReady = true
    ready.append(client.connection)
  }

  /// Queues clients that have waited for something else.
  package mutating func enqueue(_ connections: [ConnectionID]) {
    ready.append(contentsOf: connections)
  }

  /// Takes out the client whose turn it is.
  package mutating func nextReady() -> Client? {
    while let connection = ready.popFirst() {
      guard let client = take(connection) else { continue }
      client.state.isReady = false
      return client
    }
    return nil
  }

  // Slow clients.

  /// Takes out the clients that do not log in, do not complete a request, or are idle for too long,
  /// with the reasons. Close them.
  package mutating func takeOverdue(now: UInt64) -> [(client: Client, reason: String)] {
    guard now >= nextCheck else { return [] }
    nextCheck = now + 500 * nanosecondsPerMillisecond
    var late: [(ConnectionID, String)] = []
    forEach { client in
      if let reason = overdue(client, now) { late.append((client.connection, reason)) }
    }
    return late.compactMap { connection, reason in take(connection).map { ($0, reason) } }
  }

  private func overdue(_ client: Client, _ now: UInt64) -> String? {
    func isOver(_ since: UInt64, _ milliseconds: UInt64) -> Bool {
      now >= since + milliseconds * nanosecondsPerMillisecond
    }
    let state = client.state
    if !client.isLoggedIn, isOver(state.openedAt, limits.loginMilliseconds) {
      return "it did not log in in time"
    }
    if let (since, before) = state.partial, !state.isReady {
      let more = (state.bytesReceived - before) * 1_000 / UInt64(limits.bytesPerSecondMin)
      return isOver(since, limits.requestMilliseconds + more)
        ? "it did not complete a request in time" : nil
    }
    let isIdle =
      limits.idleMilliseconds > 0 && client.isIdle && !client.isListening && !state.isCongested
      && !state.isQueued && isOver(state.lastRequestAt, limits.idleMilliseconds)
    return isIdle ? "it was idle for too long" : nil
  }

  /// Takes out the clients whose large requests have waited for memory for too long. Refuse these
  /// requests, and settle or close the clients.
  package mutating func takeStarved() -> [Client] {
    large.starved.compactMap { connection in
      client(of: connection)?.isIdle == true ? take(connection) : nil
    }
  }

  /// Computes which hosts send the most.
  package mutating func updateLoads(now: UInt64) { loads.update(clients, now: now) }

  // Output.

  /// Sends bytes to a client, which may be taken out.
  package mutating func send(_ bytes: [UInt8], to connection: ConnectionID) {
    if !bytes.isEmpty { links.append(.send(connection, bytes)) }
  }

  /// Whether ``flush(into:now:)`` has something to return.
  package var hasEffects: Bool { !links.isEmpty }

  /// Returns what must be done on connections.
  @inline(__always)
  package mutating func flush(into links: inout [LinkEffect], now: UInt64) {
    if !large.isEmpty || admission.hasWaiters { updatePauses(now: now) }
    guard !self.links.isEmpty else { return }
    links += self.links
    self.links.removeAll(keepingCapacity: true)
  }

  @inline(never)
  private mutating func updatePauses(now: UInt64) {
    if !large.isEmpty {
      for (connection, isHeld) in large.takeChanges(now: now) {
        guard let client = client(of: connection) else { continue }
        client.state.isHeld = isHeld
        updatePause(of: client, now)
      }
    }
    if admission.hasWaiters {
      for connection in admission.admit(besides: large, now: now) {
        guard let client = client(of: connection) else { continue }
        client.state.isQueued = false
        updatePause(of: client, now)
      }
    }
  }
}
