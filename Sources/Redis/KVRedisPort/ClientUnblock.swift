import KVBasics
import KVPorts
import KVRESP
import KVStoreRequests

/// A CLIENT UNBLOCK whose outcome is not known yet.
struct PendingUnblock: Sendable {
  let request: SiblingRequest
  /// Where its `:1` is in the client's held answer; `nil`: replies are switched off.
  let answerOffset: Int?
}

/// What CLIENT UNBLOCK has found at the replica that has the other client.
private enum UnblockOutcome: UInt8 {
  case ended
  /// An attempt is under way. What it takes must not be lost, so only its end shows whether there
  /// is still a wait to end.
  case undecided

  var document: [UInt8] { [rawValue] }
}

/// CLIENT UNBLOCK. Its answer is held until the wait has ended, and becomes 0 if the other client
/// has got an element first.
enum ClientUnblock {
  static func begin(
    _ unblock: PendingUnblock, for client: RedisClient, _ siblings: inout Siblings
  ) {
    client.unblocks.append(unblock)
    guard client.unblocks.count == 1 else { return }
    client.awaitedConfirmations += 1
    siblings.send(unblock.request, for: client.requester(Siblings.unblockRequest))
  }

  /// Ends the wait of the client with this ID.
  /// - Returns: the outcome; empty: no such client waits here.
  static func execute(
    _ id: Int64, withError: Bool, _ blocking: inout BlockingCommands,
    _ clients: inout RedisConnections
  ) -> [UInt8] {
    guard let found = clients.ids.connections[id], let client = clients.take(found) else {
      return []
    }
    defer { clients.putBack(client) }
    guard client.isBlocked else { return [] }
    guard client.pipeline.phase != .underWay else { return UnblockOutcome.undecided.document }
    let error = RESPReply.error("UNBLOCKED client unblocked via CLIENT UNBLOCK")
    blocking.endWait(of: client, with: withError ? error : Pipeline.Wait.reply, &clients)
    return UnblockOutcome.ended.document
  }

  /// Takes the outcomes of the client's first request.
  /// - Returns: whether all its requests are decided.
  static func take(
    _ documents: [[UInt8]], for client: RedisClient, _ siblings: inout Siblings, now: UInt64
  ) -> Bool {
    if !documents.contains(UnblockOutcome.undecided.document) {
      if let offset = client.unblocks.removeFirst().answerOffset,
        !documents.contains(UnblockOutcome.ended.document)
      {
        client.heldAnswer?[offset + 1] = UInt8(ascii: "0")
      }
    }
    guard let next = client.unblocks.first else { return true }
    siblings.sendSoon(next.request, for: client.requester(Siblings.unblockRequest), now: now)
    return false
  }
}
