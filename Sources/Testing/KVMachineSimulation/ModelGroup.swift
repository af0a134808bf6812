import KVBasics
import KVMachines
import KVShardMap
import KVWire

/// A Raft group reduced to what the planner sees: its membership changes at once while a majority
/// runs, and a learner needs some seconds for the data. Times are seconds.
final class ModelGroup {
  let cluster: ClusterID
  let id: GroupID
  let identity: GroupIdentity
  let size: Int
  var level: FeatureLevel
  private(set) var voters: [ReplicaAddress]
  private(set) var learners: [ReplicaAddress] = []
  private(set) var number: UInt64 = 0
  private(set) var leader: ReplicaID?
  private(set) var term: UInt64 = 0
  /// Whether the cluster has gone on without it, so that its folders may be the only copies.
  var isGivenUp = false
  /// The folder that it knows for each replica that has run.
  var incarnations: [ReplicaID: Int] = [:]
  /// Its last report about each membership.
  var reports: [GroupHealth] = []

  init(_ new: NewReplica, cluster: ClusterID, level: FeatureLevel) {
    (self.cluster, id, identity) = (cluster, new.replica.group, new.replica.identity)
    (size, voters, self.level) = (new.firstMembers.count, new.firstMembers, level)
  }

  /// The group that continues from one replica of `lost`.
  convenience init(recovering lost: ModelGroup, from survivor: PlacedReplica) {
    self.init(
      NewReplica(survivor, firstMembers: [survivor.address], membership: 0), cluster: lost.cluster,
      level: lost.level)
    let recoveries = GroupRecord.recoveries(before: lost.number) + 1
    (number, term) = (GroupRecord.number(ofMembershipAt: 1, recoveries: recoveries), lost.term + 99)
  }

  var members: [ReplicaAddress] { voters + learners }

  func includes(_ replica: ReplicaID) -> Bool { members.contains { $0.id == replica } }

  /// - Parameter running: the replicas that run and can be reached.
  func advance(_ running: [ReplicaID: ModelFolder], _ random: inout SeededGenerator) {
    let present = voters.map(\.id).filter { running[$0]?.stores == true }
    guard term == 0 ? present.count == size : 2 * present.count > voters.count else {
      return leader = nil
    }
    if leader.map({ !present.contains($0) }) ?? true {
      (leader, term) = (present[random.next(in: 0..<present.count)], term + 1)
    }
    for learner in learners {
      if let folder = running[learner.id], folder.stores {
        folder.percent = min(100, folder.percent + folder.speed)
      }
    }
    // As when a leader binds a folder.
    if random.chance(0.002) { number += 1 }
  }

  func endTerm() { leader = nil }

  func health(_ running: [ReplicaID: ModelFolder], now: Int, bugs: MachineBugs) -> GroupHealth? {
    guard let leader else { return nil }
    let described = members.map { address in
      var member = GroupHealth.Member(address, isVoter: voters.contains(address))
      let folder = running[address.id]
      member.percent = folder?.percent ?? 0
      member.fault = folder == nil ? .silent : member.percent < 100 ? .behind : nil
      if let fault = folder?.fault, !bugs.contains(.heardIsHealthy) { member.fault = fault }
      member.position = UInt64(member.percent)
      member.mayLead = member.isVoter && member.isHealthy && folder?.isSteady(now) == true
      return member
    }
    var health = GroupHealth(leader: leader, term: term, membership: number, members: described)
    health.snapshotBytes = id == .none ? 0 : ModelDisk.groupBytes
    return health
  }

  /// - Returns: whether the order has changed anything.
  func carryOut(
    _ order: MembershipCommand, _ running: [ReplicaID: ModelFolder], now: Int, bugs: MachineBugs
  ) -> Bool {
    guard leader != nil, case .fenced(let command, let expected) = order,
      bugs.contains(.ordersUnfenced) || expected == number
    else { return false }
    func promote(_ replica: ReplicaID) -> Bool {
      guard let learner = learners.first(where: { $0.id == replica }),
        running[replica]?.percent == 100
      else { return false }
      learners.removeAll { $0.id == replica }
      voters.append(learner)
      return true
    }
    switch command {
    case .add(let address) where !includes(address.id): learners.append(address)
    case .promote(let replica): guard promote(replica) else { return false }
    case .replace(let old, let new):
      guard voters.contains(where: { $0.id == old }), promote(new) else { return false }
      voters.removeAll { $0.id == old }
    case .remove(let replica):
      learners.removeAll { $0.id == replica }
      voters.removeAll { $0.id == replica }
    case .transfer(let target?)
    where running[target]?.isSteady(now) != true && !bugs.contains(.leaderToUnsteady):
      return false
    case .transfer(let target):
      guard
        let next = voters.first(where: {
          target ?? $0.id == $0.id && $0.id != leader && running[$0.id]?.stores == true
        })
      else { return false }
      (leader, term) = (next.id, term + 1)
      return true
    default: return false
    }
    number += 1
    return true
  }
}

/// The folder of a replica, and its process.
final class ModelFolder {
  var replica: PlacedReplica
  let incarnation: Int
  /// How much of the group's data it has, and how much it gets in a second.
  var percent: Int
  var speed: Int
  var isDamaged = false
  /// What is wrong with its disk now.
  var fault: ReplicaFault?
  /// The last group that has had it as a member.
  var group: ModelGroup?
  /// Since when its process has run without being cut off; `nil`: it does not run.
  var runsSince: Int?

  init(_ new: NewReplica, incarnation: Int, speed: Int) {
    (replica, self.incarnation, self.speed) = (new.replica, incarnation, speed)
    percent = new.firstMembers.isEmpty ? 0 : 100
  }

  var stores: Bool { fault == nil || fault == .diskLow }

  func isSteady(_ now: Int) -> Bool {
    runsSince.map { now >= $0 + MachineWorld.steadySeconds } ?? false
  }
}
