import KVBasics
import KVClerk
import KVShardMap
import KVWire

/// The search for the leader of this replica's group, while no leader has found the replica.
package struct GroupSearch: Sendable {
  /// Between two searches, and the time limit for each answer, in nanoseconds.
  package static let pause = 1_000 * nanosecondsPerMillisecond
  /// So many searches in vain are normal while a group starts.
  package static let searchesMax = 10

  /// Open requests.
  private var open: Set<OperationID> = []
  private var search: LeaderSearch?
  /// Whether a replica has answered that has data.
  private var hasFoundData = false
  /// How many of the other replicas have not answered.
  private var silent: Int = 0
  private var searches = 0
  /// When the next request is due, in monotonic nanoseconds; 0: no search has begun.
  package private(set) var nextAt: UInt64 = 0
  /// Why this replica does not belong to its group yet, in words.
  package private(set) var obstacle: String?

  package init() {}

  /// The replica counts as a member. Most elections are over before the first request.
  package mutating func end() { if nextAt > 0 { self = GroupSearch() } }

  /// - Returns: whether a request is due.
  package mutating func isDue(now: UInt64) -> Bool {
    if nextAt == 0 { nextAt = now + Self.pause }
    return open.isEmpty && now >= nextAt
  }

  package var isWaiting: Bool { !open.isEmpty }

  package mutating func begin(_ group: GroupID, _ addresses: [String]) {
    hasFoundData = false
    silent = addresses.count
    searches += 1
    search = LeaderSearch(of: group, among: addresses)
  }

  /// The addresses to ask next; empty: the search has ended, and ``take(now:)`` has its result.
  package mutating func next() -> [String] { search?.next() ?? [] }

  package mutating func ask(_ operation: OperationID) { open.insert(operation) }

  /// Takes an answer, unless its search has ended.
  package mutating func answered(_ operation: OperationID, _ outcome: ClerkOutcome) {
    guard open.remove(operation) != nil else { return }
    switch outcome {
    case .reply(.status(let status)):
      search?.hear(status)
      silent -= 1
      if status.lastIndex > .zero { hasFoundData = true }
    case .reply(.configuration(let configuration, _, _)): search?.hear(configuration)
    default: break
    }
  }

  package var isRunning: Bool { search != nil }

  /// Ends a search.
  package mutating func take(now: UInt64) -> MembershipReport? {
    defer { search = nil }
    nextAt = now + Self.pause
    return search?.roster
  }

  /// - Returns: the reason if it is new.
  package mutating func wait(for reason: String?) -> String? {
    defer { obstacle = reason }
    return reason == obstacle ? nil : reason
  }

  /// Why a replica without data waits although no leader was found; `nil`: it is too early to say.
  /// - Parameter exists: whether the group is known to have had data.
  package func silence(_ group: GroupID, exists: Bool) -> String? {
    guard searches > Self.searchesMax else { return nil }
    // One of them has taken a new id for controllers that are gone by now.
    if group == .none, !hasFoundData, silent <= 0 {
      return "the controllers have no leader, and none of them has data. If their folders were "
        + "emptied at different times, stop all of them, empty all folders, and start them again"
    }
    let party = group == .none ? "the controllers have" : "group \(group) has"
    return exists || hasFoundData
      ? "\(party) no leader. If most of the replicas have lost their data folders, nothing is "
        + "created in their place: see docs/guides/disaster-recovery.md"
      : "\(party) no leader: a group begins when all its first replicas run"
  }
}
