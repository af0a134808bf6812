import KVBasics
import KVServices
import KVShardMap
import KVWire
import Raft

/// What a leader tells the controllers about its members, and a replica its machine.
extension Node {
  /// Whether the replica has caught up with its group, and knows where the shards are.
  package var canServeClients: Bool {
    raft.leader != nil && raft.trust.cause == nil && replicaState.isCaughtUp && !hasLeft
      && service.configurationNumber > .zero
      && raft.commitIndex.rawValue <= applied.rawValue + settings.raft.promotionLagMax
  }

  /// Whether its group has a leader, as far as this replica knows.
  package var knowsLeader: Bool { raft.leader != nil }

  /// Whether a recovered replica has applied its log, and needs the controllers before it serves.
  package var awaitsControllers: Bool { service.isBehind && applied >= raft.commitIndex }

  /// Whether the replica stops, or was removed from its group.
  package var hasLeft: Bool { succession.isDraining || raft.isRemoved }

  /// See ``Journal/indispensableFiles``.
  package var indispensableFiles: [String] { disk.journal.indispensableFiles }

  /// `nil` while the membership may still be reverted.
  var health: GroupHealth? {
    guard let record else { return nil }
    let (progress, usage) = (raft.progress, service.usage)
    var health = GroupHealth(
      leader: identity.replica, term: raft.term.rawValue, membership: record.membershipIndex,
      members: roster.members.map { member in
        self.member(member.address, progress.first { $0.id == member.address.id })
      })
    health.keepsLeader =
      linkWatch.isLeaderKept || progress.contains { $0.sections != nil && isHeard($0) }
    (health.configuration, health.dataBytes) = (service.configurationNumber, usage.dataBytes)
    health.snapshotBytes = Int(clamping: snapshotBytes)
    health.isMigrating = usage.shards.contains { $0.status != .settled }
    return health
  }

  /// This replica's own fault, and on a leader those of the others.
  var faults: ReplicaFaults {
    var faults = ReplicaFaults()
    for follower in raft.progress { faults[follower.id] = fault(of: follower) }
    let own = identity.replica
    let told = raft.leader.flatMap { linkWatch.fault(of: own, toldBy: $0, now: now.monotonic) }
    faults[own] = capacity.disk.fault ?? (told == .behind ? told : nil)
    return faults
  }

  private func fault(of follower: FollowerProgress) -> ReplicaFault? {
    let told = linkWatch.fault(of: follower.id, toldBy: follower.id, now: now.monotonic)
    if let told, told.isOfDisk { return told }
    // On a slow link, one message of a copy can take longer than a silence may.
    guard isHeard(follower) else { return follower.isCopying ? .behind : .silent }
    if follower.isInDoubt { return .doubt }
    return follower.isBehind || follower.sections != nil ? .behind : nil
  }

  private func isHeard(_ follower: FollowerProgress) -> Bool {
    follower.ticksSinceHeard * RaftSettings.tickMilliseconds < NodeStatus.silenceMilliseconds
  }

  /// - Parameter follower: `nil` for this leader.
  private func member(_ address: ReplicaAddress, _ follower: FollowerProgress?)
    -> GroupHealth.Member
  {
    var member = GroupHealth.Member(
      ReplicaAddress(id: address.id, peer: address.peer),
      isVoter: raft.membership.isVoter(address.id))
    member.fault = follower.map(fault) ?? capacity.disk.fault
    guard let follower else { return member }
    member.percent = percent(of: follower)
    member.position = follower.match.rawValue &+ UInt64(follower.sections ?? 0)
    member.mayLead =
      member.isVoter && member.isHealthy && member.percent == 100
      && linkWatch.mayLead(address.id, insteadOf: identity.replica, now: now.monotonic)
    return member
  }

  /// The snapshot and the log after it count by their sizes.
  private func percent(of follower: FollowerProgress) -> Int {
    let (base, last) = (raft.snapshot.index.rawValue, raft.lastIndex.rawValue)
    let match = follower.match.rawValue
    if follower.sections == nil, match > 0, match + settings.raft.promotionLagMax >= last {
      return 100
    }
    let snapshot = Double(disk.journal.newestSnapshotBytes)
    let log = Double(disk.journal.bytesSinceSnapshot)
    let sectionCount = Double(disk.journal.newestSnapshot?.sectionCount ?? 1)
    let bytes =
      if let sections = follower.sections {
        snapshot * Double(sections) / sectionCount
      } else if match >= base, match > 0 {
        snapshot + log * Double(match - base) / Double(max(1, last - base))
      } else {
        snapshot * Double(match) / Double(max(1, base))
      }
    return min(99, Int(100 * bytes / max(1, snapshot + log)))
  }
}
