import KVACL
import KVBasics
import KVLinks
import KVPorts
import KVRESP
import KVRedisCommands
import KVRedisSessions
import KVStoreRequests

/// Commands that concern other clients cover all replicas of a machine, because a client cannot
/// choose which of them its next connection reaches.
extension RedisPort {
  /// The answer to a pause while earlier writes are under way.
  private static let stillWriting: [UInt8] = [1]

  /// The addresses of the machine's other data replicas. Clients with routing `redirect` choose
  /// their node, so there each one stands for itself.
  package var siblingAddresses: [String] {
    get { clients.siblings.addresses }
    set {
      clients.siblings.addresses = settings.routing == .proxy ? newValue : []
      // INFO shows the clients of all, so it must show the limit of all.
      server.settings.clientsMax =
        settings.clients.clientsMax * (1 + clients.siblings.addresses.count)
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
    for lines in clients.siblings.takeDueLines(now: now.monotonic) {
      monitors.tell(lines.bytes, besides: lines.sender, &clients)
    }
    tracking.retryRedirections(&clients)
    while let (requester, request) = clients.siblings.next(
      hasMonitor: !monitors.isEmpty, now: now.monotonic)
    {
      guard case .unblock(let id, _) = request, let requester,
        clients.siblings.addresses.isEmpty || clients.ids.connections[id] != nil
      else { return .tellNodes(requester, .sibling(request), .documents([])) }
      siblingsAnswered(requester, [execute(request)])
    }
    return nil
  }

  /// Takes the answers of the siblings, as far as there are any.
  mutating func siblingsAnswered(_ requester: Requester, _ documents: [[UInt8]]) {
    if requester.connection == Siblings.pauseRequester.connection { return adoptPauses(documents) }
    guard let client = clients.take(requester.connection) else { return }
    defer { clients.putBack(client) }
    switch requester.request {
    case Siblings.invalidationRequest:
      return ClientTracking.takeReceipts(documents, for: client, &clients)
    case Siblings.changeRequest where documents.contains(Self.stillWriting):
      // A pause of no length leaves the present one as it is.
      let question = SiblingRequest.pause(milliseconds: 0, writesOnly: true)
      return clients.siblings.sendSoon(question, for: requester, now: now.monotonic)
    case Siblings.unblockRequest:
      guard ClientUnblock.take(documents, for: client, &clients.siblings, now: now.monotonic) else {
        return
      }
      fallthrough
    case Siblings.changeRequest:
      client.awaitedConfirmations -= 1
      guard client.awaitedConfirmations == 0 else { return }
      if let answer = client.heldAnswer.take() { finishTail(answer, of: client) }
      writeAnswers(of: client)
      tracking.sendInvalidations(to: client, &clients)
    case client.pipeline.number where client.siblingDetails?.question != nil:
      client.siblingDetails?.take(documents)
      client.pipeline.phase = .new
    default: return
    }
    clients.enqueue(client)
  }

  /// Answers the clients whose CLIENT PAUSE has waited for earlier writes.
  /// - Returns: whether these writes have ended.
  mutating func answerPausers() -> Bool {
    let pausers = pause.takeDrained(clients)
    for pauser in pausers {
      siblingsAnswered(Requester(.redis, pauser, request: Siblings.changeRequest), [])
    }
    return !pausers.isEmpty
  }

  private mutating func adoptPauses(_ documents: [[UInt8]]) {
    // CLIENT UNPAUSE may have overtaken the answers.
    guard clients.siblings.awaitsPause else { return }
    clients.siblings.awaitsPause = false
    retryNow()
    for document in documents { pause.adopt(document, clients) }
  }

  /// Carries out the request of a sibling, or this port's own part of it.
  /// - Returns: the answer.
  @discardableResult
  mutating func execute(_ request: SiblingRequest) -> [UInt8] {
    switch request {
    case .clients(let ids):
      var writer = ByteWriter()
      server.slowLog.write(to: &writer)
      clients.denials.log.write(to: &writer)
      for client in clients.descriptions(of: ids) { client.write(to: &writer) }
      return writer.bytes
    case .close(let ids): closeClients(ids)
    case .unblock(let id, let withError):
      return ClientUnblock.execute(id, withError: withError, &blocking, &clients)
    case .pause(let milliseconds, let writesOnly):
      let isDraining = pause.begin(milliseconds: milliseconds, writesOnly: writesOnly, clients)
      return isDraining ? Self.stillWriting : []
    case .unpause: (pause.current, clients.siblings.awaitsPause) = (nil, false)
    case .remainingPause: return pause.remainder(now: now.monotonic)
    case .resetStatistics: clients.counters = RedisCounters()
    case .forgetSlowRequests: server.slowLog.removeAll()
    case .forgetDenials: clients.denials.log.removeAll()
    case .monitor: clients.siblings.noteMonitor(now: now.monotonic)
    case .monitored(let lines, let time):
      clients.siblings.hold(.init(bytes: lines, time: time), now: now.monotonic)
    case .invalidate(let id, let lists):
      return ClientTracking.tell(lists, toClientWithID: id, &clients) ? [1] : []
    // The node answers these.
    case .counters, .metrics, .readiness: break
    }
    return []
  }

  private mutating func closeClients(_ ids: [Int64]) {
    for connection in ids.compactMap({ clients.ids.connections[$0] }) {
      if let other = clients.take(connection) { close(other, "CLIENT KILL") }
    }
  }
}
