import KVLinks

/// The current behavior of the simulated network. Probabilities are per frame unless stated
/// otherwise. The first frame of each direction, the greeting, always arrives unless its connection
/// breaks.
package struct NetworkConditions: Sendable {
  /// What happens to bytes on a cut path.
  package enum CutStyle: Int, Sendable, CaseIterable {
    /// Frames are lost, but the connection stays open.
    case drop
    /// Bytes behave as in TCP: they are sent again after pauses that double. They arrive some time
    /// after the path is open again, unless the connection was given up; see ``LinkPatience``.
    case stall
    /// The connection breaks at each end when that end sends something.
    case reset
  }

  /// The delay in one direction, in nanoseconds, drawn for each send.
  package var latency: ClosedRange<Int> = 100_000...1_000_000
  package var loss = 0.0
  /// A frame of the Raft protocol arrives twice.
  package var duplication = 0.0
  /// A request about a transaction over several groups, or a native transaction of a
  /// ``SwarmTransactor``, arrives again later, as if its sender had repeated it.
  package var repetition = 0.0
  /// A frame is delayed, so that all later frames overtake it.
  package var holding = 0.0
  /// The delay of such a frame, in nanoseconds.
  package var holdTime: ClosedRange<Int> = 1_000_000...200_000_000
  /// One bit of the frame is flipped.
  package var corruption = 0.0
  /// The connection breaks instead of delivering the frame.
  package var breaking = 0.0
  /// A delivery is split at a random byte, and its rest arrives a little later.
  package var splitting = 0.02
  package var cutStyle = CutStyle.drop

  package init() {}

  var touchesFrames: Bool {
    loss > 0 || duplication > 0 || repetition > 0 || holding > 0 || corruption > 0 || breaking > 0
  }
}

/// A future event of the network.
package enum NetworkEvent: Sendable {
  /// Bytes arrive at the receiver.
  case arrive(direction: Int, generation: UInt32, bytes: [UInt8])
  /// The sender has closed its end, and everything before was sent.
  case finish(direction: Int, generation: UInt32)
  /// A delayed frame enters the stream.
  case release(direction: Int, generation: UInt32, frame: [UInt8])
  /// The rest of a split delivery, or of a path that was closed, may be delivered.
  case flush(direction: Int, generation: UInt32)
  /// Bytes that were not acknowledged are sent again.
  case resend(direction: Int, generation: UInt32)
  /// A host requests a connection.
  case knock(link: Int, generation: UInt32)
  /// The answer to this request arrives.
  case opened(link: Int, generation: UInt32)
  /// One end learns that its connection is closed.
  case broke(end: Int, generation: UInt32, reason: String)
}
