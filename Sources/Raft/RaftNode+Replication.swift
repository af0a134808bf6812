import KVBasics
import KVRaftMessages

extension RaftNode {
  /// The size of the entries in one probe, in bytes. It is small, because a probe may have to be
  /// repeated.
  private static let probeBytesMax = 64 << 10
  /// The time between two messages that tell a follower the group's clock.
  private static let clockTicks = 500 / RaftSettings.tickMilliseconds

  // Proposing.

  /// Why a proposal with this many bytes would be refused now; `nil`: it would be accepted.
  package func refusal(bytes: Int) -> ProposalRefusal? {
    guard standing == .leader else { return .notLeader }
    if let transfer = leadership.transfer, !settings.bugs.contains(.writesDuringTransfer) {
      return .transferring(to: transfer.target)
    }
    if isRefusingAppends { return .noRoom }
    let uncommitted = leadership.uncommittedBytes
    if uncommitted > 0, uncommitted + bytes > settings.uncommittedBytesMax {
      return .overloaded(uncommittedBytes: uncommitted)
    }
    return nil
  }

  /// Puts a command or a clock entry into the log.
  /// - Returns: its place, which is valid unless another leader replaces the entry; `nil`: refused,
  ///   for the reason in ``refusal(bytes:)``.
  package mutating func propose(_ payload: [UInt8], kind: Entry.Kind = .command) -> EntryID? {
    invariant(
      kind == .command || kind == .clock, "\(id): entries of kind \(kind) are Raft's own")
    guard refusal(bytes: payload.count) == nil else { return nil }
    return appendOwn(payload, kind: kind)
  }

  /// The entries after `index` that are in memory, committed or not. A leader has all of its own
  /// term there until they are applied.
  package func entries(after index: LogIndex) -> [Entry] {
    log.slice(from: index.next, through: log.last.index)
  }

  @discardableResult
  mutating func appendOwn(_ payload: [UInt8], kind: Entry.Kind) -> EntryID {
    let id = EntryID(index: log.last.index.next, term: term)
    let entry = Entry(id: id, kind: kind, stamp: nextStamp(), payload: payload)
    leadership.uncommittedBytes += entry.weight
    leadership.isDue = true
    append(entry)
    if settings.bugs.contains(.replyBeforeDisk) { advanceCommit() }
    return id
  }

  mutating func append(_ entry: Entry) {
    log.append(entry)
    if entry.kind == .membership, let change = try? Membership(encoded: entry.payload) {
      enterMembership(change, at: entry.index)
    }
  }

  // Leading.

  mutating func tickLeader() {
    guard hearsQuorum(at: ticks) || settings.bugs.contains(.noCheckQuorum) else {
      // The others may have elected another leader, so clients that wait here should look for it.
      becomeFollower(term: term, leader: nil)
      return
    }
    transferIfUnfit()
    tickTransfer()
    guard standing == .leader else { return }
    tickRounds()
    let due = leadership.recentCommits.note(commitIndex, tick: ticks)
    for position in leadership.peers.indices {
      if let due { leadership.peers[position].backlog.require(due) }
      let peer = leadership.peers[position]
      let isQuiet = ticks - peer.sentTick >= UInt64(settings.heartbeatTicks)
      let lacksCommit = peer.phase == .replicate && peer.commitSent < min(commitIndex, peer.match)
      if isQuiet || lacksCommit {
        leadership.peers[position].isHeartbeatDue = true
        leadership.isDue = true
      }
      retrySection(of: position)
    }
  }

  /// Whether a quorum has answered within the shortest election timeout before this tick. Replicas
  /// in doubt do not count: with them alone, a leader can neither commit anything nor settle their
  /// doubt before all voters have elected it once more.
  func hearsQuorum(at tick: UInt64) -> Bool {
    if tick <= leadership.silentUntil { return true }
    let patience = UInt64(settings.electionTicks.lowerBound)
    func hears(_ position: Int) -> Bool {
      isCounted(position) && tick - leadership.peers[position].heardTick <= patience
    }
    // Usually everyone answers, and nothing need be counted.
    if leadership.peers.indices.allSatisfy(hears) { return true }
    return Quorum.holds(membership) { voter in
      voter == id || leadership.position(of: voter).map(hears) ?? false
    }
  }

  /// This replica has computed for so many ticks, which does not count as waiting for its disk.
  /// Followers carry out the same entries later, so a leader accepts their silence for twice that
  /// time longer than usual, at most 4 minutes. It serves no reads without them.
  package mutating func wasBusy(ticks count: UInt64) {
    timers.diskWait -= min(timers.diskWait, Int(clamping: count))
    let patience = UInt64(settings.electionTicks.lowerBound) + 2 * min(count, Self.silentTicksMax)
    leadership.silentUntil = max(leadership.silentUntil, ticks + min(patience, Self.silentTicksMax))
  }

  private static let silentTicksMax = 240_000 / RaftSettings.tickMilliseconds

  /// Sends every follower what it lacks.
  mutating func lead() {
    leadership.isDue = false
    openReadRound()
    guard !leadership.isHeld else { return }
    for position in leadership.peers.indices {
      replicate(to: position)
      let isAsked = leadership.asksEveryone || leadership.peers[position].isNear
      if leadership.peers[position].isHeartbeatDue
        || isAsked && leadership.peers[position].roundSent < leadership.round
        || awaitsCommit(position)
      {
        sendHeartbeat(to: position)
      }
    }
  }

  /// Whether clients of a follower wait for a commit that it has not heard of. Other followers are
  /// told with the next tick, because a message for each commit wakes up two processes.
  private func awaitsCommit(_ position: Int) -> Bool {
    leadership.peers[position].hasListeners && leadership.peers[position].phase == .replicate
      && leadership.peers[position].commitSent < commitIndex
  }

  private mutating func replicate(to position: Int) {
    // A follower has each of these bytes twice until they are synced.
    let inFlightMax = min(settings.bytesInFlightMax, bufferBytesMax / 2)
    while leadership.peers[position].next <= log.last.index {
      let peer = leadership.peers[position]
      switch peer.phase {
      case .snapshot: return
      case .probe: if peer.isProbing { return }
      case .replicate: if !peer.mayBeSent(settings, bytesMax: inFlightMax) { return }
      }
      guard let previous = log.id(at: peer.next.previous) else {
        startSnapshot(to: position)
        return
      }
      let isProbe = peer.phase == .probe
      let room = min(settings.appendBytesMax, inFlightMax - peer.bytesInFlight)
      let bytesMax = isProbe ? min(Self.probeBytesMax, room) : room
      let batch =
        peer.next > log.lastStored.index
        ? log.batch(from: peer.next, through: log.last.index, bytesMax: bytesMax)
        : storedBatch(for: peer.id, from: peer.next, through: log.last.index, bytesMax: bytesMax)
      guard let last = batch.entries.last else { return }
      sendAppend(previous: previous, batch.entries, to: position)
      if isProbe {
        leadership.peers[position].isProbing = true
        return
      }
      leadership.peers[position].sent(upTo: last.index, bytes: batch.bytes)
    }
  }

  /// Sends an AppendEntries without entries. It refers to the last entry that was sent, so that a
  /// lost message is noticed.
  private mutating func sendHeartbeat(to position: Int) {
    let last = leadership.peers[position].next.previous
    if leadership.peers[position].phase != .snapshot, log.term(at: last) == nil {
      startSnapshot(to: position)
    }
    let previous = log.id(at: last) ?? log.base
    sendAppend(previous: previous, [], to: position)
  }

  private mutating func sendAppend(previous: EntryID, _ entries: [Entry], to position: Int) {
    var request = AppendRequest(
      previous: previous, entries: entries, commit: commitIndex, round: leadership.round,
      settles: settlement(of: leadership.peers[position]))
    if ticks >= leadership.peers[position].nextClockTick, pace.isRunning,
      !settings.bugs.contains(.oldEntriesSetClock)
    {
      request.clock = clock
      leadership.peers[position].nextClockTick = ticks + Self.clockTicks
    }
    send(.append(request), to: leadership.peers[position].id)
    leadership.peers[position].commitSent = commitIndex
    leadership.peers[position].roundSent = leadership.round
    leadership.peers[position].sentTick = ticks
    leadership.peers[position].isHeartbeatDue = false
  }

  /// Notes that a follower has answered in this term.
  mutating func hear(
    _ position: Int, round: UInt64, wall: UInt64, promise: UInt64 = 0, trust: TrustReport
  ) {
    if leadership.peers[position].clock == nil { leadership.clockOfTurn = nil }
    if ticks > leadership.peers[position].heardTick + UInt64(settings.electionTicks.lowerBound) {
      leadership.peers[position].backlog.require(commitIndex)
      noteProgress(of: position)
    }
    leadership.peers[position].heardTick = ticks
    leadership.peers[position].clock = ReportedClock(wall: wall, heardAt: now.monotonic)
    if !pace.isRunning { _ = nextStamp() }
    guard counts(trust, of: position) else { return }
    let answered = min(round, leadership.peers[position].roundSent)
    let isNews = answered > leadership.peers[position].roundAnswered
    if isNews {
      leadership.peers[position].roundAnswered = answered
      if answered >= leadership.firstRoundForAll { answeredRound(position) }
    }
    if settings.leaseReads, promise >= settings.promiseMilliseconds,
      answered > leadership.peers[position].roundPromised
    {
      leadership.peers[position].roundPromised = answered
      extendLease()
    }
    if isNews { roundsAnswered() }
  }

  mutating func handle(_ reply: AppendReply, from follower: ReplicaID) {
    guard standing == .leader, let former = leadership.position(of: follower) else { return }
    if hasForgotten(reply, at: former) { return tellOfDoubt(former) }
    guard let position = note(reply.trust, at: former) else { return }
    leadership.peers[position].hasRoom = reply.hasRoom
    leadership.peers[position].hasListeners = reply.hasListeners
    if reply.hasRoom { leadership.peers[position].roomTick = ticks }
    hear(
      position, round: reply.round, wall: reply.wall, promise: reply.promise, trust: reply.trust)
    switch reply.outcome {
    case .heard: break
    case .matched(let index): matched(index, at: position)
    case .conflict(let previous, let hint): conflict(previous, hint: hint, at: position)
    }
  }

  private mutating func matched(_ index: LogIndex, at position: Int) {
    guard index <= log.last.index else { return showLastEntry(to: position) }
    if settings.bugs.contains(.lateRepliesTakeBack), index < leadership.peers[position].match {
      leadership.peers[position].match = index
    }
    let sent = leadership.peers[position].next.previous
    let grew = leadership.peers[position].acknowledge(
      settings.bugs.contains(.matchFromSent) ? sent : index)
    switch leadership.peers[position].phase {
    case .replicate: break
    case .probe where !grew && !leadership.peers[position].hasRoom:
      // The follower accepts no entries. Once it has answered a heartbeat, a small message tests
      // it.
      leadership.peers[position].isProbing = false
    case .probe:
      leadership.peers[position].become(.replicate, next: leadership.peers[position].match.next)
    case .snapshot:
      guard leadership.peers[position].match >= log.base.index else { return }
      leadership.peers[position].become(.replicate, next: leadership.peers[position].match.next)
    }
    leadership.isDue = true
    if grew {
      noteProgress(of: position)
      if leadership.peers[position].catchUpEnd != nil { advanceCatchUp(of: position) }
      advanceCommit()
      continueTransfer()
    }
  }

  /// A follower has committed more than this leader has, so a majority has forgotten it. A follower
  /// that has compacted the entries where the logs part accepts all older ones. So the next
  /// heartbeat refers to this leader's last entry, which contradicts the follower's log.
  private mutating func showLastEntry(to position: Int) {
    guard leadership.peers[position].phase != .snapshot else { return }
    leadership.peers[position].become(.probe, next: log.last.index.next)
  }

  /// Goes back to where the logs can be equal: by the follower's hint, and in this log past all
  /// entries with a higher term than the hint's, so that each term costs at most one message.
  private mutating func conflict(_ previous: LogIndex, hint: EntryID, at position: Int) {
    let peer = leadership.peers[position]
    guard previous > peer.match, hint.index < previous else { return }
    switch peer.phase {
    case .snapshot: return
    case .probe: guard previous == peer.next.previous else { return }
    case .replicate: guard previous < peer.next else { return }
    }
    let agreed = log.lastEntry(at: hint.index, notAbove: hint.term).index
    // This log may begin after the last entry of the follower; then the hint names the entry that
    // it lacks.
    let next = hint.index < log.base.index ? hint.index.next : agreed.next
    leadership.peers[position].become(.probe, next: min(next, previous))
    leadership.isDue = true
  }

  /// Whether this leader commits nothing for now, so that no write takes effect. It goes on
  /// replicating and confirming reads. The pause ends with the leadership.
  package var pausesCommits: Bool { leadership.pausesCommits }

  package mutating func pauseCommits(_ isPaused: Bool) {
    guard standing == .leader else { return }
    leadership.pausesCommits = isPaused
    advanceCommit()
  }

  /// Commits what a quorum has, if it is of this term. For an entry of an older term, a majority of
  /// copies proves nothing (Raft §5.4.2, Figure 8).
  mutating func advanceCommit() {
    let own = settings.bugs.contains(.replyBeforeDisk) ? log.last.index : durable
    let isHasty =
      settings.bugs.contains(.majorityOfOldMembersOnly) && !membership.outgoing.isEmpty
    let counted = isHasty ? Membership(voters: membership.outgoing) : membership
    let reached = Quorum.reached(counted) { voter in
      if voter == id { return own.rawValue }
      guard let position = leadership.position(of: voter), isCounted(position) else { return 0 }
      return leadership.peers[position].match.rawValue
    }
    let index = LogIndex(reached)
    guard index > commitIndex, !leadership.pausesCommits else { return }
    if index >= leadership.termStart || settings.bugs.contains(.commitOldTermByCounting) {
      commit(upTo: index)
      leadership.isDue = true
    }
  }
}

/// Why a proposal was refused; nothing was written into the log.
package enum ProposalRefusal: Hashable, Sendable {
  case notLeader
  /// The leadership is being transferred to this replica. Soon it either leads, or this replica
  /// accepts proposals again.
  case transferring(to: ReplicaID)
  /// This many bytes are proposed and not committed; with the new ones they would exceed
  /// ``RaftSettings/uncommittedBytesMax``.
  case overloaded(uncommittedBytes: Int)
  /// The leader's disk is full. If any replica has free space, it will become the leader.
  case noRoom
}

extension ProposalRefusal: CustomStringConvertible {
  /// What happened and what to do next, in words.
  package var description: String {
    switch self {
    case .notLeader: "Not proposed: this replica is not the leader of its group. Ask the leader."
    case .transferring(let target):
      "Not proposed: the leadership is being transferred to \(target). Ask that replica, or try "
        + "again in a second."
    case .overloaded(let bytes):
      "Not proposed: \(bytes) bytes are waiting to be committed. Try again later."
    case .noRoom:
      "Not proposed: the leader's disk is full. Free some space on it, or try again in a second: a "
        + "replica with free space will then lead, if there is one."
    }
  }
}
