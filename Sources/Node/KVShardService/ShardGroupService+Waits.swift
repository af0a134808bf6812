import KVBasics
import KVClerk
import KVLinks
import KVPorts
import KVRedisCommands
import KVRedisPort
import KVServices
import KVShardCommands
import KVShardMap
import KVStoreRequests
import KVWire

/// Connects the clients that wait in blocking commands, here and at other nodes, with the state and
/// with their order.
extension ShardGroupService {
  /// When ``continueWaits(_:_:)`` has something to do.
  @inline(__always)
  var nextWaitWork: UInt64 {
    if redis.hasWaitChanges || !lines.changedKeys.isEmpty { return 0 }
    return min(waitReporter.deadline, lines.deadline)
  }

  /// Whether the reports of waiting clients must go to other nodes from now on.
  @inline(__always)
  mutating func isViewOfWaitsOld(_ replica: ReplicaState) -> Bool {
    !waitReporter.isEmpty && viewOfWaits(replica) != waitReporter.view
  }

  private mutating func viewOfWaits(_ replica: ReplicaState) -> WaitReporter.View {
    WaitReporter.View(
      configuration: machine.configuration.number, leader: replica.leader,
      isLeader: replica.isLeader || isLeading,
      reports: level.ordersWaiters && !settings.bugs.contains(.remoteWaitersOvertaken))
  }

  @inline(never)
  mutating func continueWaits(_ replica: ReplicaState, _ clerk: inout Clerk) {
    if case let view = viewOfWaits(replica), view != waitReporter.view {
      waitReporter.follow(view, machine.configuration, own: identity.group, &clerk)
      redis.learn(groupsWithOrder: [])
    }
    for change in redis.takeWaitChanges() {
      waitReporter.take(change, machine.configuration, own: identity.group)
      if isLeading { lines.take(change) }
    }
    if now.monotonic >= waitReporter.deadline { waitReporter.send(&clerk, now) }
    if now.monotonic >= lines.deadline { lines.endOverdueTurns(machine, now: now.monotonic) }
    if !lines.changedKeys.isEmpty { serveWaiters(of: lines.takeChangedKeys()) }
  }

  mutating func take(_ report: WaitReport, about shard: ShardID, from node: Requester) -> Admission
  {
    guard level.ordersWaiters else { return .reply(ServiceRequest.unreadable) }
    guard machine.configuration.owner(of: shard) == identity.group else {
      return .reply(machine.wrongGroup(shard))
    }
    let isTaken = lines.take(report, from: node.connection, now: now.monotonic)
    if lines.hasRemote { machine.listsEvents = true }
    return .reply(.redis(StoreResult.count(isTaken ? 1 : 0).encoded()))
  }

  /// Whether a request may be carried out now, because it is no blocking command, or takes nothing
  /// that belongs to clients that have waited longer.
  func hasTurn(_ request: StoreRequest, of waiter: WaitingLines.Waiter) -> Bool {
    guard lines.hasRemote, case .commands(let commands) = request, commands.isBlocking,
      commands.count == 1, !lines.allows(commands[0], of: waiter, machine)
    else { return true }
    // Another of its keys may have the wrong type.
    return commands[0].keys.count > 1
      && machine.answer(commands, now: machine.clock, spansShards: true).tookNothing
  }

  /// The same for a client of this node, whose request is proposed if the result is `true`.
  mutating func takeTurn(_ request: StoreRequest, of client: Requester) -> Bool {
    let waiter = WaitingLines.Waiter(node: nil, number: redis.waiter(client))
    guard hasTurn(request, of: waiter) else { return false }
    lines.noteAttempt(of: waiter, as: client)
    return true
  }

  /// Decides about another node's blocking command that would take something; `nil`: it may.
  mutating func awaitTurn(_ commands: KeyedCommands, of requester: Requester, mayWait: Bool)
    -> Admission?
  {
    let waiter = WaitingLines.Waiter(node: requester.connection, number: commands.waiter)
    guard !hasTurn(.commands(commands), of: waiter) else {
      lines.noteAttempt(of: waiter, as: requester)
      return nil
    }
    let nothing = Reply.Body.redis(StoreResult.commands([.reply(.nullArray)]).encoded())
    // With a place, its node would try again at once, because it sees the elements.
    guard mayWait, lines.hasPlace(waiter) || WaitingLines.endsBeforeTurns(commands[0]) else {
      return .reply(nothing)
    }
    return .wait(.turn(.commands(commands), requester.connection, otherwise: nothing))
  }

  /// The same for a client of this node, whose turn it is not.
  mutating func turnAway(_ request: StoreRequest, of client: Requester) {
    if redis.waiter(client) == 0, let command = request.keyedCommands?.first,
      WaitingLines.endsBeforeTurns(command), !redis.hasWaitedLong(client)
    {
      return redis.refused(client, .notNow)
    }
    redis.finished(client, [.reply(.nullArray)])
  }

  /// The entry for a write with the attempts of this node's clients that it may serve.
  mutating func serveBlocked(by request: StoreRequest, of requester: Requester) -> ProposedWrite? {
    guard redis.hasBlocked,
      let blocked = redis.takeBlocked(behind: request, turns: lines.ownLead(from:))
    else { return nil }
    return writes.serve(blocked, by: request, of: requester, level)
  }

  /// These keys may have something for clients that wait, here or at other nodes.
  mutating func serveWaiters(of keys: [[UInt8]]) {
    if redis.hasBlocked { for key in keys { wakeClients(waitingFor: key) } }
    if lines.hasRemote, !settings.bugs.contains(.turnsNeverEnd) {
      for key in keys { lines.timeTurns(of: key, machine, now: now.monotonic) }
    }
    guard !remoteWaits.isEmpty else { return }
    let answers = remoteWaits.takeSupplied(keys, machine, lines, now: now.monotonic)
    for (node, answer) in answers { complete(node, answer) }
  }

  /// Checks all keys for which clients wait, after a change that does not name its keys.
  mutating func checkAllAwaited() { serveWaiters(of: redis.awaitedKeys + remoteWaits.keys) }

  mutating func wakeClients(waitingFor key: [UInt8]) {
    guard redis.isAwaited(key) else { return }
    var isPostponed = false
    redis.wake(key) { [machine, lines] wait in
      let supply = machine.supply(of: key, for: wait.command)
      let turns = lines.ownTurns(of: key, from: wait, supply: supply)
      guard turns > 0, lines.hasRemote,
        !lines.allows(wait.command, of: .init(node: nil, number: wait.order), machine)
      else { return max(0, turns) }
      isPostponed = true
      return 0
    }
    if isPostponed, !lines.postponedKeys.contains(key) { lines.postponedKeys.append(key) }
  }
}
