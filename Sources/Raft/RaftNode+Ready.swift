import KVBasics
import KVRaftMessages

extension RaftNode {
  /// Every turn asks several times, and the operator of another module is not inlined.
  @inline(__always)
  var hasNewTrust: Bool {
    trust.doubts != handed.trust.doubts || trust.cause?.rawValue != handed.trust.cause?.rawValue
  }

  /// Whether ``takeReady(applying:)`` has anything to return.
  package var hasReady: Bool { hasReady(applying: true) }

  /// Whether ``takeReady(applying:)`` has anything to return; with `false`, apart from committed
  /// entries.
  package func hasReady(applying: Bool) -> Bool {
    !upcoming.messages.isEmpty || !upcoming.messagesAfterSync.isEmpty || following.reply != nil
      || !upcoming.reads.isEmpty || !followerReads.waiting.isEmpty
      || !upcoming.receivedSections.isEmpty || upcoming.contradiction != nil
      || hardState != handed.hardState || hasNewTrust
      || handed.entries < log.last.index
      || (applying && handed.commit < commitIndex && canAdvanceApplying)
      || (standing == .leader && leadership.isDue)
  }

  /// Returns everything that must be done, each thing once. Replication happens here, so that all
  /// proposals and acknowledgements of one turn result in one message per follower.
  ///
  /// - Parameter applying: `false` leaves committed entries for later.
  package mutating func takeReady(applying: Bool = true) -> Ready {
    if standing == .leader { lead() } else { askLeader() }
    if hardState != handed.hardState {
      handed.hardState = hardState
      upcoming.hardState =
        settings.bugs.contains(.voteNotDurable) ? HardState(term: hardState.term) : hardState
    }
    if hasNewTrust {
      handed.trust = trust
      upcoming.trust = trust
    }
    if handed.entries < log.last.index {
      upcoming.entries = log.slice(from: handed.entries.next, through: log.last.index)
      handed.entries = log.last.index
      handed.unsynced.append(
        Handout(last: log.last, upTo: log.last.index, settles: handed.isSettling))
    }
    if applying, handed.commit < commitIndex {
      let (first, bytesMax) = (handed.commit.next, settings.committedBytesMax)
      let portion =
        first > log.lastStored.index
        ? log.batch(from: first, through: commitIndex, bytesMax: bytesMax)
        : storedBatch(for: id, from: first, through: commitIndex, bytesMax: bytesMax)
      upcoming.committed = portion.entries
      if let last = portion.entries.last {
        (handed.commit, handed.stamp) = (last.index, last.stamp)
      }
      if settings.bugs.contains(.replaysUncommitted) { commit(upTo: handed.commit) }
    }
    if let reply = following.reply {
      // If the replica has no leader any more, the answer is for nobody; the next leader will ask
      // again.
      following.reply = nil
      if let leader { sendAfterSync(.appendReply(reply), to: leader) }
    }
    if standing == .leader { requestSections() }
    checkInvariants()
    var ready = Ready()
    swap(&ready, &upcoming)
    return ready
  }

  /// Takes back the memory of a ready that was handled, which saves allocations for the next one.
  package mutating func reuseArrays(of ready: inout Ready) {
    func reuse<Element>(_ used: inout [Element], as next: inout [Element]) {
      guard next.isEmpty else { return }
      used.removeAll(keepingUpTo: 64)
      swap(&used, &next)
    }
    reuse(&ready.messages, as: &upcoming.messages)
    reuse(&ready.messagesAfterSync, as: &upcoming.messagesAfterSync)
    reuse(&ready.reads, as: &upcoming.reads)
  }

  package var term: Term { hardState.term }

  /// Cheaper than ``role``, which searches the membership on a follower.
  package var isLeader: Bool { if case .leader = standing { true } else { false } }

  package var role: Role {
    switch standing {
    case .follower: memberships.isVoter(id) ? .follower : .learner
    case .preCandidate: .preCandidate
    case .candidate: .candidate
    case .leader: .leader
    }
  }

  /// The first and the last entry of the log; `lastIndex` is one less than `firstIndex` if there is
  /// none.
  package var firstIndex: LogIndex { log.base.index.next }
  package var lastIndex: LogIndex { log.last.index }
  package var lastTerm: Term { log.last.term }
  package var lastID: EntryID { log.last }
  /// The replicated clock of the last entry, milliseconds since 1970.
  package var stamp: UInt64 { log.lastStamp }
  /// The membership in force: that of the last membership entry in the log, committed or not.
  package var membership: Membership { _read { yield memberships.current.membership } }
  /// Counts the changes of ``membership`` since this replica started.
  package var membershipRevision: UInt64 { memberships.revision }
  /// The index of the entry with the ``membership``; 0 for the initial one.
  package var membershipIndex: LogIndex { memberships.current.index }
  /// The last entry of the newest durable snapshot; zero if there is none.
  package var snapshot: EntryID { snapshots.own?.last ?? .zero }

  /// Whether a disk has this leader's election, so that no other leader can be elected in its term.
  /// A leader that elected itself alone sends nothing before that.
  package var isElected: Bool { standing == .leader && !leadership.isHeld }

  /// Whether this is a leader that has committed an entry of its own term, so that it knows
  /// everything that was committed before.
  package var isReadyToServe: Bool {
    standing == .leader && commitIndex >= leadership.termStart
  }

  /// Whether this is a leader whose state, with everything up to `applied`, contains all that was
  /// committed before its term. With less it would decide again what was decided long ago.
  package func hasCaughtUp(at applied: LogIndex) -> Bool {
    standing == .leader && applied >= leadership.termStart
  }

  /// Set if the group continued from copies when this leader was elected; `nil` otherwise, or if
  /// another replica leads.
  package var copied: CopiedGroup? { leadership.copied }

  /// The last entry of the oldest snapshot that this leader is sending to a follower.
  package var snapshotSent: LogIndex? {
    leadership.peers.compactMap { $0.sending?.metadata.last.index }.min()
  }

  /// On a leader: the last index that each other replica is known to have, by its id.
  package var matches: [LogIndex] { leadership.peers.map(\.match) }

  /// How many doubts each of them has reported.
  package var peerDoubts: [UInt64] { leadership.peers.map(\.trust.doubts) }

  /// The term of the entry at `index`; `nil` if the entry is not in the log.
  package func term(at index: LogIndex) -> Term? { log.term(at: index) }

  /// The approximate size in a journal of the entries after `index` that are in memory, in
  /// bytes.
  package func bytes(after index: LogIndex) -> Int { log.bytes(after: index) }

  /// The metadata for a snapshot of the state after the entry at `index`; `nil` if that entry is
  /// not committed, or neither in memory nor the last one that was handed out.
  package func metadata(at index: LogIndex) -> SnapshotMetadata? {
    guard index <= commitIndex, index > .zero, let id = log.id(at: index),
      let stamp = index == handed.commit ? handed.stamp : log.stamp(at: index)
    else { return nil }
    let change = memberships.change(at: index)
    return SnapshotMetadata(
      last: id, stamp: stamp, membership: change.membership, membershipIndex: change.index)
  }

  /// The progress of a leader's followers, in ascending order of their ids; empty on other
  /// replicas.
  package var progress: [FollowerProgress] {
    guard standing == .leader else { return [] }
    return leadership.peers.map {
      FollowerProgress(
        id: $0.id, phase: $0.phase.rawValue, match: $0.match, next: $0.next,
        ticksSinceHeard: ticks - $0.heardTick, isInDoubt: $0.trust.isInDoubt, hasRoom: $0.hasRoom,
        sections: $0.sending?.section, isBehind: $0.backlog.isOpen(at: $0.match),
        isCopying: $0.backlog.isShrinking(at: ticks) || $0.catchUpEnd ?? 0 > ticks)
    }
  }

  /// Ends the process if the state contradicts itself.
  package func checkInvariants() {
    let last = log.last
    invariant(
      log.base.index <= handed.commit && handed.commit <= commitIndex && commitIndex <= last.index,
      "\(id): base \(log.base), handed \(handed.commit), commit \(commitIndex), last \(last)"
    )
    invariant(
      durable <= handed.entries && handed.entries <= last.index,
      "\(id): durable \(durable), handed \(handed.entries), last \(last)"
    )
    invariant(last.term <= term, "\(id): last \(last) is above term \(term)")
    invariant(
      snapshot.index <= commitIndex, "\(id): snapshot \(snapshot) is above commit \(commitIndex)")
    invariant(
      standing == .leader || leadership.peers.isEmpty,
      "\(id) keeps progress, but is not the leader")
    guard standing == .leader else { return }
    invariant(leader == id, "\(id) leads but follows \(String(describing: leader))")
    invariant(
      leadership.termStart <= last.index, "\(id): term start \(leadership.termStart) is lost")
    for position in leadership.peers.indices {
      let (match, next) = (leadership.peers[position].match, leadership.peers[position].next)
      invariant(
        match < next && match <= last.index && next <= last.index.next,
        "\(id): \(leadership.peers[position].id) has match \(match), next \(next), our last is "
          + "\(last)")
    }
  }
}

/// The progress of a follower, for the status.
package struct FollowerProgress: Hashable, Sendable {
  package var id: ReplicaID
  /// `probe`, `replicate` or `snapshot`.
  package var phase: String
  /// The last index that is durable at the follower, and the next entry to send.
  package var match: LogIndex
  package var next: LogIndex
  package var ticksSinceHeard: UInt64
  /// Whether the follower may have lost something, so that it does not count until its doubt is
  /// settled.
  package var isInDoubt: Bool
  package var hasRoom: Bool
  /// How many sections of a snapshot it has; `nil`: it gets none.
  package var sections: Int?
  /// Whether it lacks entries that were committed three seconds ago, or while it was away.
  package var isBehind: Bool
  /// Whether it is behind, and has got more of what it lacks in the last ten seconds.
  package var isCopying: Bool
}
