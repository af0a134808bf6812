import KVNode
import KVRaftMessages

/// Checks the linearizable reads of one group: a replica must answer from a state that contains all
/// entries that any replica knew as committed when the read began (thesis §6.4).
struct ReadWatch {
  private struct Reads {
    var incarnation: Int
    /// The committed index at the time when each read began, by the read's context.
    var floors: [UInt64: LogIndex] = [:]
  }

  /// The open reads of each host.
  private var hosts: [Reads?] = []

  /// Checks the reads of a turn.
  /// - Parameter committed: the highest index that any replica knew as committed before the turn.
  /// - Returns: a description of the violation, or `nil`.
  mutating func observe(
    _ effects: NodeEffects, host: Int, incarnation: Int, committed: LogIndex
  ) -> String? {
    if effects.readsAsked.isEmpty, effects.readsConfirmed.isEmpty { return nil }
    while hosts.count <= host { hosts.append(nil) }
    if hosts[host]?.incarnation != incarnation { hosts[host] = Reads(incarnation: incarnation) }
    for context in effects.readsAsked { hosts[host]?.floors[context] = committed }
    for (context, index) in effects.readsConfirmed {
      guard let floor = hosts[host]?.floors.removeValue(forKey: context) else {
        return "confirmed read \(context), which is not waiting"
      }
      if index < floor {
        return "answers a read from index \(index), but \(floor) was committed when the read began"
      }
    }
    return nil
  }
}
