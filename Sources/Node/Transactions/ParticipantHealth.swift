import Basics
import ShardMap

/// What a coordinator has learned about other groups from their answers.
struct ParticipantHealth: Sendable {
  /// After this time, in nanoseconds, a group may have been upgraded.
  private static let upgradePause = 10_000 * nanosecondsPerMillisecond

  /// The groups that have not answered their last request. No attempt that needs one of them
  /// begins, because it would keep keys of healthy groups locked until its timeout.
  private(set) var silent: Set<GroupID> = []
  private var probed: Set<GroupID> = []
  /// Until when each group gets requests without terms, in monotonic nanoseconds.
  private var withoutTermsUntil: [GroupID: UInt64] = [:]

  /// Notes an answer, or its absence.
  /// - Returns: whether a silent group is back.
  mutating func note(_ answer: TransactionAnswer, from group: GroupID) -> Bool {
    guard case .unanswered = answer else { return !silent.isEmpty && silent.remove(group) != nil }
    silent.insert(group)
    return false
  }

  /// Whether to ask a silent group now; `false`: it is being asked.
  mutating func beginProbe(of group: GroupID) -> Bool { probed.insert(group).inserted }

  mutating func endProbe(of group: GroupID) { probed.remove(group) }

  /// The leader of this group runs a released program.
  mutating func noteRefusalOfTerms(by group: GroupID, now: UInt64) {
    withoutTermsUntil[group] = now + Self.upgradePause
  }

  func groupsWithoutTerms(now: UInt64) -> Set<GroupID> {
    withoutTermsUntil.isEmpty ? [] : Set(withoutTermsUntil.filter { $0.value > now }.keys)
  }
}
