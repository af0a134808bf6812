import KVPorts
import KVServices
import KVStoreRequests

/// Confirmed reads of keys that have expired by the group's clock, but not yet by the applied
/// entries. They wait for an entry with a later stamp, because the clock of the next leader may be
/// behind, and would show keys again that an answer has hidden.
struct ClockReads: Sendable {
  struct Read: Sendable {
    let requester: Requester
    /// The request of another node; `nil`: a client of this node, whose request the port keeps.
    let request: StoreRequest?
    let form: AnswerForm
    /// In milliseconds since 1970.
    let time: UInt64
  }

  enum Ending: Sendable {
    case reached
    /// The log takes no entry.
    case noRoom
    case notLeader
  }

  private var reads: [Read] = []

  var isEmpty: Bool { reads.isEmpty }

  mutating func add(_ request: StoreRequest?, of requester: Requester, _ context: ReadContext) {
    reads.append(
      Read(requester: requester, request: request, form: context.form, time: context.time))
  }

  /// The oldest read that waits no longer, when the replicated clock is at `clock`.
  mutating func takeEnded(_ replica: ReplicaState, clock: UInt64) -> (Read, Ending)? {
    let endsAll = !replica.isLeader || replica.room == .noWrites
    guard let place = reads.firstIndex(where: { endsAll || clock >= $0.time }) else { return nil }
    let read = reads.remove(at: place)
    return (read, !replica.isLeader ? .notLeader : clock >= read.time ? .reached : .noRoom)
  }
}
