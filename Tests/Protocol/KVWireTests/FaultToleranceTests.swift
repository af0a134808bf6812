import KVBasics
import KVRaftMessages
import KVShardMap
import KVWire
import Testing

struct FaultToleranceTests {
  private static func id(_ number: Int) -> ReplicaID { ReplicaID(rawValue: UInt64(number)) }

  /// - Parameter hosts: that of each replica; replicas count from 1.
  private func survived(_ hosts: String, down: [Int] = [], cuts: [[Int]] = [], outgoing: [Int] = [])
    -> Int
  {
    let replicas = hosts.split(separator: " ").enumerated().map {
      ReplicaAddress(id: Self.id($0 + 1), peer: "\($1):\(7_001 + $0)")
    }
    let status = NodeStatus(
      cluster: ClusterID(rawValue: 1), group: GroupID(1), replica: Self.id(1), role: .leader
    ) { status in
      status.replicas = replicas
      status.voters = replicas.map(\.id)
      status.outgoing = outgoing.map(Self.id)
    }
    var tolerance = FaultTolerance(status)
    tolerance.working.subtract(down.map(Self.id))
    tolerance.cuts = cuts.map { Set($0.map(Self.id)) }
    return tolerance.hostFailures
  }

  @Test func replicasOfOneHostFailTogether() {
    #expect(survived("a b c") == 1 && survived("a A c") == 0 && survived("a a b b c") == 1)
    #expect(survived("127.0.0.1 localhost [::1]") == 1 && survived("127.0.0.1 127.0.0.1 c") == 0)
  }

  @Test func thoseThatAreLeftMustReachEachOther() {
    #expect(survived("a b c", cuts: [[2, 3]]) == 0 && survived("a b c d e", cuts: [[1, 2]]) == 1)
    #expect(
      survived("a b c", down: [3], cuts: [[1, 2]]) == -1
        && survived("a b c", down: [3], cuts: [[1, 3]]) == 0)
  }

  @Test func inJointConsensusBothSetsNeedAMajority() {
    #expect(
      survived("a b c d e", outgoing: [1, 2, 3]) == 1
        && survived("a b c d e", down: [1, 2], outgoing: [1, 2, 3]) == -1)
  }
}
