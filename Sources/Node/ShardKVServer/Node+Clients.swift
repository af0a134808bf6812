import Admin
import Basics
import Fronts
import HTTPFront
import Metrics
import Raft
import Wire

/// Clients of the service itself, such as Redis clients, and the orders that the service gives for
/// them.
extension Node {
  /// Starts requests of these clients, as many as one turn allows.
  /// - Returns: whether anything was started that can continue at once.
  mutating func serveOwnClients() -> Bool {
    var hasBegun = false
    noteHistory()
    // This node's own knowledge, in case the controllers do not answer.
    if service.configurationNumber > clerk.suggestedNumber,
      http.hasWork || !clerk.knowsConfiguration && service.isBusy
    {
      clerk.suggest(service.configuration)
    }
    // Orders change nothing else in it.
    var state = replicaState
    while let order = service.next(state, &clerk) {
      carryOut(order, state)
      state.isOverloaded = isOverloaded
      hasBegun = true
    }
    while http.hasWork, let order = http.next(replicaState, &clerk) {
      switch order {
      case .report(let requester): http.informed(requester, status())
      case .measure(let requester, let format):
        http.measured(requester, MetricsPage(reading(), format).bytes)
      case .read(let requester):
        waiters.reads.add(Reader(requester: requester, body: nil))
        hasBegun = true
      }
    }
    return hasBegun
  }

  mutating func carryOut(_ order: ServiceOrder, _ state: ReplicaState) {
    switch order {
    case .propose(var requester, let payload, var others):
      requester.begunAt = now.monotonic
      // Another node's request has its own measure.
      if requester.connection.door == .redis {
        requester.operation = RequestOperation.redisWrite.rawValue
        requester.since = now.monotonic
      }
      for index in others.indices {
        others[index].requester.operation = RequestOperation.redisWrite.rawValue
        (others[index].requester.since, others[index].requester.begunAt) = (
          now.monotonic, now.monotonic
        )
      }
      if propose(payload, for: requester, others: others) { return }
      reply(requester, .refused(.notReady))
      for share in others { reply(share.requester, .refused(.notReady)) }
    case .read(var requester):
      (requester.operation, requester.since) = (RequestOperation.redisRead.rawValue, now.monotonic)
      waiters.reads.add(Reader(requester: requester, body: nil))
    case .reply(let requester, let body): reply(requester, body)
    case .refer(let requester): reply(requester, .refused(.wrongLeader(hint: leaderAddress)))
    case .report(let requester): service.informed(requester, serverReport, state)
    case .countReplicas(let requester, let index):
      service.counted(
        requester, replicas: raft.progress.count { !$0.isInDoubt && $0.match >= index })
    case .readClock: service.noteClock(raft.nextStamp())
    case .runScripts:
      let order = service.beginScripts(
        after: raft.entries(after: applied), time: raft.nextStamp(),
        refusesGrowth: refusesGrowth)
      if let order { effects.scripts.append(order) }
    case .stopScript(let batch): effects.scripts.append(.stop(batch))
    }
  }

  var replicaState: ReplicaState {
    var state = ReplicaState(now: now)
    state.isLeader = raft.role == .leader
    state.leader = raft.leader
    state.membershipRevision = raft.membershipRevision
    state.level = level
    state.applied = applied.rawValue
    state.isCaughtUp = knowsWhatIsCommitted && !isBehind
    state.holdsRequests = holdsRequests || isBehind
    state.isDraining = succession.isDraining
    if refusesGrowth {
      state.room = seeksRoom ? .sought : refusesWrites ? .noWrites : .noGrowth
    }
    state.isOverloaded = isOverloaded
    return state
  }

  private var isOverloaded: Bool { waiters.count >= settings.requestsMax }

  private var serverReport: ServerReport {
    ServerReport(
      status: status(),
      followers: raft.progress.map {
        NodeStatus.Follower(
          replica: $0.id, match: $0.isInDoubt ? .zero : $0.match,
          silentMilliseconds: $0.ticksSinceHeard * RaftSettings.tickMilliseconds)
      },
      uptimeSeconds: elapsed(since: schedule.startedAt) / 1_000_000_000,
      isWritingSnapshot: disk.isWritingOwn, diskReserve: room.disk.reserve(settings),
      process: counters.process)
  }
}
