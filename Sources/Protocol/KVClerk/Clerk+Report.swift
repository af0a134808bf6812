import KVShardMap

extension Clerk {
  /// One line per open operation, for debugging.
  package var report: [String] {
    operations.keys { _ in true }.compactMap { key in
      guard let pending = operations[OperationID(rawValue: key)] else { return nil }
      let work = "\(pending.work)".prefix(100)
      return "\(work) is \(pending.state) after \(pending.attempts) attempts, last at "
        + "\(pending.lastEndpoint ?? "nobody"): \(pending.lastProblem)"
    }
  }
}
