import KVClerk
import KVPorts
import KVShardMap
import KVWire

/// Finds out for `/health` whether groups accept all writes, which only their leaders know. It asks
/// one node after the other.
struct WriteCheck: Sendable {
  static let busy = "all writes are refused: a script has run for too long"

  private enum Role: Equatable {
    case ownLeader, sibling
    case leaderOfSibling(GroupID)
  }

  private var nodes: [(address: String, role: Role)]
  /// Why the answer is no; `nil`: no reason is known so far.
  private(set) var problem: String?

  /// - Parameters:
  ///   - leader: the address of the leader of this node's group; `nil`: it need not be asked.
  ///   - siblings: the addresses of the machine's other data replicas.
  init(problem: String?, leader: String?, siblings: [String]) {
    self.problem = problem
    nodes = (leader.map { [($0, .ownLeader)] } ?? []) + siblings.map { ($0, .sibling) }
  }

  /// The next question; `nil`: the check has ended.
  var operation: ClerkOperation? {
    problem == nil ? nodes.first.map { .status(address: $0.address) } : nil
  }

  /// Takes the outcome of ``operation``. A sibling's silence is a matter of its readiness.
  mutating func hear(_ outcome: ClerkOutcome) {
    let role = nodes.removeFirst().role
    guard case .reply(.status(let status)) = outcome else {
      if role == .ownLeader { problem = "the leader of its group does not answer" }
      if case .leaderOfSibling(let group) = role {
        problem = "group \(group): its leader does not answer"
      }
      return
    }
    if role == .sibling, status.role != .leader,
      let leader = status.replicas.first(where: { $0.id == status.leader })
    {
      return nodes.append((leader.peer, .leaderOfSibling(status.group)))
    }
    problem = status.refusalOfWrites.map {
      role == .ownLeader ? $0 : "group \(status.group): \($0)"
    }
  }
}

extension NodeStatus {
  /// Why this leader refuses writes; `nil`: it accepts all.
  fileprivate var refusalOfWrites: String? {
    switch takes {
    case .enough: isBusyWithScript ? WriteCheck.busy : nil
    case .low: ReplicaState.Room.noGrowth.problem
    case .out: ReplicaState.Room.noWrites.problem
    }
  }

  /// Whether a script has run for so long that this leader refuses writes.
  package var isBusyWithScript: Bool { notices.contains { $0.kind == "writes" } }
}
