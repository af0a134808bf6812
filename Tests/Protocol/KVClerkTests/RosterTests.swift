import KVBasics
import KVClerk
import KVRaftMessages
import KVShardMap
import KVWire
import Raft
import Testing

/// Replacing a replica goes on from wherever it got to.
struct RosterTests {
  private let old = ReplicaID(rawValue: 1)
  private let new = ReplicaAddress(id: ReplicaID(rawValue: 4), peer: "d:4")

  private func roster(
    voters: [UInt64], learners: [UInt64] = [], outgoing: [UInt64] = [], isSettled: Bool = true
  ) -> MembershipReport {
    func ids(_ numbers: [UInt64]) -> [ReplicaID] { numbers.map { ReplicaID(rawValue: $0) } }
    let names = ["a:1", "b:2", "c:3", "d:4"]
    return MembershipReport(
      leader: NodeStatus(
        cluster: ClusterID(rawValue: 9), group: GroupID(1), replica: ReplicaID(rawValue: 2),
        role: .leader
      ) { status in
        status.term = Term(1)
        status.leader = ReplicaID(rawValue: 2)
        status.firstIndex = LogIndex(1)
        status.lastIndex = LogIndex(9)
        status.commitIndex = LogIndex(9)
        status.appliedIndex = LogIndex(9)
        status.replicas = Set(voters + learners + outgoing).sorted().map {
          ReplicaAddress(id: ReplicaID(rawValue: $0), peer: names[Int($0) - 1])
        }
        status.voters = ids(voters)
        status.outgoing = ids(outgoing)
        status.learners = ids(learners)
        status.membershipIndex = LogIndex(8)
        status.isMembershipSettled = isSettled
        status.followers = [
          NodeStatus.Follower(
            replica: new.id, match: LogIndex(4), silentMilliseconds: 10)
        ]
      })
  }

  @Test func eachStepFollowsFromTheMembershipAlone() {
    let goal = MembershipGoal.replace(old, with: new)
    #expect(goal.next(roster(voters: [1, 2, 3])) == .ask(.add(new)))
    #expect(
      goal.next(roster(voters: [1, 2, 3], learners: [4]))
        == .ask(.replace(old, with: new.id)))
    let joint = roster(voters: [2, 3, 4], outgoing: [1, 2, 3], isSettled: false)
    guard case .wait = goal.next(joint) else {
      Issue.record("it did not wait for the change")
      return
    }
    #expect(goal.next(roster(voters: [2, 3, 4])) == .done)
    #expect(MembershipGoal.replace(nil, with: new).next(roster(voters: [2, 3, 4])) == .done)
    #expect(goal.next(roster(voters: [1, 2, 3, 4])) == .ask(.remove(old)))
  }

  @Test func whoIsToBeReplacedHasToBeThere() {
    let some = roster(voters: [2, 3], learners: [4])
    for goal in [MembershipGoal.replace(old, with: new), .replace(nil, with: new)] {
      guard case .impossible = goal.next(some) else {
        Issue.record("a wrong name of the old one adds a voter")
        return
      }
    }
    #expect(MembershipGoal.add(new).next(some) == .ask(.promote(new.id)))
  }

  @Test func otherAddressOfTheSameReplicaIsRefused() {
    let elsewhere = ReplicaAddress(id: new.id, peer: "e:5")
    guard
      case .impossible = MembershipGoal.replace(old, with: elsewhere)
        .next(roster(voters: [1, 2, 3], learners: [4]))
    else {
      Issue.record("a replica at another address was taken for the same")
      return
    }
  }

  @Test func whoIsGoneIsRemoved() {
    #expect(MembershipGoal.remove(old).next(roster(voters: [1, 2, 3])) == .ask(.remove(old)))
    #expect(MembershipGoal.remove(old).next(roster(voters: [2, 3])) == .done)
  }

  @Test func replicaIsNamedByIdOrAddress() {
    let some = roster(voters: [1, 2, 3], learners: [4])
    #expect(some.replica(named: "a:1") == old)
    #expect(some.replica(named: "0000000000000004") == new.id)
    #expect(some.replica(named: "e:5") == nil)
    #expect(some.word(for: ReplicaID(rawValue: 2)) == "leader")
    #expect(some.lag(of: new.id) == 5)
    #expect(some.lag(of: ReplicaID(rawValue: 3)) == nil)
  }

  @Test func leaderIsLookedForAmongThoseThatAreNamed() {
    var search = LeaderSearch(of: GroupID(1), among: ["a:1", "x:9"])
    #expect(search.next() == ["a:1", "x:9"])
    var follower = roster(voters: [1, 2, 3]).leader
    follower.role = .follower
    search.hear(follower)
    #expect(search.roster == nil)
    #expect(search.next() == ["b:2", "c:3"])
    var stranger = roster(voters: [1, 2, 3]).leader
    stranger.group = GroupID(2)
    search.hear(stranger)
    #expect(search.roster == nil)
    var old = roster(voters: [1, 2, 3]).leader
    search.hear(roster(voters: [2, 3, 4]).leader)
    old.term = .zero
    search.hear(old)
    #expect(search.roster?.leader.voters.count == 3 && search.roster?.isVoter(new.id) == true)
    #expect(search.next().isEmpty)
  }
}
