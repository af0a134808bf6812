import KVACL
import KVBasics
import KVPorts
import KVRedisCommands
import KVStoreRequests

/// Both sides of the requests between the replicas of a machine: what a port answers, and what the
/// answers mean for the client that waits for them. ``Siblings`` has the requests under way.
enum SiblingExchange {
  /// The answer to a pause while earlier writes are under way.
  private static let stillWriting: [UInt8] = [1]

  static func answer(
    _ request: SiblingRequest, _ blocking: inout BlockingCommands, _ pause: inout Pausing,
    _ clients: inout RedisConnections
  ) -> [UInt8] {
    let now = clients.now.monotonic
    switch request {
    case .clients(let ids):
      var writer = ByteWriter()
      clients.slowLog.write(to: &writer)
      clients.denials.log.write(to: &writer)
      for client in clients.descriptions(of: ids) { client.write(to: &writer) }
      return writer.bytes
    case .unblock(let id, let withError):
      return ClientUnblock.execute(id, withError: withError, &blocking, &clients)
    case .pause(let milliseconds, let writesOnly):
      let isDraining = pause.begin(milliseconds: milliseconds, writesOnly: writesOnly, clients)
      return isDraining ? stillWriting : []
    case .unpause: (pause.current, clients.siblings.awaitsPause) = (nil, false)
    case .remainingPause: return pause.remainder(now: now)
    case .resetStatistics: clients.counters = RedisCounters()
    case .forgetSlowRequests: clients.slowLog.removeAll()
    case .forgetDenials: clients.denials.log.removeAll()
    case .monitor: clients.siblings.noteMonitor(now: now)
    case .monitored(let lines, let time):
      clients.siblings.hold(.init(bytes: lines, time: time), now: now)
    case .invalidate(let id, let lists):
      return ClientTracking.tell(lists, toClientWithID: id, &clients) ? [1] : []
    // The port closes its clients, and the node answers the others.
    case .close, .counters, .metrics, .readiness: break
    }
    return []
  }

  /// Takes the answers for a client, as far as there are any.
  static func take(
    _ documents: [[UInt8]], for requester: Requester, _ tracking: inout ClientTracking,
    _ clients: inout RedisConnections
  ) {
    guard let client = clients.take(requester.connection) else { return }
    defer { clients.putBack(client) }
    let now = clients.now.monotonic
    switch requester.request {
    case Siblings.invalidationRequest:
      return ClientTracking.takeReceipts(documents, for: client, &clients)
    case Siblings.changeRequest where documents.contains(stillWriting):
      // A pause of no length leaves the present one as it is.
      let question = SiblingRequest.pause(milliseconds: 0, writesOnly: true)
      return clients.siblings.sendSoon(question, for: requester, now: now)
    case Siblings.unblockRequest:
      guard ClientUnblock.take(documents, for: client, &clients.siblings, now: now) else { return }
      fallthrough
    case Siblings.changeRequest:
      client.awaitedConfirmations -= 1
      guard client.awaitedConfirmations == 0 else { return }
      if let answer = client.heldAnswer.take() { clients.finishTail(answer, of: client) }
      clients.writeAnswers(of: client)
      tracking.sendInvalidations(to: client, &clients)
    case client.pipeline.number where client.siblingDetails?.question != nil:
      client.siblingDetails?.take(documents)
      client.pipeline.phase = .new
    default: return
    }
    clients.enqueue(client)
  }

  /// Takes the pauses that are older than this process.
  /// - Returns: whether clients have waited for them.
  static func adoptPauses(
    _ documents: [[UInt8]], _ pause: inout Pausing, _ clients: inout RedisConnections
  ) -> Bool {
    // CLIENT UNPAUSE may have overtaken the answers.
    guard clients.siblings.awaitsPause else { return false }
    clients.siblings.awaitsPause = false
    for document in documents { pause.adopt(document, clients) }
    return true
  }
}
