import KVBasics
import KVClerk
import KVPorts
import KVReplicaRecovery
import KVShardMap

extension Node {
  /// Asks the controllers, once this replica could lead a group that continues from copies.
  mutating func checkCopies() {
    if raft.leader != nil, roster.copyCheck.isRequired {
      // A permission is valid for one election.
      raft.resumption.isAllowed = false
      roster.copyCheck.end()
    }
    guard raft.resumption.isAwaited else { return }
    raft.resumption.isAwaited = false
    guard roster.copyCheck.question == nil else { return }
    effects.rarePaths.insert(.askedBeforeResuming)
    askControllers(.query(nil))
  }

  private mutating func askControllers(_ question: ClerkOperation) {
    let timeout = settings.backgroundTimeoutMilliseconds * nanosecondsPerMillisecond
    roster.copyCheck.question = clerk.submit(
      question, for: .copyCheck, deadline: now.monotonic + timeout, now: now)
  }

  /// Takes the answer to that request.
  mutating func answeredCopyCheck(_ operation: OperationID, _ outcome: ClerkOutcome) {
    guard operation == roster.copyCheck.question else { return }
    let known = roster.copyCheck.obstacle
    let own = status()
    switch roster.copyCheck.judge(outcome, own, identity.groupIdentity) {
    case .unlisted:
      let voters = own.replicas.filter { own.voters.contains($0.id) }
      let record = GroupRecord(
        identity: identity.groupIdentity, membershipIndex: own.membershipNumber, replicas: voters)
      askControllers(.register(identity.group, record))
    case .current: raft.resumption.isAllowed = true
    case .replaced(let reason): leave(because: reason)
    case .changed, .unknown:
      guard let obstacle = roster.copyCheck.obstacle, obstacle != known else { break }
      effects.events.append(LogEvent(.warning, obstacle))
    }
  }
}
