import KVPorts
import KVWire

extension ReplicaState.Room {
  /// Which writes are refused because disks or memory are full; `nil`: none.
  var problem: String? {
    switch self {
    case .enough, .sought, .awaited: nil
    case .noGrowth:
      "writes that make the data grow are refused: too many disks or memories are nearly full"
    case .noWrites:
      "all writes are refused: the disk is too full for the journal, or the data folder is gone"
    }
  }
}

/// Whether a node serves reads now. A nearly full disk or memory does not matter: reads still work,
/// and deletes that make room. Often all nodes of a group are full at the same time, and a
/// load balancer would then send clients to none of them.
struct Readiness: Sendable {
  /// The checks by name, with their problems; `nil`: the check has passed.
  let checks: [(name: String, problem: String?)]

  /// A machine is ready if all its data replicas are.
  init(ofMachine answers: [MachinePages.Answer]) {
    checks = answers.sorted { $0.sibling.group < $1.sibling.group }.map { sibling, document in
      let problem = document.map { String(decoding: $0, as: UTF8.self) } ?? "it does not answer"
      let name = "group \(sibling.group)"
      return (name, problem.isEmpty ? nil : "the replica of \(name): \(problem)")
    }
  }

  init(_ status: NodeStatus, _ replica: ReplicaState, lagMax: UInt64) {
    let committed = status.commitIndex.rawValue
    let lag = committed - min(status.appliedIndex.rawValue, committed)
    let lacksConfigurations: Bool =
      status.group == .none && status.notices.contains { $0.kind == "controllers" }
    let missing: String? =
      lacksConfigurations ? "the controllers lack the configurations of the groups" : nil
    let fault = status.faults[status.replica]
    // A follower that stores nothing gets no further, but a leader still serves reads.
    let isDiskBad =
      fault == .diskHangs || fault == .diskFails || fault == .diskFull && status.role != .leader
    checks = [
      (
        "running",
        replica.isDraining
          ? "draining: the node is stopping"
          : replica.isRemoved ? "it was removed from its group" : nil
      ),
      (
        "trust",
        status.doubt.map {
          "in doubt (\($0.name)): data may be missing until its group has sent it"
        }
      ),
      (
        "folder",
        status.disk?.isFolderLost == true && status.role != .leader
          ? "its data folder is gone, and another replica leads" : nil
      ),
      ("disk", isDiskBad ? fault?.clause : nil),
      ("leader", replica.leader == nil ? "its group has no known leader" : nil),
      (
        "log",
        lag > lagMax
          ? "far behind: \(lag) committed entries are not applied"
          : !replica.isCaughtUp
            ? "it has not caught up with its group since its start"
            : fault == .behind ? fault?.clause : missing
      ),
      ("load", replica.isOverloaded ? "too many requests are in progress" : nil),
    ]
  }
}
