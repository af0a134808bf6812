import KVBasics
import KVPorts
import KVServices
import KVShardMap
import KVWire
import Raft

extension Node {
  /// Applies the membership in force, committed or not: which replicas to connect to, and where.
  mutating func followMembership() {
    guard roster.follow(raft.membership, revision: raft.membershipRevision) else { return }
    tell(.levelChanged(roster.level))
    tell(.membersChanged(roster.members.map(\.address), learners: roster.membership.learners))
    for member in roster.members where member.address.id != identity.replica {
      if let place = peers.meet(member.address) {
        let hasMoved = peers[place].address.peer != member.address.peer
        dropPeer(
          place, hasMoved ? "its address is now \(member.address.peer)" : "the members have changed"
        )
        peers[place].address = member.address
      }
    }
    peers.keep(roster.membership, now: now.monotonic)
    let others = roster.membership.everyone.filter { $0 != identity.replica }
    linkWatch.follow(roster.level.watchesLinks ? others : [], now: now.monotonic)
    settleClaims()
    dismissImpostors()
    if let known = roster.member(identity.replica)?.incarnation, known != .unknown,
      known != identity.incarnation, known != roster.relocation?.previous,
      !settings.bugs.contains(.wipedReplicaVotes)
    {
      leave(because: dismissal(of: identity.replica, identity.incarnation, known))
    }
  }

  // New folders under an old id.

  /// Why a replica with this folder is not the one that the group knows; `nil`: it may be.
  mutating func problem(
    of replica: ReplicaID, _ incarnation: Incarnation, knowing known: FeatureLevel
  ) -> String? {
    if let reason = problem(of: replica, knowing: known) { return reason }
    if let known = roster.member(replica)?.incarnation, known != .unknown, known != incarnation,
      !settings.bugs.contains(.wipedReplicaVotes)
    {
      return dismissal(of: replica, incarnation, known)
    }
    if roster.heard(incarnation, of: replica) { backgroundRequests.noteNews() }
    return nil
  }

  private func dismissal(
    of replica: ReplicaID, _ found: Incarnation, _ known: Incarnation
  ) -> String {
    let advice =
      "Create a folder for a new id with 'shardkv-server init --join', run it, and then "
      + "'shardkv-cli group replace \(identity.group) \(replica) NEW=HOST:PORT'"
    return
      "replica \(replica) of group \(identity.group) has folder \(found), but the group knows it "
      + "with folder \(known). A replica that lost its folder has forgotten its votes, and cannot "
      + "return under its old id. \(settings.isSupervised ? settings.replacementAdvice : advice)"
  }

  /// Closes connections of replicas whose hello named another folder than the membership now does.
  /// They were accepted before this was known here.
  private mutating func dismissImpostors() {
    guard !settings.bugs.contains(.wipedReplicaVotes) else { return }
    for (connection, caller) in callers.peers {
      guard let known = roster.member(caller.from)?.incarnation, known != .unknown,
        caller.incarnation != known
      else { continue }
      effects.rarePaths.insert(.impostorDismissed)
      let reason = dismissal(of: caller.from, caller.incarnation, known)
      outbox.send(.dismissal(reason: reason), on: connection)
      close(connection, nil)
    }
  }

  /// The group does not know this replica's folder, so the replica must stop.
  mutating func leave(because reason: String) {
    guard effects.stop == nil else { return }
    effects.stop = .dismissed(reason)
    effects.events.append(LogEvent(.error, reason))
  }

  /// Lets the leader write the folders of replicas, and their new addresses, into the membership in
  /// one entry. From then on another folder under the same id is refused.
  /// - Returns: whether nothing is left to write.
  mutating func bindMembers() -> Bool {
    guard raft.hasCaughtUp(at: applied), raft.isMembershipSettled, !isTransferring else {
      return false
    }
    var contexts = relocatedContexts()
    let first = firstLevel
    for member in roster.members where member.incarnation == .unknown || first != nil {
      let replica = member.address.id
      let found = roster.incarnation(of: replica)
      guard found != .unknown || first != nil else { continue }
      var bound = member
      if member.incarnation == .unknown { bound.incarnation = found }
      if let first { bound.level = first }
      contexts[replica] = bound.encoded()
    }
    recordCopies(in: &contexts)
    if contexts.isEmpty { return roster.claims.isEmpty }
    if case .accepted = raft.propose(MembershipChange(contexts: contexts)) { return true }
    return false
  }

  // Commands of operators.

  mutating func handle(_ command: MembershipCommand, _ requester: Requester) {
    guard raft.role == .leader else {
      return reply(requester, .refused(.wrongLeader(hint: leaderAddress)))
    }
    guard !isTransferring, !isBehind else { return reply(requester, .refused(.notReady)) }
    guard case .fenced(let order, let number) = command else {
      return carryOut(command, asked: command, requester)
    }
    guard let present = record?.membershipIndex else {
      return reply(requester, .refused(.notReady))
    }
    guard number == present else {
      return reply(requester, .refused(.invalid("the order was made for another membership")))
    }
    carryOut(order, asked: command, requester)
  }

  /// - Parameter asked: the command, with its fence if it has one.
  private mutating func carryOut(
    _ command: MembershipCommand, asked: MembershipCommand, _ requester: Requester
  ) {
    let isFenced = command != asked
    let change: MembershipChange
    switch command {
    case .fenced: return reply(requester, ServiceRequest.unreadable)
    case .remove(let replica) where isFenced && !raft.membership.includes(replica):
      change = MembershipChange(contexts: raft.membership.contexts)
    case .add(let address) where roster.survivor?.gaveUp(address.id) == true:
      return reply(
        requester,
        .refused(
          .invalid(
            Reason(
              "replica \(address.id) was given up when the group was recovered: create a folder "
                + "for a new replica with 'shardkv-server init --join'"))))
    case .add(let address):
      // A new replica may have the address of a lost one, on the same machine.
      if let other = roster.members.first(where: { $0.address.peer == address.peer })?.address.id,
        other != address.id, !isSilent(other),
        // Its supervisor stops it when it starts the new one.
        !isFenced || other == identity.replica || faults[other] != .folderLost
      {
        return reply(
          requester,
          .refused(
            .invalid(
              Reason(
                "\(address.peer) is the address of member \(other), which still answers there"))))
      }
      change = MembershipChange(
        adding: [address.id],
        contexts: [address.id: Member(address: address, level: level).encoded()])
    case .promote(let replica): change = .promote(replica)
    case .remove(let replica): change = .remove(replica)
    case .replace(let old, let new): change = .replace(old, with: new)
    // The controllers' order may be late.
    case .transfer(let target?)
    where isFenced && !linkWatch.mayLead(target, insteadOf: identity.replica, now: now.monotonic):
      return reply(requester, .refused(.invalid("replica \(target) is not fit to lead now")))
    case .transfer(let target):
      noteOrder(asked, of: requester)
      candidacy.noteTransfer(in: raft.term, isByOperator: !isFenced, now: now.monotonic)
      return beginTransfer(to: target, for: requester)
    case .raise(let next):
      if next <= level { return reply(requester, .done(.zero)) }
      if let reason = roster.obstacle(to: next, own: settings.level) {
        return reply(requester, .refused(.invalid(Reason(reason))))
      }
      change = roster.raising(to: next)
    }
    switch raft.propose(change) {
    case .accepted:
      noteOrder(asked, of: requester)
      reply(requester, .done(.zero))
    case .refused(.notLeader): reply(requester, .refused(.wrongLeader(hint: leaderAddress)))
    case .refused(.notReady), .refused(.changePending), .refused(.transferring):
      reply(requester, .refused(.notReady))
    case .refused(.overloaded): reply(requester, .refused(.overloaded))
    case .refused(let refusal): reply(requester, .refused(.invalid("\(refusal)")))
    }
  }
}
