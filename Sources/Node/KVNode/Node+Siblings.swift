import KVAdmin
import KVClerk
import KVHTTPAPI
import KVPorts
import KVReports
import KVStoreRequests

/// The addresses from which a search for survivors goes on.
package struct Neighbors: Sendable {
  /// The other replicas of the machine, and the other supervisors.
  let replicas: [String]
  let machines: [String]

  package init(replicas: [String], machines: [String]) {
    (self.replicas, self.machines) = (replicas, machines)
  }
}

/// What a supervisor tells the replicas of its machine.
package struct SupervisorView: Sendable {
  /// The other replicas of the machine; empty if this one serves none of its ports.
  let siblings: [Sibling]
  /// The addresses of the controllers, which a follower seldom asks itself.
  let controllers: [String]
  let neighbors: Neighbors

  package init(siblings: [Sibling], controllers: [String], neighbors: Neighbors) {
    (self.siblings, self.controllers, self.neighbors) = (siblings, controllers, neighbors)
  }
}

/// The other replicas of a machine that `shardkv-server start` runs.
extension Node {
  mutating func take(_ view: SupervisorView) {
    clerk.learn(controllers: view.controllers)
    (http.machine.siblings, roster.neighbors) = (view.siblings, view.neighbors)
    tell(.siblingsChanged(view.siblings.filter { $0.group != .none }.map(\.address)))
  }

  /// - Returns: `false` if the request is one for the service.
  @inline(never)
  mutating func answers(sibling: Requester, _ request: SiblingRequest) -> Bool {
    let document: [UInt8]
    switch request {
    case .counters:
      tell(.reported(sibling, serverReport, replicaState))
      return true
    case .metrics(let isOpenMetrics):
      document =
        MetricsPage(reading(), isOpenMetrics ? .openMetrics : .prometheus, ofMachine: true).bytes
    case .readiness: document = Array(http.problemForMachine(status(), replicaState).utf8)
    default: return false
    }
    reply(sibling, .redis(MessageAnswer.documents([document]).encoded()))
    return true
  }
}
