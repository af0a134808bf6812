import KVBasics
import KVRaftMessages
import Raft

/// Checks the elections of one group. A leader needs the votes of a quorum; a replica raises its
/// term only after another one has said that it could win (PreVote); and nobody is elected while
/// another leader holds a lease.
struct ElectionWatch {
  /// The observed votes of each replica, by term.
  private var votes: [UInt64: [ReplicaID: ReplicaID]] = [:]
  private var terms: [ReplicaID: Term] = [:]
  /// The highest term in which a leader was seen whose election a disk has.
  private var newest = Term.zero

  /// Checks what a replica shows after a turn.
  /// - Parameter last: what it showed after the previous turn; `nil` if it has just started.
  /// - Returns: a description of the violation, or `nil`.
  mutating func observe(_ seen: NodeObservation, after last: NodeObservation?) -> String? {
    if last?.promises != seen.promises {
      terms[seen.replica] = seen.promises.term
      if let vote = seen.promises.vote {
        votes[seen.promises.term.rawValue, default: [:]][seen.replica] = vote
      }
    }
    if seen.role == .leader, last?.role != .leader || last?.term != seen.term, !hasWon(seen) {
      return "leads term \(seen.term) without the votes of a quorum"
    }
    if seen.isElected { newest = max(newest, seen.term) }
    if seen.holdsLease, seen.term < newest {
      return "holds a lease in term \(seen.term) though another leads in \(newest)"
    }
    guard let last, seen.promises.vote == seen.replica, seen.term > last.term,
      seen.messagesReceived == last.messagesReceived, !isAlone(seen)
    else { return nil }
    return "campaigned in term \(seen.term) though no replica had said that it could win"
  }

  private func hasWon(_ leader: NodeObservation) -> Bool {
    Quorum.holds(leader.membership) { voter in
      guard let vote = votes[leader.term.rawValue]?[voter] else {
        // It may have voted and moved on to a later term in the same turn.
        return terms[voter].map { $0 > leader.term } ?? false
      }
      return vote == leader.replica
    }
  }

  private func isAlone(_ seen: NodeObservation) -> Bool {
    Quorum.holds(seen.membership) { $0 == seen.replica }
  }
}
