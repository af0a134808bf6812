import KVBasics
import KVJournal
import KVLinks
import KVPorts
import KVServices
import KVShardMap
import KVWire

/// A replica that reports a new address to its group.
struct Claim: Sendable {
  var hello: ReplicaHello
  /// The connection of the replica. If its process is gone, so is the claim.
  var connection: ConnectionID
  /// When the claim began, in monotonic nanoseconds.
  var since: UInt64
}

/// Replicas with new addresses: see ``Relocation``.
extension Node {
  /// How long a replica and another one that claims its identity at a new address may both be
  /// active, because the connection of a process that has just ended may still seem open. After
  /// that the claimant is refused.
  private static var rivalNanoseconds: UInt64 { 3_000 * nanosecondsPerMillisecond }

  /// Notes that a member reports a new address, and lets it wait until the group has recorded this.
  /// Then its connection is closed, and the replica connects again.
  /// - Returns: false if the caller is not such a member.
  mutating func holdsClaim(of caller: ReplicaHello, on connection: ConnectionID) -> Bool {
    guard caller.previous != .unknown, !caller.address.isEmpty, caller.level >= level,
      let known = roster.member(caller.from), known.incarnation != .unknown,
      known.incarnation == caller.previous
        || known.incarnation == caller.incarnation && known.address.peer != caller.address
    else { return false }
    let isKnown = roster.claims[caller.from]?.hello == caller
    roster.claims[caller.from] = Claim(
      hello: caller, connection: connection,
      since: isKnown ? roster.claims[caller.from]?.since ?? now.monotonic : now.monotonic)
    if !isKnown {
      effects.events.append(
        LogEvent(.info, "replica \(caller.from) now has the address \(caller.address)"))
    }
    callers.keepWaiting(connection)
    backgroundRequests.noteNews()
    return true
  }

  /// What a leader must write into the membership about replicas with new addresses.
  mutating func relocatedContexts() -> [ReplicaID: [UInt8]] {
    var contexts: [ReplicaID: [UInt8]] = [:]
    if roster.relocation == nil, roster.claims.isEmpty { return contexts }
    for member in roster.members {
      let replica = member.address.id
      if var moved = bindable(replica) {
        moved.level = member.level
        contexts[replica] = moved.encoded()
      } else if let context = roster.membership.contexts[replica],
        Member(replica, encoded: context)?.address != member.address
      {
        contexts[replica] = member.encoded()
      }
    }
    return contexts
  }

  /// The member at its new address, once the replica no longer answers at the old one.
  private mutating func bindable(_ replica: ReplicaID) -> Member? {
    guard let claim = roster.claims[replica] else { return nil }
    guard callers.contains(claim.connection) else {
      roster.claims[replica] = nil
      return nil
    }
    guard isSilent(replica) else {
      sendAwayIfLate(replica)
      return nil
    }
    return Member(
      address: ReplicaAddress(
        id: replica, peer: claim.hello.address, redis: claim.hello.redis),
      incarnation: claim.hello.incarnation)
  }

  /// Whether a leader has not heard from another member for an election timeout.
  func isSilent(_ replica: ReplicaID) -> Bool {
    guard replica != identity.replica else { return false }
    let silence = raft.progress.first { $0.id == replica }?.ticksSinceHeard ?? .max
    return silence > settings.raft.electionTicks.lowerBound
  }

  /// If the caller claims to be the leader that this replica follows, no other replica can refuse
  /// it.
  mutating func sendAwayRivalOfLeader() {
    guard !roster.claims.isEmpty, let leader = raft.leader, leader != identity.replica else {
      return
    }
    sendAwayIfLate(leader)
  }

  private mutating func sendAwayIfLate(_ replica: ReplicaID) {
    guard let claim = roster.claims[replica], now.monotonic >= claim.since + Self.rivalNanoseconds
    else {
      return
    }
    let place = roster.member(replica)?.address.peer ?? "?"
    let reason =
      "replica \(replica) of group \(identity.group) runs at \(place), but this folder claims to "
      + "be the same replica at \(claim.hello.address). A copy cannot run next to the original. "
      + settings.replacementAdvice
    roster.claims[replica] = nil
    outbox.send(.dismissal(reason: reason), on: claim.connection)
    effects.events.append(LogEvent(.warning, reason))
    close(claim.connection, nil)
  }

  /// The membership has changed: replicas whose address it now contains can connect again, and what
  /// it knows need not be kept here.
  mutating func settleClaims() {
    for replica in roster.claims.keys.sorted() {
      guard let claim = roster.claims[replica],
        roster.member(replica)?.incarnation == claim.hello.incarnation,
        roster.member(replica)?.address.peer == claim.hello.address
      else { continue }
      roster.claims[replica] = nil
      if callers.contains(claim.connection) { close(claim.connection, nil) }
    }
  }

  /// After all replicas have moved and the group knows all new addresses, the note about the move
  /// can be deleted.
  mutating func forgetRelocation() {
    guard let moves = roster.relocation?.moved, roster.relocation?.previous == .unknown,
      raft.isMembershipSettled,
      !roster.membership.contexts.contains(where: { replica, context in
        moves.contains { move in
          guard move.now.id == replica else { return false }
          let known = Member(replica, encoded: context)?.address
          return known?.peer == move.before && known != move.now
        }
      })
    else { return }
    roster.relocation = nil
    effects.background.append(.perform(.removals, Relocation.removal))
  }
}
