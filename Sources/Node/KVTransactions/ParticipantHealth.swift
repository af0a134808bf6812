import KVBasics
import KVShardMap

/// What a coordinator has learned about other groups from their answers.
struct ParticipantHealth: Sendable {
  /// After this time, in nanoseconds, a group may have been upgraded.
  private static let upgradePause = 10_000 * nanosecondsPerMillisecond

  /// The shortest time between two rounds of probes, in nanoseconds.
  private static let probePause: UInt64 = 50 * nanosecondsPerMillisecond

  /// The groups that have not answered their last request. No attempt that needs one of them
  /// begins, because it would keep keys of healthy groups locked until its timeout.
  private(set) var silent: Set<GroupID> = []
  private(set) var probed: Set<GroupID> = []
  private var nextProbes: UInt64 = 0
  /// Until when each group gets requests without terms, in monotonic nanoseconds.
  private var withoutTermsUntil: [GroupID: UInt64] = [:]

  /// Notes an answer, or its absence.
  /// - Returns: whether a silent group is back.
  mutating func note(_ answer: TransactionAnswer, from group: GroupID) -> Bool {
    guard case .unanswered = answer else { return !silent.isEmpty && silent.remove(group) != nil }
    silent.insert(group)
    return false
  }

  /// When ``beginProbes(in:now:)`` has something to do, in monotonic nanoseconds.
  var deadline: UInt64 { silent.isEmpty || silent.isSubset(of: probed) ? .max : nextProbes }

  /// The silent groups to ask now. They are asked even if no job waits for them: the next job must
  /// not take a group for silent that is back, and only busy just then.
  mutating func beginProbes(in configuration: Configuration, now: UInt64) -> [GroupID] {
    nextProbes = now + Self.probePause
    silent = silent.filter { configuration.groups[$0] != nil }
    defer { probed.formUnion(silent) }
    return silent.subtracting(probed).sorted()
  }

  mutating func endProbe(of group: GroupID) { probed.remove(group) }

  /// The leader of this group runs a released program.
  mutating func noteRefusalOfTerms(by group: GroupID, now: UInt64) {
    withoutTermsUntil[group] = now + Self.upgradePause
  }

  func groupsWithoutTerms(now: UInt64) -> Set<GroupID> {
    withoutTermsUntil.isEmpty ? [] : Set(withoutTermsUntil.filter { $0.value > now }.keys)
  }
}
