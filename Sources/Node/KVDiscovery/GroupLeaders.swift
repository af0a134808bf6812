import KVBasics
import KVClerk
import KVRaftMessages
import KVRedisCommands
import KVShardMap
import KVWire

/// The leaders of all groups and the health of their replicas, as the groups report them regularly.
/// Clients are redirected to leaders, and a replica that is not the leader redirects them again.
struct GroupLeaders: Sendable {
  /// After how much silence a replica is reported as possibly failed, and as failed, in
  /// nanoseconds. Requests add up to two rounds.
  static let suspectedAfter: UInt64 = 1_000 * nanosecondsPerMillisecond
  static let failedAfter: UInt64 = 3_000 * nanosecondsPerMillisecond
  /// The most groups that are asked in one round, so that it costs the same in a cluster of any
  /// size. If there are more groups, they take turns.
  static let groupsAskedMax = 8

  private struct Known: Sendable {
    var leader: ReplicaID?
    var term = Term.zero
    var membership: UInt64 = 0
    var replicas: [ReplicaAddress] = []
    /// How many replicas besides the leader have at least every acknowledged write; `nil`: unknown.
    var followersOfMajority: Int?
    /// When each replica fell silent, or when the leader stopped reporting that it leads.
    var silentSince: [ReplicaID: UInt64] = [:]
    /// Replicas without data yet.
    var loading: Set<ReplicaID> = []
    /// The resulting health of all replicas that are not healthy.
    var health: [ReplicaID: ClusterMap.Health] = [:]
  }

  private struct Question: Sendable {
    var group: GroupID
    var replica: ReplicaID
    var askedAt: UInt64
  }

  private var known: [GroupID: Known] = [:]
  private var questions: [OperationID: Question] = [:]
  /// The replica to ask next in a group whose last answer was missing or named no leader.
  private var turns: [GroupID: Int] = [:]
  /// The last group that was asked in its turn.
  private var lastInTurn = GroupID.none
  /// When the next round begins, in monotonic nanoseconds.
  private(set) var nextRound: UInt64 = 0
  /// Counts changes, for callers that keep results.
  private(set) var revision: UInt64 = 0

  func leader(of group: GroupID) -> ReplicaID? { known[group]?.leader }

  /// The replicas in the membership of the group's leader, which may be newer than the
  /// configuration.
  func replicas(of group: GroupID) -> [ReplicaAddress]? {
    known[group].flatMap { $0.replicas.isEmpty ? nil : $0.replicas }
  }

  func health(of replica: ReplicaID, in group: GroupID) -> ClusterMap.Health {
    known[group]?.health[replica] ?? .online
  }

  /// At least how many replicas besides the leader have every acknowledged write; `nil`: the leader
  /// has not answered yet.
  func followersOfMajority(in group: GroupID) -> Int? { known[group]?.followersOfMajority }

  /// - Parameter pause: the time until the next round, in nanoseconds.
  mutating func beginRound(_ now: UInt64, pause: UInt64) { nextRound = now + pause }

  /// The groups to ask in this round, from `groups` in ascending order. Half of the places are for
  /// groups that did not answer or named no leader.
  mutating func groupsToAsk(of groups: [GroupID]) -> [GroupID] {
    guard groups.count > Self.groupsAskedMax else { return groups }
    let start = groups.firstIndex { $0 > lastInTurn } ?? 0
    let inTurn = groups[start...] + groups[..<start]
    let unled = Array(inTurn.filter { turns[$0] != nil }.prefix(Self.groupsAskedMax / 2))
    let led = inTurn.filter { !unled.contains($0) }.prefix(Self.groupsAskedMax - unled.count)
    lastInTurn = led.last ?? lastInTurn
    return unled + led
  }

  /// The replica to ask: the leader if it is known, otherwise one replica after the other. `nil`
  /// while a request is open.
  func replica(to ask: GroupID, among replicas: [ReplicaAddress]) -> ReplicaAddress? {
    guard !replicas.isEmpty, !isAsked(ask) else { return nil }
    if turns[ask] == nil, let leader = known[ask]?.leader,
      let address = replicas.first(where: { $0.id == leader })
    {
      return address
    }
    return replicas[(turns[ask] ?? 0) % replicas.count]
  }

  func isAsked(_ group: GroupID) -> Bool { questions.values.contains { $0.group == group } }

  mutating func asked(
    _ replica: ReplicaID, of group: GroupID, as question: OperationID, now: UInt64
  ) {
    questions[question] = Question(group: group, replica: replica, askedAt: now)
  }

  /// Takes an answer; `nil`: there was none.
  mutating func finished(_ question: OperationID, _ status: NodeStatus?, now: UInt64) {
    guard let asked = questions.removeValue(forKey: question) else { return }
    let group = asked.group
    guard let status, status.group == group else {
      turns[group, default: 0] += 1
      noteSilence(of: asked.replica, in: group, since: asked.askedAt)
      return
    }
    let wasLeader = asked.replica == known[group]?.leader
    if !wasLeader { known[group]?.silentSince[asked.replica] = nil }
    guard let leader = status.leader else {
      turns[group, default: 0] += 1
      noteUnled(group, since: asked.askedAt)
      return
    }
    turns[group] = nil
    var next = known[group] ?? Known()
    if status.term >= next.term { (next.leader, next.term) = (leader, status.term) }
    if status.membershipNumber >= next.membership, !status.replicas.isEmpty {
      (next.membership, next.replicas) = (status.membershipNumber, status.replicas)
    }
    let isNews =
      next.leader != known[group]?.leader || next.replicas != known[group]?.replicas
    if isNews { revision += 1 }
    known[group] = next
    guard status.role == .leader, status.replica == next.leader else { return }
    hear(
      from: status.replica, of: group, status.followers, firstIndex: status.firstIndex,
      voters: [status.voters, status.outgoing], now: now)
  }

  /// Takes what a group's leader knows about its followers.
  mutating func hear(
    from leader: ReplicaID, of group: GroupID, _ followers: [NodeStatus.Follower],
    firstIndex: LogIndex, voters: [[ReplicaID]], now: UInt64
  ) {
    var next = known[group] ?? Known()
    next.leader = leader
    next.silentSince = [:]
    next.loading = []
    for follower in followers {
      let silence = follower.silentMilliseconds.multipliedClamped(by: nanosecondsPerMillisecond)
      if silence >= Self.suspectedAfter {
        next.silentSince[follower.replica] = now - min(now, silence)
      }
      // The entries that it lacks are no longer in the log, so it needs a snapshot first.
      if follower.match.next < firstIndex || follower.match == .zero {
        next.loading.insert(follower.replica)
      }
    }
    next.followersOfMajority = (voters.map(\.count).filter { $0 > 0 }.min() ?? 0) / 2
    known[group] = next
  }

  /// The group has no leader, or no replica reports one.
  mutating func noteUnled(_ group: GroupID, since: UInt64) {
    if let leader = known[group]?.leader { noteSilence(of: leader, in: group, since: since) }
  }

  private mutating func noteSilence(of replica: ReplicaID, in group: GroupID, since: UInt64) {
    if known[group, default: Known()].silentSince[replica] == nil {
      known[group, default: Known()].silentSince[replica] = since
    }
  }

  /// Updates the health of all replicas.
  mutating func judge(_ now: UInt64) {
    for group in known.keys.sorted() {
      guard let state = known[group] else { continue }
      var health: [ReplicaID: ClusterMap.Health] = [:]
      for replica in state.loading.sorted() { health[replica] = .loading }
      for replica in state.silentSince.keys.sorted() {
        let silence = now - min(now, state.silentSince[replica] ?? now)
        if silence >= Self.suspectedAfter { health[replica] = .suspected }
        if silence >= Self.failedAfter { health[replica] = .fail }
      }
      guard health != state.health else { continue }
      known[group]?.health = health
      revision += 1
    }
  }
}
