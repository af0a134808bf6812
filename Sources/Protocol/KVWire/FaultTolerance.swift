import KVBasics
import KVRaftMessages
import KVShardMap

/// How many failures a group survives. A host fails with all its replicas, and the voters that are
/// left must all reach each other: if only one of them reaches a majority, its log may be too short
/// to win an election.
package struct FaultTolerance: Sendable {
  /// Above so many voters a group with cut links is not searched, and counts as surviving nothing.
  private static let searchedMax = 9

  /// The sets of voters that each need a majority; two in joint consensus.
  private let electorates: [Set<ReplicaID>]
  private let addresses: [ReplicaID: String]
  /// The voters that run and can take part in commits.
  package var working: Set<ReplicaID>
  /// The pairs of replicas that cannot reach each other.
  package var cuts: [Set<ReplicaID>] = []

  /// For the membership in a status, while everything works.
  package init(_ status: NodeStatus) {
    electorates = [status.voters, status.outgoing].filter { !$0.isEmpty }.map { Set($0) }
    addresses = Dictionary(status.replicas.map { ($0.id, $0.peer) }) { first, _ in first }
    working = Set(status.voters + status.outgoing)
  }

  /// For these members, of which those with a fault do not work.
  package init(_ members: [GroupHealth.Member]) {
    let voters = members.filter(\.isVoter)
    electorates = [Set(voters.map(\.id))]
    addresses = Dictionary(voters.map { ($0.id, $0.address.peer) }) { first, _ in first }
    working = Set(voters.filter(\.isHealthy).map(\.id))
  }

  /// Takes out the voters that run, but would not store the next entry in time.
  package mutating func exclude(_ faults: ReplicaFaults) {
    // A silent one may only be cut off from its leader.
    working.subtract(faults.filter { $0.value != .silent && $0.value != .diskLow }.keys)
  }

  /// Whether the group goes on when these replicas stop.
  package func survives(stopOf replicas: some Sequence<ReplicaID>) -> Bool {
    var rest = self
    rest.working.subtract(replicas)
    return rest.replicaFailures >= 0
  }

  /// How many hosts may fail; -1: there is no majority now. The replicas of a group that is wholly
  /// on loopback addresses each count as a host, since it is only for trying things.
  package var hostFailures: Int { failures(of: hosts.map(\.replicas)) }
  /// How many replicas may fail, wherever they are; -1: there is no majority now.
  package var replicaFailures: Int { failures(of: working.map { [$0] }) }

  /// The hosts with their working voters, those with the most first.
  package var hosts: [(name: String, replicas: Set<ReplicaID>)] {
    let endpoints = addresses.compactMapValues { Endpoint($0) }
    let isLocal = endpoints.values.allSatisfy(\.isLoopback)
    let byHost = Dictionary(grouping: working) { replica in
      isLocal ? "\(replica)" : endpoints[replica]?.host.lowercased() ?? "\(replica)"
    }
    return byHost.map { ($0.key, Set($0.value)) }.sorted {
      ($1.replicas.count, $0.name) < ($0.replicas.count, $1.name)
    }
  }

  /// - Parameter units: the replicas that fail together.
  private func failures(of units: [Set<ReplicaID>]) -> Int {
    guard cuts.contains(where: { $0.isSubset(of: working) }) else {
      return electorates.map { voters in
        var left = voters.intersection(working).count
        let sizes = units.map { $0.intersection(voters).count }.sorted(by: >)
        return ([0] + sizes).prefix { size in
          left -= size
          return left > voters.count / 2
        }.count - 1
      }.min() ?? -1
    }
    guard working.count <= Self.searchedMax else { return 0 }
    let majorities = Self.subsets(of: working.map { [$0] }).map(\.replicas).filter { replicas in
      electorates.allSatisfy { $0.intersection(replicas).count > $0.count / 2 }
        && !cuts.contains { $0.isSubset(of: replicas) }
    }
    let fatal = Self.subsets(of: units).filter { failed in
      !majorities.contains { $0.isDisjoint(with: failed.replicas) }
    }
    return (fatal.map(\.count).min() ?? 0) - 1
  }

  /// Each choice of units: how many they are, and their replicas.
  private static func subsets(of units: [Set<ReplicaID>]) -> [(
    count: Int, replicas: Set<ReplicaID>
  )] {
    units.reduce([(0, [])]) { choices, unit in
      choices + choices.map { ($0.count + 1, $0.replicas.union(unit)) }
    }
  }
}
