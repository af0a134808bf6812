import KVAdmin
import KVDiscovery
import KVHTTPAPI
import KVMetrics
import KVPorts
import KVReports
import KVServices
import KVStoreRequests
import KVWire
import Raft
import ShardKV

/// What the service and the HTTP port need from their replica.
extension Node {
  /// Tells the service a fact, and executes what must follow at once.
  @inline(__always)
  mutating func tell(_ event: ServiceEvent) {
    if let action = service.handle(event) { execute(action, replicaState) }
  }

  private mutating func nextHTTPAction() -> HTTPAPI.Action? {
    // This node's own knowledge, in case the controllers do not answer.
    if service.configurationNumber > clerk.suggestedNumber { clerk.suggest(service.configuration) }
    return http.next(replicaState, &clerk)
  }

  /// Starts requests of their clients, as many as one turn allows.
  /// - Returns: whether anything was started that can continue at once.
  mutating func serveOwnClients() -> Bool {
    var hasBegun = false
    noteHistory()
    // Actions change nothing else in it.
    var state = replicaState
    while let action = service.next(state, &clerk) {
      execute(consume action, state)
      state.isOverloaded = isOverloaded
      if capacity.memory.holdsWrites, awaitsMemory {
        (state.room, state.passingWriteBytes) = (.awaited, capacity.memory.passingWriteBytes)
      }
      hasBegun = true
    }
    clerk.takesOwnReads = state.readsAsFollower
    while http.hasWork, let action = nextHTTPAction() {
      switch action {
      case .note(let denials): for (denial, from) in denials { note(denial, from: from) }
      case .report(let requester): http.informed(requester, status())
      case .measure(let requester, let format, let ofMachine):
        http.measured(requester, MetricsPage(reading(), format, ofMachine: ofMachine).bytes)
      case .read(let requester):
        waiters.reads.add(Reader(requester: requester, request: nil))
        hasBegun = true
      }
    }
    if state.readsAsFollower { takeReadsOfClerk() }
    return hasBegun || waiters.reads.hasNew
  }

  mutating func execute(_ action: consuming ServiceAction, _ state: ReplicaState) {
    switch consume action {
    case .propose(let write): propose(write)
    case .read(let requester): read(for: requester, mayDecline: false)
    case .readAsFollower(let requester): read(for: requester, mayDecline: true)
    case .reply(let requester, let body): reply(requester, body)
    case .redirect(let requester): reply(requester, .refused(.wrongLeader(hint: leaderAddress)))
    case .report(let requester): tell(.reported(requester, serverReport, state))
    case .countReplicas(let requester, let index):
      tell(.replicasCounted(requester, raft.progress.count { !$0.isInDoubt && $0.match >= index }))
    case .readClock: tell(.clockRead(raft.nextStamp()))
    case .prepareScripts:
      proposeBeforeScripts()
      tell(
        .scriptsMayRun(
          proposed: raft.entries(after: applied), time: raft.nextStamp(),
          refusesGrowth: refusesGrowth, room: scriptRoom()))
    case .scripts(let order): effects.scripts.append(order)
    }
  }

  @inline(__always)
  private mutating func read(for requester: Requester, mayDecline: Bool) {
    var requester = requester
    (requester.operation, requester.since) = (RequestOperation.redisRead.rawValue, now.monotonic)
    waiters.reads.add(Reader(requester: requester, request: nil, mayDecline: mayDecline))
  }

  mutating func propose(_ write: consuming ProposedWrite) {
    let time = now.monotonic
    func begin(_ requester: inout Requester) {
      requester.begunAt = time
      // A native request has its own measure.
      if requester.origin == .native { return }
      (requester.operation, requester.since) = (RequestOperation.redisWrite.rawValue, time)
    }
    begin(&write.requester)
    for index in write.others.indices { begin(&write.others[index].requester) }
    let work = write.growth + write.answerBytes + write.temporaryBytes
    let isTaken =
      write.long == nil && work < GrowthEstimate.bytesMin
      ? propose(write.payload, for: write.requester, others: write.others) : enqueue(write)
    if isTaken { return }
    for requester in write.requesters { reply(requester, .refused(.notReady)) }
  }

  var replicaState: ReplicaState {
    var state = ReplicaState(now: now)
    state.isLeader = raft.isLeader
    state.leader = raft.leader
    state.membershipRevision = raft.membershipRevision
    state.level = level
    state.applied = applied.rawValue
    state.isReplaying = raft.isOnlyOnDisk(applied.next)
    let isBehind = isBehind
    let age = age
    state.isCaughtUp = age != nil && !isBehind
    state.isCurrent = age ?? .max <= 500 || settings.bugs.contains(.cutNodeKeepsCaches)
    state.isRemoved = raft.isRemoved
    // No next leader would take over the locks and scripts of a group's only replica.
    let stopsAlone = succession.isDraining && isAlone
    state.holdsRequests = holdsRequests && !stopsAlone || isBehind
    state.isDraining = succession.isDraining
    state.refusesLocks = stopsAlone && succession.refusesLocks(now: now.monotonic)
    if awaitsMemory {
      (state.room, state.passingWriteBytes) = (.awaited, capacity.memory.passingWriteBytes)
    } else if refusesGrowth {
      state.room = seeksCapacity ? .sought : refusesWrites ? .noWrites : .noGrowth
    }
    state.isOverloaded = isOverloaded
    state.readsAsFollower =
      !state.isLeader && state.leader != nil && level.readsAtFollowers && state.isCaughtUp
      && state.isCurrent && !state.isDraining && !state.isOverloaded
      && applied >= waiters.reads.missedIndex && identity.group != .none
    return state
  }

  @inline(__always)
  private var isOverloaded: Bool { waiters.count >= settings.requestsMax }

  var serverReport: ServerReport {
    var report = ServerReport(status: status())
    report.followers = raft.progress.map {
      NodeStatus.Follower(
        replica: $0.id, match: $0.isInDoubt ? .zero : $0.match,
        silentMilliseconds: $0.ticksSinceHeard * RaftSettings.tickMilliseconds)
    }
    report.isWritingSnapshot = disk.isWritingOwn
    report.diskReserve = capacity.disk.reserve(settings)
    report.process = counters.process
    return report
  }
}
