import KVBasics
import KVLinks
import KVPorts
import KVRaftMessages

/// Writes that take long to apply, or have long answers. Every replica must apply what is in the
/// log, so only few of them are proposed at a time. The rest wait here, where other writes pass
/// them and those of clients that have left are dropped. Times are monotonic nanoseconds.
struct SlowWrites: Sendable {
  private struct Job: BacklogJob {
    let command: LongProposals.Command
    var arrivedAt: UInt64 { command.proposal.since }
  }

  /// The work of the writes that are proposed and not applied, unless one alone has more. It takes
  /// some tens of milliseconds.
  static let workMax = 1 << 20

  private var waiting = Backlog<Job>()
  /// Whether each waiting write of another node was withdrawn.
  private var withdrawn: [ConnectionID: [UInt64: Bool]] = [:]

  var count: Int { waiting.count }

  mutating func append(_ command: LongProposals.Command) {
    waiting.append(Job(command: command))
    let requester = command.proposal.requester
    if requester.origin == .native {
      withdrawn[requester.connection, default: [:]][requester.request] = false
    }
  }

  mutating func withdraw(_ request: UInt64, on connection: ConnectionID) {
    if withdrawn[connection]?[request] != nil { withdrawn[connection]?[request] = true }
  }

  /// Removes the writes that may begin, and those whose clients have left.
  /// - Parameters:
  ///   - work: that of the writes that have begun.
  ///   - lacksAnswerRoom: whether long answers must wait until clients have read earlier ones.
  mutating func take(
    besides work: Int, lacksAnswerRoom: Bool, now: UInt64, hasLeft: (Requester) -> Bool
  ) -> (next: [LongProposals.Command], left: [LongProposals.Command]) {
    var (next, left, work) = ([LongProposals.Command](), [LongProposals.Command](), work)
    waiting.visit(now: now) { [withdrawn] job in
      let (command, requester) = (job.command, job.command.proposal.requester)
      if withdrawn[requester.connection]?[requester.request] == true || hasLeft(requester) {
        left.append(command)
        return .abandoned
      }
      let awaitsRoom =
        lacksAnswerRoom && command.answerBytes > 0
        && now < job.arrivedAt + MemoryAllowance.answerTimeout
      guard !awaitsRoom, work == 0 || work + command.work <= Self.workMax else { return .waits }
      work += command.work
      next.append(command)
      return .taken
    }
    for requester in (next + left).map(\.proposal.requester) {
      withdrawn[requester.connection]?[requester.request] = nil
      if withdrawn[requester.connection]?.isEmpty == true { withdrawn[requester.connection] = nil }
    }
    return (next, left)
  }

  mutating func removeAll() -> [LongProposals.Command] {
    withdrawn = [:]
    return waiting.removeAll().map(\.command)
  }
}
