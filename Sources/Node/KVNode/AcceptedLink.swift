import KVAccess
import KVBasics
import KVPorts
import KVServices
import KVWire

/// A connection that another process has opened.
final class AcceptedLink: PortClient, @unchecked Sendable {
  enum Standing: Sendable {
    /// Before a hello, nothing else is allowed. The connection is closed at the deadline, in
    /// monotonic nanoseconds.
    case stranger(deadline: UInt64)
    case client
    /// A replica with a new address, which must wait until its group knows this address. Nothing is
    /// read from it.
    case claimant
    /// A replica, with its hello.
    case peer(ReplicaHello)
  }

  @exclusivity(unchecked) var state: ClientState
  @exclusivity(unchecked) var standing: Standing
  @exclusivity(unchecked) var decoder = FrameDecoder()
  /// The replies of this turn, if the caller reads batches.
  @exclusivity(unchecked) var replies = MessageBatch()
  /// Whether the table of callers no longer has it.
  @exclusivity(unchecked) var isRemoved = false
  var identity = CallerIdentity()
  @exclusivity(unchecked) var login = Login.everybody
  @exclusivity(unchecked) var answers = AnswerForm.released
  /// Set for the clerks of other nodes. They are few, and their next messages may end transactions.
  var skipsQueue = false
  /// The newest feature level that both programs know.
  var level = FeatureLevel.zero
  /// Requests on this connection that are not answered yet.
  @exclusivity(unchecked) var openRequests = 0
  /// The ids of the open requests that are queued, each with whether it was so at the last look.
  @exclusivity(unchecked) var queued: [UInt64: Bool] = [:]
  /// Set when the other side has ended its direction: the connection closes when everything is
  /// answered, or at this time at the latest, in monotonic nanoseconds.
  @exclusivity(unchecked) var endsAt: UInt64?

  init(_ state: ClientState, _ standing: Standing) {
    (self.state, self.standing) = (state, standing)
  }

  // A caller may have many open requests, and each begins as soon as its frame is complete. So the
  // table sees only the frame that is arriving.
  var heldBytes: Int { 0 }
  var requestBytes: Int { isClient ? decoder.bufferedBytes : 0 }
  var memoryBytes: Int { requestBytes }
  var isIdle: Bool { true }
  var isListening: Bool { true }
  var isLoggedIn: Bool { if case .stranger = standing { false } else { true } }

  /// The replica that has opened the connection, if it was one.
  var peer: ReplicaID? { if case .peer(let hello) = standing { hello.from } else { nil } }
  var isClient: Bool { if case .client = standing { true } else { false } }

  /// Whether the connection has ended and all its requests are answered.
  var isDone: Bool { endsAt != nil && openRequests <= 0 }

  func endRequest(_ id: UInt64) {
    openRequests -= 1
    if !queued.isEmpty { queued[id] = nil }
  }

  func flushReplies(into outbox: inout Outbox) {
    if !replies.isEmpty { outbox.write(on: connection) { replies.flush(into: &$0) } }
  }

  /// The caller's name for log lines.
  var name: String { login.isNamed ? "\(login.text) at \(from)" : from }
}
