/// Decides whether the operations on one key can be put into an order that respects real time and
/// the rules of ``RegisterValue``. Intervals are closed: an operation that begins at the moment
/// when another one ends may come before it.
package struct LinearizabilityChecker: Sendable {
  package enum Verdict: Sendable {
    case linearizable
    case violation(Counterexample)
    /// The search was stopped after this number of steps. This counts as a failure.
    case undecided(steps: Int)
  }

  /// How many attempts to place an operation the search may make.
  package var stepsMax: Int

  package init(stepsMax: Int = 20_000_000) { self.stepsMax = stepsMax }

  /// Checks the operations on one key, which may be in any order. `start` is what the key held
  /// before them.
  package func check(
    _ history: [RegisterOperation], start: RegisterValue = .absent
  ) -> Verdict {
    let operations = history.filter { $0.output != nil || !$0.isRead }
      .map { DigestedOperation($0) }
    switch search(operations, start) {
    case .found: return .linearizable
    case .exhausted(let steps): return .undecided(steps: steps)
    case .none: return explain(operations, start)
    }
  }

  func search(
    _ operations: [DigestedOperation], _ start: RegisterValue
  ) -> LinearizationSearch.Outcome {
    var search = LinearizationSearch(
      SearchPlan(operations, start: start), stepsMax: stepsMax)
    return search.run()
  }

  /// Finds the shortest prefix without a valid order, and the operations of it that prove this.
  private func explain(_ operations: [DigestedOperation], _ start: RegisterValue) -> Verdict {
    guard let prefix = shortestPrefix(of: operations, start) else {
      return .undecided(steps: stepsMax)
    }
    var reduction = CounterexampleReduction(prefix, start: start, stepsMax: stepsMax)
    reduction.run()
    let needed = reduction.operations.sorted { $0.operation.call < $1.operation.call }
    guard case .none(let order) = search(needed, start) else {
      return .undecided(steps: stepsMax)
    }
    return .violation(
      Counterexample(
        operations: needed.map(\.operation), prefixCount: prefix.count, longestOrder: order,
        start: start))
  }

  /// Finds the shortest prefix of the history that has no valid order. A prefix of a history with a
  /// valid order has one, too, so a binary search finds it. `nil`: undecided.
  private func shortestPrefix(
    of operations: [DigestedOperation], _ start: RegisterValue
  ) -> [DigestedOperation]? {
    let returns = operations.filter { $0.operation.output != nil }.map(\.operation.return).sorted()
    var possible = 0
    var impossible = returns.count
    while impossible - possible > 1 {
      let middle = (possible + impossible) / 2
      switch search(Self.prefix(of: operations, through: returns[middle - 1]), start) {
      case .found: possible = middle
      case .none: impossible = middle
      case .exhausted: return nil
      }
    }
    guard impossible > 0 else { return operations }
    return Self.prefix(of: operations, through: returns[impossible - 1])
  }

  private static func prefix(
    of operations: [DigestedOperation], through end: UInt64
  ) -> [DigestedOperation] {
    operations.compactMap { digested in
      let operation = digested.operation
      guard operation.call <= end else { return nil }
      guard operation.return > end else { return digested }
      return operation.isRead ? nil : digested.withUnknownOutcome
    }
  }
}
