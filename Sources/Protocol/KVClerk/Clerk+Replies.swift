import KVBalancing
import KVBasics
import KVLinks
import KVShardMap
import KVWire

extension Clerk {
  /// Processes a reply. A late reply to an earlier attempt can also finish the operation.
  mutating func handle(_ reply: Reply, _ connection: ConnectionID, _ index: Int) {
    guard let place = attempts.slot(of: reply.id), case let attempt = attempts.items[place],
      attempt.connection == connection, let slot = operations.slot(of: attempt.operation)
    else { return }
    let (id, work) = (attempt.operation, operations.items[slot].work)
    attempts.vacate(place)
    endpoints[index].failures = 0
    if !attempt.isLate {
      let took = now.monotonic - min(attempt.sentAt, now.monotonic)
      requestEnded(attempt, .success, took: took)
      if work.isMutation { slowness.note(took, now: now.monotonic) }
    }
    // Then there is nothing to learn about the party.
    let isRouted = operations.items[slot].shard.flatMap { routes[$0] }?.endpoint == index
    if !isRouted { parties[attempt.party]?.failures = 0 }
    if case .refused(let refusal) = reply.body {
      // The next attempt gets its own refusal.
      guard !attempt.isLate, let pending = operations[id] else { return }
      if case .look = pending.work { return forget(id) }
      return handle(refusal, of: pending, id, attempt)
    }
    if !isRouted { parties[attempt.party]?.leaderless = 0 }
    if work.isForOnce { endpoints[index].advancedAt = now.monotonic }
    if case .controllers = attempt.party { refreshing.owedSince = nil }
    guard work.isAnswered(by: reply.body) else {
      operations[id]?.mayHaveBeenApplied = work.isMutation
      operations[id]?.lastProblem = "\(endpoints[index].address) sent the answer to another request"
      if work.isForOnce {
        fail(id, .outcomeUnknown, "only the answer to another request came")
      } else if !attempt.isLate {
        enter(.ready, id)
      }
      return failLink(index, "sent the answer to another request", isClosed: false)
    }
    if !isRouted, !work.isForAnyReplica {
      noteLeader(of: attempt.party, at: index, shard: operations.items[slot].shard)
    }
    if case .user(.values(let request)) = work, reply.body == .redis([ResultKind.elsewhere]) {
      // The next attempt gets its own answer.
      if !attempt.isLate { findKeys(of: request, for: id) }
      return
    }
    if case .status(let status) = reply.body { noteAlive(in: status, witness: index) }
    complete(id, work, reply.body)
  }

  private mutating func noteLeader(of party: Party, at index: Int, shard: ShardID?) {
    guard let place = parties.index(forKey: party) else { return }
    if parties.values[place].preferred != endpoints[index].address {
      parties.values[place].preferred = endpoints[index].address
      routes.removeAll()
    }
    guard let shard, !refreshing.isUnconfirmed, !endpoints[index].isSuspect,
      let layout = configuration?.layout, case (let group, let record?)? = knownOwner(of: shard),
      party == .group(group, record.identity)
    else { return }
    let route = LeaderRoutes.Route(group: group, identity: record.identity, endpoint: index)
    routes.add(route, for: shard, in: layout)
  }

  /// The request no longer counts for its connection.
  private mutating func requestEnded(_ attempt: Attempt, _ outcome: Outcome, took: UInt64? = nil) {
    let index = attempt.endpoint
    endpoints[index].inFlight -= 1
    if attempt.isExempt { endpoints[index].exempt -= 1 }
    if let place = parties.index(forKey: attempt.party) {
      parties.values[place].pool.ended(
        endpoints[index].backend, outcome, now: now.monotonic, took: took)
    }
    if !endpoints[index].queue.isEmpty || endpoints[index].large.hasQueued
      || endpoints[index].retirement != nil
    {
      touch(index)
    }
  }

  private mutating func complete(_ id: OperationID, _ work: Pending.Work, _ body: Reply.Body) {
    if case .configuration(let newer, let replicas, let leaders) = body {
      adopt(newer, from: replicas)
      learn(leaders: leaders, in: newer)
    }
    switch work {
    case .user: finish(id, .reply(body))
    case .refresh:
      refreshing.isUnconfirmed = false
      forget(id)
    case .look:
      forget(id)
      if case .status(let status) = body { learn(status) }
    case .openSession(let key):
      forget(id)
      if case .session(let session) = body { sessionOpened(key, session) }
    }
  }

  /// Several requests learn the same leader; only the first redirects the others, unless that
  /// leader has failed since.
  private func isNews(from address: String, _ party: Party) -> Bool {
    guard let preferred = parties[party]?.preferred, preferred != address else { return true }
    return endpointIndex[preferred].map { endpoints[$0].isSuspect } == true
  }

  private mutating func handle(
    _ refusal: Refusal, of pending: Pending, _ id: OperationID, _ attempt: Attempt
  ) {
    let address = endpoints[attempt.endpoint].address
    if case .user(.toGroup(_, _, let body)) = pending.work, refusal.isAnswerOfGroup {
      // Any replica answers this. One that lags, or was removed without knowing it, would always
      // return the same.
      if case .shardData = body { passOver(address, of: attempt.party) }
      return finish(id, .reply(.refused(refusal)))
    }
    if case .user(.redisAt) = pending.work { return finish(id, .reply(.refused(refusal))) }
    if case .node = attempt.party, pending.work.isForOneNode {
      let hint: String? = if case .wrongLeader(let hint) = refusal { hint } else { nil }
      return fail(id, .unavailable, "\(address) refused: \(refusal)", cause: .refusal, hint: hint)
    }
    switch refusal {
    case .wrongLeader(let hint):
      operations[id]?.lastProblem = "\(address) does not lead"
      if pending.work.isForAnyReplica { return askAnother(id, attempt) }
      // A node never names itself, so the host name had the old IP address of another replica.
      if hint == address { retire(attempt.endpoint, "leads to another replica") }
      if isNews(from: address, attempt.party) {
        passOver(address, of: attempt.party, hint: hint == address ? nil : hint)
      }
      followHint(id, pending, hint, attempt.party, address)
    case .wrongGroup(let number, let owner): wrongGroup(id, pending, attempt, number, owner)
    case .noLeader:
      operations[id]?.lastProblem = "\(address) knows no leader that answers it"
      if pending.work.isForAnyReplica { return askAnother(id, attempt) }
      rest(id, pending, address, attempt.party)
    case .notReady:
      operations[id]?.lastProblem = "\(address) is not ready"
      if pending.work.isForAnyReplica { return askAnother(id, attempt) }
      // A write that the leader still holds at the deadline would have an unknown outcome.
      if pending.work.isForOnce, pending.patience != nil, pending.deadline > settings.attemptTimeout
      {
        operations[id]?.sendBy = min(pending.sendBy, pending.deadline - settings.attemptTimeout)
      }
      rest(id, pending, address, attempt.party)
    case .overloaded:
      operations[id]?.lastProblem = "\(address) is overloaded"
      rest(id, pending, address, attempt.party)
    case .noRoom:
      // An earlier attempt may have been applied.
      fail(
        id, pending.mayHaveBeenApplied ? .outcomeUnknown : .noRoom,
        "the disks or the memory of the servers that \(address) belongs to are too full for it")
    case .sessionExpired: sessionExpired(id)
    case .outcomeUnknown:
      operations[id]?.lastProblem = "\(address) lost its leadership"
      if pending.work.isMutation { operations[id]?.mayHaveBeenApplied = true }
      passOver(address, of: attempt.party)
      if pending.work.isForOnce {
        return fail(id, .outcomeUnknown, "\(address) lost its leadership")
      }
      pause(id)
    case .invalid(let reason):
      if case .openSession(let key) = pending.work {
        forget(id)
        sessionRefused(key, reason)
      } else if pending.work.isUser {
        refuse(id, pending, reason, at: attempt.endpoint)
      } else {
        // The refresh continues with another controller.
        operations[id]?.lastProblem = reason
        passOver(address, of: attempt.party)
        pause(id)
      }
    }
  }

  /// Follows a hint to an available leader at once, unless hints lead in circles.
  private mutating func followHint(
    _ id: OperationID, _ pending: Pending, _ hint: String?, _ party: Party, _ address: String
  ) {
    guard let hint, hint != address, pending.hops < 3,
      let index = endpoint(at: hint, isHint: true), !endpoints[index].isSuspect
    else {
      // The leader may be healthy before its rest is over.
      if let hint, hint != address, let witness = endpointIndex[address] {
        noteAlive(hint, witness: witness)
        if let index = endpointIndex[hint] { excuse(id, forLeaderAt: index) }
      }
      passOver(address, of: party)
      missLeader(of: party)
      return pause(id)
    }
    operations[id]?.hops = pending.hops + 1
    enter(.ready, id)
  }

  /// All replicas were asked several times, and none leads or knows the leader. They may have been
  /// removed from the group and still be running.
  private mutating func missLeader(of party: Party) {
    parties[party]?.leaderless += 1
    guard case .group = party, let count = parties[party]?.leaderless,
      let replicas = parties[party]?.addresses.count
    else { return }
    if count % (4 * max(replicas, 1)) == 0 { requestRefresh() }
  }

  /// The leader knows best when it will be ready, so it is asked again. From time to time, another
  /// replica is asked instead.
  private mutating func rest(
    _ id: OperationID, _ pending: Pending, _ address: String, _ party: Party
  ) {
    if pending.pauses % 3 == 2 { passOver(address, of: party) }
    pause(id)
  }

  /// The request timed out. If the node has sent nothing since the request, its connection is
  /// closed with all waiting requests, so that they do not time out one after the other. Requests
  /// that must not be repeated keep it open, and so do long reads.
  mutating func timeOut(_ request: UInt64) {
    guard let attempt = attempts[request], !attempt.isLate else { return }
    let index = attempt.endpoint
    if isSlowedDown(index)
      || now.monotonic < max(attempt.sentAt, attempt.confirmedAt) + attemptTimeout
    {
      return timeouts.append((request, now.monotonic + settings.attemptTimeout))
    }
    if operations[attempt.operation]?.work.isForOnce == true {
      // It cannot be sent elsewhere, and the node may be busy with a long command, so it waits on.
      // Later requests first ask whether there is another leader.
      if isUnanswered(attempt) { passOver(endpoints[index].address, of: attempt.party) }
      return
    }
    if isUnanswered(attempt), !hasRequestForOnce(index), !hasLongRead(index) {
      return failLink(index, "no reply in time", isClosed: false, isSilent: true)
    }
    let id = attempt.operation
    attempts[request]?.isLate = true
    requestEnded(attempt, .abandoned)
    if operations[id]?.work.isForAnyReplica == true {
      operations[id]?.tried.append(endpoints[index].backend)
    }
    operations[id]?.late.append(request)
    if let oldest = operations[id]?.late.first, (operations[id]?.late.count ?? 0) > 4 {
      operations[id]?.late.removeFirst()
      attempts[oldest] = nil
    }
    let address = endpoints[index].address
    passOver(address, of: attempt.party)
    attemptEnded(id, "\(address): no reply in time", address, mayHaveBeenApplied: true)
  }

  /// Whether the node has sent nothing since this request.
  private func isUnanswered(_ attempt: Attempt) -> Bool {
    endpoints[attempt.endpoint].lastReceived <= attempt.sentAt
  }

  /// Closes the connection to a node that has been silent for the whole time of a request that
  /// could not be repeated. Otherwise each later one would wait there for its whole time, too.
  private mutating func closeIfSilent(after attempt: Attempt) {
    let index = attempt.endpoint
    guard now.monotonic >= attempt.sentAt + settings.attemptTimeout, isUnanswered(attempt),
      !hasRequestForOnce(index), !hasLongRead(index), !isSlowedDown(index)
    else { return }
    passOver(endpoints[index].address, of: attempt.party)
    failLink(index, "no reply in time", isClosed: false, isSilent: true)
  }

  /// Whether a request is open on the connection that must not be repeated.
  func hasRequestForOnce(_ index: Int) -> Bool {
    !attempts.keys { attempt in
      attempt.endpoint == index && !attempt.isLate
        && operations[attempt.operation]?.work.isForOnce == true
    }.isEmpty
  }

  /// An attempt ended without a reply.
  mutating func attemptEnded(
    _ id: OperationID, _ problem: Reason, _ address: String, mayHaveBeenApplied: Bool
  ) {
    guard let pending = operations[id] else { return }
    operations[id]?.lastProblem = problem
    operations[id]?.lastEndpoint = address
    if mayHaveBeenApplied, pending.work.isMutation { operations[id]?.mayHaveBeenApplied = true }
    if pending.work.isForOneNode { return fail(id, .unavailable, problem, cause: .connection) }
    if mayHaveBeenApplied, pending.work.isForOnce { return fail(id, .outcomeUnknown, problem) }
    enter(.ready, id)
  }

  mutating func expire(_ id: OperationID) {
    guard let pending = operations[id] else { return }
    var unrepeatable: Attempt?
    if case .inFlight(let request) = pending.state, pending.work.isForOnce {
      unrepeatable = attempts[request]
    }
    defer { if let unrepeatable { closeIfSilent(after: unrepeatable) } }
    var mayHaveBeenApplied = pending.mayHaveBeenApplied
    if case .inFlight = pending.state, pending.work.isMutation { mayHaveBeenApplied = true }
    operations[id]?.mayHaveBeenApplied = mayHaveBeenApplied
    let problem =
      if case .inFlight = pending.state { Reason("no reply yet") } else { pending.lastProblem }
    let cause = turnedAway.map { problem.text.contains($0.text) ? "" : "; \($0)" } ?? ""
    fail(
      id, mayHaveBeenApplied ? .outcomeUnknown : .unavailable,
      Reason("not done in time: \(problem)\(cause)", problem.code ?? turnedAway?.code))
  }

  mutating func fail(
    _ id: OperationID, _ code: ClerkError.Code, _ reason: Reason, cause: ClerkError.Cause? = nil,
    hint: String? = nil
  ) {
    guard let pending = operations[id] else { return }
    var error = ClerkError(
      code: code, message: reason.text, endpoint: pending.lastEndpoint, attempts: pending.attempts,
      mayHaveBeenApplied: code == .outcomeUnknown || pending.mayHaveBeenApplied, reason: reason.code
    )
    (error.cause, error.hint) = (cause, hint)
    if case .inFlight(let request) = pending.state, pending.work.isForOnce, code == .outcomeUnknown
    {
      error.openRequest = request
    }
    finish(id, .failed(error))
  }

  mutating func finish(_ id: OperationID, _ outcome: ClerkOutcome) {
    if let slot = operations.slot(of: id), case .user = operations.items[slot].work {
      effects.finished.append((id, outcome, operations.items[slot].tag))
    }
    forget(id)
  }

  /// Removes all references to an operation.
  mutating func forget(_ id: OperationID) {
    guard let slot = operations.slot(of: id) else { return }
    if case .inFlight(let request) = operations.items[slot].state,
      let attempt = attempts.remove(request)
    {
      requestEnded(attempt, .abandoned)
    }
    for request in operations.items[slot].late { attempts[request] = nil }
    releaseNumber(at: slot)
    let work = operations.items[slot].work
    operations.vacate(slot)
    switch work {
    case .refresh: refreshEnded()
    case .look(let address): refreshing.search.asked.remove(address)
    case .openSession(let key):
      if sessions[key].opening == id { sessions[key].opening = nil }
    case .user: userCount -= 1
    }
  }
}
