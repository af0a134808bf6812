import KVBasics
import KVLinks
import KVShardMap
import KVWire

extension Clerk {
  /// The endpoint of an address. Returns `nil` for an unknown address from a hint if there are too
  /// many.
  mutating func endpoint(at address: String, isHint: Bool) -> Int? {
    if let index = endpointIndex[address] { return index }
    if isHint, endpointIndex.count >= settings.endpointsMax { return nil }
    let index = endpoints.firstIndex { $0.address.isEmpty } ?? endpoints.count
    if index == endpoints.count {
      endpoints.append(ServerLink(address: address))
    } else {
      endpoints[index] = ServerLink(address: address)
    }
    endpointIndex[address] = index
    return index
  }

  /// Closes endpoints that neither the configuration nor an operation needs.
  mutating func dropForgottenEndpoints() {
    guard let configuration else { return }
    var known = Set(controllers)
    for group in configuration.groupIDs + configuration.departed.keys.sorted() {
      known.formUnion(configuration.record(of: group)?.peerAddresses ?? [])
    }
    for shard in hearsay.owners.keys.sorted() {
      known.formUnion(hearsay.owners[shard]?.owner.record.peerAddresses ?? [])
    }
    // The given list of controllers may lack the leader.
    if let leader = parties[.controllers]?.preferred { known.insert(leader) }
    for index in endpoints.indices
    where endpoints[index].isIdle && !endpoints[index].address.isEmpty
      && !known.contains(endpoints[index].address)
    {
      if let connection = endpoints[index].connection {
        connections[connection] = nil
        effects.links.append(.close(connection))
      }
      endpointIndex[endpoints[index].address] = nil
      endpoints[index] = ServerLink(address: "")
    }
  }

  /// Assigns an operation to an endpoint, which sends it as soon as possible.
  mutating func post(_ id: OperationID, _ party: Party, at index: Int) {
    let ticket = enter(.queued, id)
    if let slot = operations.slot(of: id) { operations.items[slot].patience?.endpoint = index }
    if endpoints[index].connection == nil { connect(index) }
    if isOpen(index),
      endpoints[index].queue.isEmpty && endpoints[index].large.windowQueue.isEmpty
        && hasRoomForRequest(on: index)
        || operations.slot(of: id).map({ operations.items[$0].isExempt }) == true
    {
      return send(ticket, party, on: index)
    }
    endpoints[index].queue.append((ticket, party))
    // It must not take the room in the window for which others have waited.
    if !endpoints[index].large.windowQueue.isEmpty { touch(index) }
  }

  @inline(__always)
  private func hasRoomForRequest(on index: Int) -> Bool {
    endpoints[index].inFlight - endpoints[index].exempt < settings.requestsPerLinkMax
  }

  mutating func connect(_ index: Int) {
    let relay = chooseRelay(for: index)
    let connection = numbering.take()
    (endpoints[index].relay, endpoints[index].openedAt) = (relay, now.monotonic)
    if relay != nil { scheduleDirectAttempt(besides: connection) }
    connections[connection] = index
    endpoints[index].connection = connection
    endpoints[index].decoder = FrameDecoder(limits: .greeting)
    effects.links.append(.connect(connection, relay ?? endpoints[index].address))
    var hello = Hello(
      versions: 1...1, cluster: cluster, replica: nil, programVersion: settings.programVersion,
      credentials: settings.credentials)
    if settings.level.allowsLargeValues {
      (hello.level, hello.takesParts) = (settings.level, settings.takesParts)
    }
    if relay != nil { hello.target = endpoints[index].address }
    effects.links.append(.send(connection, FrameCodec.encode(.hello(hello))))
    // TLS handshakes that share a busy processor would otherwise all time out, again and again.
    let timeout = max(
      attemptTimeout, settings.attemptTimeout << UInt64(min(endpoints[index].failures, 2)))
    timers.push(.greeting(connection), at: now.monotonic + timeout)
  }

  /// Adds the request of an operation to the buffer of an open endpoint.
  private mutating func send(_ ticket: Ticket, _ party: Party, on index: Int) {
    let id = ticket.operation
    guard let slot = operations.slot(of: id), operations.items[slot].token == ticket.token,
      let connection = endpoints[index].connection
    else { return }
    let work = operations.items[slot].work
    if let problem = mismatch(party, index) {
      passOver(endpoints[index].address, of: party)
      if isStray(index, for: party) { retire(index, Reason("leads to another node")) }
      return waitAfterMismatch(id, problem, index)
    }
    let level = endpoints[index].level
    if level < .newest, let reason = work.obstacle(at: level) {
      return refuseBeforeUpgrade(id, reason)
    }
    if operations.items[slot].attempts > 0, awaitsAnswer(to: id, on: index) {
      operations[id]?.lastProblem = "\(endpoints[index].address): no reply yet"
      passOver(endpoints[index].address, of: party)
      return pause(id)
    }
    let byteCount = work.byteCount
    let patience = LargeTraffic.extraTimeout(forBytes: byteCount)
    if patience > 0, sendsLargeRequest(on: index) {
      return endpoints[index].large.queue.append((ticket, party))
    }
    let needsWindow = byteCount >= LargeTraffic.countedBytesMin && work.needsWindow
    if needsWindow, !hasRoomInWindow(on: index) {
      return endpoints[index].large.windowQueue.append((ticket, party))
    }
    guard let body = work.body(stamp(at: slot), at: operations.items[slot].shard) else {
      return fail(id, .outcomeUnknown, "the request lost its number")
    }
    let isExempt = operations.items[slot].isExempt
    if isExempt { endpoints[index].exempt += 1 }
    let request = attempts.insert(
      Attempt(
        operation: id, connection: connection, endpoint: index, party: party,
        sentAt: now.monotonic, isExempt: isExempt))
    if patience > 0 {
      endpoints[index].large.request = request
      endpoints[index].large.requestDeadline = now.monotonic + patience
    }
    if needsWindow { endpoints[index].large.window.append((request, byteCount)) }
    restartTimeAfterQueue(slot, on: index)
    operations.items[slot].attempts += 1
    operations.items[slot].lastEndpoint = endpoints[index].address
    _ = operations.items[slot].enter(.inFlight(request))
    timeouts.append((request, now.monotonic + settings.attemptTimeout))
    endpoints[index].inFlight += 1
    if let place = parties.index(forKey: party) {
      parties.values[place].pool.began(endpoints[index].backend)
    }
    let takesBatches = min(settings.level, level).batchesRequests
    endpoints[index].write(
      Request(id: request, body: body), isLarge: patience > 0, takesBatches: takesBatches,
      &effects.links)
    touch(index)
  }

  /// Why the node at this address is the wrong one.
  private func mismatch(_ party: Party, _ index: Int) -> String? {
    guard let welcome = endpoints[index].welcome else { return nil }
    var address: String { endpoints[index].address }
    switch party {
    case .node: return nil
    case .controllers:
      return welcome.group == .none
        ? nil : "\(address) is a replica of group \(welcome.group), not a controller"
    case .group(let group, let identity):
      return welcome.group == group && welcome.identity == identity
        ? nil
        : "\(address) is a replica of group \(welcome.group) (\(welcome.identity)), "
          + "not of group \(group) (\(identity))"
    }
  }

  /// Whether a connection has reached a node that is not known under its address. The host name may
  /// have had an old IP address, so that a new connection reaches the right node.
  private func isStray(_ index: Int, for party: Party) -> Bool {
    guard let configuration, let group = endpoints[index].welcome?.group else { return false }
    let address = endpoints[index].address
    // Any node may be given in place of a controller.
    if party == .controllers, !refreshing.named.contains(address) { return false }
    let known = group == .none ? controllers : configuration.record(of: group)?.peerAddresses
    return known?.contains(address) != true
  }

  private mutating func waitAfterMismatch(_ id: OperationID, _ problem: String, _ index: Int) {
    operations[id]?.lastEndpoint = endpoints[index].address
    // Every node knows the controllers' addresses.
    if case .refresh? = operations[id]?.work { look(at: endpoints[index].address) }
    waitForConfiguration(id, problem)
    // Not before the first configuration, because the next address may have it.
    if operations[id]?.state == .waiting { pause(id) }
  }

  /// Whether requests can be sent on the connection.
  func isOpen(_ index: Int) -> Bool {
    endpoints[index].welcome != nil && endpoints[index].retirement == nil
  }

  /// Sends nothing more on a connection, and closes it as soon as that leaves no outcome unknown.
  mutating func retire(_ index: Int, _ reason: Reason) {
    endpoints[index].retirement = reason
    touch(index)
  }

  mutating func touch(_ index: Int) {
    if endpoints[index].isTouched { return }
    endpoints[index].isTouched = true
    touched.append(index)
  }

  /// Sends waiting requests on open connections, as far as there is room, and closes retired
  /// ones whose open requests can all be sent elsewhere.
  mutating func sendQueued() {
    var position = 0
    // Sending may add endpoints to the list.
    while position < touched.count {
      let index = touched[position]
      position += 1
      while !endpoints[index].large.windowQueue.isEmpty, isOpen(index), hasRoomInWindow(on: index),
        let (ticket, party) = endpoints[index].large.windowQueue.popFirst()
      {
        send(ticket, party, on: index)
      }
      while isOpen(index), hasRoomForRequest(on: index),
        let (ticket, party) = endpoints[index].queue.popFirst()
      {
        send(ticket, party, on: index)
      }
      while !endpoints[index].large.queue.isEmpty, isOpen(index), !sendsLargeRequest(on: index),
        let (ticket, party) = endpoints[index].large.queue.popFirst()
      {
        send(ticket, party, on: index)
      }
      if let reason = endpoints[index].retirement, !hasRequestForOnce(index) {
        failLink(index, reason, isClosed: false)
      }
    }
  }

  /// Sends the buffers, one per connection.
  mutating func flushLinks() {
    for index in touched {
      endpoints[index].isTouched = false
      endpoints[index].flushBatch()
      guard let connection = endpoints[index].connection, !endpoints[index].output.isEmpty else {
        continue
      }
      var output: [UInt8] = []
      swap(&output, &endpoints[index].output)
      effects.links.append(.send(connection, output))
    }
    touched.removeAll(keepingCapacity: true)
  }

  /// Processes received bytes. Invalid messages close the connection.
  mutating func receive(_ bytes: [UInt8], on connection: ConnectionID) {
    guard let index = connections[connection] else { return }
    endpoints[index].lastReceived = now.monotonic
    endpoints[index].decoder.append(bytes)
    if endpoints[index].decoder.bufferedBytes > LargeTraffic.longAnswerBytes {
      endpoints[index].large.receivedAt = now.monotonic
    }
    do throws(WireError) {
      // A message can close or replace the connection.
      while endpoints[index].connection == connection,
        let message = try endpoints[index].decoder.next()
      {
        handle(message, connection, index)
      }
      // On a slow link an answer of any size can take long.
      if settings.awaitsLongReads, endpoints[index].decoder.bufferedBytes > 0 {
        endpoints[index].large.receivedAt = now.monotonic
      }
    } catch {
      failLink(index, Reason(error.description), isClosed: false)
    }
  }

  private mutating func handle(_ message: WireMessage, _ connection: ConnectionID, _ index: Int) {
    switch message {
    case .welcome(let welcome) where endpoints[index].welcome == nil:
      if welcome.version != 1 {
        return failLink(index, "supports only protocol version \(welcome.version)", isClosed: false)
      }
      if let cluster, cluster != welcome.cluster {
        return failLink(
          index, "belongs to cluster \(welcome.cluster), not to \(cluster)", isClosed: false)
      }
      cluster = welcome.cluster
      (endpoints[index].welcome, endpoints[index].ungreetedSince) = (welcome, nil)
      slowness.note(now.monotonic - endpoints[index].openedAt, now: now.monotonic)
      turnedAway = nil
      endpoints[index].rejectsLogin = false
      proved(index)
      endpoints[index].decoder.limits = .conversation
      touch(index)
    case .reply(let reply) where endpoints[index].welcome != nil:
      handle(reply, connection, index)
    case .stopping where endpoints[index].welcome != nil: retire(index, "is stopping")
    case .queued where endpoints[index].welcome != nil:
      endpoints[index].large.receivedAt = now.monotonic
    case .pending(let requests) where endpoints[index].welcome != nil:
      for request in requests where attempts[request]?.connection == connection {
        attempts[request]?.confirmedAt = now.monotonic
        endpoints[index].advancedAt = now.monotonic
      }
    case .goodbye(let reason):
      let isStranger = endpoints[index].welcome == nil && endpoints[index].relay == nil
      if isStranger { turnedAway = reason.at(endpoints[index].address) }
      failLink(index, reason, isClosed: false)
      if isStranger, reason.code?.isDenial == true { loginRejected(at: index, reason) }
    default: failLink(index, "sent an unexpected message", isClosed: false)
    }
  }

  /// The connection is lost, so its requests go elsewhere.
  mutating func failLink(_ index: Int, _ reason: Reason, isClosed: Bool, isSilent: Bool = false) {
    guard let connection = endpoints[index].connection else { return }
    let wasAtRest = isOpen(index) && isClosed && endpoints[index].isIdle
    routes.removeAll()
    connections[connection] = nil
    if !isClosed { effects.links.append(.close(connection)) }
    let requests = attempts.keys { $0.connection == connection && !$0.isLate }
    let queued =
      endpoints[index].queue.removeAll() + endpoints[index].large.queue.removeAll()
      + endpoints[index].large.windowQueue.removeAll()
    let address = endpoints[index].address
    var fresh = ServerLink(address: address, backend: endpoints[index].backend)
    fresh.party = endpoints[index].party
    fresh.failures = endpoints[index].failures
    fresh.hasRelayFailed = endpoints[index].relay != nil
    fresh.witness = endpoints[index].witness
    let since = endpoints[index].welcome == nil ? endpoints[index].failing?.lowerBound : nil
    fresh.failing = wasAtRest ? nil : (since ?? now.monotonic)...now.monotonic
    if endpoints[index].welcome == nil,
      isSilent && endpoints[index].isAccepted || fresh.hasRelayFailed
    {
      fresh.ungreetedSince =
        endpoints[index].ungreetedSince ?? (fresh.hasRelayFailed ? nil : endpoints[index].openedAt)
    }
    if !wasAtRest { suspect(&fresh, isSilent) }
    fresh.isTouched = endpoints[index].isTouched
    endpoints[index] = fresh

    let problem = reason.at(address)
    var failed: Set<Party> = []
    for request in requests {
      guard let attempt = attempts.remove(request) else { continue }
      if failed.insert(attempt.party).inserted { linkFailed(attempt.party, address) }
      parties[attempt.party]?.pool.ended(fresh.backend, .abandoned, now: now.monotonic)
      attemptEnded(attempt.operation, problem, address, mayHaveBeenApplied: true)
    }
    for (ticket, party) in queued where isCurrent(ticket) {
      if failed.insert(party).inserted { linkFailed(party, address) }
      attemptEnded(ticket.operation, problem, address, mayHaveBeenApplied: false)
    }
  }

  private mutating func linkFailed(_ party: Party, _ address: String) {
    passOver(address, of: party)
    parties[party]?.failures += 1
    guard case .group = party, let failures = parties[party]?.failures,
      let replicas = parties[party]?.addresses.count
    else { return }
    // No address of the group works, so there may be new ones.
    if replicas > 0, failures % replicas == 0 { requestRefresh() }
  }
}
