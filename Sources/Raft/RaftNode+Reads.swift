import KVBasics
import KVRaftMessages

extension RaftNode {
  /// The most reads that may wait for their round.
  private static let waitingReadsMax = 1 << 16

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
    if standing == .leader, membership.includes(sender), !leadership.isResuming {
      begin(read)
    } else {
      answer(read, index: nil)
    }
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
  /// until then a leader does not know everything that is committed. Reads that arrive during a
  /// round wait for its end and share the next one, but wait for at most one tick.
  mutating func openReadRound() {
    guard !leadership.waitingReads.isEmpty,
      leadership.readBatches.isEmpty || leadership.roundTick < ticks,
      isReadyToServe || settings.bugs.contains(.readBeforeOwnTerm)
    else { return }
    openRound()
    leadership.readBatches.append(
      Leadership.ReadBatch(
        round: leadership.round, index: commitIndex, reads: leadership.waitingReads))
    (leadership.waitingReads, leadership.spareReads) = (leadership.spareReads, [])
    roundsAnswered()
  }

  mutating func openRound() {
    leadership.round += 1
    leadership.roundTick = ticks
    leadership.isDue = true
    if leadership.round % Self.roundsPerChoice == 0 || !isNearQuorum { askEveryone() }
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
  /// followers are asked, and the reads that wait for it continue.
  mutating func tickRounds() {
    if settings.leaseReads, ticks - leadership.roundTick >= UInt64(settings.heartbeatTicks) {
      openRound()
    }
    if awaitsNear, leadership.roundTick < ticks { askEveryone() }
    if !leadership.waitingReads.isEmpty { leadership.isDue = true }
  }

  // Which followers a round is sent to. Only the answers of a quorum count, and each further
  // message wakes up two processes. So after a round for all followers, the next ones go only to
  // those that answered first. All are asked again after some rounds, so that a follower that has
  // become slow is left out, and also with the next tick if an answer is missing.

  private static let roundsPerChoice: UInt64 = 64

  private mutating func askEveryone() {
    for position in leadership.peers.indices { leadership.peers[position].isNear = false }
    leadership.asksEveryone = true
    leadership.isDue = true
  }

  /// Whether the followers that answered first form a quorum with this leader.
  private var isNearQuorum: Bool {
    Quorum.holds(membership) { voter in
      voter == id || leadership.position(of: voter).map { leadership.peers[$0].isNear } ?? false
    }
  }

  /// A follower has answered the newest round.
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
      batch.reads.removeAll(keepingUpTo: 64)
      leadership.spareReads = batch.reads
    }
    if leadership.readBatches.isEmpty, !leadership.waitingReads.isEmpty { leadership.isDue = true }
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
      send(.readIndexReply(context: read.context, index: index), to: from)
    } else if let index {
      upcoming.reads.append(.confirmed(context: read.context, index: index))
    } else {
      upcoming.reads.append(.dropped(context: read.context))
    }
  }
}
