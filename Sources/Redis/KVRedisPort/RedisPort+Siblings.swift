import KVACL
import KVBasics
import KVLinks
import KVPorts
import KVRESP
import KVRedisCommands
import KVRedisSessions
import KVStoreRequests

/// What the other replicas of the machine have answered for a request that needs details.
struct SiblingDetails: Sendable {
  /// The first one is being asked.
  fileprivate var questions: [SiblingRequest]
  fileprivate var counters: [[UInt8]] = []
  fileprivate var clients: [[UInt8]] = []

  /// An answer that cannot be read counts as missing.
  func add(to details: inout ServerDetails, _ slowLog: inout SlowLog) {
    for bytes in counters { try? details.information.add(counters: bytes) }
    for bytes in clients {
      var reader = ByteReader(bytes)
      guard let log = try? SlowLog(from: &reader), let denials = try? DenialLog(from: &reader)
      else { continue }
      details.denials.add(denials)
      slowLog.add(log)
      while let client = try? ClientDescription(from: &reader) {
        details.otherClients.append(client)
      }
    }
  }
}

/// Commands that concern other clients cover all replicas of a machine, because a client cannot
/// choose which of them its next connection reaches.
extension RedisPort {
  /// Instead of the number of a pipeline, in requests that none waits for.
  static let (changeRequest, invalidationRequest): (UInt64, UInt64) = (0, .max)
  /// The answer to a pause while earlier writes are under way.
  private static let stillWriting: [UInt8] = [1]

  /// The addresses of the machine's other data replicas. Clients with routing `redirect` choose
  /// their node, so there each one stands for itself.
  package var siblingAddresses: [String] {
    get { siblings.addresses }
    set {
      siblings.addresses = settings.routing == .proxy ? newValue : []
      // INFO shows the clients of all, so it must show the limit of all.
      server.settings.clientsMax = settings.clients.clientsMax * (1 + siblings.addresses.count)
    }
  }

  /// What CLIENT LIST shows as `laddr`.
  var addressForClients: String {
    guard let port = settings.machinePort, let colon = address.lastIndex(of: ":") else {
      return address
    }
    return "\(address[...colon])\(port)"
  }

  @inline(never)
  mutating func nextForSiblings() -> Action? {
    for lines in siblings.takeDueLines(now: now.monotonic) {
      tellMonitors(lines.bytes, besides: lines.sender)
    }
    for connection in siblings.takeRetries(now: now.monotonic) {
      guard let client = clients.take(connection) else { continue }
      client.forgetsAll = client.session.isTracking
      sendInvalidations(to: client)
      clients.putBack(client)
    }
    while let (requester, request) = siblings.next(
      hasMonitor: !monitors.isEmpty, now: now.monotonic)
    {
      guard case .unblock(let id, _) = request, let requester,
        siblings.addresses.isEmpty || clientIDs.connections[id] != nil
      else { return .tellNodes(requester, .sibling(request), .documents([])) }
      siblingsAnswered(requester, [execute(request)])
    }
    return nil
  }

  /// What to ask before the details for a client are complete; `nil`: nothing more.
  func questionForSiblings(of client: RedisClient) -> SiblingRequest? {
    guard !siblings.addresses.isEmpty, case .describe(let undescribed)? = client.pipeline.tail
    else { return nil }
    if client.siblingDetails == nil {
      let ids = client.describedIDs
      client.siblingDetails = SiblingDetails(questions: Self.questions(for: undescribed, ids))
    }
    return client.siblingDetails?.questions.first
  }

  private static func questions(for undescribed: Pipeline.Undescribed, _ ids: [Int64]?)
    -> [SiblingRequest]
  {
    guard case .request(let request) = undescribed, !request.isWord("EXEC", at: 0) else {
      return [.counters, .clients(ids)]
    }
    if request.isWord("INFO", at: 0) { return [.counters] }
    let concernsOthers =
      request.isWord("CLIENT", at: 0)
      ? !request.isWord("INFO", at: 1)
      : request.isWord("SLOWLOG", at: 0) || request.isWord("ACL", at: 0)
    return concernsOthers ? [.clients(ids)] : []
  }

  /// Repeats a change at the siblings. The client's answer waits for them.
  mutating func repeatAtSiblings(_ request: SiblingRequest, for client: RedisClient) {
    guard !siblings.addresses.isEmpty else { return }
    client.awaitedConfirmations += 1
    siblings.send(request, for: Requester(.redis, client.connection, request: Self.changeRequest))
  }

  /// Sends invalidations to the sibling that has the client with this ID.
  mutating func redirect(_ lists: [[[UInt8]]?], of client: RedisClient, to target: Int64) {
    let requester = Requester(.redis, client.connection, request: Self.invalidationRequest)
    siblings.send(.invalidate(target, lists), for: requester)
  }

  /// Takes the answers of the siblings, as far as there are any.
  mutating func siblingsAnswered(_ requester: Requester, _ documents: [[UInt8]]) {
    if requester.connection == Siblings.pauseRequester.connection { return adoptPauses(documents) }
    guard let client = clients.take(requester.connection) else { return }
    defer { clients.putBack(client) }
    switch requester.request {
    case Self.invalidationRequest:
      guard documents.allSatisfy(\.isEmpty) else { return }
      guard documents.count < siblings.addresses.count else {
        return tellRedirectionIsBroken(client)
      }
      return siblings.retryInvalidations(of: client.connection, now: now.monotonic)
    case Self.changeRequest where documents.contains(Self.stillWriting):
      // A pause of no length leaves the present one as it is.
      let question = SiblingRequest.pause(milliseconds: 0, writesOnly: true)
      return siblings.sendSoon(question, for: requester, now: now.monotonic)
    case Self.unblockRequest:
      guard takeUnblockOutcomes(documents, of: client, requester) else { return }
      fallthrough
    case Self.changeRequest:
      client.awaitedConfirmations -= 1
      guard client.awaitedConfirmations == 0 else { return }
      if let answer = client.heldAnswer.take() { finishTail(answer, of: client) }
      writeAnswers(of: client)
      sendInvalidations(to: client)
    case client.pipeline.number where client.siblingDetails?.questions.isEmpty == false:
      if client.siblingDetails?.questions.removeFirst() == .counters {
        client.siblingDetails?.counters = documents
      } else {
        client.siblingDetails?.clients = documents
      }
      client.pipeline.phase = .new
    default: return
    }
    clients.enqueue(client)
  }

  private mutating func adoptPauses(_ documents: [[UInt8]]) {
    // CLIENT UNPAUSE may have overtaken the answers.
    guard siblings.awaitsPause else { return }
    siblings.awaitsPause = false
    retryNow()
    for document in documents {
      var reader = ByteReader(document)
      guard let time = try? reader.u64("milliseconds"), let kind = try? reader.u8("kind") else {
        continue
      }
      execute(.pause(milliseconds: Int64(clamping: time), writesOnly: kind == 1))
    }
  }

  private var remainingPause: [UInt8] {
    guard let pause, pause.until > now.monotonic else { return [] }
    var writer = ByteWriter()
    writer.u64((pause.until - now.monotonic) / nanosecondsPerMillisecond + 1)
    writer.u8(pause.writesOnly ? 1 : 0)
    return writer.bytes
  }

  /// Carries out the request of a sibling, or this port's own part of it.
  /// - Returns: the answer.
  @discardableResult
  mutating func execute(_ request: SiblingRequest) -> [UInt8] {
    switch request {
    case .clients(let ids):
      var writer = ByteWriter()
      server.slowLog.write(to: &writer)
      denials.write(to: &writer)
      for client in descriptions(of: ids) { client.write(to: &writer) }
      return writer.bytes
    case .close(let ids): closeClients(ids)
    case .unblock(let id, let withError): return unblock(id, withError: withError)
    case .pause(let milliseconds, let writesOnly):
      let span = UInt64(max(0, milliseconds)).multipliedClamped(by: nanosecondsPerMillisecond)
      pause = ClientPause(
        until: max(pause?.until ?? 0, now.monotonic.addingClamped(span)),
        writesOnly: writesOnly && pause?.writesOnly ?? true)
      return findWritesBeforePause() ? Self.stillWriting : []
    case .unpause: (pause, siblings.awaitsPause) = (nil, false)
    case .remainingPause: return remainingPause
    case .resetStatistics: counters = RedisCounters()
    case .forgetSlowRequests: server.slowLog.removeAll()
    case .forgetDenials: denials.removeAll()
    case .monitor: siblings.noteMonitor(now: now.monotonic)
    case .monitored(let lines, let time):
      siblings.hold(.init(bytes: lines, time: time), now: now.monotonic)
    case .invalidate(let id, let lists): return tellOther(id, lists) ? [1] : []
    // The node answers these.
    case .counters, .metrics, .readiness: break
    }
    return []
  }

  private mutating func closeClients(_ ids: [Int64]) {
    for connection in ids.compactMap({ clientIDs.connections[$0] }) {
      if let other = clients.take(connection) { close(other, "CLIENT KILL") }
    }
  }
}
