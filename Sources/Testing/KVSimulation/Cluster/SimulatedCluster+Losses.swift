import KVBasics
import KVJournal
import KVNode
import KVRaftMessages
import KVServices
import Raft

/// Decides which losses a group can tolerate.
extension SimulatedCluster {
  /// The membership in force for a replica, whether it is running or not; `nil` if it cannot start.
  func membershipInForce(_ replica: Replica) -> Membership? {
    if let node = replica.node { return node.membership }
    return recovery(of: replica).map { DurableLog($0).membership() }
  }

  /// Whether a replica's disk may have forgotten something. Of a replica that is down: whether it
  /// would find this when it starts.
  func isInDoubt(_ replica: Replica) -> Bool { doubt(of: replica) != nil }

  private func doubt(of replica: Replica) -> Trust.Cause? {
    if let node = replica.node { return node.observation.trust.cause }
    return recovery(of: replica)?.state.trust.cause
  }

  /// Whether a replica is running or could be started.
  func canStart(_ replica: Replica) -> Bool { replica.host.isUp || recovery(of: replica) != nil }

  private func recovery(of replica: Replica) -> Recovery? {
    try? Journal.recover(replica.host.disk.reader, settings: settings.journal)
  }

  /// Whether a group can no longer elect a leader: a voter is lost for good, and the remaining ones
  /// without doubts are not a quorum. Only an operator can repair such a group.
  func isStuck(_ position: Int) -> Bool {
    let members = intactMembers(of: position).filter(canStart)
    let trusted = members.filter { !isInDoubt($0) }.map(\.member.id)
    let present = members.map(\.member.id)
    let believed =
      members.compactMap(membershipInForce) + [watches[position].memberships.current]
    return believed.contains { membership in
      !membership.voters.isEmpty && !Quorum.holds(membership) { trusted.contains($0) }
        && !(membership.voters + membership.outgoing).allSatisfy { present.contains($0) }
    }
  }

  /// Whether a group needs all votes, and the only replica that would get them cannot campaign: its
  /// log is damaged, and still the longest. The others may have lost these entries in a power cut
  /// after they were committed, so only an operator may decide to continue without them.
  func hasOnlyDamagedCandidate(_ position: Int) -> Bool {
    let members = intactMembers(of: position).filter(canStart)
    let trusted = members.filter { !isInDoubt($0) }.map(\.member.id)
    guard !Quorum.holds(watches[position].memberships.current, agrees: trusted.contains) else {
      return false
    }
    func end(_ replica: Replica) -> (Term, LogIndex) {
      durableLog(of: replica).map { ($0.last.term, $0.last.index) } ?? (.zero, .zero)
    }
    let candidates = members.filter { doubt(of: $0) != .damage }
    return members.contains { member in candidates.allSatisfy { end($0) < end(member) } }
  }

  /// Whether any other replica of the group counts this one as a member.
  func isBelieved(_ replica: Replica) -> Bool {
    replicas.contains {
      $0.group == replica.group && $0.host.index != replica.host.index && $0.host.isIntact
        && membershipInForce($0)?.includes(replica.member.id) == true
    }
  }

  /// Whether the replica of a running host counts itself as a member, although a later membership
  /// without it is committed.
  func missedItsRemoval(_ host: SimulatedHost) -> Bool {
    guard let replica = replicas.first(where: { $0.host.index == host.index }) else { return false }
    return replica.node?.membership.includes(replica.member.id) == true
      && !watches[replica.group].memberships.current.includes(replica.member.id)
  }

  /// Notes that a replica's folder was restored from a copy. The replica may have led a term that
  /// is known only to replicas that were restored, too. Then another one may lead the same term.
  func notePutBack(of replica: Replica) {
    noteLoss(of: replica)
    watches[replica.group].forgetTerms(ledBy: replica.host.index)
  }

  /// Starts a new replica that replaces one that is down, as `run --create` does if it finds an
  /// empty volume. Nobody else helps it.
  func startSuccessor(of lost: Replica) {
    let new = addJoiner(to: lost.group)
    var known = plan.groups[lost.group].members.map(\.peer)
    // If nothing runs at the first addresses any more, an operator must have updated the settings.
    if !hasIntactReplica(at: known) {
      known = intactMembers(of: lost.group).map(\.member.peer) + [lost.member.peer]
    }
    let home = GroupPlaces(members: known, own: lost.member.peer, silenceMin: 3_000)
    places[new.host.index] = home
    places[lost.host.index] = home
    lost.host.hasSuccessor = true
    successors[new.host.index] = lost.member.id
    changesOpen[lost.group, default: 0] += 1
    simulator.start(new.host)
  }

  /// Restarts the waiting successors with present addresses if all that they know have been retired
  /// since their start, as an operator would.
  func updateSuccessors() {
    for replica in replicas where successors[replica.host.index] != nil {
      guard let old = places[replica.host.index], !hasIntactReplica(at: old.members) else {
        continue
      }
      places[replica.host.index]?.members = intactMembers(of: replica.group).map(\.member.peer)
      simulator.crash(replica.host, losesUnsynced: false, silently: false)
      simulator.start(replica.host)
    }
  }

  private func hasIntactReplica(at addresses: [String]) -> Bool {
    replicas.contains { addresses.contains($0.member.peer) && $0.host.isIntact }
  }

  /// Notes which successors no longer change their groups, because these have no lost replica any
  /// more.
  func noteSuccessions() {
    for replica in replicas {
      guard let lost = successors[replica.host.index],
        !watches[replica.group].memberships.current.includes(lost)
      else { continue }
      simulator.trace("\(replica.host.name) has succeeded replica \(lost)")
      if watches[replica.group].memberships.current.isVoter(replica.member.id) {
        simulator.noteSuccession()
      }
      successors[replica.host.index] = nil
      changesOpen[replica.group, default: 0] -= 1
      changeEndedAt[replica.group] = simulator.now
    }
  }

  /// Notes that a replica's disk is lost or damaged.
  func noteLoss(of replica: Replica) { lostAt[replica.group] = simulator.now }

  /// The time before which the members of a group must not be changed. A leader notices only after
  /// an election timeout that a replica is gone, and could otherwise remove one that is now needed.
  func changesAreSafe(in group: Int) -> UInt64 { lostAt[group].map { $0 + 1_500_000_000 } ?? 0 }

  /// Whether a requested change may still be on its way to the leader, so that it is unknown which
  /// replicas will be needed. This lasts while the clerk tries and for some time afterwards, which
  /// is longer if links are cut or if a process is stopped or waits for its disk.
  private func isAskedToChange(_ group: Int) -> Bool {
    if changesOpen[group, default: 0] > 0 { return true }
    guard let ended = changeEndedAt[group] else { return false }
    let isHeldUp =
      simulator.network.hasCuts
      || replicas.contains { $0.group == group && ($0.host.isPaused || $0.host.sync != nil) }
    return simulator.now < ended + (isHeldUp ? 15_000_000_000 : 500_000_000)
  }

  /// Whether a change may still be made although its operator has stopped waiting: a node that did
  /// not lead keeps the request until there is a leader.
  func mayStillChange(_ group: Int) -> Bool {
    changeLostAt[group].map { simulator.now < $0 + 15_000_000_000 } ?? false
  }

  /// Whether older folders of all these replicas, which are down, can be restored without losing an
  /// acknowledged write: another replica has every entry, and all replicas can take part in the
  /// election.
  package func canPutBack(_ chosen: [Replica]) -> Bool {
    guard let position = chosen.first?.group else { return false }
    let members = replicas.filter { $0.group == position }
    let indexes = chosen.map(\.host.index)
    return members.allSatisfy { $0.host.isIntact && !$0.host.isDamaged && !isInDoubt($0) }
      && chosen.allSatisfy { !$0.host.isUp }
      && members.contains { replica in
        !indexes.contains(replica.host.index)
          && durableLog(of: replica)?.contains(watches[position].lastCommitted) == true
      }
  }

  /// Whether a replica that is down may lose its disk. No acknowledged write may be lost with it,
  /// and replicas without these writes must not become a quorum.
  ///
  /// - Of every membership that any replica uses, including joint ones, a quorum must remain of
  ///   intact replicas that have on their disks all committed entries and the entries of this one.
  /// - With `comesBack` the replica may return with a new folder under its old id. Then the
  ///   remaining
  ///   replicas must know the id of its old folder, so that the new one cannot complete a quorum.
  func canLose(_ lost: Replica, comesBack: Bool) -> Bool {
    guard lost.host.isIntact, !lost.host.isDamaged, !lost.host.isUp,
      !isAskedToChange(lost.group), let had = durableLog(of: lost)
    else { return false }
    let watch = watches[lost.group]
    var good: [ReplicaID] = []
    var believed = [watch.memberships.current]
    for replica in replicas
    where replica.group == lost.group && replica.host.index != lost.host.index
      && !replica.host.isRetired
    {
      guard replica.host.isIntact, !replica.host.isDamaged, !isInDoubt(replica),
        let log = durableLog(of: replica)
      else { continue }
      believed += [log.membership(), replica.node?.membership].compactMap(\.self)
      let known = log.membership(upTo: watch.furthest)
      let isBound =
        known.incarnation(of: lost.member.id)
        == ClusterPlan.incarnation(lost.member.id, lost.host.folder)
      if log.contains(had.last), log.contains(watch.lastCommitted), isBound || !comesBack {
        good.append(replica.member.id)
      }
    }
    return believed.allSatisfy { membership in
      if membership.voters.isEmpty { return true }
      return Quorum.holds(membership) { good.contains($0) }
    }
  }
}
