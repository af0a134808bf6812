import KVLinks

/// One end of a link. It sends in the direction with the same number.
struct NetworkEnd {
  enum State { case absent, connecting, open, closed }

  var host = 0
  var id = ConnectionID(PortKind(rawValue: 0), 0)
  var state = State.absent
  /// The port through which the accepting host lets the connection in.
  var entrance = PortKind.node

  /// Whether this end accepted the connection. The first end of a link is the one that requested
  /// it.
  static func isAccepted(_ end: Int) -> Bool { end % 2 == 1 }
}

struct NetworkDirection {
  /// The beginning of a frame whose rest was not sent yet.
  var partial: [UInt8] = []
  var frameCount = 0
  /// The time of the last delivery. Later ones are never earlier.
  var lastArrival: UInt64 = 0
  /// Bytes that have arrived but are not delivered yet: the rest of a split delivery, or everything
  /// on a closed path.
  var waiting: [UInt8] = []
  var isFinishWaiting = false
  /// Set while the sender waits for an acknowledgement and sends nothing new.
  var stall: Stall?
  /// Whether the sender has closed this direction or announced its end.
  var isEnded = false
  /// Bytes that were sent before the connection was open.
  var early: [UInt8] = []
}

/// A direction without acknowledgements, as the sender's kernel sees it.
struct Stall {
  /// The virtual time in nanoseconds at which it began.
  var since: UInt64
  /// The pause before the bytes are sent again. It doubles each time.
  var pause: UInt64 = 200_000_000

  static let pauseMax: UInt64 = 120_000_000_000
}

struct NetworkHost {
  var address: String?
  var isUp = true
  /// Whether the whole machine is down and not only its process, so that nothing answers.
  var isSilent = false
  /// The number of connections that the host has accepted at each port.
  private var accepted: [PortKind: UInt64] = [:]
  /// The end of the link for each connection of this process.
  var ends: [ConnectionID: Int] = [:]
  var extraLatency = 0

  init(address: String?) { self.address = address }

  /// Prepares for a new process.
  mutating func start() {
    isUp = true
    isSilent = false
    accepted = [:]
  }

  /// The id of the next connection that the host accepts.
  mutating func accept(at portKind: PortKind) -> ConnectionID {
    accepted[portKind, default: 0] += 1
    return ConnectionID(portKind, accepted[portKind, default: 0])
  }
}
