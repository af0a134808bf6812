import KVAdmin
import KVClerk
import KVHTTPAPI
import KVPorts
import KVReports
import KVStoreRequests

/// The other replicas of a machine that `shardkv-server start` runs.
extension Node {
  mutating func take(_ siblings: [Sibling], controllers: [String]) {
    clerk.learn(controllers: controllers)
    http.machine.siblings = siblings
    tell(.siblingsChanged(siblings.filter { $0.group != .none }.map(\.address)))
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
