import KVBasics
import KVClerk
import KVLinks
import KVMigration
import KVServices
import KVShardMap

extension Node {
  /// Starts the background requests of a leader, and handles their answers.
  @inline(__always)
  mutating func runBackgroundRequests(_ inputs: [LinkInput]) {
    if now.monotonic >= nextBackgroundLook { beginBackgroundRequests() }
    if !inputs.isEmpty || (clerk.nextDeadline ?? .max) <= now.monotonic { runClerk(inputs) }
  }

  @inline(never)
  private mutating func runClerk(_ inputs: [LinkInput]) {
    let result = clerk.turn(now, inputs)
    effects.links += result.links
    // Who has forwarded a transaction must wait as long as its coordinator does.
    if raft.role == .leader { callers.sendBusyNotices(until: clerk.extendedUntil) }
    for (operation, outcome, tag) in result.finished {
      switch OperationOwner(rawValue: tag) ?? .nobody {
      case .nobody: break
      case .backgroundRequests:
        if let request = backgroundRequests.finish(operation, outcome, now: now.monotonic) {
          finish(request, outcome)
        }
      case .copyCheck: answeredCopyCheck(operation, outcome)
      case .reachability: answeredReach(operation, outcome)
      case .groupSearch: roster.search.answered(operation, outcome)
      case .http: http.answered(operation, outcome, &clerk)
      case .etcd: http.answeredEtcd(operation, outcome)
      case let owner: tell(.answered(owner, operation, outcome))
      }
    }
  }

  /// When to look for new background requests, in monotonic nanoseconds.
  var nextBackgroundLook: UInt64 {
    guard raft.hasCaughtUp(at: applied), !succession.isDraining else { return .max }
    return backgroundRequests.lookTime(applied: applied, service: service.nextBackgroundRequests)
  }

  /// Proposes what has become due while scripts ran. The next look would be too late for that if
  /// one batch follows the other.
  mutating func proposeBeforeScripts() {
    guard service.nextBackgroundRequests <= now.monotonic, nextBackgroundLook < .max else { return }
    proposeOwnCommands(makeLeaderContext())
  }

  private mutating func makeLeaderContext() -> LeaderContext {
    var context: LeaderContext = LeaderContext(
      now: now, term: raft.term, record: record, nonce: random.next(), shardRoom: shardRoom)
    context.busyLanes = waiters.long.busyLanes(applied: applied)
    return context
  }

  private mutating func proposeOwnCommands(_ context: LeaderContext) {
    guard backgroundRequests.mayPropose(applied: applied) else { return }
    for payload in service.leaderProposals(context) {
      guard let id = raft.propose(payload) else { break }
      backgroundRequests.noteProposal(at: id.index)
    }
  }

  @inline(never)
  private mutating func beginBackgroundRequests() {
    let isDone = bindMembers()
    backgroundRequests.beginLook(
      applied: applied, isDone: isDone,
      pause: settings.backgroundLookMilliseconds * nanosecondsPerMillisecond, now: now.monotonic)
    var context: LeaderContext = makeLeaderContext()
    if level.managesMachines, backgroundRequests.isHealthDue(now: now.monotonic),
      let health
    {
      context.health = health
      backgroundRequests.noteHealth(now: now.monotonic)
    }
    proposeOwnCommands(context)
    let deadline =
      now.monotonic + settings.backgroundTimeoutMilliseconds * nanosecondsPerMillisecond
    for request in service.backgroundRequests(context) where mayBegin(request) {
      guard backgroundRequests.count < settings.backgroundRequestsMax else { return }
      guard backgroundRequests.mayBegin(request, applied: applied, now: now.monotonic) else {
        continue
      }
      let operation = clerk.submit(
        request.operation, for: .backgroundRequests, deadline: deadline, now: now)
      backgroundRequests.begin(request, as: operation, now: now.monotonic)
    }
  }

  private mutating func finish(_ request: BackgroundRequest, _ outcome: ClerkOutcome) {
    if case .failed = outcome { effects.rarePaths.insert(.errandFailed) }
    guard raft.isReadyToServe, raft.term == request.term else {
      effects.rarePaths.insert(.errandOutlivedLeadership)
      return
    }
    // The next part of a copy can be requested before this one is applied.
    let runsAhead = if case .copy = request.key { true } else { false }
    let payloads = service.finished(
      request, outcome, now: now.monotonic, clock: raft.nextStamp())
    for payload in payloads {
      guard let id = raft.propose(payload) else { return }
      if !runsAhead { backgroundRequests.propose(request.key, at: id.index) }
    }
    // The next step can begin as soon as the result is applied.
    backgroundRequests.hurry()
  }

  /// The record of this group for the controllers; `nil` while its membership may still be
  /// reverted. The controllers would keep such a record, because they accept the one with the
  /// higher index.
  var record: GroupRecord? {
    guard raft.isMembershipSettled else { return nil }
    return GroupRecord(
      identity: identity.groupIdentity,
      membershipIndex: GroupRecord.number(
        ofMembershipAt: raft.membershipIndex.rawValue, recoveries: raft.term.recoveries),
      replicas: roster.members.map(\.address).filter { raft.membership.isVoter($0.id) })
  }
}
