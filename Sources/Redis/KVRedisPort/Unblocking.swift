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
extension RedisPort {
  /// Instead of the number of a pipeline, in requests to end a wait.
  static let unblockRequest = UInt64.max - 1

  mutating func begin(_ unblock: PendingUnblock, for client: RedisClient) {
    client.unblocks.append(unblock)
    guard client.unblocks.count == 1 else { return }
    client.awaitedConfirmations += 1
    let requester = Requester(.redis, client.connection, request: Self.unblockRequest)
    siblings.send(unblock.request, for: requester)
  }

  /// - Returns: the outcome; empty: no such client waits here.
  mutating func unblock(_ id: Int64, withError: Bool) -> [UInt8] {
    guard let found = clientIDs.connections[id], let client = clients.take(found) else { return [] }
    defer { clients.putBack(client) }
    guard client.isBlocked else { return [] }
    guard client.pipeline.phase != .underWay else { return UnblockOutcome.undecided.document }
    let error = RESPReply.error("UNBLOCKED client unblocked via CLIENT UNBLOCK")
    endWait(of: client, with: withError ? error : Pipeline.Wait.reply)
    return UnblockOutcome.ended.document
  }

  /// Takes the outcomes of the client's first request.
  /// - Returns: whether all its requests are decided.
  mutating func takeUnblockOutcomes(
    _ documents: [[UInt8]], of client: RedisClient, _ requester: Requester
  ) -> Bool {
    if !documents.contains(UnblockOutcome.undecided.document) {
      if let offset = client.unblocks.removeFirst().answerOffset,
        !documents.contains(UnblockOutcome.ended.document)
      {
        client.heldAnswer?[offset + 1] = UInt8(ascii: "0")
      }
    }
    guard let next = client.unblocks.first else { return true }
    siblings.sendSoon(next.request, for: requester, now: now.monotonic)
    return false
  }
}
