import KVBasics
import KVClerk
import KVShardMap
import KVWire

/// Before a group continues from copies of its folders, it asks the controllers whether it still
/// consists of the replicas that the copies contain. Others may have served it since.
package struct CopyCheck: Sendable {
  /// Whether there are controllers to ask, and no operator has allowed the group to continue
  /// without an answer.
  package var isRequired = false
  /// The open request to the controllers.
  package var question: OperationID?
  /// Whether this leader is finding out what its group must not serve.
  package var isCatchingUp = false
  /// Why this replica waits, in words; `nil`: it does not wait.
  package private(set) var obstacle: String?

  package init() {}

  package enum Verdict: Sendable {
    case current
    /// The group has other members now, which must run first.
    case changed
    /// The group continues without this replica; the text tells the operator what to do.
    case replaced(String)
    /// No configuration contains the group, so only its registration can tell more.
    case unlisted
    case unknown
  }

  /// - Parameters:
  ///   - outcome: the controllers' answer.
  ///   - own: what this replica knows about itself and its group.
  package mutating func judge(_ outcome: ClerkOutcome, _ own: NodeStatus, _ identity: GroupIdentity)
    -> Verdict
  {
    question = nil
    let verdict = Self.verdict(outcome, own, identity)
    obstacle =
      switch verdict {
      case .current, .replaced, .unlisted: nil
      case .changed:
        "The folder of this replica was restored from a copy, and its group has changed its "
          + "replicas since then. This replica waits for the others. If they are lost for good, "
          + "start it with 'run --accept-copy'"
      case .unknown:
        "The folder of this replica was restored from a copy, and no controller has answered "
          + "whether the group has changed its replicas since then. This replica waits for the "
          + "controllers. 'run --accept-copy' starts it without them"
      }
    return verdict
  }

  /// Another replica leads the group, so there is no need to wait.
  package mutating func end() { obstacle = nil }

  private static func verdict(
    _ outcome: ClerkOutcome, _ own: NodeStatus, _ identity: GroupIdentity
  ) -> Verdict {
    let configuration: Configuration
    switch outcome {
    case .reply(.configuration(let newest, _, _)): configuration = newest
    case .reply(.done): return .current
    case .failed(let error) where error.code == .invalid: return .replaced(error.message)
    default: return .unknown
    }
    guard let record = configuration.record(of: own.group), record.identity == identity else {
      return .unlisted
    }
    guard record.membershipIndex > own.membershipNumber,
      Set(record.replicas.map(\.id)) != Set(own.voters)
    else { return .current }
    if record.replicas.contains(where: { $0.id == own.replica }) { return .changed }
    let places = record.replicas.map(\.peer).joined(separator: ", ")
    let advice =
      ". Delete the folder, and create one for a new replica with 'shardkv-server init --join'"
    return .replaced(
      "this folder is an old copy: group \(own.group) now consists of \(places)"
        + (own.isSupervised ? "" : advice))
  }
}
