import KVPorts
import KVShardCommands
import KVWire

/// How a request ends, whatever its origin.
package enum Completion: Sendable {
  case result(StoreResult)
  /// An answer of the wire protocol. For all but native requesters it means that there is no
  /// result.
  case reply(Reply.Body)

  package static func refused(_ refusal: Refusal) -> Completion { .reply(.refused(refusal)) }

  /// The form for a native requester.
  package var reply: Reply.Body {
    switch self {
    case .result(let result): .redis(result.encoded())
    case .reply(let body): body
    }
  }
}

/// The client of some commands in an entry of the log, and their number.
package struct CommandShare: Sendable {
  package var requester: Requester
  package var commands: Int

  package init(requester: Requester, commands: Int) {
    self.requester = requester
    self.commands = commands
  }
}

/// An entry for the log, and who waits for its result.
package struct ProposedWrite: Sendable {
  package var requester: Requester
  package var payload: [UInt8]
  /// The clients of its last commands, in their order.
  package var others: [CommandShare]
  /// How many bytes its commands may allocate besides their arguments.
  package var growth = 0
  /// The bytes of the long answers to reads among its commands.
  package var answerBytes = 0
  /// How many more bytes one of its commands needs while it is applied.
  package var temporaryBytes = 0
  /// In place of ``payload``, which is then empty.
  package var long: LongEntry?

  package init(_ payload: [UInt8], for requester: Requester, others: [CommandShare] = []) {
    self.requester = requester
    self.payload = payload
    self.others = others
  }

  package var requesters: [Requester] { [requester] + others.map(\.requester) }
}
