import KVBasics
import KVRaftMessages

/// A snapshot that a leader is sending to this replica.
struct IncomingSnapshot: Sendable {
  var metadata: SnapshotMetadata
  /// The term of the leader that sends the snapshot.
  var term: Term
  var nextSection = 0
  /// Whether all sections were handed out, and the shell is replacing the state machine.
  var isComplete = false
}

extension RaftNode {
  /// Whether the shell is replacing the state machine. Until that is done, this replica does not
  /// append, commit or start elections, so that the state machine cannot go back.
  var isRestoring: Bool { snapshots.incoming?.isComplete ?? false }

  // Sending.

  /// Starts to send the newest snapshot to a follower that needs compacted entries.
  mutating func startSnapshot(to position: Int) {
    guard let own = snapshots.own else { return }
    leadership.peers[position].become(.snapshot, next: leadership.peers[position].next)
    leadership.peers[position].sending = SnapshotSending(
      metadata: own, askedTick: ticks, retryTicks: retryTicksMin)
    beginCatchUp(of: position)
    leadership.isDue = true
  }

  private var retryTicksMin: UInt64 { UInt64(settings.heartbeatTicks * 2) }
  private var retryTicksMax: UInt64 { UInt64(settings.electionTicks.upperBound * 2) }

  /// Requests a section again that was not answered for too long.
  mutating func retrySection(of position: Int) {
    guard var sending = leadership.peers[position].sending, !sending.isDue,
      ticks - sending.askedTick >= sending.retryTicks, let own = snapshots.own
    else { return }
    let mayBeSlow = sending.metadata.last == own.last && sending.retryTicks < retryTicksMax
    if sending.wasGiven || sending.isComplete || mayBeSlow {
      // The message was lost, or the shell is still reading the section; or, if the follower has
      // all sections, its answer shows whether it is still restoring or has lost data.
      sending.goBack(
        to: sending.section, tick: ticks,
        retryTicks: min(sending.retryTicks * 2, retryTicksMax))
    } else {
      // The shell does not have that section any more: start again with the newest snapshot.
      sending = SnapshotSending(
        metadata: own, askedTick: ticks, retryTicks: retryTicksMin)
    }
    leadership.peers[position].sending = sending
    leadership.isDue = true
  }

  /// Asks the shell for the sections that must be read from the snapshot's file.
  mutating func requestSections() {
    for position in leadership.peers.indices where leadership.peers[position].phase == .snapshot {
      guard let sending = leadership.peers[position].sending, sending.isDue else { continue }
      leadership.peers[position].sending?.noteRequest(tick: ticks)
      upcoming.wantedSections.append(
        WantedSection(
          to: leadership.peers[position].id, snapshot: sending.metadata.last,
          section: sending.next))
    }
  }

  /// Sends a section that was requested in ``Ready/wantedSections``; this fills in `round`. Ignored
  /// if the follower no longer needs it.
  package mutating func sendSection(_ chunk: SnapshotChunk, to follower: ReplicaID) {
    guard standing == .leader,
      let position = leadership.position(of: follower),
      let sending = leadership.peers[position].sending,
      sending.metadata.last == chunk.metadata.last, sending.next == chunk.section
    else { return }
    leadership.peers[position].sending?.noteSent(isLast: chunk.isLast)
    if leadership.peers[position].sending?.isDue == true { leadership.isDue = true }
    var chunk = chunk
    chunk.metadata = sending.metadata
    chunk.round = leadership.round
    leadership.peers[position].roundSent = leadership.round
    leadership.peers[position].sentTick = ticks
    send(.snapshot(chunk), to: follower)
  }

  mutating func handle(_ reply: SnapshotReply, from follower: ReplicaID) {
    guard standing == .leader, let former = leadership.position(of: follower),
      let position = note(reply.trust, at: former)
    else { return }
    hear(position, round: reply.round, wall: reply.wall, trust: reply.trust)
    guard var sending = leadership.peers[position].sending,
      sending.metadata.last == reply.snapshot, (0..<Int(Int32.max)).contains(reply.nextSection)
    else { return }
    if let count = sending.sectionCount, reply.nextSection >= count {
      sending.complete(sectionCount: count)
      // Restoring shows no progress, however long it takes.
      extendCatchUp(of: position)
    } else if reply.nextSection > sending.section {
      extendCatchUp(of: position)
      sending.advance(to: reply.nextSection, tick: ticks, retryTicks: retryTicksMin)
    } else if reply.nextSection < sending.section {
      sending.goBack(to: reply.nextSection, tick: ticks, retryTicks: retryTicksMin)
    }
    leadership.peers[position].sending = sending
    leadership.isDue = true
  }

  // Receiving.

  mutating func handle(_ chunk: SnapshotChunk, from sender: ReplicaID) {
    guard !refusesSecondLeader(sender) else { return }
    hearLeader(sender)
    let last = chunk.metadata.last
    guard last.term <= term, chunk.section >= 0 else { return }
    if isRestoring {
      replyToSection(chunk)
      return
    }
    if isRefusingAppends, lacks(last) { return reply(.heard, round: chunk.round) }
    if contradicts(last) { return contradicted(at: last.index) }
    if !lacks(last) {
      // Everything in the snapshot is already here.
      commit(upTo: last.index)
      snapshots.incoming = nil
      acknowledge(upTo: last.index, appended: false, round: chunk.round)
      return
    }
    if snapshots.incoming?.metadata.last != last {
      let isOlder =
        snapshots.incoming.map { $0.term == term && last.index < $0.metadata.last.index } ?? false
      if isOlder { return }
      let section =
        settings.bugs.contains(.sectionsMixed) ? snapshots.incoming?.nextSection ?? 0 : 0
      snapshots.incoming = IncomingSnapshot(
        metadata: chunk.metadata, term: term, nextSection: section)
    }
    let currentTerm = term
    snapshots.incoming?.term = currentTerm
    if let wanted = snapshots.incoming?.nextSection, chunk.section == wanted {
      snapshots.incoming?.nextSection = wanted + 1
      snapshots.incoming?.isComplete = chunk.isLast
      upcoming.receivedSections.append(chunk)
    }
    replyToSection(chunk)
  }

  /// Whether a snapshot that ends with `last` contains anything that is missing here.
  package func lacks(_ last: EntryID) -> Bool {
    (last.index > commitIndex && !log.contains(last))
      || settings.bugs.contains(.olderSnapshotInstalled)
  }

  private mutating func replyToSection(_ chunk: SnapshotChunk) {
    guard let incoming = snapshots.incoming, let leader else { return }
    send(
      .snapshotReply(
        SnapshotReply(
          snapshot: incoming.metadata.last, nextSection: incoming.nextSection, round: chunk.round,
          wall: now.wall, trust: durableTrust)), to: leader)
  }

  /// A received snapshot is durable, and has replaced the state machine. It now replaces the whole
  /// log.
  package mutating func snapshotRestored(_ metadata: SnapshotMetadata) {
    snapshots.incoming = nil
    guard lacks(metadata.last) else { return }
    forgetHandouts(from: LogIndex(1))
    var base = metadata.last
    if settings.bugs.contains(.snapshotTermForgotten) { base.term = term }
    log = Log(base: base, baseStamp: metadata.stamp)
    memberships.reset(to: metadata.membership, at: metadata.membershipIndex)
    if let removed = removedAt, metadata.membershipIndex > removed,
      metadata.membership.includes(id)
    {
      removedAt = nil
    }
    snapshots.own = metadata
    commitIndex = metadata.last.index
    handed.commit = metadata.last.index
    handed.entries = metadata.last.index
    handed.stamp = metadata.stamp
    durable = metadata.last.index
    if leader != nil {
      acknowledge(upTo: metadata.last.index, appended: true, round: following.round)
    }
  }

  /// The received snapshot cannot be kept: the leader must send it again from the beginning, or
  /// another one.
  package mutating func snapshotLost() { snapshots.incoming = nil }

  /// A snapshot of this replica's own state is durable. The log before it can be removed, except
  /// for a part that slow followers may still need.
  /// - Parameter oldestBase: see ``trimLog(oldestBase:)``.
  package mutating func compact(upTo metadata: SnapshotMetadata, oldestBase: LogIndex = .zero) {
    guard metadata.last.index > snapshot.index, metadata.last.index <= handed.commit,
      log.contains(metadata.last)
    else { return }
    snapshots.own = metadata
    for position in leadership.peers.indices where leadership.peers[position].phase == .snapshot {
      beginCatchUp(of: position)
    }
    durable = max(durable, metadata.last.index)
    snapshots.unneeded = log.cut(
      behind: metadata.last.index, entriesMax: settings.retainedEntries,
      bytesMax: settings.retainedBytesMax)
    trimLog(oldestBase: oldestBase)
    memberships.compact(upTo: metadata.last.index)
  }
}
