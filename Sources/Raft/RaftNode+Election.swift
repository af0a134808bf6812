import KVBasics
import KVRaftMessages

extension RaftNode {
  /// Whether there is an active leader, so that no other may be elected now. This is true within
  /// the shortest election timeout after its last message, and always for a leader itself, which
  /// steps down when no quorum answers it. With leases this is a promise, which stays valid even if
  /// the leader was forgotten because of a restart or a message of a higher term.
  var hearsLeader: Bool {
    if standing == .leader { return true }
    if settings.leaseReads, timers.sinceLeader < settings.electionTicks.lowerBound { return true }
    return leader != nil && timers.elapsed < settings.electionTicks.lowerBound
  }

  /// Becomes a follower in `term`, which is the present term or a higher one.
  mutating func becomeFollower(term newTerm: Term, leader newLeader: ReplicaID?) {
    if standing == .leader { dropReads() }
    dropFollowerReads()
    if newTerm > term { hardState = HardState(term: newTerm) }
    standing = .follower
    leadership = Leadership()
    ballot = Ballot()
    following = Following()
    leader = newLeader
    resetElectionTimer()
  }

  /// Chooses a new random timeout, so that split votes do not repeat (Raft §5.2).
  mutating func resetElectionTimer() {
    timers.elapsed = 0
    timers.timeout = generator.next(in: settings.electionTicks)
  }

  /// The leader's process seems to be gone: it has no connection to this replica, and a new
  /// connection to it failed. So this replica starts an election soon, and no longer refuses other
  /// candidates because of that leader. If this was an error, the others refuse the pre-vote, and
  /// the leader's next message is accepted as usual. With leases, a promise to the leader is kept
  /// first.
  ///
  /// The voters begin one after the other, 50 ms apart, so that their votes do not split.
  package mutating func suspectLeader() {
    guard standing == .follower, let suspect = leader else { return }
    leader = nil
    dropFollowerReads()
    let voters = otherVoters.filter { $0 != suspect } + [id]
    let rank = voters.count { $0 < id }
    let promised =
      settings.leaseReads ? settings.electionTicks.lowerBound - timers.sinceLeader : 0
    timers.elapsed = 0
    timers.timeout = max(promised, 0) + min(1 + 5 * rank, settings.electionTicks.lowerBound)
  }

  /// Asks whether this replica could win an election, without disturbing the others (PreVote,
  /// thesis §9.6).
  mutating func campaign() {
    // While the state machine is being replaced, nothing may be committed. And a request for votes
    // could not be sent while the disk does not respond.
    guard mayBeNeeded, !isRemoved, !isRestoring, !isDiskStalled, !hasLostDisk,
      mayStand
    else {
      resetElectionTimer()
      leader = nil
      return
    }
    if settings.bugs.contains(.noPreVote) { return campaignForReal(isTransfer: false) }
    becomeFollower(term: term, leader: nil)
    standing = .preCandidate
    ballot.grants = [Ballot.Grant(voter: id, trust: voterTrust)]
    if settle() { return }
    let request = VoteRequest(last: log.last, isPreVote: true, trust: trust.report)
    for voter in otherVoters {
      upcoming.messages.append(
        Message(from: id, to: voter, term: term.next, body: .voteRequest(request)))
    }
  }

  /// Whether this replica may have to lead, because it is a voter in the present membership, or in
  /// one that may still be valid. A replica whose latest membership does not contain it, and is not
  /// known to be committed, may have a longer log than all remaining voters, so that they cannot be
  /// elected. It must lead until that membership is committed, although its own vote does not count
  /// (thesis §4.2.2).
  private var mayBeNeeded: Bool {
    membership.isVoter(id) || memberships.isVoter(id, since: commitIndex)
  }

  /// Starts an election. The requests wait for the disk, because after a crash this replica must
  /// not ask again in the same term with a shorter log.
  /// - Parameter next: a later term than the present one; `nil`: the next term.
  mutating func campaignForReal(isTransfer: Bool, in next: Term? = nil) {
    becomeFollower(term: next ?? term.next, leader: nil)
    hardState.vote = id
    standing = .candidate
    ballot.grants = [Ballot.Grant(voter: id, trust: voterTrust)]
    if settle() { return }
    let request = VoteRequest(
      last: log.last, isPreVote: false, isTransfer: isTransfer, trust: trust.report)
    for voter in otherVoters { sendAfterSync(.voteRequest(request), to: voter) }
  }

  /// Whether this replica has never had an entry of its group, as far as its folder shows. It then
  /// waits until all voters of its first membership would vote for it, which means that none of
  /// them has an entry either.
  ///
  /// Its term shows nothing, because any message to a replica with a new folder raises it, and two
  /// of the first three replicas with new folders would be a majority.
  package var isUnborn: Bool {
    settings.firstElectionNeedsAll && log.last.index == .zero
  }

  private var otherVoters: [ReplicaID] {
    membership.everyone.filter { $0 != id && membership.isVoter($0) }
  }

  /// Ends the election if it is decided.
  /// - Returns: whether it was decided.
  @discardableResult
  private mutating func settle() -> Bool {
    let result = electionResult
    if result == .won, standing == .preCandidate, isUnborn, !isGrantedByAll { return false }
    switch (result, standing) {
    case (.pending, _): return false
    case (.lost, _): becomeFollower(term: term, leader: nil)
    case (.won, .preCandidate) where awaitsResumption(): becomeFollower(term: term, leader: nil)
    case (.won, .preCandidate):
      campaignForReal(isTransfer: false, in: termForElection())
    case (.won, _): becomeLeader()
    }
    return true
  }

  /// The result of the election. Voters in doubt may have voted for another candidate before, and
  /// may lack entries that were committed with them. So their votes count only if no voter refuses:
  /// a voter that has more entries, or was voted for, would refuse.
  private var electionResult: Quorum.Result {
    if isGrantedByAll { return .won }
    if !voterTrust.isInDoubt {
      let result = Quorum.tally(
        membership, granted: ballot.grants.filter { !$0.trust.isInDoubt }.map(\.voter),
        refused: ballot.refused + ballot.grants.filter(\.trust.isInDoubt).map(\.voter))
      if result != .lost { return result }
    }
    let isRefused = ballot.refused.contains { membership.isVoter($0) && !ballot.isGranted(by: $0) }
    return isRefused ? .lost : .pending
  }

  /// Whether all voters granted the election, and those that are known to lack acknowledged data
  /// cannot have committed anything alone.
  private var isGrantedByAll: Bool {
    !membership.voters.isEmpty && otherVoters.allSatisfy(ballot.isGranted)
      && Quorum.alwaysContains(membership) { $0 == id ? mayStand : ballot.isWhole($0) }
  }

  /// Whether this replica may be a candidate. One that lacks acknowledged data may not even know
  /// its membership.
  private var mayStand: Bool {
    trust.cause != .damage || settings.bugs.contains(.doubtfulReplicaVotes)
  }

  /// The value of its own vote now.
  private var voterTrust: TrustReport {
    settings.bugs.contains(.doubtfulReplicaVotes) ? .sound : trust.report
  }

  func answer(to request: VoteRequest, isGranted: Bool) -> VoteReply {
    VoteReply(
      isGranted: isGranted, isPreVote: request.isPreVote, trust: voterTrust,
      askedDoubts: request.trust.doubts, isDamaged: !mayStand, clock: pace.isRunning ? clock : 0)
  }

  mutating func handle(_ request: VoteRequest, _ message: Message) {
    if hearsLeader, !request.isTransfer { return }
    let isFree = hardState.vote == nil && leader == nil
    let isAhead = request.isPreVote && message.term > term
    let isUpToDate =
      request.last.term > log.last.term
      || (request.last.term == log.last.term && request.last.index >= log.last.index)
    // A joiner has no membership until a leader sends it one. Its folder may also be a new one
    // under an old id, so that the replica would vote for the second time.
    let isMember = !membership.voters.isEmpty
    let isAgain = hardState.vote == message.from
    // A replica that loses so much data asks for votes again in a term in which it may have led.
    if isAgain, request.trust.isInDoubt, !request.isPreVote { return }
    let isGranted = (isFree || isAhead || isAgain) && isUpToDate && isMember
    let reply = answer(to: request, isGranted: isGranted)
    guard isGranted else {
      send(.voteReply(reply), to: message.from)
      return
    }
    if request.isPreVote {
      // This promises nothing; the reply contains the term of the request.
      upcoming.messages.append(
        Message(from: id, to: message.from, term: message.term, body: .voteReply(reply)))
    } else {
      hardState.vote = message.from
      timers.elapsed = 0
      sendAfterSync(.voteReply(reply), to: message.from)
    }
  }

  mutating func handle(_ reply: VoteReply, _ message: Message) {
    let expected: Standing = reply.isPreVote ? .preCandidate : .candidate
    guard standing == expected, reply.askedDoubts == trust.doubts else { return }
    if reply.isPreVote, reply.isGranted, message.term != term.next { return }
    if reply.clock > 0, !pace.isRunning { followClock(reply.clock) }
    if reply.isGranted {
      if !ballot.isGranted(by: message.from) {
        ballot.grants.append(
          Ballot.Grant(voter: message.from, trust: reply.trust, isDamaged: reply.isDamaged))
      }
    } else if !ballot.refused.contains(message.from) {
      ballot.refused.append(message.from)
    }
    settle()
  }

  private mutating func becomeLeader() {
    // A single voter has elected itself, but no disk has the election yet: send nothing before
    // that.
    let wonAlone = ballot.grants.count == 1
    let isUnanimous = isGrantedByAll
    let grants = ballot.grants
    ballot = Ballot()
    standing = .leader
    leader = id
    let mayHaveForgotten = knowsNoLeader || lacksWitnesses(grants)
    lastLeader = (term, id)
    // These reads are from the time without a leader.
    dropFollowerReads()
    leadership = Leadership()
    leadership.isHeld = wonAlone
    leadership.isUnanimous = isUnanimous
    leadership.isResuming = resumption.asksOthers && mayHaveForgotten
    if lacksWitnesses(grants) {
      leadership.copied = CopiedGroup(upTo: lastNewsStamp, since: now.wall)
    }
    leadership.uncommittedBytes = log.bytes(after: commitIndex)
    leadership.peers = membership.everyone.filter { $0 != id }.map {
      Progress(id: $0, next: log.last.index.next, tick: ticks)
    }
    leadership.termStart = log.last.index.next
    for grant in grants { noteVote(grant) }
    // An entry of this term commits the entries of older terms (Raft §5.4.2, §8).
    appendOwn([], kind: .empty)
  }
}
