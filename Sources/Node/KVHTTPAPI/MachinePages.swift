import KVBasics
import KVClerk
import KVPorts
import KVShardMap
import KVStoreRequests

/// Another replica of the same machine.
package struct Sibling: Hashable, Sendable {
  /// ``GroupID/none``: a controller.
  package let group: GroupID
  /// Its `host:port` for nodes.
  package let address: String

  package init(group: GroupID, address: String) { (self.group, self.address) = (group, address) }
}

/// `/metrics`, `/readyz` and `/health` at the port of a machine. Whichever replica gets the request
/// asks the others, so that the answer does not depend on it.
package struct MachinePages: Sendable {
  /// What a sibling has answered; `nil`: nothing in time.
  typealias Answer = (sibling: Sibling, document: [UInt8]?)

  private struct Round: Sendable {
    let action: HTTPAPI.Action
    var awaited: Int
    var answers: [Answer] = []
  }

  /// Below the second that Kubernetes gives a probe by default.
  private static let timeout = 800 * nanosecondsPerMillisecond

  package var siblings: [Sibling] = []
  private var questions: [OperationID: (requester: Requester, sibling: Sibling)] = [:]
  private var rounds: [Requester: Round] = [:]
  /// The clients that only lack this replica's own part.
  private var complete = Queue<Requester>() { didSet { hasComplete = !complete.isEmpty } }
  /// Stored, because each turn asks several times.
  private(set) var hasComplete = false

  /// - Parameter action: gets this replica's own part when the others have answered.
  mutating func ask(
    _ request: SiblingRequest, for requester: Requester, then action: HTTPAPI.Action,
    _ clerk: inout Clerk, _ now: Moment
  ) {
    // Data is served without the controllers.
    let asked = siblings.filter { request != .readiness || $0.group != .none }
    let work = MessageRequest.sibling(request).encoded()
    for sibling in asked {
      let operation = clerk.submit(
        .redisAt(address: sibling.address, ShardID(0), work: work), for: .http,
        deadline: now.monotonic + Self.timeout, now: now)
      questions[operation] = (requester, sibling)
    }
    rounds[requester] = Round(action: action, awaited: asked.count)
    if asked.isEmpty { complete.append(requester) }
  }

  /// - Returns: `false` if the operation is none of this part.
  mutating func answered(_ operation: OperationID, _ outcome: ClerkOutcome) -> Bool {
    guard let (requester, sibling) = questions.removeValue(forKey: operation) else { return false }
    var document: [UInt8]?
    if case .reply(.redis(let bytes)) = outcome,
      case .documents(let documents)? = try? MessageAnswer(encoded: bytes)
    {
      document = documents.first
    }
    rounds[requester]?.answers.append((sibling, document))
    rounds[requester]?.awaited -= 1
    if rounds[requester]?.awaited == 0 { complete.append(requester) }
    return true
  }

  mutating func nextAction() -> HTTPAPI.Action? {
    complete.popFirst().flatMap { rounds[$0]?.action }
  }

  /// Ends a request. `nil`: it is one for this replica alone.
  mutating func takeAnswers(for requester: Requester) -> [Answer]? {
    rounds.removeValue(forKey: requester)?.answers
  }
}
