import KVBasics
import KVLinks
import KVPorts
import KVRedisCommands

/// A node that stops, or was removed from its group. With routing `proxy` one that stops could
/// forward requests until it ends, and the answers to the last ones would be lost, with the
/// elements that they have popped. So it finishes the requests that it has received, and ignores
/// later ones.
extension RedisPort {
  /// Closes the clients whose commands could otherwise be under way when the node ends.
  @inline(never)
  mutating func continueStop() {
    guard settings.routing == .proxy else { return }
    let deadline =
      stopDeadline ?? now.monotonic + settings.stopMilliseconds * nanosecondsPerMillisecond
    stopDeadline = deadline
    for connection in blocking.waiting.connections {
      if let client = clients.take(connection) { close(client, nil) }
    }
    guard now.monotonic >= deadline else { return }
    departures.withdrawLastWrites(since: deadline, &clients)
    while let client = clients.table.nextReady() {
      if case .underWay = client.pipeline.phase {
        clients.putBack(client)
      } else {
        // With the order `key`, the replies to later commands may wait behind these.
        if client.pipeline.refuse(with: PortError.stops, where: { _ in true }) {
          clients.writeAnswers(of: client)
        }
        close(client, nil)
      }
    }
  }

  /// A replica that was removed from its group sees no more changes, so it could neither wake
  /// blocked clients nor invalidate caches. Each client is closed once it has its answers.
  @inline(never)
  mutating func sendClientsAway() {
    var remaining: [ConnectionID] = []
    clients.table.forEach {
      if !$0.state.isClosing || $0.isBlocked { remaining.append($0.connection) }
    }
    for connection in remaining {
      guard let client = clients.take(connection) else { continue }
      client.state.isClosing = true
      if case .blocked = client.pipeline.phase { close(client, nil) } else { settle(client) }
    }
  }

  static let removed = Array(
    "-ERR this replica was removed from its group; connect to another node\r\n".utf8)

  /// Whether the node is stopping, and a client's write has been submitted but not answered.
  package var hasLastWrites: Bool {
    guard server.replica.isDraining else { return false }
    var isFound = false
    clients.table.forEach { client in
      if case .underWay = client.pipeline.phase, client.pipeline.isWrite { isFound = true }
    }
    return isFound
  }
}
