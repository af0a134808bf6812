import Access
import Backup
import Basics
import Fronts
import Links
import Metrics
import Raft
import ShardMap
import StoreRequests
import Wire

/// A client that waits until its entry is applied.
struct Proposal: Sendable {
  var term: Term
  /// When the entry was proposed, in monotonic nanoseconds.
  var since: UInt64
  var requester: Requester
  /// The request, if it may have to be decided again; a client of the service keeps its own.
  var body: Request.Body?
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
  /// Confirmed reads of locked keys, the oldest first.
  var locked: [LockedRead] = []
  var arrivals = ArrivalQueue()
  var reaches = ReachQuestions()
  var slow = SlowRequests()
  /// The results of the last hour, and what else happened in it.
  var history = NodeHistory()

  /// The number of requests that are being carried out.
  var count: Int { proposals.count + long.count + reads.count + backlog.count + locked.count }
}

extension Node {
  /// Takes a request of a client or another group.
  mutating func handle(_ request: Request, on connection: ConnectionID, by login: Login) {
    counters.requests += 1
    var requester = Requester(connection: connection, request: request.id)
    requester.operation = RequestOperation(request.body).rawValue
    requester.since = now.monotonic
    if let refusal = refusal(of: request.body, for: login) { return reply(requester, refusal) }
    if case .status = request.body { return reply(requester, .status(statusWithHistory())) }
    if case .membership(let command) = request.body { return handle(command, requester) }
    if case .reach(let group, let record) = request.body { return reach(group, record, requester) }
    if case .redis(_, let bytes) = request.body, let withdrawal = Withdrawal(encoded: bytes) {
      service.withdraw(withdrawal.request, on: connection)
      return reply(requester, .redis(StoreResult.shardsChanged.encoded()))
    }
    if case .query(nil) = request.body { counters.configurationFetches += 1 }
    if comesTooEarly(request.body) { return reply(requester, .refused(.notReady)) }
    if case .staleGet(let key) = request.body, identity.group != .none {
      return reply(requester, staleRead(key))
    }
    if case .shardData = request.body, waitsForShard(requester, request.body) { return }
    if let answer = service.answerAnywhere(request.body) { return reply(requester, answer) }
    if raft.leader == nil,
      let answer = service.answerWithoutLeader(request.body, applied: applied)
    {
      return reply(requester, answer)
    }
    decide(requester, request.body)
  }

  /// Decides what happens to a request that only the leader, or a replica that has asked it, may
  /// answer.
  mutating func decide(_ requester: Requester, _ body: Request.Body) {
    if raft.role != .leader, service.isForAnyReplica(body) {
      readHere(requester, body)
    } else {
      handleLeading(requester, body)
    }
  }

  /// Decides what happens to a request that only the leader may answer.
  mutating func handleLeading(_ requester: Requester, _ body: Request.Body) {
    if holdsRequests {
      if let answer = movedAway(body) { return reply(requester, answer) }
      return hold(requester, body)
    }
    guard raft.role == .leader, !succession.isDraining else {
      return reply(requester, .refused(.wrongLeader(hint: leaderAddress)))
    }
    guard waiters.count < settings.requestsMax else {
      effects.rarePaths.insert(.overloaded)
      return reply(requester, .refused(.overloaded))
    }
    if waitsForShard(requester, body) { return }
    if case .report = body { backgroundRequests.hurry() }
    switch service.admit(body, nonce: random.next()) {
    case .reply(let answer):
      if case .written = answer { effects.rarePaths.insert(.writeAnsweredAgain) }
      reply(requester, answer)
    case .read: waiters.reads.add(Reader(requester: requester, body: body))
    case .taken: service.take(body, of: requester)
    case .propose(let payload, let grows):
      if waitsForScripts(requester, body) { return }
      if refusesWrites || refusesGrowth && grows {
        if seeksRoom { return hold(requester, body) }
        effects.rarePaths.insert(.refusedForRoom)
        return reply(requester, .refused(.noRoom))
      }
      if let order = service.serveBlocked(by: body, of: requester) {
        service.count(body, answer: nil)
        return carryOut(order, replicaState)
      }
      var begun = requester
      begun.begunAt = now.monotonic
      let isPlanned = if case .control = body { true } else { false }
      guard propose(payload, for: begun, body: isPlanned ? body : nil) else {
        effects.rarePaths.insert(.overloaded)
        return reply(requester, .refused(.overloaded))
      }
      service.count(body, answer: nil)
    }
  }

  /// The answer if another group owns the shard, or `nil`. This answer does not need leadership:
  /// after a group has left and stops, it has no next leader.
  private mutating func movedAway(_ body: Request.Body) -> Reply.Body? {
    let answer: Reply.Body
    if case .get = body {
      answer = service.read(body)
    } else if case .reply(let refusal) = service.admit(body, nonce: 0) {
      answer = refusal
    } else {
      return nil
    }
    return if case .refused(.wrongGroup) = answer { answer } else { nil }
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

  mutating func reply(_ requester: Requester, _ body: Reply.Body) {
    measure(requester, RequestResult(body))
    if requester.connection.door == .redis { return service.refused(requester, body) }
    if requester.connection.door == .http { return http.refused(requester, body) }
    guard callers.contains(requester.connection) else { return }
    switch body {
    case .refused(.sessionExpired): effects.rarePaths.insert(.sessionExpired)
    case .refused(.notReady): effects.rarePaths.insert(.shardNotReady)
    default: break
    }
    if body.contentBytes > Self.checkedAnswerBytes {
      sendLarge(body, to: requester)
    } else {
      outbox.send(.reply(Reply(id: requester.request, body: body)), on: requester.connection)
    }
    noteAnswer(on: requester.connection)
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
