import KVAccess
import KVBasics
import KVDataCommands
import KVLinks
import KVPorts
import KVRESP
import KVRedisCommands
import KVRedisSessions
import KVShardMap
import KVStoreRequests

/// Reading requests: the bytes of a client become a pipeline, which continues as far as possible.
extension RedisPort {
  /// Carries out a client's requests, until they need something from the replica or have to wait.
  mutating func advance(_ client: RedisClient) -> PortAction? {
    while !client.state.isCongested {
      if client.pipeline.isIdle {
        guard !client.state.isClosing else { return nil }
        guard beginsMore else {
          clients.enqueue(client)
          return nil
        }
        client.pipeline.begin(makePipelineNumber())
        client.pipeline.begunAt = now.monotonic
        gather(client)
        if client.pipeline.isEmpty { return nil }
        client.pipeline.stage = .commands
      }
      if client.awaitedConfirmations > 0 { return nil }
      // It would read keys whose changes the node does not hear of yet.
      if tracking.awaitsRemoteChanges, client.session.isTracking, client.pipeline.phase != .underWay
      {
        stall(client, withoutTimeout: true)
        return nil
      }
      clients.writeAnswers(of: client)
      if client.pipeline.isIdle { continue }
      switch client.pipeline.phase {
      case .underWay, .blocked: return nil
      case .new, .stalled: break
      }
      switch submit(client) {
      case .action(let action):
        client.pipeline.phase = .underWay
        return action
      case .answered: break
      case .waits: return nil
      }
    }
    return nil
  }

  /// Reads requests until one must be handled alone or may block, there are enough for one entry,
  /// or no more have arrived. What follows a blocking command stays unread, because logins, tracked
  /// keys and owners of keys can change for any time before its turn.
  private mutating func gather(_ client: RedisClient) {
    var commandsLeft = settings.batchCommandsMax
    var right = Self.directRight(&client.session)
    var last: CommandFacts?
    defer { if let last { client.session.note(last) } }
    while commandsLeft > 0, client.pipeline.bytes < settings.batchBytesMax,
      client.pipeline.tail == nil, !client.state.isClosing
    {
      do throws(ProtocolError) {
        guard let request = try client.parser.next() else { return }
        client.state.noteRequest()
        commandsLeft -= 1
        requestsLeft -= 1
        if let excess = client.parser.takeExcess() {
          last = nil
          client.pipeline.add(client.session.refuse(request, excess))
          right = Self.directRight(&client.session)
        } else if pause.isActive,
          pause.current?.beginsPipeline(with: request, of: client.session) == true
        {
          client.pipeline.hold(request)
        } else if let right, monitors.isEmpty, !clients.siblings.haveMonitor,
          let command = KeyedCommand(request, right: right), add(command, of: client)
        {
          last = command.facts
          if command.facts.isBlocking { return }
        } else {
          let command = CommandTable.standard.lookUp(request)
          if command?.group == .pubsub, let count = countJoining(request, of: client) {
            last = nil
            return receive(request, command, withNext: count, of: client)
          }
          if let command, !command.isOnKeys, client.mustHold(command) {
            return client.pipeline.hold(request)
          }
          last = nil
          receive(request, command, of: client)
          if client.pipeline.commands.isBlocking { return }
          right = Self.directRight(&client.session)
        }
      } catch {
        clients.counters.protocolErrors += 1
        clients.events.append(
          LogEvent(.warning, "Redis client \(client.from) sent \(error.summary)"))
        if let reply = error.reply {
          client.pipeline.add([UInt8(ascii: "-")] + reply + [0x0D, 0x0A])
        }
        client.state.isClosing = true
        // A close without an error is queued, too, so that it comes after the active requests.
        if client.pipeline.isEmpty { client.pipeline.items.append(.bytes([])) }
      }
    }
  }

  /// Takes a PUBLISH, and so many requests behind it, which were read ahead.
  private mutating func receive(
    _ first: RESPRequest, _ description: CommandDescription?, withNext count: Int,
    of client: RedisClient
  ) {
    receive(first, description, joinsMessages: true, of: client)
    for _ in 0..<count {
      guard let request = takeReadAhead(of: client) else { return }
      receive(request, CommandTable.standard.lookUp(request), joinsMessages: true, of: client)
    }
  }

  /// Through `inout`, because the session of a class would be copied for the call.
  @inline(never)
  private static func directRight(_ session: inout RedisSession) -> Right? { session.directRight }

  /// Adds a command to the pipeline, unless this server may not carry it out.
  private mutating func add(_ command: KeyedCommand, of client: RedisClient) -> Bool {
    let mayBeStale = client.session.isReadOnly && command.facts.flags.contains(.readOnly)
    if settings.routing == .redirect,
      server.refusal(of: command.facts.slots, mayBeStale: mayBeStale, isAsking: false) != nil
    {
      return false
    }
    let cost = clients.count(command.arguments, of: client)
    add(command, cost, client.session.style, mayBeStale, of: client)
    return true
  }

  /// - Parameter description: `nil`: the command is unknown.
  private mutating func receive(
    _ request: RESPRequest, _ description: CommandDescription?, joinsMessages: Bool = false,
    of client: RedisClient
  ) {
    let cost = clients.count(request, of: client)
    let queuedBytes = client.session.queuedBytes
    // Until the level is known, commands wait for it.
    server.settings.hasNewerRedis = server.replica.level.hasNewerRedis || !server.knowsLevel
    let step = client.session.receive(request, server)
    if let description { note(request, description, step, of: client) }
    if let command = client.session.administration {
      clients.noteAdministration(command, of: client)
    }
    switch step.action {
    case .answer(let bytes):
      client.pipeline.add(bytes)
      if step.isRedirection { client.noteRedirection(in: server.map, now: now.monotonic) }
    case .run(let command, let style, let mayBeStale):
      add(command, cost, style, mayBeStale, of: client)
    case .runOnAll(.swap, let style) where settings.routing == .proxy && !topology.hasOneOwner:
      client.pipeline.add(
        style.bytes(.error("ERR SWAPDB needs a cluster in which one group has all keys")))
    case .runOnAll(let command, let style):
      client.pipeline.tail = .keyspace(command, style)
      (client.pipeline.database, client.tailRequest) = (client.session.database, request)
    case .waitForReplicas(let wait, let style):
      client.pipeline.tail = .replicas(ReplicaCount(wait, style, now: now.monotonic))
    case .messages(let command, let style):
      if !server.replica.level.allowsLargeValues, Self.size(of: request).needsLargeValues {
        let error = server.knowsLevel ? CommandError.needsHigherLimits : PortError.loading
        client.pipeline.add(style.bytes(.error(error.text)))
      } else if joinsMessages, case .publish(let message) = command {
        (client.pipeline.bytes, client.tailRequest) = (client.pipeline.bytes + cost, request)
        client.pipeline.add(message, style)
      } else {
        client.pipeline.bytes += cost
        (client.pipeline.tail, client.tailRequest) = (.messages(command, style), request)
      }
    case .watch(let keys):
      if keys.contains(where: { $0.count > Limits.keyBytesMax }) {
        client.pipeline.add(client.session.finishWatch(.failure(.keyTooLong)))
      } else {
        client.pipeline.tail = .watch(keys)
      }
    case .commit(let transaction):
      if client.session.isTracked {
        for command in transaction.commands { tracking.track(command, of: client) }
      }
      client.pipeline.bytes += queuedBytes
      client.pipeline.tail = .commit(merge(transaction, of: client))
    case .transfer(let options):
      (client.pipeline.tail, client.tailRequest) = (.transfer(options), request)
    case .describe: client.pipeline.tail = .describe(.request(request))
    }
    follow(step, of: client)
    if client.pipeline.isEmpty { client.pipeline.items.append(.bytes([])) }
  }

  /// Begins the next pipeline with a request that was held, unless a pause still holds it.
  mutating func resume(_ request: RESPRequest, of client: RedisClient) -> Submission {
    if pause.holds(client, clients) { return stall(client, withoutTimeout: true) }
    // The commands before it were answered before the pause, and must not count as slow.
    if client.pipeline.phase == .stalled { client.pipeline.begunAt = now.monotonic }
    // The client sent the request with those commands, so it must not wait for a group again.
    let setbacks = client.setbacks
    clients.end(client)
    client.setbacks = setbacks
    tracking.sendInvalidations(to: client, &clients)
    client.pipeline.begin(makePipelineNumber())
    client.pipeline.begunAt = now.monotonic
    receive(request, CommandTable.standard.lookUp(request), of: client)
    client.pipeline.stage = .commands
    return .answered
  }

  /// Counts a request unless its pipeline does that, and shows it to monitors.
  private mutating func note(
    _ request: RESPRequest, _ command: CommandDescription, _ step: Step, of client: RedisClient
  ) {
    var isRejected: Bool = false
    if case .answer(let bytes) = step.action, bytes.first == UInt8(ascii: "-") {
      isRejected = !client.session.wasAdmitted
      if !isRejected { clients.counters.byCommand.addFailure(of: command) }
    }
    if case .run = step.action {
    } else {
      clients.counters.byCommand.add(command, isRejected: isRejected)
    }
    if !monitors.isEmpty || clients.siblings.haveMonitor || !client.unshown.isEmpty {
      monitors.show(request, command, step, of: client, &clients)
    }
  }

  /// Carries out the effects of a step besides its answer.
  mutating func follow(_ step: Step, of client: RedisClient) {
    client.parser.limits = settings.requestLimits(isLoggedIn: client.session.isAuthenticated)
    if step.closes { client.state.isClosing = true }
    if client.session.wrongPasswords > client.wrongPasswords {
      let (limit, time): (Int, UInt64) = (settings.wrongPasswordsMax, now.monotonic)
      clients.events += wrongPasswords.note(of: client, limit: limit, now: time)
    }
    if !client.session.denials.isEmpty { clients.noteDenials(of: client) }
    execute(step.effects, of: client)
  }

  private mutating func add(
    _ command: KeyedCommand, _ cost: Int, _ style: ReplyStyle, _ mayBeStale: Bool,
    of client: RedisClient
  ) {
    client.pipeline.bytes += cost
    client.redirectedSince = 0
    if client.session.isTracked { tracking.track(command, of: client) }
    let isTogether = topology.ownsAll && server.replica.level.allowsMultiShardCommands
    if (settings.routing == .redirect || isTogether) && !command.facts.keyPlaces.isEmpty {
      client.pipeline.add(command, style, mayBeStale: mayBeStale)
    } else {
      divider.add(command, style, mayBeStale, to: &client.pipeline)
    }
  }

  private static func size(of request: RESPRequest) -> RequestSize {
    request.indices.reduce(into: RequestSize()) { $0.add(value: request.range($1).count) }
  }

  @inline(__always)
  var divider: CommandDivider {
    CommandDivider(
      routing: settings.routing, topology: topology, level: server.replica.level,
      knowsLevel: server.knowsLevel || settings.bugs.contains(.levelAssumed),
      knowsOlderGroup: knowsOlderGroup)
  }

  /// Refuses the large requests that have waited for memory for too long. Their clients stay
  /// connected.
  mutating func refuseStarved() {
    for client in clients.table.takeStarved() {
      client.parser.abandon()
      client.session.abandonTransaction()
      clients.enqueue(client)
      settle(client)
    }
  }

  /// Carries out what a request changes at the server.
  private mutating func execute(_ effects: [SessionEffect], of client: RedisClient) {
    func everywhere(_ request: SiblingRequest) {
      execute(request)
      clients.repeatAtSiblings(request, for: client)
    }
    for effect in effects {
      switch effect {
      case .closeClients(let ids): everywhere(.close(ids))
      case .pause(let milliseconds, let writesOnly):
        everywhere(.pause(milliseconds: milliseconds, writesOnly: writesOnly))
        pause.awaitWrites(client)
      case .unpause: everywhere(.unpause)
      case .resetStatistics: everywhere(.resetStatistics)
      case .forgetSlowRequests: everywhere(.forgetSlowRequests)
      case .forgetDenials: everywhere(.forgetDenials)
      case .unblock(let id, let withError, let offset):
        let request = SiblingRequest.unblock(id, withError: withError)
        ClientUnblock.begin(
          PendingUnblock(request: request, answerOffset: offset), for: client, &clients.siblings)
      case .track: tracking.follow(client, spansGroups: servesOtherGroups)
      case .monitor: monitors.follow(client, &clients)
      case .publish(let message): broker.publish(message, from: client, server, &clients)
      case .unsubscribe: server.topics.remove(client)
      }
    }
  }
}
