import KVBasics
import KVClerk
import KVRaftMessages
import KVShardMap
import KVWire
import Raft
import Testing

/// When a group lets a new replica take the place of one that lost its folder.
struct SelfReplacementTests {
  private let own = ReplicaAddress(id: ReplicaID(rawValue: 4), peer: "a:1")

  /// The report of replica 2. Replica 1 at a:1 has lost its folder.
  private func report(
    voters: [UInt64] = [1, 2, 3], learners: [UInt64] = [], silent: [UInt64: UInt64] = [1: 60_000],
    match: UInt64 = 9_000, of lagging: [UInt64] = [3]
  ) -> MembershipReport {
    func ids(_ numbers: [UInt64]) -> [ReplicaID] { numbers.map { ReplicaID(rawValue: $0) } }
    let places: [UInt64: String] = [1: "a:1", 2: "b:2", 3: "c:3", 4: "a:1", 5: "e:5"]
    let all = (voters + learners).sorted()
    return MembershipReport(
      leader: NodeStatus(
        cluster: ClusterID(rawValue: 9), group: GroupID(1), replica: ReplicaID(rawValue: 2),
        role: .leader
      ) { status in
        status.term = Term(1)
        status.leader = ReplicaID(rawValue: 2)
        status.firstIndex = LogIndex(1)
        status.lastIndex = LogIndex(9_000)
        status.commitIndex = LogIndex(9_000)
        status.appliedIndex = LogIndex(9_000)
        status.replicas = all.map {
          ReplicaAddress(id: ReplicaID(rawValue: $0), peer: places[$0] ?? "?")
        }
        status.voters = ids(voters)
        status.learners = ids(learners)
        status.membershipIndex = LogIndex(8)
        status.followers = all.filter { $0 != 2 }.map {
          NodeStatus.Follower(
            replica: ReplicaID(rawValue: $0), match: LogIndex(lagging.contains($0) ? match : 9_000),
            silentMilliseconds: silent[$0] ?? 10)
        }
      })
  }

  private func step(_ report: MembershipReport) -> MembershipGoal.Step {
    SelfReplacement(own, at: "a:1", silenceMin: 60_000).next(report)
  }

  private func waits(_ report: MembershipReport) -> Bool {
    if case .wait = step(report) { true } else { false }
  }

  @Test func newReplicaIsAddedBeforeTheLostOneIsRemoved() {
    #expect(step(report()) == .ask(.add(own)))
    let lost = ReplicaID(rawValue: 1)
    #expect(step(report(learners: [4])) == .ask(.replace(lost, with: own.id)))
    #expect(step(report(voters: [2, 3, 4])) == .done)
  }

  @Test func restartingMachineIsNotReplaced() {
    #expect(waits(report(silent: [1: 59_999])))
    #expect(waits(report(learners: [4], silent: [:])))
  }

  @Test func allOtherReplicasMustBeHealthy() {
    #expect(waits(report(silent: [1: 60_000, 3: 5_000])))
    #expect(waits(report(match: 9_000 - SelfReplacement.lagMax - 1)))
    #expect(waits(report(learners: [5], match: 0, of: [5])), "another replica is being added")
    #expect(!waits(report(learners: [5])), "another replica has everything")
    #expect(!waits(report(learners: [5], silent: [1: 60_000, 5: 70_000], match: 0, of: [5])))
  }

  @Test func replicaWithoutPredecessorWaitsForAnOperator() {
    guard case .impossible(let reason) = step(report(voters: [2, 3])) else {
      Issue.record("it joined a group that had no replica at its address")
      return
    }
    #expect(reason.contains("group add"))
  }
}
