import KVRedisCommands
import KVWire

/// The state of a node, with details that its status does not contain.
package struct ServerReport: Sendable {
  package var status: NodeStatus
  /// The followers as in the status, except that one that may lack data counts as having none.
  package var followers: [NodeStatus.Follower] = []
  package var isWritingSnapshot = false
  /// If fewer bytes are free on the disk, the node refuses writes that may make the data grow.
  package var diskReserve: UInt64 = 0
  package var process = ProcessMeasure()

  package init(status: NodeStatus) { self.status = status }
}
