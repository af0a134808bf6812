import KVBalancing
import KVBasics
import KVLinks
import KVProxy

/// One connection of a client, with the connection to a backend that it keeps until it closes.
struct MongoProxyClient: Sendable {
  private enum Stage: Sendable {
    /// The client's first message is not complete yet.
    case greeting
    /// The backend at this place refused the connection, and will be tried again.
    case waiting(Int)
    case connecting(ConnectionID, Int)
    /// Bytes pass in both directions.
    case relaying(ConnectionID, Int)
  }

  /// How many bytes may wait for a backend.
  private static let heldBytesMax = 64 << 10
  /// While the process drains, a connection without an unanswered request is closed after so much
  /// silence. Drivers check their servers every 10 s.
  private static let quietNanoseconds: UInt64 = 5_000_000_000

  let id: ConnectionID
  /// The client's address and port.
  private let address: String
  let host: String
  private var stage = Stage.greeting
  /// What the client sent before it had a backend.
  private var held: [UInt8] = []
  private var greeting = Greeting()
  /// Connections with the same key go to the same backend; empty: to any backend.
  private var key = ""
  /// The answer to the client's first message, if the proxy may have to add a `serviceId`.
  private var answer: GreetingAnswer?
  private var tried: [BackendAddress] = []
  private var budget = AttemptBudget()
  /// Whether the connection is closed or about to be, so that nothing more is done for it.
  private(set) var isOver = false
  /// Whether the client has ended its direction of the connection.
  private var isFinished = false
  /// Whether the proxy has stopped reading from the client, because earlier bytes still wait.
  private var isPaused = false
  /// Whether the backend has sent something since the client last did.
  private var isAnswered = true
  /// When the present stage began, or, while relaying, when something was last sent, in monotonic
  /// nanoseconds.
  private var since: UInt64
  private let acceptedAt: UInt64
  private var record = AccessRecord()
  var timer = Timers.Timer()

  init(_ id: ConnectionID, from address: String, _ now: Moment) {
    self.id = id
    self.address = address
    host = Endpoint(address)?.host ?? address
    since = now.monotonic
    acceptedAt = now.monotonic
    record.client = address
    record.beganAt = now.wall
  }

  /// The place of the connected backend.
  var place: Int? { if case .relaying(_, let place) = stage { place } else { nil } }

  // MARK: Events of the client

  mutating func receive(_ bytes: [UInt8], _ shared: inout MongoWorkerState) {
    record.receivedBytes += bytes.count
    if case .relaying(let backend, let place) = stage {
      return ask(bytes, backend, place, &shared)
    }
    held += bytes
    if case .greeting = stage, let greeting = Greeting.read(held) {
      self.greeting = greeting
      if shared.settings.hasAffinity, !greeting.isLoadBalanced {
        key = host
        if shared.settings.tellsApplicationsApart { key += " " + greeting.application }
      }
      begin(&shared)
    }
    pause(held.count > Self.heldBytesMax, &shared)
  }

  /// The client has ended its direction of the connection, and still gets its answers.
  mutating func finished(_ shared: inout MongoWorkerState) {
    isFinished = true
    switch stage {
    // No request was sent.
    case .greeting: end(&shared)
    case .waiting, .connecting: break
    case .relaying(let backend, _): shared.effects.links.append(.finish(backend))
    }
  }

  /// The client reads more slowly than the proxy sends, or has caught up.
  func congested(_ isCongested: Bool, _ shared: inout MongoWorkerState) {
    guard case .relaying(let backend, _) = stage else { return }
    shared.effects.links.append(isCongested ? .pause(backend) : .resume(backend))
  }

  private mutating func pause(_ pauses: Bool, _ shared: inout MongoWorkerState) {
    guard pauses != isPaused, !isOver else { return }
    isPaused = pauses
    shared.effects.links.append(pauses ? .pause(id) : .resume(id))
  }

  private mutating func ask(
    _ bytes: [UInt8], _ backend: ConnectionID, _ place: Int, _ shared: inout MongoWorkerState
  ) {
    shared.send(bytes, on: backend)
    shared.backends.count(place) { $0.sentBytes += UInt64(bytes.count) }
    // The response time counts from the beginning of the request.
    if isAnswered { since = shared.now.monotonic }
    isAnswered = false
  }

  // MARK: Choosing a backend

  /// The backend of the client's other connections, if this one can use it, too.
  private func wanted(_ shared: MongoWorkerState) -> BackendAddress? {
    let now = shared.now.monotonic
    guard !key.isEmpty, let (address, isConnected) = shared.affinity.backend(of: key, now: now),
      !tried.contains(address),
      shared.backends.isUsable(address, isConnected: isConnected, now: now)
    else { return nil }
    return address
  }

  private mutating func begin(_ shared: inout MongoWorkerState) {
    let place = shared.backends.choose(
      key: Array(key.utf8), preferring: wanted(shared), excluding: tried,
      now: shared.now.monotonic)
    guard let place else { return refuse("noBackend", &shared) }
    connect(place, &shared)
  }

  private mutating func connect(_ place: Int, _ shared: inout MongoWorkerState) {
    let backend = shared.backends.open(place, for: id)
    record.backend = shared.backends.address(place)
    record.attempts += 1
    shared.effects.links.append(.connect(backend, shared.backends.address(place).text))
    stage = .connecting(backend, place)
    since = shared.now.monotonic
  }

  private mutating func connected(_ shared: inout MongoWorkerState) {
    guard case .connecting(let backend, let place) = stage else { return }
    let address = shared.backends.address(place)
    if !key.isEmpty {
      if let wanted = wanted(shared), wanted != address {
        // Meanwhile another connection of the client had to use this backend.
        drop(.abandoned, &shared)
        return begin(&shared)
      }
      let news = shared.affinity.join(
        key, id, to: address, now: shared.now.monotonic, elsewhere: &shared.moved)
      if let news { shared.effects.orders.append(.joined(news)) }
    }
    if greeting.isLoadBalanced { answer = GreetingAnswer(from: address) }
    stage = .relaying(backend, place)
    if let version = shared.settings.proxyHeader {
      let portKind = Int(id.portKind.rawValue) - Int(PortKind.proxyClients.rawValue)
      let entrances = shared.settings.entrances
      let entrance = entrances.indices.contains(portKind) ? entrances[portKind] : BackendAddress("")
      shared.send(
        ProxyHeader.bytes(version, from: BackendAddress(ofClient: self.address), to: entrance),
        on: backend)
    }
    ask(held, backend, place, &shared)
    held = []
    pause(false, &shared)
    if isFinished { shared.effects.links.append(.finish(backend)) }
  }

  /// The backend did not accept the connection; nothing was sent yet.
  private mutating func failed(_ reason: FailureReason, _ shared: inout MongoWorkerState) {
    guard case .connecting(let backend, let place) = stage else { return }
    shared.backends.count(place) { $0.failures[reason, default: 0] += 1 }
    var next = budget.failed()
    // Another attempt at the same backend would take as long again.
    while reason == .timeout, next == .retry { next = budget.failed() }
    if next == .retry {
      shared.close(backend)
      shared.backends.forget(backend, of: place)
      stage = .waiting(place)
      since = shared.now.monotonic
    } else {
      drop(.failure, &shared)
      tried.append(shared.backends.address(place))
      guard next == .another else { return refuse("noBackend", &shared) }
      begin(&shared)
    }
    if !isOver { shared.backends.count(place) { $0.retries[reason, default: 0] += 1 } }
  }

  // MARK: Events of the backend

  mutating func handle(_ link: LinkInput, _ shared: inout MongoWorkerState) {
    switch link {
    case .connected: connected(&shared)
    case .received(_, let bytes): receiveAnswer(bytes, &shared)
    case .congested(_, let isCongested): pause(isCongested, &shared)
    // A backend that ends its direction does no more work for the client, which must find another.
    case .finished, .closed:
      if case .connecting = stage { return failed(.refused, &shared) }
      if let answer { shared.send(answer.bytes, on: id) }
      if !isAnswered, let place {
        shared.backends.count(place) { $0.failures[.closed, default: 0] += 1 }
        record.problem = "backendClosed"
        // Without any answer, whatever listens there is no working server. After an invalid
        // message, or if the client left first, this proves nothing.
        if greeting.isReadable, !isFinished, record.firstByteTook == 0 { drop(.failure, &shared) }
      }
      end(&shared)
    case .accepted, .name, .certified: break
    }
  }

  private mutating func receiveAnswer(_ bytes: [UInt8], _ shared: inout MongoWorkerState) {
    guard case .relaying(_, let place) = stage else { return }
    let now = shared.now.monotonic
    let took = isAnswered ? nil : now - min(now, since)
    shared.backends.count(place) { counts in
      counts.receivedBytes += UInt64(bytes.count)
      if let took { counts.firstByte.record(nanoseconds: took) }
    }
    if record.firstByteTook == 0 {
      record.firstByteTook = max(1, took ?? 0)
      shared.backends.answered(place)
    }
    isAnswered = true
    since = now
    guard answer != nil else { return reply(bytes, &shared) }
    if let whole = answer?.receive(bytes) {
      answer = nil
      reply(whole, &shared)
    }
  }

  private mutating func reply(_ bytes: [UInt8], _ shared: inout MongoWorkerState) {
    record.sentBytes += bytes.count
    shared.send(bytes, on: id)
  }

  // MARK: The end

  /// Closes the client's connection because no backend is available.
  mutating func refuse(_ problem: String, _ shared: inout MongoWorkerState) {
    shared.refusals += 1
    end(because: problem, &shared)
  }

  /// Closes both connections, after the waiting bytes are sent.
  /// - Parameter problem: the reason, if the proxy itself decided to close them.
  mutating func end(because problem: String? = nil, _ shared: inout MongoWorkerState) {
    if isOver { return }
    isOver = true
    drop(.success, &shared)
    shared.close(id)
    guard shared.settings.recordsConnections else { return }
    record.problem = problem ?? record.problem
    record.took = shared.now.monotonic - min(shared.now.monotonic, acceptedAt)
    shared.effects.records.append(record)
  }

  /// Leaves the client's backend, if there is one.
  /// - Parameter outcome: the result of the connection. If it was never opened, it says nothing
  ///   about the backend.
  private mutating func drop(_ outcome: Outcome, _ shared: inout MongoWorkerState) {
    let now = shared.now.monotonic
    var outcome = outcome
    let place: Int
    switch stage {
    case .greeting: return
    case .waiting(let there): (place, outcome) = (there, .abandoned)
    case .connecting(let backend, let there), .relaying(let backend, let there):
      place = there
      shared.close(backend)
      shared.backends.forget(backend, of: place)
      if case .connecting = stage, outcome == .success { outcome = .abandoned }
    }
    stage = .greeting
    let took = record.firstByteTook > 0 ? record.firstByteTook : nil
    if shared.backends.ended(place, outcome, now: now, took: took) {
      shared.effects.orders.append(.failed(shared.backends.address(place)))
    }
    let left = shared.affinity.leave(key, id, now: now, keeping: shared.settings.sessionTimeout)
    if let left { shared.effects.orders.append(.left(left)) }
  }

  // MARK: Time

  mutating func setTimer(_ shared: inout MongoWorkerState) {
    let deadline: UInt64
    switch stage {
    case .greeting:
      let time = shared.settings.greetingTimeout
      deadline = since.addingClamped(
        shared.isDraining ? min(time, Self.quietNanoseconds) : time)
    case .waiting: deadline = since.addingClamped(AttemptBudget.pause)
    case .connecting: deadline = since.addingClamped(shared.settings.connectTimeout)
    case .relaying:
      deadline =
        shared.isDraining && isAnswered ? since.addingClamped(Self.quietNanoseconds) : .max
    }
    shared.timers.set(&timer, of: id, at: deadline)
  }

  mutating func timedOut(_ shared: inout MongoWorkerState) {
    switch stage {
    case .greeting: end(because: "tooSlow", &shared)
    case .waiting(let place): connect(place, &shared)
    case .connecting: failed(.timeout, &shared)
    case .relaying: end(&shared)
    }
  }
}
