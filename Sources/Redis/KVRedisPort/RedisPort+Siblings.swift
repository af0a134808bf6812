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
  mutating func nextForSiblings() -> PortAction? {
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

  /// Answers the clients whose CLIENT PAUSE has waited for earlier writes.
  /// - Returns: whether these writes have ended.
  mutating func answerPausers() -> Bool {
    let pausers = pause.takeDrained(clients)
    for pauser in pausers {
      siblingsAnswered(Requester(.redis, pauser, request: Siblings.changeRequest), [])
    }
    return !pausers.isEmpty
  }

  mutating func siblingsAnswered(_ requester: Requester, _ documents: [[UInt8]]) {
    if requester.connection != Siblings.pauseRequester.connection {
      SiblingExchange.take(documents, for: requester, &tracking, &clients)
    } else if SiblingExchange.adoptPauses(documents, &pause, &clients) {
      retryNow()
    }
  }

  /// Carries out the request of a sibling, or this port's own part of it.
  /// - Returns: the answer.
  @discardableResult
  mutating func execute(_ request: SiblingRequest) -> [UInt8] {
    guard case .close(let ids) = request else {
      return SiblingExchange.answer(request, &blocking, &pause, &clients)
    }
    for connection in ids.compactMap({ clients.ids.connections[$0] }) {
      if let other = clients.take(connection) { close(other, "CLIENT KILL") }
    }
    return []
  }
}
