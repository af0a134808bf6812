/// Removes operations from a history without a valid order, while the remaining ones still have
/// none.
///
/// Only operations that every order can do without are removed, so that the remaining ones are a
/// proof and not a result of the removal: reads and refusals, and writes whose effect no remaining
/// operation can notice. The write of a value that is still read stays.
struct CounterexampleReduction {
  private(set) var operations: [DigestedOperation]
  private let start: RegisterValue
  private let checker: LinearizabilityChecker
  /// How many operations all attempts together may still examine.
  private var budget = 3_000_000

  init(_ operations: [DigestedOperation], start: RegisterValue, stepsMax: Int) {
    self.operations = operations
    self.start = start
    checker = LinearizabilityChecker(stepsMax: min(stepsMax, 100_000))
  }

  mutating func run() {
    if operations.contains(where: { $0.operation.version != nil }) {
      let plain = operations.map(\.withoutVersion)
      if stillHasNoOrder(plain) { operations = plain }
    }
    // Large pieces are tried first, because an attempt costs as much as operations are left.
    var size = operations.count
    while size > 1 {
      size /= 2
      takeOutAll(inPiecesOf: size)
    }
    var count = Int.max
    while operations.count < count, budget > 0 {
      count = operations.count
      takeOutAll(inPiecesOf: 1)
    }
  }

  private mutating func takeOutAll(inPiecesOf size: Int) {
    takeOut(
      operations.indices.filter { !Self.writes(operations[$0].operation) }, inPiecesOf: size)
    takeOut(dispensableWrites(), inPiecesOf: size)
  }

  private static func writes(_ operation: RegisterOperation) -> Bool {
    switch operation.output {
    case .missing, .compareFailed: false
    default: !operation.isRead
    }
  }

  private mutating func stillHasNoOrder(_ rest: [DigestedOperation]) -> Bool {
    budget -= rest.count + 1
    if case .none = checker.search(rest, start) { return true }
    return false
  }

  /// Tries to remove each piece of `positions`.
  private mutating func takeOut(_ positions: [Int], inPiecesOf size: Int) {
    var isThere = [Bool](repeating: true, count: operations.count)
    for first in stride(from: 0, to: positions.count, by: size) where budget > 0 {
      let piece = positions[first..<min(first + size, positions.count)]
      for position in piece { isThere[position] = false }
      if !stillHasNoOrder(operations.indices.filter { isThere[$0] }.map { operations[$0] }) {
        for position in piece { isThere[position] = true }
      }
    }
    operations = operations.indices.filter { isThere[$0] }.map { operations[$0] }
  }

  /// The writes that can be removed from every valid order: nothing reads their value before the
  /// next put, and no remaining operation sees a version or depends on the key's existence.
  private func dispensableWrites() -> [Int] {
    let classes = ValueClasses(operations, start: start.value)
    var seesAbsence = classes.growsFromAbsent
    var seesPresence = false
    for digested in operations {
      let operation = digested.operation
      if operation.version != nil || operation.output == .compareFailed { return [] }
      switch (operation.input, operation.output) {
      case (.get, .value(nil, _)), (.delete, .missing), (.compareAndSet(nil, _), _):
        seesAbsence = true
      case (.delete, .written): seesPresence = true
      default: continue
      }
    }
    return operations.indices.filter { position in
      let digested = operations[position]
      guard Self.writes(digested.operation) else { return false }
      guard let written = digested.written else { return !seesAbsence }
      if seesPresence { return false }
      return if case .append = digested.operation.input {
        !classes.isSeen(piece: written)
      } else {
        classes.written(written) == ValueClasses.other
      }
    }
  }
}
