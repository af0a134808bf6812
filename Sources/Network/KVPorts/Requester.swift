import KVLinks

/// The receiver of an answer: a client and one of its requests, or a part of the node itself.
package struct Requester: Hashable, Sendable {
  /// Where a request comes from, and so where its answer goes.
  package enum Origin: UInt8, Sendable {
    /// A native client or another node.
    case native
    case redis
    case http
    /// The scheduler of scripts, for one batch.
    case scripts
    /// The two sides of transactions over several groups.
    case coordinator, participant
    /// Reads over several groups.
    case reader
    /// The node's clerk, for a read of an HTTP or etcd client.
    case clerk
  }

  package let origin: Origin
  /// Whether its sender is another node that waits for as long as it is told to.
  package var isPatient = false
  /// How many of its last commands are not in its entry, and must be sent again.
  package var omitted: UInt32 = 0
  /// The client's connection. A part of the node has one that no port ever creates.
  package let connection: ConnectionID
  /// A number that this connection, or this part, uses only once.
  package let request: UInt64
  /// The number of the operation in the metrics, and when the request arrived, in monotonic
  /// nanoseconds.
  package var operation = 0
  package var since: UInt64 = 0
  /// When the request was written into the log, in monotonic nanoseconds; 0: not yet.
  package var begunAt: UInt64 = 0

  package init(_ origin: Origin, _ connection: ConnectionID, request: UInt64) {
    self.origin = origin
    self.connection = connection
    self.request = request
  }

  /// A part of the node.
  package init(part origin: Origin, request: UInt64) {
    self.init(origin, ConnectionID(PortKind(rawValue: 0), 0), request: request)
  }
}
