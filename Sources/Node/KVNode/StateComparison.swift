import KVBasics
import KVRaftMessages
import Raft

/// The states of a group's replicas at the last fixed indexes, and what follows from them.
///
/// There is no coordinator: each replica sends its digests to all others and judges only itself.
/// Its state is wrong if a quorum of other replicas agrees on a different one.
struct StateComparison: Sendable {
  /// How many digests are kept for each replica, including this one. Others are ahead or behind by
  /// less.
  static let keptMax = 4

  /// A result, which is reported once.
  enum Finding: Hashable, Sendable {
    /// A quorum including this replica has the same state at this index.
    case agreed(LogIndex)
    /// A quorum including this replica has the same state, and another replica has a different one.
    case differs(ReplicaID, LogIndex, parts: [Int])
    /// Some replicas differ from this one, and no quorum has the same state.
    case split(LogIndex, [ReplicaID], parts: [Int])
    /// A quorum of these other replicas has a different state than this one.
    case wrong(LogIndex, [ReplicaID], parts: [Int])
  }

  /// The newest index with a result.
  struct Last: Hashable, Sendable {
    var index: LogIndex
    var agreeing: Int
    var isSplit: Bool
  }

  private struct Own: Sendable {
    var digest: StateDigest
    /// The cursor after the range that the digest covers.
    var rest: [UInt8]
    var isAgreed = false
    var isSplit = false
    /// The replicas that were already reported as different.
    var told: [ReplicaID] = []
  }

  /// The index whose state is being hashed.
  var hashing: LogIndex?
  /// On a leader: whether an entry with a fixed index must be created.
  var isDue = false
  /// When to check that again, in monotonic nanoseconds.
  var nextLook: UInt64 = 0
  private(set) var last: Last?
  /// Where the next range of a large state begins: after the last one on which a quorum agreed. So
  /// a range is repeated until that happens, and a split stays visible.
  private(set) var cursor: [UInt8] = []
  /// This replica's digests, oldest first.
  private var own: [Own] = []
  private var others: [ReplicaID: [StateReport]] = [:]

  /// The newest digest of this replica.
  var newest: StateDigest? { own.last?.digest }

  mutating func add(own digest: StateDigest, rest: [UInt8] = []) {
    own.append(Own(digest: digest, rest: rest))
    if own.count > Self.keptMax { own.removeFirst() }
  }

  /// Takes the digest of another replica. Digests of former members are deleted.
  mutating func add(_ report: StateReport, of replica: ReplicaID, in membership: Membership) {
    others = others.filter { membership.includes($0.key) }
    guard membership.includes(replica) else { return }
    var reports = others[replica] ?? []
    reports.removeAll { $0.digest.index == report.digest.index }
    reports.append(report)
    if reports.count > Self.keptMax { reports.removeFirst() }
    others[replica] = reports
  }

  /// The state was replaced by another replica's, so its old digests mean nothing.
  mutating func forgetOwn() {
    own = []
    hashing = nil
  }

  /// Returns the new results, from the oldest index on.
  mutating func judge(
    _ replica: ReplicaID, isInDoubt: Bool, in membership: Membership
  ) -> [Finding] {
    var findings: [Finding] = []
    for place in own.indices {
      findings += judge(place, replica, isInDoubt: isInDoubt, membership)
    }
    return findings
  }

  private mutating func judge(
    _ place: Int, _ replica: ReplicaID, isInDoubt: Bool, _ membership: Membership
  ) -> [Finding] {
    let digest = own[place].digest
    let reports = reports(comparableWith: digest, membership, besides: replica)
    let agreeing = reports.filter { $0.report.digest == digest }
    let differing = reports.filter { $0.report.digest != digest }
    var sound = agreeing.filter { !$0.report.isInDoubt }.map(\.replica)
    if !isInDoubt { sound.append(replica) }
    if Quorum.holds(membership, agrees: { sound.contains($0) }) {
      return agree(place, agreeing.count, differing, digest)
    }
    if let quorum = quorum(among: differing, membership) {
      return [
        .wrong(
          digest.index, quorum.map(\.replica),
          parts: digest.parts(differingFrom: quorum[0].report.digest))
      ]
    }
    // A late replica may still decide this.
    let isOpen =
      place == own.count - 1
      && (membership.voters + membership.outgoing).contains { voter in
        voter != replica && !reports.contains { $0.replica == voter }
      }
    guard !differing.isEmpty, !isOpen, !own[place].isSplit else { return [] }
    own[place].isSplit = true
    note(Last(index: digest.index, agreeing: agreeing.count, isSplit: true))
    return [
      .split(
        digest.index, differing.map(\.replica),
        parts: digest.parts(differingFrom: differing[0].report.digest))
    ]
  }

  private mutating func agree(
    _ place: Int, _ count: Int, _ differing: [Said], _ digest: StateDigest
  ) -> [Finding] {
    note(Last(index: digest.index, agreeing: count, isSplit: false))
    var findings: [Finding] = []
    if !own[place].isAgreed {
      own[place].isAgreed = true
      if last?.index == digest.index { cursor = own[place].rest }
      findings.append(.agreed(digest.index))
    }
    for other in differing where !own[place].told.contains(other.replica) {
      own[place].told.append(other.replica)
      findings.append(
        .differs(
          other.replica, digest.index,
          parts: other.report.digest.parts(differingFrom: digest)))
    }
    return findings
  }

  private mutating func note(_ new: Last) {
    if new.index >= last?.index ?? .zero { last = new }
  }

  private struct Said {
    var replica: ReplicaID
    var report: StateReport
  }

  private func reports(
    comparableWith digest: StateDigest, _ membership: Membership, besides replica: ReplicaID
  ) -> [Said] {
    membership.everyone.filter { $0 != replica }.compactMap { other in
      others[other]?.last { $0.digest.isComparable(with: digest) }.map {
        Said(replica: other, report: $0)
      }
    }
  }

  /// Replicas that form a quorum and agree with each other, but not with this one.
  private func quorum(among differing: [Said], _ membership: Membership) -> [Said]? {
    for candidate in differing {
      let same = differing.filter {
        $0.report.digest == candidate.report.digest && !$0.report.isInDoubt
      }
      if Quorum.holds(membership, agrees: { voter in same.contains { $0.replica == voter } }) {
        return same
      }
    }
    return nil
  }
}
