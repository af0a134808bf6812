import KVBasics
import KVClerk
import KVPorts
import KVShardMap

/// Questions of operators whether the replicas of another group answer this node. They want to give
/// the group up, and may be the only ones that it does not answer.
struct ReachQuestions: Sendable {
  static let countMax = 16
  /// How long the replicas have to answer, in nanoseconds: less than clients wait for a reply.
  static let timeout = 700 * nanosecondsPerMillisecond

  struct Question: Sendable {
    var requester: Requester
    var group: GroupID
    /// The replicas that have not answered yet, by the request to them.
    var open: [OperationID: String]
    var answering: [String] = []
  }

  var all: [Question] = []

  /// - Returns: the question if this was its last answer; `nil`: it continues.
  mutating func take(_ operation: OperationID, _ outcome: ClerkOutcome) -> Question? {
    guard let place = all.firstIndex(where: { $0.open[operation] != nil }),
      let address = all[place].open.removeValue(forKey: operation)
    else { return nil }
    // A replica without entries has lost its folder, too.
    if case .reply(.status(let status)) = outcome, status.group == all[place].group,
      status.lastIndex > .zero
    {
      all[place].answering.append(address)
    }
    return all[place].open.isEmpty ? all.remove(at: place) : nil
  }
}

extension Node {
  mutating func reach(_ group: GroupID, _ record: GroupRecord, _ requester: Requester) {
    let addresses = record.peerAddresses
    guard waiters.reaches.all.count < ReachQuestions.countMax else {
      return reply(requester, .refused(.overloaded))
    }
    guard !addresses.isEmpty, addresses.count <= Limits.replicasPerGroupMax else {
      return reply(
        requester, .refused(.invalid("a group has 1 to \(Limits.replicasPerGroupMax) replicas")))
    }
    var question = ReachQuestions.Question(requester: requester, group: group, open: [:])
    for address in Set(addresses).sorted() {
      let operation = clerk.submit(
        .status(address: address), for: .reachability,
        deadline: now.monotonic + ReachQuestions.timeout, now: now)
      question.open[operation] = address
    }
    waiters.reaches.all.append(question)
  }

  mutating func answeredReach(_ operation: OperationID, _ outcome: ClerkOutcome) {
    guard let ended = waiters.reaches.take(operation, outcome) else { return }
    reply(ended.requester, .reached(ended.answering.sorted()))
  }
}
