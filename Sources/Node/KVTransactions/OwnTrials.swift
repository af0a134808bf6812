import KVRedisCommands
import KVShardCommands
import KVShardMap

/// What the trials without a lock have found in the coordinator's own group.
struct OwnTrials: Sendable {
  /// Larger writes are announced, and their group must keep memory for them.
  static let bytesMax = 256 << 10

  private var conditions: [KeyCondition] = []

  /// Whether the commit has to check anything.
  var isEmpty: Bool { conditions.isEmpty }

  /// - Returns: `false` if a key has changed since an earlier round.
  mutating func add(_ found: [KeyCondition]) -> Bool {
    guard !conditions.isEmpty else {
      conditions = found
      return true
    }
    let known = Dictionary(conditions.map { ($0.key, $0.state) }) { $1 }
    conditions += found.filter { known[$0.key] == nil }
    return found.allSatisfy { known[$0.key] ?? $0.state == $0.state }
  }

  /// The entry that carries out these writes of all groups.
  func commit(
    _ id: TransactionID, _ writes: [GroupWrites], _ note: LockStep.SessionNote?, time: UInt64
  ) -> LockStep {
    let own = writes.first { $0.group == id.coordinator }?.commands ?? []
    let part = UnlockedPart(time: time, conditions: conditions, commands: own)
    return .commitUnlocked(id, part, writes.filter { $0.group != id.coordinator }, note)
  }
}
