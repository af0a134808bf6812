/// What each target may import. The manifest names its dependencies, and the table in
/// docs/internals/architecture.md says whether it is pure, and in which layer.
struct Walls: Sendable {
  /// Values that turn inputs into effects: no clock, thread, file, socket or global randomness.
  private(set) var pure: [String: Set<String>] = [:]
  /// Loops and programs that turn effects into system calls.
  private(set) var acting: [String: Set<String>] = [:]
  /// The layer of each target. It imports nothing from higher ones.
  private(set) var layers: [String: Int] = [:]

  /// What only acting targets may import besides.
  static let system: Set<String> = ["Glibc", "Synchronization"]

  /// Reads the rows of the table: target, layer, kind, meaning.
  init(table: String, imports: [String: Set<String>]) {
    for line in table.split(separator: "\n") {
      let cells = line.split(separator: "|").map { $0.filter { $0 != " " && $0 != "`" } }
      guard cells.count == 4, let layer = Int(cells[1]) else { continue }
      layers[cells[0]] = layer
      switch cells[2] {
      case "pure": pure[cells[0]] = imports[cells[0]] ?? []
      case "acts", "program": acting[cells[0]] = imports[cells[0]] ?? []
      // What is C imports nothing.
      default: break
      }
    }
  }

  /// The modules that `target` may import; `nil` for a target without a wall.
  func allowed(_ target: String) -> Set<String>? {
    pure[target] ?? acting[target]?.union(Self.system)
  }

  func isPure(_ target: String) -> Bool { pure[target] != nil }

  /// Names that make the same input give another result, or wait; none stands in a pure target.
  static let forbiddenWords: Set<String> = [
    "shuffled", "shuffle", "randomElement", "SystemRandomNumberGenerator", "UUID",
    "Date", "ContinuousClock", "SuspendingClock", "Task", "await", "async", "actor", "Hasher",
    "hashValue", "AsyncStream", "DispatchQueue", "Thread", "Mutex", "Atomic", "print",
  ]

  /// The same, of members whose names may mean something else.
  static let forbiddenCalls = [".random(", ".random,"]
}
