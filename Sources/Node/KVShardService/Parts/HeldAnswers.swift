import KVBasics
import KVPorts
import KVWire

/// Answers to other nodes that wait until all nodes have the messages that scripts have just
/// published here. Otherwise a client's next message, which its own node sends, could arrive first.
struct HeldAnswers: Sendable {
  /// Those whose messages have not left yet.
  private var new: [(Requester, Reply.Body)] = []
  /// The others, each with the last round of the ``MessageRelay`` that it waits for.
  private var waiting = Queue<(round: UInt64, answer: (Requester, Reply.Body))>()

  mutating func add(_ reply: Reply.Body, for node: Requester) { new.append((node, reply)) }

  /// All messages have left.
  /// - Parameter rounds: ``MessageRelay/unconfirmed``.
  mutating func noteSent(_ rounds: ClosedRange<UInt64>?) {
    for answer in exchange(&new, with: []) { waiting.append((rounds?.upperBound ?? 0, answer)) }
  }

  /// The next answer that waits for none of these rounds.
  mutating func next(_ rounds: ClosedRange<UInt64>?) -> (Requester, Reply.Body)? {
    guard let first = waiting.first, first.round < rounds?.lowerBound ?? .max else { return nil }
    return waiting.popFirst()?.answer
  }
}
