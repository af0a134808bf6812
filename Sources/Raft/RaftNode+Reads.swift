import KVBasics
import KVRaftMessages

extension RaftNode {
  /// The most reads that may wait for their round.
  private static let waitingReadsMax = 1 << 16
  /// The most rounds without an answer. Further reads wait, and share the next one.
  private static let openRoundsMax = 64
  /// A round costs as much processor time as a read. If one is answered within so many nanoseconds,
  /// overlapping would save too little, so reads wait for the open round and share the next one.
  private static let quickRound: UInt64 = 800_000
  /// Rounds overlap when none has been quick for so many nanoseconds of waiting for them.
  private static let slowRoundTimeMax: UInt64 = 50_000_000

  /// Requests an index at which a read is linearizable (ReadIndex, thesis §6.4). The answer is in
  /// ``Ready/reads``. A leader answers once a quorum has replied to a round of messages that was
  /// sent later; one round serves all waiting reads. While it holds a lease, it answers at once.
  /// Any other replica drops the read at once.
  package mutating func read(context: UInt64) {
    guard standing == .leader else {
      upcoming.reads.append(.dropped(context: context))
      return
    }
    if settings.bugs.contains(.staleRead) {
      upcoming.reads.append(.confirmed(context: context, index: commitIndex))
      return
    }
    begin(Leadership.Read(context: context, from: nil))
  }

  /// A follower's read. It depends on this leader alone, so a replica that has left the group gets
  /// no answer. Nor does any replica while this leader may not serve clients itself.
  mutating func handleReadIndex(_ context: UInt64, from sender: ReplicaID) {
    let read = Leadership.Read(context: context, from: sender)
    guard standing == .leader, membership.includes(sender), !leadership.isResuming else {
      return answer(read, index: nil)
    }
    let knowsCommits = isReadyToServe || settings.bugs.contains(.readIndexBeforeOwnTerm)
    if knowsCommits, isQuorum(with: sender) {
      answer(read, index: commitIndex)
    } else {
      begin(read)
    }
  }

  /// Whether this leader and the sender of a question are a quorum. The question has left in this
  /// term after its reads had begun, so it proves as much as the sender's answer to a round.
  private func isQuorum(with sender: ReplicaID) -> Bool {
    if settings.bugs.contains(.readIndexWithoutQuorum) { return true }
    guard membership.outgoing.isEmpty, let position = leadership.position(of: sender),
      isCounted(position) && leadership.peers[position].suspicion == nil
        || settings.bugs.contains(.readIndexInDoubt)
    else { return false }
    return Quorum.holds(membership) { $0 == id || $0 == sender }
  }

  private mutating func begin(_ read: Leadership.Read) {
    // The order matters: if the lease were checked first, time could pass before the index is
    // taken.
    let index = commitIndex
    if holdsLease { return answer(read, index: index) }
    guard leadership.waitingReads.count < Self.waitingReadsMax else {
      return answer(read, index: nil)
    }
    leadership.waitingReads.append(read)
    leadership.isDue = true
  }

  /// Begins a round for the waiting reads, unless no entry of this term is committed yet, because
  /// until then a leader does not know everything that is committed. Rounds overlap unless they
  /// are quick, so that no read waits long for that of another.
  mutating func openReadRound() {
    let openMax = leadership.slowRoundTime < Self.slowRoundTimeMax ? 1 : Self.openRoundsMax
    guard !leadership.waitingReads.isEmpty, leadership.readBatches.count < openMax,
      isReadyToServe || settings.bugs.contains(.readBeforeOwnTerm)
    else { return }
    openRound()
    leadership.readBatches.append(
      Leadership.ReadBatch(
        round: leadership.round, sentAt: now.monotonic, index: commitIndex,
        reads: leadership.waitingReads))
    (leadership.waitingReads, leadership.spareReads) = (leadership.spareReads, [])
    roundsAnswered()
  }

  mutating func openRound() {
    leadership.round += 1
    leadership.roundTick = ticks
    leadership.isDue = true
    if leadership.round % Self.roundsPerChoice == 0 || !leadership.asksEveryone && !isNearQuorum {
      askEveryone()
    }
    guard settings.leaseReads else { return }
    // A round that was sent so long ago cannot extend the lease any more.
    let (lease, time) = (settings.leaseNanoseconds, now.monotonic)
    leadership.roundTimes.removeAll { $0.sentAt + lease <= time }
    leadership.roundTimes.append(
      Leadership.RoundTime(round: leadership.round, sentAt: time))
    extendLease()
  }

  /// Whether reads are answered without asking other replicas, because a quorum has promised, in
  /// its answers to a round, not to vote before the lease ends (thesis §6.4.1). The lease is
  /// checked against the beginning of the turn, so that it has expired after a pause.
  package var holdsLease: Bool {
    settings.leaseReads && leadership.mayLease && isReadyToServe
      && leaseCheckTime < leadership.leaseEnd
  }

  private var leaseCheckTime: UInt64 {
    settings.bugs.contains(.leaseCheckedBeforeIndex) ? pace.turnBefore : now.monotonic
  }

  /// A round with every heartbeat renews the lease. If a round is not answered within a tick, all
  /// followers are asked.
  mutating func tickRounds() {
    if settings.leaseReads, ticks - leadership.roundTick >= UInt64(settings.heartbeatTicks) {
      openRound()
    }
    if awaitsNear, leadership.roundTick < ticks { askEveryone() }
  }

  // Which followers a round is sent to. Only the answers of a quorum count, and each further
  // message wakes up two processes. So after a round for all followers, the next ones go only to
  // those that answered first. All are asked again after some rounds, so that a follower that has
  // become slow is left out, and also with the next tick if an answer is missing.

  private static let roundsPerChoice: UInt64 = 64

  private mutating func askEveryone() {
    for position in leadership.peers.indices { leadership.peers[position].isNear = false }
    (leadership.asksEveryone, leadership.firstRoundForAll) = (true, leadership.round)
    leadership.isDue = true
  }

  /// Whether the followers that answered first form a quorum with this leader.
  private var isNearQuorum: Bool {
    Quorum.holds(membership) { voter in
      voter == id || leadership.position(of: voter).map { leadership.peers[$0].isNear } ?? false
    }
  }

  /// A follower has answered a round that went to all.
  mutating func answeredRound(_ position: Int) {
    guard leadership.asksEveryone, membership.isVoter(leadership.peers[position].id) else { return }
    leadership.peers[position].isNear = true
    leadership.asksEveryone = !isNearQuorum
  }

  /// Whether the active round was sent only to some followers.
  var awaitsNear: Bool {
    !leadership.asksEveryone && quorumRound { $0.roundAnswered } < leadership.round
  }

  /// Extends the lease, which begins when the newest round was sent that a quorum has answered with
  /// a promise.
  mutating func extendLease() {
    let promised = quorumRound { $0.roundPromised }
    let count = leadership.roundTimes.count { $0.round <= promised }
    guard count > 0 else { return }
    let sentAt = leadership.roundTimes[count - 1].sentAt
    leadership.leaseEnd = max(leadership.leaseEnd, sentAt + settings.leaseNanoseconds)
    leadership.roundTimes.removeFirst(count)
  }

  /// The newest round that a quorum has answered, including this leader.
  private func quorumRound(_ round: (Progress) -> UInt64) -> UInt64 {
    Quorum.reached(membership) { voter in
      if voter == id { return leadership.round }
      return leadership.position(of: voter).map { round(leadership.peers[$0]) } ?? 0
    }
  }

  /// Evaluates the answers to rounds.
  mutating func roundsAnswered() {
    guard !leadership.readBatches.isEmpty else { return }
    let answered = quorumRound { $0.roundAnswered }
    while !leadership.readBatches.isEmpty, leadership.readBatches[0].round <= answered {
      var batch = leadership.readBatches.removeFirst()
      for read in batch.reads { answer(read, index: batch.index) }
      let duration = now.monotonic - min(now.monotonic, batch.sentAt)
      leadership.slowRoundTime =
        duration < Self.quickRound ? 0 : min(leadership.slowRoundTime + duration, 1 << 60)
      batch.reads.removeAll(keepingUpTo: 64)
      leadership.spareReads = batch.reads
    }
    if !leadership.waitingReads.isEmpty { leadership.isDue = true }
  }

  /// The leadership has ended, so clients must repeat their reads.
  mutating func dropReads() {
    for batch in leadership.readBatches {
      for read in batch.reads { answer(read, index: nil) }
    }
    for read in leadership.waitingReads { answer(read, index: nil) }
    leadership.readBatches = []
    leadership.waitingReads = []
  }

  private mutating func answer(_ read: Leadership.Read, index: LogIndex?) {
    if let from = read.from {
      let clock = index == nil ? 0 : nextStamp()
      send(.readIndexReply(context: read.context, index: index, clock: clock), to: from)
    } else if let index {
      upcoming.reads.append(.confirmed(context: read.context, index: index))
    } else {
      upcoming.reads.append(.dropped(context: read.context))
    }
  }
}
