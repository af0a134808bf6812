/// The operations of all clients and their results, by key.
package struct History: Sendable {
  /// Why a history is not accepted.
  package struct Failure: Sendable, CustomStringConvertible {
    package var key: [UInt8]
    /// `nil`: the check of this key reached its limit, so the result is unknown.
    package var counterexample: Counterexample?
    package var description: String
  }

  private var operations: [[UInt8]: [RegisterOperation]] = [:]
  /// What the keys held before their first operation; keys that are not listed were absent.
  private var starts: [[UInt8]: RegisterValue] = [:]
  package private(set) var count = 0

  package init() {}

  /// All keys, sorted by their bytes.
  package var keys: [[UInt8]] {
    operations.keys.sorted { $0.lexicographicallyPrecedes($1) }
  }

  package subscript(key: [UInt8]) -> [RegisterOperation] { operations[key] ?? [] }

  package mutating func add(_ operation: RegisterOperation, key: [UInt8]) {
    operations[key, default: []].append(operation)
    count += 1
  }

  /// Sets what a key held before its first operation.
  package mutating func setStart(_ value: RegisterValue, key: [UInt8]) { starts[key] = value }

  /// What the key held before its first operation.
  package func start(key: [UInt8]) -> RegisterValue { starts[key] ?? .absent }

  /// Checks the history of each key for linearizability. Returns the failure, or `nil`. An
  /// undecided check counts as a failure.
  ///
  /// Keys that are hard to decide come last, because one clear violation is enough.
  package func check(_ checker: LinearizabilityChecker = LinearizabilityChecker()) -> Failure? {
    var left = keys
    var budget = LinearizabilityChecker(stepsMax: min(20_000, checker.stepsMax))
    while true {
      var undecided: [[UInt8]] = []
      for key in left {
        switch budget.check(self[key], start: start(key: key)) {
        case .linearizable: continue
        case .violation(let counterexample):
          let name = RegisterOperation.text(key)
          return Failure(
            key: key, counterexample: counterexample,
            description: "key \(name) is not linearizable: \(counterexample)")
        case .undecided: undecided.append(key)
        }
      }
      guard let first = undecided.first else { return nil }
      guard budget.stepsMax < checker.stepsMax else {
        let (name, count) = (RegisterOperation.text(first), self[first].count)
        return Failure(
          key: first, counterexample: nil,
          description: "key \(name): \(count) operations undecided after \(budget.stepsMax) steps"
            + (undecided.count > 1 ? ", and \(undecided.count - 1) more keys" : ""))
      }
      left = undecided
      budget.stepsMax = min(budget.stepsMax * 10, checker.stepsMax)
    }
  }
}
