import KVWire

/// Reads that a node's clerk need not send to a leader, because the node can answer them itself.
extension Clerk {
  /// Holds back a read that was just submitted, if the node ``takesOwnReads``. The node gets it
  /// from ``takeOwnRead()``, and calls ``resolve(_:with:)``.
  package mutating func offerToNode(_ id: OperationID) {
    guard takesOwnReads, operations[id] != nil else { return }
    ownReads.append(enter(.waiting, id))
  }

  /// The next read that is held back.
  package mutating func takeOwnRead() -> (id: OperationID, operation: ClerkOperation)? {
    while let ticket = ownReads.popFirst() {
      guard isCurrent(ticket), case .user(let operation)? = operations[ticket.operation]?.work
      else { continue }
      return (ticket.operation, operation)
    }
    return nil
  }

  /// Ends such a read with the node's answer in the next turn. Without one, the leader is asked.
  package mutating func resolve(_ id: OperationID, with answer: Reply.Body?) {
    guard case .waiting? = operations[id]?.state else { return }
    nextDeadline = now.monotonic
    if let answer { finish(id, .reply(answer)) } else { enter(.ready, id) }
  }
}
