import KVBasics
import KVRaftMessages
import KVShardMap
import KVWire

/// One group as its replicas report it.
package struct GroupView: Sendable {
  package var group: GroupID
  package var isMember: Bool
  package var replicas: [Replica]

  package struct Replica: Sendable {
    package var address: String
    package var id: ReplicaID?
    /// `nil`: no answer.
    package var status: NodeStatus?
  }

  init(group: GroupID, isMember: Bool, addresses: [String], _ statuses: [String: NodeStatus]) {
    self.group = group
    self.isMember = isMember
    // One replica may have answered at several addresses.
    var answers: [ReplicaID: NodeStatus] = [:]
    for (_, status) in statuses.sorted(by: { $0.key < $1.key }) where status.group == group {
      answers[status.replica] = status
    }
    // The given addresses may be outdated or incomplete.
    let newest = answers.values.max { $0.membershipNumber < $1.membershipNumber }
    guard let members = newest?.replicas, !members.isEmpty else {
      replicas = addresses.map { Replica(address: $0) }
      return
    }
    func place(_ member: ReplicaAddress) -> Int { addresses.firstIndex(of: member.peer) ?? .max }
    replicas = members.sorted { (place($0), $0.peer) < (place($1), $1.peer) }.map {
      Replica(address: $0.peer, id: $0.id, status: answers[$0.id])
    }
  }

  private var answered: [NodeStatus] { replicas.compactMap(\.status) }

  /// The leader with the highest term.
  package var leader: NodeStatus? {
    answered.filter { $0.role == .leader }.max { $0.term < $1.term }
  }

  package var leaderAddress: String? {
    leader.flatMap { leader in replicas.first { $0.status?.replica == leader.replica }?.address }
  }

  /// The status of the leader or, without one, of the replica with the highest applied index.
  package var freshest: NodeStatus? { leader ?? answered.max { $0.appliedIndex < $1.appliedIndex } }

  /// Which writes the leader accepts.
  package var room: NodeStatus.Room { leader?.takes ?? .enough }

  /// The replica with the longest log, if none has applied an entry since its start. Without a
  /// leader the commit index is unknown, and only the snapshot's keys are visible.
  package var unapplied: NodeStatus? {
    let isNew = answered.allSatisfy { $0.appliedIndex == $0.snapshotIndex }
    guard leader == nil, isNew, let last = answered.max(by: { $0.lastIndex < $1.lastIndex }),
      last.lastIndex > last.appliedIndex
    else { return nil }
    return last
  }

  package func report(of shard: ShardID) -> ShardSummary? {
    freshest?.shards.first { $0.shard == shard }
  }

  var served: Set<ShardID> {
    guard survives >= 0, let shards = freshest?.shards else { return [] }
    return Set(
      shards.lazy.filter { $0.isOwned && ($0.status == .settled || $0.status == .gcing) }
        .map(\.shard))
  }

  var voterCount: Int { freshest.map(\.voters.count) ?? replicas.count }

  private var quorum: Int { voterCount / 2 + 1 }

  /// The replicas that answer. Without a leader, one whose folder is gone is of no use, because it
  /// can neither vote nor be recovered.
  private var usable: [NodeStatus] {
    leader == nil ? answered.filter { $0.disk?.isFolderLost != true } : answered
  }

  /// The voters among them.
  private var alive: [NodeStatus] {
    let voters = freshest.map { Set($0.voters) }
    return usable.filter { voters?.contains($0.replica) ?? true }
  }

  /// Whether all replicas answer, but too many of them have lost their folders.
  var isStoppedByLostFolders: Bool {
    silent.isEmpty && alive.count < quorum && usable.count < answered.count
  }

  /// Whether a majority runs, but too few of its disks store anything.
  var isStoppedByDisks: Bool {
    let faults = faults
    let failing = alive.count {
      [.diskHangs, .diskFails, .folderLost].contains(faults[$0.replica])
    }
    return alive.count >= quorum && alive.count - failing < quorum
  }

  /// Voters that answer but may not vote now.
  var doubtful: [Replica] {
    let names = Set(alive.lazy.filter { $0.doubt != nil }.map(\.replica))
    return replicas.filter { $0.status.map { names.contains($0.replica) } ?? false }
  }

  /// What the replicas say about themselves, or else their leader about them.
  var faults: ReplicaFaults {
    var faults = leader?.faults ?? [:]
    for status in answered {
      if let own = status.faults[status.replica], own.isOfDisk { faults[status.replica] = own }
    }
    return faults
  }

  /// The replicas that answer, but whose fault weakens the group. Learners are expected to lag.
  var faulty: [(replica: Replica, fault: ReplicaFault)] {
    let (faults, voters) = (faults, Set(alive.map(\.replica)))
    return replicas.compactMap { replica in
      guard let id = replica.status?.replica, let fault = faults[id],
        fault.isOfDisk || voters.contains(id)
      else { return nil }
      return (replica, fault)
    }
  }

  /// Whether the disk of a voter has no room for more data, although the group accepts it.
  var hasLowVoter: Bool { room == .enough && alive.contains { faults[$0.replica] == .diskLow } }

  /// Enough replicas run for a quorum, but too many of them may not vote.
  var isStoppedByDoubt: Bool { margin < 0 && alive.count >= quorum }

  /// Whether the running replicas together have all acknowledged writes. Any quorum has them,
  /// except for damaged replicas.
  var knowsEverything: Bool { alive.count { $0.doubt != .damage } >= quorum }

  /// How many more hosts may fail before the group stops; negative: it has stopped.
  package var survives: Int {
    guard margin >= 0, let tolerance else { return margin }
    return isPartitioned ? -1 : max(0, min(margin, tolerance.hostFailures))
  }

  /// Whether enough replicas run, but cut links keep them from electing a leader.
  var isPartitioned: Bool {
    guard leader == nil, margin >= 0, var tolerance, !tolerance.cuts.isEmpty else { return false }
    tolerance.working = Set(alive.map(\.replica))
    return tolerance.replicaFailures < 0
  }

  var tolerance: FaultTolerance? {
    guard var tolerance = freshest.map(FaultTolerance.init) else { return nil }
    tolerance.working.formIntersection(
      answered.filter { $0.doubt == nil && $0.disk?.room != .out }.map(\.replica))
    tolerance.exclude(faults)
    tolerance.cuts = cutLinks.map { Set([$0.one.id, $0.other.id].compactMap { $0 }) }
    return tolerance
  }

  /// The pairs of replicas that both answer, but of which one does not hear the other.
  package var cutLinks: [(one: Replica, other: Replica)] {
    // A copy can delay all other messages to its receiver.
    let copying = faults.filter { $0.value == .behind }.keys
    // One that has lost its whole log may not know the present members.
    let emptied = answered.filter { $0.doubt == .damage && $0.lastIndex == .zero }.map(\.replica)
    let excused = copying + emptied
    func misses(_ one: Replica, _ other: Replica) -> Bool {
      guard let one = one.status, let other = other.status?.replica else { return false }
      return one.unheard.contains(other) && !excused.contains(one.replica)
        && !excused.contains(other)
    }
    return replicas.indices.flatMap { place in
      replicas[(place + 1)...].filter { misses(replicas[place], $0) || misses($0, replicas[place]) }
        .map { (replicas[place], $0) }
    }
  }

  /// The host with the most voters, if sharing hosts lets the group survive fewer failures.
  var sharedHost: (name: String, voters: Int)? {
    guard let whole = freshest.map(FaultTolerance.init), whole.hostFailures < whole.replicaFailures
    else { return nil }
    return whole.hosts.first.map { ($0.name, $0.replicas.count) }
  }

  /// ``survives`` if each replica had a host of its own, and all links worked.
  private var margin: Int {
    let margin = alive.count { $0.doubt == nil } - quorum
    if margin >= 0 || alive.count < quorum { return min(margin, alive.count - quorum) }
    return leader != nil || alive.count == voterCount && knowsEverything ? 0 : margin
  }

  /// When the group last continued from copied folders.
  package var copied: NodeStatus.Copies? {
    answered.compactMap(\.copied).max { $0.since < $1.since }
  }

  /// ``copied``, if that was less than a week ago. `history` shows older ones.
  var copiedLately: NodeStatus.Copies? {
    let week: UInt64 = 7 * 86_400_000
    return copied.flatMap { copied in
      (leader?.clock?.machines ?? 0) > copied.since + week ? nil : copied
    }
  }

  /// The address of the replica with the most data, if a majority is lost or damaged.
  package var survivor: String? {
    guard survives < 0, !knowsEverything else { return nil }
    // A learner may be ahead of a voter that was down.
    let voters = Set(alive.map(\.replica))
    func rank(_ one: NodeStatus) -> (Term, LogIndex, Int, ReplicaID) {
      let standing = (voters.contains(one.replica) ? 1 : 0) + (one.doubt == .damage ? 0 : 2)
      return (one.logPosition.term, one.lastIndex, standing, one.replica)
    }
    let best = usable.filter {
      voters.contains($0.replica) && $0.doubt != .damage || $0.lastIndex > .zero
    }
    .max { rank($0) < rank($1) }
    return replicas.first { $0.id == best?.replica && best != nil }?.address
  }

  /// The subject and verb of a sentence about the controllers (plural) or a group (singular).
  func subject(_ plural: String, _ singular: String) -> String {
    group == .none ? "The controllers \(plural)" : "Group \(group) \(singular)"
  }

  package var silent: [String] { replicas.filter { $0.status == nil }.map(\.address) }
}
