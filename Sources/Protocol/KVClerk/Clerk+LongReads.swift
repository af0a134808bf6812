/// Reads that may keep a node busy for long: see ``ClerkSettings/awaitsLongReads``.
extension Clerk {
  private func isLongRead(_ id: OperationID) -> Bool {
    guard settings.awaitsLongReads, case .user(.redis(_, _, isWrite: false))? = operations[id]?.work
    else { return false }
    return true
  }

  /// Whether such a read is open on the endpoint's connection, late or not.
  func hasLongRead(_ index: Int) -> Bool {
    settings.awaitsLongReads
      && !attempts.keys { $0.connection == endpoints[index].connection && isLongRead($0.operation) }
        .isEmpty
  }

  /// Whether the operation is such a read, and the endpoint still owes the answer to it.
  func awaitsAnswer(to id: OperationID, on index: Int) -> Bool {
    guard isLongRead(id), let late = operations[id]?.late else { return false }
    return late.contains {
      attempts[$0].map { $0.connection == endpoints[index].connection } ?? false
    }
  }
}
