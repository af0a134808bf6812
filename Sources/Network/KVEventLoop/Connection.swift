import CKVLinux
import KVAccess
import KVLinks

/// A connection's socket and the bytes that wait to be sent on it. It belongs to one ``Loop``.
///
/// Its properties and the loop's are used for each message. Nothing changes one of them while it is
/// in use elsewhere, so this is not checked at run time.
final class Connection {
  enum Phase {
    /// This side is connecting.
    case connecting
    /// The TLS handshake is active, and the deciding side does not know the connection yet.
    case handshake
    case open
    /// This side is closing the connection, and still sends the waiting bytes.
    case draining
    /// Everything was sent, including the end. If the socket were closed now with unread bytes, the
    /// other side could lose data, so the loop waits for its end.
    case lingering
    case closed
  }

  let id: ConnectionID
  /// Whether the other side opened the connection.
  let isAccepted: Bool
  /// Whether the connection was opened to relay the bytes of another.
  let isRelay: Bool
  @exclusivity(unchecked) var descriptor: Int32
  @exclusivity(unchecked) var slot = 0
  @exclusivity(unchecked) var phase: Phase
  @exclusivity(unchecked) var output = OutputQueue()
  /// `nil`: the connection does not use TLS.
  @exclusivity(unchecked) var encryption: Encryption?
  /// The events that epoll watches.
  @exclusivity(unchecked) var interest: UInt32 = 0
  /// Whether the socket accepted fewer bytes than offered; epoll reports when there is space.
  @exclusivity(unchecked) var isFull = false
  /// When the socket last accepted bytes, in monotonic nanoseconds.
  @exclusivity(unchecked) var sentAt: UInt64 = 0
  /// Whether more bytes wait than one connection should have.
  @exclusivity(unchecked) var isCongested = false
  @exclusivity(unchecked) var readAhead = ReadAhead()
  /// Whether the deciding side has paused reading.
  @exclusivity(unchecked) var isHeld = false
  /// The most bytes of the next short read.
  @exclusivity(unchecked) var shortReadBytes = LoopLimits.shortReadBytes
  /// Whether the other side has ended its direction, so that nothing more is read.
  @exclusivity(unchecked) var isFinished = false
  /// How many of the next reads are expected to return many bytes.
  @exclusivity(unchecked) var largeReads = 0
  /// Between two long answers to the same client there are only a few small reads.
  static let largeReadsMax = 8
  /// Whether the end must be sent after the waiting bytes, or was sent.
  @exclusivity(unchecked) var ending = Ending.open
  enum Ending { case open, wanted, said }
  /// The port at which it was accepted, while it counts there.
  @exclusivity(unchecked) var listener: Listener?
  /// The address for which it counts; `nil`: it was not counted.
  @exclusivity(unchecked) var countedHost: String?
  /// Whether it is in the loop's list of connections with bytes to send.
  @exclusivity(unchecked) var isDirty = false
  /// The host name with which it was opened, if it was a name, and the port.
  @exclusivity(unchecked) var name: String?
  @exclusivity(unchecked) var port: UInt16 = 0
  /// The IP address that is being tried; `nil`: none is known yet.
  @exclusivity(unchecked) var address: String?
  /// More addresses of the same name, which are tried if this one does not answer.
  @exclusivity(unchecked) var otherAddresses: ArraySlice<String> = []
  @exclusivity(unchecked) var connectDeadline: UInt64 = 0
  /// How many bytes were waiting when the time for closing it began.
  @exclusivity(unchecked) var waitedFor = 0

  /// How many bytes are waiting to be sent.
  var waitingBytes: Int { output.count + (encryption?.waitingCount ?? 0) }
  /// See ``LoopLimits/sparesLongestSend``.
  @exclusivity(unchecked) var longestSend = 0

  /// Creates a connection that this side opens.
  init(opening id: ConnectionID, isRelay: Bool = false) {
    self.id = id
    isAccepted = false
    self.isRelay = isRelay
    descriptor = -1
    phase = .connecting
  }

  init(accepted id: ConnectionID, descriptor: Int32, by listener: Listener) {
    self.id = id
    isAccepted = true
    isRelay = false
    self.descriptor = descriptor
    phase = .open
    self.listener = listener
  }

  /// Whether the socket of an open connection is read.
  private var isRead: Bool {
    if isFinished { return false }
    // No more requests are reported of a client that does not read its answers.
    if isCongested, isAccepted { return readAhead.socket == .stalled }
    return !isHeld && readAhead.count == 0
  }

  var wantedInterest: UInt32 {
    switch phase {
    case .connecting: EPOLLOUT.rawValue
    case .handshake: EPOLLIN.rawValue | (isFull ? EPOLLOUT.rawValue : 0)
    case .open: (isRead ? EPOLLIN.rawValue : 0) | (isFull ? EPOLLOUT.rawValue : 0)
    case .draining: EPOLLOUT.rawValue
    case .lingering: EPOLLIN.rawValue
    case .closed: 0
    }
  }
}

/// A listening socket.
final class Listener {
  let descriptor: Int32
  let portKind: PortKind
  let limits: PortLimits
  /// The first socket of the same port, which counts the connections of all; `nil`: this one.
  var first: Listener?
  var slot = 0
  /// How many connections were accepted here and are not closed yet.
  @exclusivity(unchecked) var accepted = 0
  var nextConnection: UInt64 = 1
  /// The end of ``LoopLimits/shortReadTime``, in monotonic nanoseconds.
  var shortReadsUntil: UInt64 = 0
  /// The clients that were accepted while addresses had a limit.
  var hosts = ClientCounts()

  init(descriptor: Int32, portKind: PortKind, limits: PortLimits) {
    self.descriptor = descriptor
    self.portKind = portKind
    self.limits = limits
  }

  /// One of its connections was closed.
  func lose(_ connection: Connection) {
    accepted -= 1
    if let host = connection.countedHost { hosts.leave(host) }
  }
}

/// Timeouts of equal length, which therefore expire in order.
struct Timeouts {
  private var waiting: [(deadline: UInt64, connection: Connection)] = []
  private var head = 0

  var first: UInt64? { head < waiting.count ? waiting[head].deadline : nil }

  mutating func add(_ connection: Connection, deadline: UInt64) {
    waiting.append((deadline, connection))
  }

  /// The next connection whose timeout has expired.
  mutating func popDue(now: UInt64) -> Connection? {
    guard let first, first <= now else { return nil }
    let connection = waiting[head].connection
    head += 1
    if head > 64, head > waiting.count / 2 {
      waiting.removeFirst(head)
      head = 0
    }
    return connection
  }

  /// The connection whose timeout expires first, among those that are such.
  func oldest(where isSuch: (Connection) -> Bool) -> Connection? {
    waiting[head...].first { isSuch($0.connection) }?.connection
  }

  /// Removes the first timeouts while they are no longer needed.
  mutating func skip(while isOver: (Connection) -> Bool) {
    if waiting.isEmpty { return }
    while head < waiting.count, isOver(waiting[head].connection) {
      head += 1
    }
    if head == waiting.count {
      waiting.removeAll(keepingCapacity: true)
      head = 0
    }
  }
}
