import KVBasics
import KVRaftMessages

// Replica D is in doubt: it may have forgotten entries that it acknowledged, votes that it gave and
// terms that it promised. The doubt is settled by an entry that the leader creates after it has
// heard of the doubt. This is why that is enough:
//
// 1. Before its crash, D may have voted for X in term U. X may still be collecting votes, or lead.
//    The log of X holds at most the entries that X had when its campaign began, and those that it
//    added as the leader of U.
// 2. L leads an older term T. It hears of the doubt, and only then creates an entry S. X began its
//    campaign before that, so X does not have S.
// 3. S is committed by a quorum of L's voters without D. Each of them accepted S while it was in
//    term T, so none of them had voted in term U before.
// 4. A quorum for X shares a voter other than D with that quorum. This voter has S, which X lacks,
//    so it no longer votes for X. If X was elected before, such a voter was already in term U when
//    S arrived: then S is never committed, and D stays in doubt until a leader of U settles it.
// 5. So when D learns that S is committed, no election that D has forgotten can still be won.
//    Nothing that D acknowledged to the leader of a newer term is committed, and everything that it
//    acknowledged to L or to older leaders comes before S, which D has. From then on D counts as
//    usual. If it remembers no vote in term T, it is recorded as having voted for L.
// 6. An entry of term T that was created before L heard of the doubt proves nothing: the quorum
//    that accepted it may have moved on to term U before D crashed.
//
// If the voters without doubts are not a quorum, every voter must grant the election. A voter with
// a longer log refuses, and so does X from above, which is in term U. Voters that know that they
// lack acknowledged data grant the election, but do not become candidates. Every majority must
// contain one of the others, so that one of them has each committed entry. When all voters are in
// term T and have forgotten nothing since, the answers of voters in doubt count at once.

extension RaftNode {
  /// Whether this replica may have lost something that it promised or acknowledged. It does not
  /// count and serves no reads until its doubt is settled.
  package var isInDoubt: Bool { trust.cause != nil }

  /// What this replica may report before the next sync.
  var durableTrust: TrustReport {
    TrustReport(doubts: trust.doubts, isInDoubt: isInDoubt || handed.isSettling)
  }

  // Following.

  /// The leader of this term names the entry that settles the doubt. This log is equal to the
  /// leader's up to ``Following/verified``, and that part is durable before the doubt counts as
  /// settled.
  mutating func settleTrust(by request: AppendRequest) {
    guard isInDoubt else { return }
    if settings.bugs.contains(.settlesUnheard), log.term(at: commitIndex) == term {
      return settleTrust()
    }
    guard let settles = request.settles, settles.doubts == trust.doubts,
      settles.index <= min(following.verified, commitIndex),
      log.term(at: settles.index) ?? term == term
    else { return }
    settleTrust()
  }

  private mutating func settleTrust() {
    trust.cause = nil
    handed.isSettling = true
    // This replica may have voted in this term, but only for a candidate that has lost.
    if hardState.vote == nil { hardState.vote = leader }
  }

  /// The leader remembers more doubts of this replica than its disk contains, so the disk was
  /// restored from a copy. Leaders of older versions only name doubts that this replica has
  /// reported.
  mutating func hearOfDoubt(_ settlement: Settlement?) {
    guard let doubts = settlement?.doubts, doubts > trust.doubts, doubts <= raftNumberMax else {
      return
    }
    trust = Trust(doubts: doubts, cause: trust.cause ?? .tornTail)
  }

  // Leading.

  /// All voters elected a leader in doubt, which settles its doubt.
  mutating func settleOwnTrust() {
    if isInDoubt, commitIndex >= leadership.termStart, !leadership.isResuming { settleTrust() }
  }

  /// Records a voter's report from the election that this leader has won.
  mutating func noteVote(_ grant: Ballot.Grant) {
    guard let position = leadership.position(of: grant.voter) else { return }
    leadership.peers[position].trust = grant.trust
    if leadership.isUnanimous { leadership.peers[position].votedDoubts = grant.trust.doubts }
    if grant.trust.isInDoubt { leadership.peers[position].settlesAt = leadership.termStart }
  }

  /// Takes a follower's report about its disk.
  /// - Returns: the follower's position from now on, because a report can commit a change of the
  ///   membership. `nil`: ignore the rest of the message. It was sent before a restart of the
  ///   follower, or the follower is removed, or this replica no longer leads.
  mutating func note(_ report: TrustReport, at position: Int) -> Int? {
    let follower = leadership.peers[position].id
    let known = leadership.peers[position].trust
    guard report.doubts >= known.doubts, report.doubts <= raftNumberMax else { return nil }
    if report.doubts > known.doubts {
      leadership.peers[position].trust = report
      forget(position)
    } else if known.isInDoubt, !report.isInDoubt {
      leadership.peers[position].trust = report
      leadership.peers[position].settlesAt = nil
      advanceCommit()
      return standing == .leader ? leadership.position(of: follower) : nil
    }
    let peer = leadership.peers[position]
    // During a transfer of leadership nothing is added to the log; another reply will come.
    if peer.trust.isInDoubt, peer.settlesAt == nil, leadership.transfer == nil {
      leadership.peers[position].settlesAt = log.last.index.next
      appendOwn([], kind: .empty)
      return standing == .leader ? leadership.position(of: follower) : nil
    }
    return position
  }

  /// Whether a follower lacks data that it acknowledged to this leader without knowing it, because
  /// it reports less or fewer doubts than before, or a doubt that was settled. A late message may
  /// have the same content. So the first such message starts a round, and the answer to that round
  /// counts.
  mutating func hasForgotten(_ reply: AppendReply, at position: Int) -> Bool {
    let peer = leadership.peers[position]
    // A replica in doubt is told so with every message, until it reports the doubt itself.
    guard !peer.trust.isInDoubt, reply.trust.doubts <= peer.trust.doubts else { return false }
    var lacks = reply.trust.doubts < peer.trust.doubts || reply.trust.isInDoubt
    if case .conflict(_, let hint) = reply.outcome {
      lacks = lacks || hint.index < peer.suspicion?.match ?? peer.match
    }
    // It was a late message. The follower's next acknowledgements must not be forgotten either.
    if !lacks, let suspicion = peer.suspicion, reply.round >= suspicion.round,
      case .matched(let index) = reply.outcome, index >= suspicion.match
    {
      leadership.peers[position].suspicion = nil
    }
    guard lacks, !settings.bugs.contains(.forgetfulFollowerCounts) else { return false }
    if let suspicion = peer.suspicion { return reply.round >= suspicion.round }
    openRound()
    leadership.peers[position].suspicion = Progress.Suspicion(
      round: leadership.round, match: peer.match)
    return false
  }

  /// Tells a follower that it is in doubt, by naming the entry that will settle its doubt.
  mutating func tellOfDoubt(_ position: Int) {
    // During a transfer of leadership nothing is added to the log; another reply will come.
    guard leadership.transfer == nil else { return }
    let doubts = DoubtNumber.ofCopy(
      after: leadership.peers[position].trust.doubts, at: now.wall)
    _ = note(TrustReport(doubts: doubts, isInDoubt: true), at: position)
  }

  /// Forgets a follower's acknowledgements, because its disk has lost data since.
  private mutating func forget(_ position: Int) {
    leadership.peers[position].settlesAt = nil
    leadership.peers[position].suspicion = nil
    leadership.peers[position].roundAnswered = 0
    leadership.peers[position].roundPromised = 0
    leadership.peers[position].isNear = false
    leadership.isDue = true
    if leadership.transfer?.target == leadership.peers[position].id {
      leadership.transfer?.endTick = ticks
    }
    if settings.bugs.contains(.matchOutlivesDoubt) { return }
    leadership.peers[position].match = .zero
    leadership.peers[position].become(.probe, next: leadership.peers[position].next)
  }

  /// `mutating`, because the whole replica would otherwise be copied for the call.
  mutating func settlement(of peer: Progress) -> Settlement? {
    guard peer.trust.isInDoubt, let index = peer.settlesAt else { return nil }
    // No log ever reaches the highest index, so the follower only hears of its doubt.
    return Settlement(
      doubts: peer.trust.doubts, index: leadership.isResuming ? LogIndex(raftNumberMax) : index)
  }

  /// Whether a follower with this report counts for a quorum.
  func counts(_ report: TrustReport, of position: Int) -> Bool {
    settings.bugs.contains(.doubtfulReplicaCounts)
      || leadership.peers[position].counts(saying: report)
  }

  func isCounted(_ position: Int) -> Bool {
    counts(leadership.peers[position].trust, of: position)
  }

  func isCounted(_ replica: ReplicaID) -> Bool {
    replica == id || leadership.position(of: replica).map { isCounted($0) } ?? false
  }

  /// Whether another replica is known to be in doubt.
  func isInDoubt(_ replica: ReplicaID) -> Bool {
    leadership.position(of: replica).map { leadership.peers[$0].trust.isInDoubt } ?? false
  }

  // Copies.

  /// Whether the voters with restored folders or lost data could have acknowledged something that
  /// no other voter has. Then an election is only won if all voters grant it. If none refuses, no
  /// replica knows of such data.
  func lacksWitnesses(_ grants: [Ballot.Grant]) -> Bool {
    Quorum.holds(membership) { voter in
      if voter == id { return trust.report.isOfCopy || trust.cause == .damage }
      return grants.contains { $0.voter == voter && ($0.trust.isOfCopy || $0.isDamaged) }
    }
  }

  /// The replicated clock at the last entry that is not the first one of a leader, because leaders
  /// may have failed since the folders were copied.
  var lastNewsStamp: UInt64 {
    var index = log.last.index
    while log.slice(from: index, through: index).first?.kind == .empty { index = index.previous }
    return log.stamp(at: index) ?? log.stamp(at: index.next) ?? 0
  }

  // Free space.

  /// Whether the disks of a quorum have enough free space: for a leader by the reports of its
  /// followers, for others only their own disk.
  package var groupHasRoom: Bool {
    guard standing == .leader else { return hasRoom }
    // Usually nobody lacks space, and nothing need be counted.
    if hasRoom, leadership.peers.indices.allSatisfy({ leadership.peers[$0].hasRoom }) {
      return true
    }
    return Quorum.holds(membership) { voter in
      if voter == id { return hasRoom }
      return leadership.position(of: voter).map { leadership.peers[$0].hasRoom } ?? false
    }
  }
}
