import KVBasics
import KVDataCommands
import KVPorts
import KVRESP
import KVRedisCommands
import KVRedisSessions
import KVShardCommands
import KVStoreRequests

/// Results: each is assigned to its commands, and the answers known so far are written.
extension RedisPort {
  /// A client that waits for a read, until it gets the answer or is put back.
  package struct Reader: Sendable {
    package let question: ReadQuestion
    fileprivate var client: RedisClient

    package var requester: Requester { client.requester }

    /// The version of the protocol for the next answer; `nil`: the client wants none.
    package var version: RESPVersion? { client.pipeline.nextVersion }

    /// Whether the port must see the names in the answer to KEYS, so that it cannot be streamed.
    package var filtersKeys: Bool { client.permissions != nil }
  }

  /// Takes out the client that waits for a read; `nil`: there is none any more.
  package mutating func takeReader(_ requester: Requester) -> Reader? {
    clients.takeWaiting(requester).flatMap { makeReader($0) }
  }

  private mutating func makeReader(_ client: consuming RedisClient) -> Reader? {
    if client.pipeline.stage == .tail, case .keyspace(let command, _)? = client.pipeline.tail,
      command.isOnSlot
    {
      return Reader(question: .slots(command), client: client)
    }
    if let style = client.pipeline.styleOfAll, !client.pipeline.commands.isWrite,
      client.session.isTouching
    {
      return Reader(
        question: .commands(client.pipeline.commands, style.version), client: client)
    }
    guard let request = client.request else {
      clients.putBack(consume client)
      return nil
    }
    return Reader(question: .store(request), client: client)
  }

  /// The request of a client that waits for a read, if a command or transaction in it may have
  /// several keys.
  package mutating func requestOfSeveralKeys(_ requester: Requester) -> StoreRequest? {
    guard let client = clients.takeWaiting(requester) else { return nil }
    defer { clients.putBack(client) }
    let isSimple =
      client.pipeline.stage == .commands && client.pipeline.scope != .atomic
      && !client.pipeline.commands.facts.contains { $0.keyPlaces.count > 1 }
    return isSimple ? nil : client.pipeline.request
  }

  /// Puts the client back, which continues to wait.
  package mutating func putBack(_ reader: consuming Reader) { clients.putBack(reader.client) }

  /// Puts the client back, whose read is repeated after a moment, without a time limit.
  package mutating func postpone(_ reader: consuming Reader) {
    stall(reader.client, withoutTimeout: true)
    leave(reader.client)
  }

  /// The answer to ``ReadQuestion/store(_:)`` or ``ReadQuestion/commands(_:_:)``.
  package mutating func answer(_ reader: consuming Reader, _ result: StoreResult) {
    take(result, for: reader.client)
    leave(reader.client)
  }

  /// The answers to the commands of a question, written as the client gets them.
  package mutating func answer(_ reader: consuming Reader, written bytes: [UInt8]) {
    let client = reader.client
    _ = consume reader
    client.pipeline.phase = .new
    client.pipeline.noteWritten()
    clients.send(bytes, client.connection)
    leave(client)
  }

  /// The answer to ``ReadQuestion/slots(_:)``.
  package mutating func answer(_ reader: consuming Reader, _ reply: RESPReply) {
    clients.finishTail(reply, of: reader.client)
    leave(reader.client)
  }

  /// Takes the results of commands that were carried out here.
  package mutating func finished(
    _ requester: Requester, _ outcomes: ArraySlice<CommandOutcome>
  ) {
    guard let client = clients.takeWaiting(requester) else { return }
    client.pipeline.phase = .new
    if outcomes.count == 1, client.pipeline.commands.count == 1, client.pipeline.styleOfAll != nil,
      case .reply(.simple(Self.okText)) = outcomes[outcomes.startIndex]
    {
      // The most frequent answer to a write needs no memory of its own.
      client.pipeline.noteWritten()
      clients.send(Self.okAnswer, client.connection)
    } else {
      take(BlockingCommands.takeProbe(from: outcomes, for: client), for: client)
    }
    leave(consume client)
  }

  private static let okText = Array("OK".utf8)
  private static let okAnswer = Array("+OK\r\n".utf8)

  /// Takes the result of an action that was carried out here or by another group.
  package mutating func finished(_ requester: Requester, _ result: StoreResult) {
    if case .commands(let outcomes) = result { return finished(requester, outcomes[...]) }
    guard let client = clients.takeWaiting(requester) else { return }
    take(result, for: client)
    leave(consume client)
  }

  /// Takes the result of ``PortAction/batch(_:_:)``.
  package mutating func finished(_ result: BatchResult) {
    guard let client = clients.takeWaiting(result.requester) else { return }
    if result.hasTimedOut { client.setbacks.hasTimedOut = true }
    let count = client.pipeline.history.record(batched: result.outcomes, of: client.pipeline.scope)
    for index in 0..<count {
      guard case .reply(let reply) = result.outcomes[index] else { continue }
      client.pipeline.setReply(reply, at: client.pipeline.run[index])
      client.pipeline.waitsSince = nil
    }
    (client.pipeline.scope, client.pipeline.phase) = (.oneGroup, .new)
    leave(consume client)
  }

  /// Lets a pop go on with all its queues, because a write that waits for scripts could not be
  /// withdrawn.
  /// - Returns: `false` if the request is no shortcut.
  package mutating func abandonShortcut(of requester: Requester) -> Bool {
    guard let client = clients.takeWaiting(requester) else { return false }
    let isShortcut = client.pipeline.scope == .firstQueue
    clients.putBack(client)
    if isShortcut { finished(requester, [.reply(.nullArray)]) }
    return isShortcut
  }

  /// An action was not carried out.
  package mutating func refused(_ requester: Requester, _ refusal: ActionRefusal) {
    guard let client = clients.takeWaiting(requester) else { return }
    if client.hasGivenUp { return dismiss(client, after: refusal) }
    if client.pipeline.history.isAtFollower {
      (client.pipeline.history.needsLeader, client.pipeline.phase) = (true, .new)
      return leave(consume client)
    }
    if client.pipeline.stage == .commands, client.pipeline.scope == .atomic, refusal != .unknown {
      // The commands for the other groups may be possible.
      client.pipeline.history.recordUndone([])
      (client.pipeline.scope, client.pipeline.phase) = (.oneGroup, .new)
      return leave(consume client)
    }
    switch refusal {
    case .overloaded, .busy, .noRoom, .failed:
      if continueWaiting(client) { return leave(consume client) }
    case .notNow, .unknown, .invalid: break
    }
    switch refusal {
    case .notNow: stall(client)
    case .overloaded: fail(client, PortError.overloaded)
    case .busy: fail(client, .scriptBusy)
    case .noRoom:
      // The commands of a pipeline that need no space are submitted again.
      let isTold =
        refuse(client, for: .room(growthOnly: true))
        || refuse(client, for: .room(growthOnly: false))
      if !isTold { fail(client, PortError.noRoom) }
    case .unknown: giveUp(client, .outcomeUnknown)
    case .invalid where !client.session.isTouching && !client.mustTouch:
      client.mustTouch = true
      client.pipeline.phase = .new
    case .invalid where client.reportedWait != nil && !blocking.groupsWithOrder.isEmpty:
      // The keys may have moved to a group that does not know the attempts of waiting clients.
      (blocking.groupsWithOrder, client.pipeline.phase) = ([], .new)
    case .invalid(let text):
      // Nothing else is refused in this way: servers of the previous version cannot even read the
      // command.
      if client.pipeline.sweep?.askAsReleased() == true {
        client.pipeline.phase = .new
      } else if !refuse(client, for: .limits), !refuse(client, for: .level(.zero)) {
        fail(client, CommandError("ERR \(text)"))
      }
    case .failed(let text): giveUp(client, .unavailable(text))
    }
    leave(consume client)
  }

  /// Whether the client's request has waited for as long as one of another node would be held.
  package mutating func hasWaitedLong(_ requester: Requester) -> Bool {
    guard let client = clients.takeWaiting(requester) else { return false }
    defer { clients.putBack(client) }
    return !client.pipeline.hasWaited && now.monotonic >= client.pipeline.begunAt + holdNanoseconds
  }

  /// The client has only waited for other requests so far, which is no reason for an error.
  package mutating func restartTimeLimit(of requester: Requester) {
    clients.waiting(requester)?.pipeline.waitsSince = nil
  }

  /// A group has not answered.
  private mutating func giveUp(_ client: RedisClient, _ error: CommandError) {
    client.setbacks.hasTimedOut = true
    if !skipGroup(for: client) { fail(client, error) }
  }

  /// Leaves a client whose pipeline has made progress. Its answers are written, and its next
  /// requests start when it is the client's turn.
  mutating func leave(_ client: consuming RedisClient) {
    endFinishedAttempt(of: client)
    clients.writeAnswers(of: client)
    tracking.sendInvalidations(to: client, &clients)
    let rests =
      client.pipeline.isIdle && client.parser.bufferedBytes == 0 && !client.state.isClosing
      && !client.state.isPaused
    switch client.pipeline.phase {
    case .stalled, .blocked: break
    case .new, .underWay: if !rests { clients.enqueue(client) }
    }
    clients.putBack(consume client)
  }

  private mutating func take(_ result: StoreResult, for client: RedisClient) {
    client.pipeline.phase = .new
    if case .commands(let outcomes) = result { return take(outcomes[...], for: client) }
    switch (client.pipeline.stage, client.pipeline.tail, result) {
    case (.tail, .watch, .versions(let versions)):
      clients.finishTail(client.session.finishWatch(.success(versions)), of: client)
    case (.tail, .commit, .multiExec(.result(let result))): finish(result, of: client)
    case (.tail, .commit, .multiExec(.notReady)): stall(client)
    case (.tail, .commit, .multiExec), (.tail, .watch, .elsewhere):
      if settings.routing == .proxy { stall(client) } else { redirect(client) }
    case (.tail, .keyspace(let command, _), let result):
      client.pipeline.sweep?.noteEffect(of: command, result)
      // Without a proxy the command concerns only this node's own shards.
      if result == .elsewhere, settings.routing == .proxy || command.needsWholeShards {
        client.pipeline.sweep?.question = nil
        stall(client)
      } else {
        continueSweep(with: client.visible(result), of: command, for: client)
      }
    default:
      fail(
        client,
        CommandError(
          "ERR another server sent an answer that does not match the request"))
    }
  }

  /// Assigns the answers to their commands, and repeats the commands whose keys have moved.
  private mutating func take(_ outcomes: ArraySlice<CommandOutcome>, for client: RedisClient) {
    let outcomes =
      client.scriptReads.isAsking ? tracking.takeKeys(from: outcomes, for: client) : outcomes
    guard client.pipeline.stage == .commands, client.pipeline.run.count == outcomes.count else {
      // This is how a leader sends back a transaction that has waited for memory or a script.
      guard case .commit? = client.pipeline.tail, outcomes == [.later] else {
        return fail(client, .outcomeUnknown)
      }
      stall(client, withoutTimeout: true)
      return
    }
    if client.pipeline.scope == .atomic {
      client.pipeline.scope = .oneGroup
      guard outcomes.contains(where: \.isReply) else {
        return client.pipeline.history.recordUndone(outcomes)
      }
    }
    var isOpen = false
    for (place, outcome) in zip(client.pipeline.run, outcomes) {
      switch outcome {
      case .reply(let reply):
        if client.pipeline.commands.facts[place].isBlocking, goesOn(client, after: reply, at: place)
        {
          return
        }
        client.pipeline.waitsSince = nil
        if case .error(let text, _) = reply { client.setbacks.note(error: text) }
        if reply.isTooLong, client.pipeline.needsParts(at: place, outcomes) {
          client.pipeline.history.longRead = place
        } else if case .null = reply, client.pipeline.commands.facts[place].isBlocking {
          client.pipeline.setReply(Pipeline.Wait.reply, at: place)
        } else {
          client.pipeline.setReply(reply, at: place)
        }
      case .later: if !isOpen { client.pipeline.waitsSince = nil }
      case .wrongGroup, .notReady:
        guard settings.routing == .redirect else {
          isOpen = true
          continue
        }
        let moved = server.map.refusal(
          of: client.pipeline.commands[place].keys.slots, mayBeStale: false)
        // The keys are on their way here, or locked. A later command must not take effect first.
        if moved == nil,
          !zip(client.pipeline.run, outcomes).contains(where: { $0 > place && $1.isReply })
        {
          isOpen = true
          continue
        }
        client.pipeline.setReply(.error((moved ?? PortError.notReady).text), at: place)
      }
    }
    if isOpen { stall(client) }
  }

  /// Takes the reply to the blocking command at this position.
  /// - Returns: whether the client waits, or the command is submitted again with all its queues.
  private mutating func goesOn(_ client: RedisClient, after reply: RESPReply, at place: Int) -> Bool
  {
    let wasShortcut = client.pipeline.scope == .firstQueue
    client.pipeline.scope = .oneGroup
    if servesOtherGroups || wasShortcut,
      !client.pops.take(reply, to: client.pipeline.commands[place], wasShortcut: wasShortcut),
      !settings.bugs.contains(.shortcutsFinal)
    {
      return true
    }
    return blocking.block(client, after: reply, at: server.replica.level, topology, &clients)
  }

  mutating func finish(_ result: Transaction.Result, of client: RedisClient) {
    let result = client.scriptReads.isAsking ? tracking.takeKeys(from: result, for: client) : result
    if !client.unshown.isEmpty { monitors.showTransaction(of: client, result, &clients) }
    if case .failed(let error) = result { client.setbacks.note(error: error.text) }
    if let merged = client.merged.take() { return finish(merged, result, of: client) }
    if case .applied(let replies) = result {
      for case .error(let text, _) in replies { clients.counters.errors.add(text) }
    }
    let step = client.session.finishTransaction(result, server)
    switch step.action {
    case .answer(let bytes): clients.finishTail(bytes, of: client)
    case .describe:
      client.pipeline.tail = .describe(.result(result))
      client.pipeline.phase = .new
    case .run, .runOnAll, .waitForReplicas, .messages, .transfer, .watch, .commit:
      invariant(false, "the result of a transaction must not cause more actions")
    }
    follow(step, of: client)
  }
}
