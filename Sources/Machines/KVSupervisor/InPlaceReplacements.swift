import KVBasics
import KVMachines
import KVShardMap

/// Decides which replicas run if a machine has several of one group. Times are monotonic
/// nanoseconds.
///
/// Of a replica that has failed and the one that replaces it in place, only the new one runs,
/// because the machine has memory for one. But the old one is still the voter, and its disk may
/// have recovered. So it gets another chance if the group stays without a leader.
struct InPlaceReplacements: Sendable {
  private static let leaderlessTime = 10 * second

  private let bugs: MachineBugs
  private let startedAt: UInt64
  /// When the controllers have last said that a group has a leader.
  private var ledAt: [GroupIdentity: UInt64] = [:]
  /// The replaced replicas that run again. They go on doing so, as the leader may owe them its
  /// majority.
  private var recalled: Set<ReplicaID> = []

  init(bugs: MachineBugs, now: UInt64) { (self.bugs, startedAt) = (bugs, now) }

  mutating func follow(_ assignment: Assignment, now: UInt64) {
    for membership in assignment.memberships { ledAt[membership.identity] = now }
  }

  /// - Parameter known: the machine's replicas, the oldest first.
  mutating func choose(among known: [LocalReplica], now: UInt64) -> [LocalReplica] {
    ledAt = ledAt.filter { identity, _ in known.contains { $0.replica.identity == identity } }
    recalled.formIntersection(known.map(\.replica.id))
    return known.filter { local in
      let siblings = known.filter { $0.replica.group == local.replica.group }
      if siblings.last == local || siblings.allSatisfy(\.isAdopted) { return true }
      if siblings.last?.replica.identity == local.replica.identity,
        now >= (ledAt[local.replica.identity] ?? startedAt) + Self.leaderlessTime,
        !bugs.contains(.replacedStaysDown)
      {
        recalled.insert(local.replica.id)
      }
      return recalled.contains(local.replica.id)
    }
  }
}
