import Glibc
import KVBasics
import KVDaemon

extension StateFolder {
  /// What the node serves, from its log; `nil`: it is not ready yet.
  func readyLine(_ node: NodeName) -> String? {
    (Files.text(file(node, "out")) ?? "").split(separator: "\n").first { $0.hasPrefix("ready") }
      .map(String.init)
  }

  /// - Returns: whether all processes have ended.
  func awaitGone(
    _ nodes: [NodeName], milliseconds: Int, _ patience: Patience
  ) throws(Failure) -> Bool {
    try patience.wait(milliseconds: milliseconds) { () throws(Failure) in
      !nodes.contains { process(of: $0) != nil }
    }
  }

  /// Stops the nodes, and kills those that do not react.
  func stop(_ nodes: [NodeName], _ patience: Patience) throws(Failure) {
    for node in nodes where try signal(SIGTERM, node) {
      // A paused process does not receive other signals.
      try signal(SIGCONT, node)
    }
    if try awaitGone(nodes, milliseconds: 15_000, patience) { return }
    say("some nodes did not stop within 15 s: killing them")
    for node in nodes { try signal(SIGKILL, node) }
    guard try awaitGone(nodes, milliseconds: 30_000, patience) else {
      throw Failure(.internalError, "cannot stop every node")
    }
  }
}
