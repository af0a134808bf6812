import KVAccess
import KVBackup
import KVBasics
import KVClerk
import KVLinks
import KVMetrics
import KVPorts
import KVRaftMessages
import KVServices
import KVShardMap
import KVStoreRequests
import KVWire

/// A client that waits until its entry is applied.
struct Proposal: Sendable {
  var term: Term
  /// When the entry was proposed, in monotonic nanoseconds.
  var since: UInt64
  var requester: Requester
  /// The request, if it may have to be decided again; a client of the service keeps its own.
  var request: ServiceRequest?
  /// The clients whose commands follow the requester's in the entry.
  var others: [CommandShare] = []
}

/// All clients that wait for an answer.
struct Waiters: Sendable {
  /// The clients whose proposals are in the log, by index.
  var proposals: [LogIndex: Proposal] = [:]
  /// The clients whose commands are too long for one entry, and not in the log as a whole yet.
  var long = LongProposals()
  var reads = ReadQueue()
  /// Confirmed reads of callers that have not taken their earlier answers yet.
  var backlog: [Reader] = []
  /// Confirmed reads that wait for a later turn.
  var slow = SlowReads()
  /// Confirmed reads of locked keys, the oldest first.
  var locked: [BlockedRequest] = []
  /// Requests that are not admitted yet, the oldest first.
  var blocked: [BlockedRequest] = []
  var reaches = ReachQuestions()
  /// The applied entry when callers were last told that their requests are pending.
  var appliedAtNotice = LogIndex.zero

  /// The number of requests that are being carried out.
  @inline(__always)
  var count: Int {
    proposals.count + long.count + reads.count + backlog.count + slow.count + locked.count
  }
}

extension Node {
  /// Takes a request of a client or another group.
  mutating func handle(_ message: Request, from link: AcceptedLink) {
    let connection = link.connection
    counters.requests += 1
    var requester = Requester(.native, connection, request: message.id)
    requester.operation = RequestOperation(message.body).rawValue
    requester.since = now.monotonic
    requester.isPatient = link.skipsQueue && link.level.confirmsPendingRequests
    guard var request = ServiceRequest(message.body) else {
      return reply(requester, ServiceRequest.unreadable)
    }
    // A login with all rights has no rules, and needs no check.
    if link.login.right != .administer {
      guard let allowed = authorize(request, of: requester, link) else { return }
      request = allowed
    }
    switch request {
    case .native(.status):
      return reply(requester, .status(statusWithHistory().visible(to: link.login.permissions)))
    case .native(.membership(let command)): return handle(command, requester)
    case .native(.reach(let group, let record)): return reach(group, record, requester)
    case .peer(.withdrawal(let withdrawal), _, _):
      waiters.slow.withdraw(withdrawal.request, on: connection)
      waiters.long.slow.withdraw(withdrawal.request, on: connection)
      tell(.withdrawn(request: withdrawal.request, on: connection))
      return reply(requester, .redis(StoreResult.ok.encoded()))
    case .peer(.message(.sibling(let question)), _, _):
      if answers(sibling: requester, question) { return }
    case .native(.query(nil)): counters.configurationFetches += 1
    default: break
    }
    if comesTooEarly(request) { return reply(requester, .refused(.notReady)) }
    route(request, of: requester)
  }

  /// Lets the service answer a request without a leader if it can.
  mutating func route(_ request: ServiceRequest, of requester: Requester) {
    var context = LocalContext(applied: applied)
    (context.age, context.hasLeader, context.mayWait) = (age, raft.leader != nil, mayWait)
    context.isHeld = holdsRequests && !readsHere(request)
    guard let admission = service.admitAnywhere(request, context) else {
      return decide(request, of: requester)
    }
    execute(admission, request, of: requester)
  }

  /// Decides what happens to a request that only the leader, or a replica that has asked it, may
  /// answer.
  mutating func decide(_ request: ServiceRequest, of requester: Requester) {
    if readsHere(request) { readHere(request, of: requester) } else { lead(request, of: requester) }
  }

  /// Whether this replica answers the request although it does not lead.
  func readsHere(_ request: ServiceRequest) -> Bool {
    raft.role != .leader && identity.group != .none && request.isForAnyReplica
  }

  /// Decides what happens to a request that only the leader may answer.
  mutating func lead(_ request: ServiceRequest, of requester: Requester) {
    let goesOn = succession.isDraining && servesWhileStopping(request)
    if holdsRequests, !goesOn { return hold(request, of: requester) }
    guard raft.role == .leader, !succession.isDraining || goesOn else {
      return reply(requester, .refused(.wrongLeader(hint: leaderAddress)))
    }
    guard waiters.count < settings.requestsMax else {
      effects.rarePaths.insert(.overloaded)
      return reply(requester, .refused(.overloaded))
    }
    if waiters.long.count + waiters.blocked.count > 0, isCrowded(for: request) {
      return giveUp(request, of: requester, .memory)
    }
    if case .native(.report) = request { backgroundRequests.hurry() }
    var context = admissionContext
    if context.awaitsMemory, request.isShortWrite(bytesMax: capacity.memory.passingWriteBytes) {
      context.awaitsMemory = false
    }
    let admission = service.admit(request, of: requester, context, &random)
    execute(admission, request, of: requester)
  }

  private var admissionContext: AdmissionContext {
    var context = AdmissionContext(
      mayWait: mayWait, refusesWrites: refusesWrites, refusesGrowth: refusesGrowth)
    context.awaitsMemory = awaitsMemory && mayWait
    return context
  }

  private mutating func execute(
    _ admission: Admission, _ request: ServiceRequest, of requester: Requester
  ) {
    switch admission {
    case .reply(let answer):
      if case .written = answer { effects.rarePaths.insert(.writeAnsweredAgain) }
      reply(requester, answer)
    case .read: waiters.reads.add(Reader(requester: requester, request: request))
    case .taken: break
    case .queued: callers.noteQueued(requester, now: now.monotonic)
    case .wait(let wait): block(request, of: requester, by: wait)
    case .share(let write): propose(write)
    case .propose(let payload, let grows):
      guard admissionContext.acceptsWrite(thatGrows: grows) else {
        if seeksCapacity { return hold(request, of: requester) }
        effects.rarePaths.insert(.refusedForRoom)
        return reply(requester, .refused(.noRoom))
      }
      var begun = requester
      begun.begunAt = now.monotonic
      let isPlanned =
        switch request {
        case .native(.control), .native(.machines): true
        default: false
        }
      if propose(payload, for: begun, request: isPlanned ? request : nil) { return }
      effects.rarePaths.insert(.overloaded)
      reply(requester, .refused(.overloaded))
    }
  }

  mutating func measure(_ requester: Requester, _ result: RequestResult) {
    guard let operation = RequestOperation(rawValue: requester.operation) else { return }
    let time = elapsed(since: requester.since)
    measures.requests.record(operation, result, nanoseconds: time)
    noteHistory(of: operation, result, nanoseconds: time)
    if time >= settings.slowRequestNanoseconds { noteSlow(requester, operation, nanoseconds: time) }
  }

  mutating func reply(_ proposal: Proposal, _ body: Reply.Body) {
    reply(proposal.requester, body)
    for share in proposal.others { reply(share.requester, body) }
  }

  /// Ends a request, wherever it came from.
  mutating func reply(_ requester: Requester, _ body: Reply.Body) {
    measure(requester, RequestResult(body))
    switch requester.origin {
    case .native: break
    case .http: return http.refused(requester, body)
    case .clerk:
      let isRefusal = if case .refused = body { true } else { false }
      return clerk.resolve(OperationID(rawValue: requester.request), with: isRefusal ? nil : body)
    case .redis, .scripts, .coordinator, .participant, .reader:
      return tell(.refused(requester, body))
    }
    guard let link = callers[requester.connection] else { return }
    switch body {
    case .refused(.sessionExpired): effects.rarePaths.insert(.sessionExpired)
    case .refused(.notReady): effects.rarePaths.insert(.shardNotReady)
    default: break
    }
    if body.contentBytes > Self.checkedAnswerBytes {
      sendLarge(body, to: requester)
    } else if !callers.batch(body, to: requester.request, of: link, &outbox) {
      outbox.send(.reply(Reply(id: requester.request, body: body)), on: requester.connection)
    }
    link.endRequest(requester.request)
    if link.isDone { close(requester.connection, nil) }
  }

  private static var checkedAnswerBytes: Int { 16 << 10 }

  /// Sends an answer unless the caller's program cannot read it, and notes if the caller's
  /// connection has enough for this turn.
  private mutating func sendLarge(_ body: Reply.Body, to requester: Requester) {
    let connection = requester.connection
    let level = callers.answers(on: connection) == .released ? FeatureLevel.smallValues : .newest
    var most = FrameLimits.contentBytesMax(at: level)
    if !level.allowsLargeValues, case .redis(let bytes) = body, StoreResult.isOfBackup(bytes) {
      most = PartWriter.formerBlockBytesMax
    }
    var body = body
    if body.contentBytes > most {
      let advice =
        !level.allowsLargeValues ? "upgrade the program that asks" : "request less at a time"
      let text = "an answer of \(body.contentBytes) bytes: the limit is \(most); \(advice)"
      body = .refused(requester.begunAt == 0 ? .invalid(Reason(text)) : .outcomeUnknown)
    }
    outbox.send(.reply(Reply(id: requester.request, body: body)), on: connection)
    callers.noteOutput(outbox.byteCount(on: connection), on: connection)
  }

  /// The address of this group's leader, or of its likely next one, if that is another replica.
  var leaderAddress: String? {
    let likely = succession.likelyLeader(now: now.monotonic)
    guard let leader = raft.leader ?? likely, leader != identity.replica else { return nil }
    return roster.member(leader)?.address.peer ?? peers.address(of: leader)?.peer
  }

  /// This replica no longer leads. Clients that wait for a proposal learn that its outcome is
  /// unknown, and clients that wait for a read ask the next leader, which also makes the background
  /// requests.
  mutating func abandonLeadership() {
    if !settings.bugs.contains(.answersByIndexAlone) { abandonProposals() }
    abandonLongProposals()
    abandonReads()
    for operation in backgroundRequests.abandon() { clerk.cancel(operation) }
  }

  private mutating func abandonProposals() {
    if !waiters.proposals.isEmpty { effects.rarePaths.insert(.proposalsAbandoned) }
    for index in waiters.proposals.keys.sorted() {
      guard let proposal = waiters.proposals[index] else { continue }
      reply(proposal, .refused(.outcomeUnknown))
    }
    waiters.proposals = [:]
  }
}
