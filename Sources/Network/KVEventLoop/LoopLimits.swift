import KVBasics
import KVLinks

/// The limits of a ``Loop``. If one is exceeded, ``LinkInput/closed(_:reason:)`` contains the
/// reason.
package struct LoopLimits: Sendable {
  /// If more bytes wait on an accepted connection, the loop stops reading from it, so that a client
  /// which does not read its answers cannot send more requests. Connections that this side opened
  /// are always read, because this side decides what is sent there, and unread acknowledgements
  /// would stop a group.
  package var outputSoftMax = 8 << 20
  /// How many bytes are still read, and reported later, from such connections whose clients have
  /// stopped reading, all together; `nil`: the protocol has no clients that only read once they
  /// have sent everything.
  package var readAheadMax: Int?
  /// A client that sends more than that is closed if it then reads nothing for so long.
  package var readAheadTimeout: UInt64 = 10_000 * nanosecondsPerMillisecond
  /// If more bytes wait on a connection, it is closed.
  package var outputHardMax = 32 << 20
  /// Whether the longest piece that was sent since a connection's queue was empty does not count
  /// in ``outputHardMax``. For callers whose messages may be longer than that.
  package var sparesLongestSend = false
  /// If more bytes wait on all connections together, the one with the most is closed.
  package var outputTotalMax = 256 << 20
  /// The most bytes read from all connections in one turn; the others follow in the next.
  package var inputPerTurnMax = 1 << 20
  /// The most connections accepted in one turn.
  package var acceptsPerTurnMax = 64
  /// How long connecting to one address may take, or looking up an address.
  package var connectTimeout = LinkPatience.connectMilliseconds * nanosecondsPerMillisecond
  /// On a connection that this side opened: after how much time without any acknowledged byte, or
  /// without any byte read by the other side, it is closed.
  package var deliveryTimeout = LinkPatience.deliveryMilliseconds * nanosecondsPerMillisecond
  /// The ``deliveryTimeout`` of accepted connections. It is longer, because people may stop their
  /// programs for a minute, but limited, because a client that is gone takes the place of another.
  package var acceptedDeliveryTimeout: UInt64 = 120_000 * nanosecondsPerMillisecond
  /// How long a connection that is being closed remains while the other side neither accepts the
  /// waiting bytes nor closes its own end.
  package var closeTimeout: UInt64 = 2_000 * nanosecondsPerMillisecond
  /// How long a TLS handshake may take.
  package var handshakeTimeout: UInt64 = 10_000 * nanosecondsPerMillisecond
  /// The most TLS handshakes at a time; above that, the oldest is closed.
  package var handshakesMax = 1_000
  /// Whether large pieces are passed on in the arrays into which they were read, which have more
  /// memory than they need. For callers that send them on at once and do not keep them.
  package var passesLargeReads = false
  /// For how long the connections of a port are read in small pieces after one of them was paused,
  /// so that many clients cannot fill the memory before they are paused, too.
  package var shortReadTime: UInt64 = 0
  /// For how long nothing is accepted after the system had no descriptor or memory for a
  /// connection.
  package var acceptPause: UInt64 = 100 * nanosecondsPerMillisecond
  package init() {}

  /// The limits for nodes of a store and their clients.
  package static var store: LoopLimits {
    var limits = LoopLimits()
    limits.sparesLongestSend = true
    limits.shortReadTime = 1_000 * nanosecondsPerMillisecond
    return limits
  }

  /// The most bytes read from one connection in one turn.
  static let readBytesMax = 256 << 10
  /// The same during ``shortReadTime``, enough for a record of TLS. It doubles with each read that
  /// leaves bytes, until the connection is paused.
  static let shortReadBytes = 17 << 10
  /// From this size on, a separate system call or array is cheaper than a copy.
  static let largeBytesMin = 16 << 10
  /// This many bytes of a large read are reported separately.
  static let firstBytesMax = 4 << 10
  /// What each step of a handshake counts in ``inputPerTurnMax``. It takes up to a millisecond, and
  /// many clients that reconnect at once must not make a turn too long.
  static let handshakeBytes = 32 << 10
  /// The most connections that wait to be accepted; the system may allow fewer. If thousands arrive
  /// at once, those above the limit lose what they send, and try again a second later.
  static let backlog: Int32 = 4_096
  /// The most reasons that ``Loop/takeRefusals()`` and ``Loop/takeFailedHandshakes()`` keep.
  static let refusalsMax = 100
  /// The most events of one wait.
  static let eventsMax = 512
}

/// The limits of a port for accepted connections.
package struct PortLimits: Sendable {
  /// The most accepted connections that are not closed yet. Further ones get ``refusal`` and are
  /// closed.
  package var acceptedMax: Int
  /// The answer to a connection above ``acceptedMax``, if it fits into the socket at once.
  package var refusal: [UInt8]
  /// The answer to a connection that ``AddressRules`` refuse because of its address's limit.
  package var crowdRefusal: [UInt8] = []
  /// Whether other sockets of the same user may listen at the same port, so that the system
  /// distributes connections among them (SO_REUSEPORT, socket(7)). Then each thread can have its
  /// own loop, and a new process can start while the old one ends.
  package var sharesPort: Bool

  package init(acceptedMax: Int = 10_000, refusal: [UInt8] = [], sharesPort: Bool = false) {
    self.acceptedMax = acceptedMax
    self.refusal = refusal
    self.sharesPort = sharesPort
  }
}

/// The failure of a socket call, in words.
package struct LoopError: Error, Hashable, Sendable, CustomStringConvertible {
  package var description: String
  /// Whether the failure may be temporary: a name or address may not exist yet while a machine
  /// starts, and a port in use may become free.
  package var mayPass: Bool

  package init(_ description: String, mayPass: Bool = false) {
    self.description = description
    self.mayPass = mayPass
  }
}
