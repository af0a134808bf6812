import KVBasics
import KVShardCommands
import KVShardMap
import ShardKV

/// A coordinator's decisions on their way to the participants, and the confirmations on their way
/// to the log.
struct DecisionDelivery: Sendable {
  typealias Part = LockStep.Confirmation

  /// The time between two looks at the decisions, in nanoseconds.
  private static let pause = 50 * nanosecondsPerMillisecond
  /// How many decisions are sent again in one look.
  private static let repeatsMax = 64

  /// Writes that are on their way to their groups, or whose confirmation is on its way to the log.
  private var underWay: Set<Part> = []
  private var confirmed: [Part] = []
  /// Writes whose groups have not answered the last request.
  private var unanswered: Set<Part> = []
  /// In monotonic nanoseconds.
  private(set) var nextLook: UInt64 = 0

  mutating func begin(_ part: Part) { underWay.insert(part) }

  mutating func take(_ answer: TransactionAnswer, for part: Part) {
    if case .result = answer { return confirm(part) }
    underWay.remove(part)
    unanswered.insert(part)
  }

  /// The group has carried out its writes, or never will.
  mutating func confirm(_ part: Part) {
    underWay.insert(part)
    unanswered.remove(part)
    confirmed.append(part)
  }

  /// The entry with these confirmations was applied or lost.
  mutating func end(_ parts: [Part]) { underWay.subtract(parts) }

  /// The writes that nobody is sending, such as those of an earlier leader, and the confirmations
  /// to propose.
  /// - Parameter isOpen: whether an attempt still sends the writes of a transaction itself.
  mutating func takeDue(
    _ locks: LockTable, _ context: TransactionContext, isOpen: (TransactionID) -> Bool
  ) -> (writes: [(TransactionID, GroupWrites)], confirmed: [Part]) {
    nextLook = context.now.monotonic + Self.pause
    var due: [(TransactionID, GroupWrites)] = []
    for (id, list) in locks.decisions.sorted(by: { $0.key < $1.key }) where !isOpen(id) {
      for writes in list where due.count < Self.repeatsMax {
        let part = Part(id, writes.group)
        guard underWay.insert(part).inserted else { continue }
        if context.givenUp.contains(writes.record.identity) {
          confirm(part)
        } else {
          due.append((id, writes))
        }
      }
    }
    if !unanswered.isEmpty { unanswered = unanswered.filter { locks.decisions[$0.id] != nil } }
    defer { confirmed = [] }
    return (due, confirmed)
  }

  var hasUnanswered: Bool { !unanswered.isEmpty }

  /// The decisions that may be for groups which have left.
  func leftovers(in locks: LockTable) -> [DepartureCheck.Leftover] {
    unanswered.sorted { ($0.id, $0.group) < ($1.id, $1.group) }.compactMap { part in
      locks.decisions[part.id]?.first { $0.group == part.group }.map {
        DepartureCheck.Leftover(kind: .decision(part), group: $0.record.identity)
      }
    }
  }
}
