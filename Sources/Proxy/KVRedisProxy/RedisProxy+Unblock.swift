import KVBasics
import KVProxy
import KVRESP
import KVRedisCommands
import KVRedisSessions

/// A CLIENT UNBLOCK that waits for the worker which has the other client.
struct Unblocking: Sendable {
  let requester: CallOrigin
  /// Whether the other client gets an error, instead of the answer after a timeout.
  let isError: Bool
  /// When the proxy gives up, in monotonic nanoseconds.
  let endsAt: UInt64
}

/// CLIENT UNBLOCK. The node on which the other client is blocked carries it out, because only the
/// node knows whether an element arrived for the client at the last moment.
extension RedisProxy {
  mutating func unblock(_ request: RESPRequest, _ client: ProxyClient) {
    guard request.count <= 4 else { return refuse(.syntax, client) }
    let isError = request.isWord("ERROR", at: 3)
    guard request.count < 4 || isError || request.isWord("TIMEOUT", at: 3) else {
      return refuse(CommandError("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR"), client)
    }
    guard let id = strictInteger(request.bytes, in: request.range(2)) else {
      return refuse(CommandError("ERR value is not an integer or out of range"), client)
    }
    let unblocking = Unblocking(
      requester: client.requester(open(client)), isError: isError,
      endsAt: now.monotonic.addingClamped(settings.timeouts.question))
    if id <= 0 || isOfThisWorker(id) { return finish(unblocking, places(whereWaits: id)) }
    // Unique: each request of a worker asks only once, and each worker has its own number.
    let question = UInt64(worker.number) << 48 | counters.requests
    unblockings[question] = unblocking
    effects.orders.append(.blocked(BlockedClient(id: id, question: question)))
    checkAt = min(checkAt, now.monotonic + Self.checkInterval)
  }

  /// Whether this worker gave a client this number.
  private func isOfThisWorker(_ id: Int64) -> Bool {
    (id - 1) % Int64(worker.count) == Int64(worker.number)
  }

  /// Another worker asks where a client is blocked, or answers that question.
  mutating func take(_ news: BlockedClient) {
    if let places = news.places {
      guard let unblocking = unblockings.removeValue(forKey: news.question) else { return }
      finish(unblocking, places)
    } else if isOfThisWorker(news.id) {
      var answer = news
      answer.places = places(whereWaits: news.id)
      effects.orders.append(.blocked(answer))
    }
  }

  private func places(whereWaits id: Int64) -> [BlockedClient.Place] {
    guard
      let client = clients.clients.lazy.compactMap(\.self).first(where: { $0.session.id == id }),
      client.isBlocked
    else { return [] }
    return client.own.compactMap { upstream in
      guard let number = upstream.number,
        (0..<upstream.calls.count).contains(where: {
          upstream.calls[$0].flags.contains(.isPatient)
        })
      else { return nil }
      return BlockedClient.Place(node: upstream.address, connection: number)
    }
  }

  private mutating func finish(_ unblocking: Unblocking, _ places: [BlockedClient.Place]) {
    guard let client = clients[unblocking.requester] else { return }
    let number = unblocking.requester.request
    guard !places.isEmpty else {
      let call = Call(requester: unblocking.requester, slot: 0, flags: [], since: now.monotonic)
      return answer(call, Self.nobodyWaits, Self.nobodyWaits.indices)
    }
    join(.maximum, parts: places.count, number, client)
    for (part, place) in places.enumerated() {
      let words = [
        "CLIENT", "UNBLOCK", "\(place.connection)", unblocking.isError ? "ERROR" : "TIMEOUT",
      ]
      let bytes = RESPRequest(words.map { Array($0.utf8) }).bytes
      let node = UInt16(truncatingIfNeeded: cluster.place(of: place.node))
      let call = client.call(number, part: part, slot: node, .isForNode, at: now)
      send(call, bytes, bytes.indices, client)
    }
  }

  private static let nobodyWaits = Array(":0\r\n".utf8)

  /// Gives up questions without an answer: the worker that should know may have ended.
  mutating func expireUnblockings() {
    for (question, unblocking) in unblockings where unblocking.endsAt <= now.monotonic {
      unblockings[question] = nil
      finish(unblocking, [])
    }
  }

  /// Asks a node for the number of a connection.
  mutating func askNumber(of upstream: Upstream) {
    let call = Call(requester: .nobody, slot: 0, flags: .asksNumber, since: now.monotonic)
    send(call, Self.clientID, Self.clientID.indices, on: upstream)
  }

  private static let clientID = RESPRequest(["CLIENT", "ID"].map { Array($0.utf8) }).bytes
}
