import KVClerk
import KVPorts
import KVReplicaRecovery
import KVServices
import KVShardMap

extension Node {
  /// Whether this replica cannot count on being found by its group.
  private var isOutside: Bool {
    raft.leader == nil || !raft.membership.isVoter(identity.replica) || hasPredecessor
  }

  /// Whether the replica that this one is to replace is still a member. That remains to be done if
  /// an operator has promoted this one.
  private var hasPredecessor: Bool {
    identity.isJoiner
      && roster.members.contains {
        $0.address.peer == settings.places?.own && $0.address.id != identity.replica
      }
  }

  /// Whether a dismissed replica can start again under another id: it may do this by itself, and
  /// has nothing that could be lost.
  package var canTakeNewID: Bool {
    settings.places != nil && !identity.isJoiner && raft.lastIndex == .zero
  }

  /// When to search the group again, in monotonic nanoseconds.
  var groupSearchDeadline: UInt64 {
    guard settings.places != nil, isOutside, !roster.search.isWaiting else { return .max }
    return roster.search.nextAt
  }

  /// Asks the other replicas which members the group has, and acts on the leader's answer.
  mutating func searchGroup() {
    guard let places = settings.places, effects.stop == nil else { return }
    guard isOutside, !succession.isDraining else { return roster.search.end() }
    guard roster.search.isDue(now: now.monotonic) else { return }
    if !roster.search.isRunning {
      let known = roster.members.map(\.address.peer) + places.members
      roster.search.begin(
        identity.group, Set(known).filter { $0 != roster.ownAddress.peer }.sorted())
      if identity.group != .none { ask(.query(nil)) }
    }
    let addresses = roster.search.next()
    if addresses.isEmpty { return finishSearch(places) }
    for address in addresses {
      ask(.status(address: address))
    }
  }

  private mutating func ask(_ operation: ClerkOperation) {
    roster.search.ask(
      clerk.submit(
        operation, for: .groupSearch, deadline: now.monotonic + GroupSearch.pause, now: now))
  }

  private mutating func finishSearch(_ places: GroupPlaces) {
    let own = identity.replica
    guard let report = roster.search.take(now: now.monotonic) else {
      return tell(
        raft.lastIndex == .zero
          ? roster.search.silence(identity.group, exists: identity.isJoiner) : nil)
    }
    // Its addition may have been cut off the log together with other entries of a former leader.
    let isNew = identity.isJoiner && !raft.membership.isVoter(own)
    guard isNew || report.isLearner(own) || report.isVoter(own) && hasPredecessor else {
      // An older leader may not know of a member that was added later.
      guard !report.includes(own), report.leader.isMembershipSettled,
        report.leader.membershipIndex > raft.membershipIndex
      else { return tell(nil) }
      return leave(
        because: "replica \(own) is no longer a member of group \(identity.group): this folder is "
          + "old. \(settings.replacementAdvice)")
    }
    let replacement = SelfReplacement(
      roster.ownAddress, at: places.own, silenceMin: places.silenceMin)
    switch replacement.next(report) {
    case .done: tell(nil)
    case .wait(let reason), .impossible(let reason): tell(reason)
    case .ask(let command):
      effects.rarePaths.insert(.replacedItself)
      tell(nil)
      effects.events.append(
        LogEvent(.info, "asks the group to replace the lost replica at \(places.own) by this one"))
      let record = GroupRecord(
        identity: identity.groupIdentity, membershipIndex: report.leader.membershipNumber,
        replicas: report.leader.replicas)
      ask(.membership(identity.group, identity.group == .none ? nil : record, command))
    }
  }

  private mutating func tell(_ reason: String?) {
    guard let reason = roster.search.wait(for: reason) else { return }
    effects.events.append(LogEvent(.warning, "this replica waits: \(reason)"))
  }
}
