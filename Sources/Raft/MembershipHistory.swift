import KVBasics
import KVRaftMessages

/// The memberships in the log, so that a truncated one can be reverted.
struct MembershipHistory: Sendable {
  struct Change: Sendable {
    var index: LogIndex
    var membership: Membership
  }

  /// In ascending order of index, and never empty. The first is that of the snapshot, or the
  /// initial one.
  private var changes: [Change]
  /// Counts the changes of ``current``.
  private(set) var revision: UInt64 = 0

  init(_ membership: Membership, at index: LogIndex) {
    changes = [Change(index: index, membership: membership)]
  }

  /// Lends the change instead of copying it, because each message needs a part of it.
  var current: Change { _read { yield changes[changes.count - 1] } }

  /// The membership in force at `index`.
  func change(at index: LogIndex) -> Change {
    changes.last { $0.index <= index } ?? changes[0]
  }

  /// Whether the replica is a voter in the present membership, which this does not copy.
  func isVoter(_ replica: ReplicaID) -> Bool {
    changes[changes.count - 1].membership.isVoter(replica)
  }

  /// Whether the replica is a voter in the membership in force at `index`, or in a later one.
  func isVoter(_ replica: ReplicaID, since index: LogIndex) -> Bool {
    let first = changes.lastIndex { $0.index <= index } ?? 0
    return changes[first...].contains { $0.membership.isVoter(replica) }
  }

  /// Restarts with the membership of a snapshot.
  mutating func reset(to membership: Membership, at index: LogIndex) {
    changes = [Change(index: index, membership: membership)]
    revision += 1
  }

  mutating func append(_ membership: Membership, at index: LogIndex) {
    changes.append(Change(index: index, membership: membership))
    revision += 1
  }

  /// - Returns: whether the membership in force has changed.
  mutating func truncate(from index: LogIndex) -> Bool {
    let before = changes.count
    while changes.count > 1, current.index >= index {
      changes.removeLast()
      revision += 1
    }
    return changes.count != before
  }

  mutating func compact(upTo index: LogIndex) {
    let kept = changes.lastIndex { $0.index <= index } ?? 0
    changes.removeFirst(kept)
  }
}
