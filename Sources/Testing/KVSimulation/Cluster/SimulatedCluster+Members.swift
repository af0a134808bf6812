import KVBasics
import KVJournal
import KVNode
import KVRaftMessages
import KVShardMap
import Raft

/// Checks the memberships of groups, and the entries that their quorums have.
extension SimulatedCluster {
  func noteCommitted(_ applied: AppliedMembership, of replica: Replica) {
    let watch = watches[replica.group]
    let leader = leader(of: watch.group)?.member.id
    let (isNew, problem) = watch.memberships.committed(applied, leader: leader)
    if let problem { fail(watch, "\(replica.host.name) \(problem)") }
    guard isNew else { return }
    noteSuccessions()
    simulator.trace("group \(watch.group) has \(applied.membership.text) at \(applied.entry)")
    checkQuorum(replica.group, applied.entry.index, of: applied.membership)
  }

  func noteMembership(
    _ observation: NodeObservation, of index: Int, _ node: any SimulatedNode
  ) {
    let isCommitted = observation.membershipIndex <= observation.appliedIndex
    let before = membershipSeen[index]
    if let before, before.index == observation.membershipIndex, before.isCommitted == isCommitted,
      before.life.folder == replicas[index].host.folder
    {
      return
    }
    let (replica, host) = (replicas[index], replicas[index].host)
    let watch = watches[replica.group]
    membershipSeen[index] = (HostLife(host), observation.membershipIndex, isCommitted)
    if observation.membershipIndex > observation.lastIndex {
      fail(
        watch,
        "\(host.name) uses a membership at index \(observation.membershipIndex), but its log ends "
          + "at \(observation.lastIndex)")
    }
    let problem = watch.memberships.problem(
      of: node.membership, at: observation.membershipIndex, applied: observation.appliedIndex)
    if let problem { fail(watch, "\(host.name) \(problem)") }
    guard observation.role == .leader, let before, before.index < observation.membershipIndex,
      observation.membershipIndex == observation.lastIndex
    else { return }
    if !observation.isReadyToServe || before.index > observation.commitIndex {
      fail(
        watch,
        "\(host.name) changes the membership at \(observation.membershipIndex), but has not "
          + "committed the one at \(before.index) or no entry of its own term")
    }
    checkPromotion(in: node.membership, at: observation.membershipIndex, of: replica)
    didChangeMembership?(host)
  }

  private func fail(_ watch: GroupWatch, _ message: String) {
    simulator.fail(.wrongResult, "group \(watch.group): \(message)")
  }

  /// Checks that a learner has nearly all entries when it becomes a voter, so that the group does
  /// not have to wait for it.
  private func checkPromotion(
    in membership: Membership, at index: LogIndex, of leader: Replica
  ) {
    guard !membership.outgoing.isEmpty else { return }
    for replica in replicas
    where replica.group == leader.group && membership.voters.contains(replica.member.id)
      && !membership.outgoing.contains(replica.member.id) && !replica.host.isWiped
      && !replica.host.isGivenUp && !replica.host.isDamaged
    {
      let last = durableLog(of: replica)?.last.index ?? .zero
      if last.rawValue + settings.raft.promotionLagMax < index.previous.rawValue {
        fail(
          watches[leader.group],
          "\(leader.host.name) promotes \(replica.host.name), which has \(last) of "
            + "\(index.previous) entries")
      }
    }
  }

  /// The log that a replica would find after losing everything that is not synced; `nil` if it
  /// could not start.
  func durableLog(of replica: Replica) -> DurableLog? {
    let disk = replica.host.disk.afterLosingEverythingUnsynced()
    do {
      return DurableLog(try Journal.recover(disk.reader, settings: settings.journal))
    } catch {
      if !replica.host.isDamaged, replica.host.isIntact {
        simulator.fail(
          .wrongResult, "\(replica.host.name) could not start after a power cut: \(error)")
      }
      return nil
    }
  }

  /// Checks that a committed entry is on the disks of a quorum of the membership in force (of both
  /// quorums in joint consensus), even if all replicas lost their power now. If two memberships
  /// were in force during one turn, one of them suffices.
  func checkQuorum(
    _ position: Int, _ index: LogIndex, of membership: Membership, or former: Membership? = nil
  ) {
    quorumChecks += 1
    var holders: [ReplicaID] = []
    for replica in replicas
    where replica.group == position
      && (membership.isVoter(replica.member.id) || former?.isVoter(replica.member.id) ?? false)
    {
      // An entry that a damaged disk lost was there before. Enough other replicas must have it.
      let holds =
        replica.host.isDamaged
        || (!replica.host.isWiped
          && durableLog(of: replica).map { $0.last.index >= index } ?? false)
      if holds { holders.append(replica.member.id) }
    }
    if ![membership, former ?? membership].contains(where: { counted in
      Quorum.holds(counted, agrees: { holders.contains($0) })
    }) {
      fail(
        watches[position],
        "entry \(index) is committed, but durable only on \(holders) of \(membership.text)")
    }
  }
}

/// The log of a replica as it is on the disk.
struct DurableLog {
  private let snapshot: EntryID
  private let entries: [Entry]
  /// All memberships on the disk by their indexes. The first one is empty if the replica is to
  /// join.
  let memberships: [(index: LogIndex, membership: Membership)]

  init(_ recovery: Recovery) {
    let state = recovery.state
    snapshot = state.snapshot?.last ?? .zero
    entries = state.entries
    var found = [
      (
        LogIndex.zero,
        Membership(first: recovery.identity.members, isJoiner: recovery.identity.isJoiner)
      )
    ]
    if let kept = state.snapshot { found.append((kept.membershipIndex, kept.membership)) }
    for entry in entries where entry.kind == .membership && entry.index > snapshot.index {
      if let next = try? Membership(encoded: entry.payload) { found.append((entry.index, next)) }
    }
    memberships = found
  }

  var last: EntryID {
    guard let last = entries.last?.id, last.index > snapshot.index else { return snapshot }
    return last
  }

  func contains(_ id: EntryID) -> Bool {
    if id.index <= snapshot.index { return true }
    return entries.contains { $0.id == id }
  }

  /// The last membership at an index up to `limit`. Without a limit, it is the one in force.
  func membership(upTo limit: LogIndex = LogIndex(.max)) -> Membership {
    (memberships.last { $0.index <= limit } ?? memberships[0]).membership
  }
}
