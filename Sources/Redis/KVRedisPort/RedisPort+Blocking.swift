import KVBasics
import KVDataCommands
import KVLinks
import KVPorts
import KVRESP
import KVRedisCommands
import KVRedisSessions
import KVShardCommands
import KVStoreRequests

/// Blocking commands. If one finds nothing, which costs no entry of the log, the client waits
/// here. On the leader, its next attempt is in the entry of the write that may bring elements, so
/// that nobody can take them before. On other nodes, or if a script brings them, the client tries
/// again when the node sees that one of its keys has elements.
extension RedisPort {
  /// The time until the next attempt of a client whose last one was refused.
  private static let retryNanoseconds = 500 * nanosecondsPerMillisecond
  /// The time until the next attempt if the owner of the keys does not say whether there is
  /// something.
  static let foreignNanoseconds = 1_500 * nanosecondsPerMillisecond

  /// Lets the client wait if the only command of its run is a blocking one that found nothing.
  /// - Returns: whether the client waits.
  mutating func block(_ client: RedisClient, after reply: RESPReply) -> Bool {
    var reply = reply
    if case .push(let ids) = reply, client.pipeline.run.count == 1 {
      client.pipeline.continueReading(after: ids)
      reply = .nullArray
    }
    // A key that has got something else does not end the wait. But if the command could get
    // something, the error concerns another of its keys, or a lost stream.
    if let before = client.pipeline.blocked, reply == .error(CommandError.wrongType.text),
      let command = client.pipeline.runCommands.first,
      !before.isSupplied || command.keys.count == 1 && command.description.group != .stream
    {
      reply = Pipeline.Wait.reply
    }
    guard reply == .nullArray || reply == .null, client.pipeline.run.count == 1,
      !client.state.isFinished, let place = client.pipeline.run.first,
      client.pipeline.commands[place].isBlocking, let command = client.pipeline.awaitedCommand,
      let timeout = BlockingTimeout(of: command)
    else { return false }
    let wait =
      client.pipeline.blocked
      ?? .init(
        order: blocked.makeOrder(),
        until: timeout.end(after: now.monotonic))
    guard wait.until > now.monotonic else { return false }
    client.pipeline.blocked = wait
    client.pipeline.blocked?.refusedSince = nil
    if sees(command) {
      add(client, command, wait)
      keyChecks.addAtOnce(command.awaitedKeys)
    } else {
      add(client, command, wait, retryAfter: Self.foreignNanoseconds, isAsking: true)
      askOtherGroups(for: ForeignWait.Subject(command), command)
    }
    return true
  }

  /// Whether this node sees the keys of a command change.
  private func sees(_ command: KeyedCommand) -> Bool {
    command.keys.allSatisfy { configuration.owner(of: layout.shard(of: $0)) == ownGroup }
  }

  /// Lets the clients try again whose keys this node no longer sees change, or sees from now on.
  mutating func retryAfterMoves() {
    blocked.retry(at: now.monotonic) { [self] in sees($0.command) == ($0.subject != nil) }
  }

  /// A client has closed its side of the connection. If it waits, it gets nothing more: whoever has
  /// gone would take elements that others need.
  mutating func endWait(of connection: ConnectionID) {
    guard let client = clients.take(connection) else { return }
    switch (client.pipeline.phase, client.pipeline.tail) {
    case (.blocked, _), (.stalled, .replicas): close(client, nil)
    default:
      noteDeparture(of: client)
      withdrawAttempt(of: client)
      clients.putBack(client)
    }
  }

  /// A client has left. If a blocking command of it is under way, that must take nothing.
  mutating func withdrawAttempt(of client: RedisClient) {
    guard case .underWay = client.pipeline.phase else { return }
    noteAbandoned(client, Requester(.redis, client.connection, request: client.pipeline.number))
    guard client.pipeline.takesElements else { return }
    client.pipeline.hasTriedAfterClose = true
    blocked.withdrawn.append(client.connection)
  }

  /// Decides about the next request of a client that has closed its side.
  /// - Returns: `false` if it was refused.
  mutating func admitAfterClose(_ client: RedisClient, _ requester: Requester) -> Bool {
    noteAbandoned(client, requester)
    if !client.pipeline.takesElements || mayTryAfterClose(client) { return true }
    fail(client, Self.closed)
    return false
  }

  private mutating func noteAbandoned(_ client: RedisClient, _ requester: Requester) {
    guard servesOtherGroups, client.pipeline.runsScript else { return }
    abandonedScripts.add(requester, now: now.monotonic)
  }

  /// Withdraws the scripts that still run long after their clients have left.
  mutating func withdrawScripts() {
    while let script = abandonedScripts.takeDue(now: now.monotonic) {
      if let client = clients.take(script.connection) {
        let isOver = client.pipeline.number != script.request || client.pipeline.isIdle
        clients.putBack(client)
        if isOver { continue }
      }
      blocked.withdrawn.append(script.connection)
    }
  }

  /// Decides about the blocking command of a client that has closed its side. It may only have
  /// finished sending, so it gets what this replica can give it at once. A later attempt could take
  /// what has arrived since.
  private func mayTryAfterClose(_ client: RedisClient) -> Bool {
    defer { client.pipeline.hasTriedAfterClose = true }
    return !client.pipeline.hasTriedAfterClose && client.pipeline.waitsSince == nil
      && client.pipeline.blocked == nil
      && (settings.routing == .redirect
        || server.replica.isLeader && client.pipeline.runCommands.allSatisfy(sees))
  }

  package var hasWithdrawn: Bool { !blocked.withdrawn.isEmpty }

  /// The clients that have left, and whose requests under way must be withdrawn.
  package mutating func takeWithdrawn() -> [ConnectionID] {
    defer { blocked.withdrawn = [] }
    return blocked.withdrawn
  }

  /// Lets a client wait on whose new attempt was certainly not carried out, unless its time is over
  /// or its attempts have been refused for too long.
  /// - Returns: whether the client waits.
  mutating func continueWaiting(_ client: RedisClient) -> Bool {
    guard !client.state.isFinished, let wait = client.pipeline.blocked,
      let command = client.pipeline.awaitedCommand
    else {
      return false
    }
    if !isPaused(client) {
      let since = min(wait.refusedSince ?? now.monotonic, leaderOutage.since ?? .max)
      guard now.monotonic < min(wait.until, since + LeaderOutage.patience) else { return false }
      client.pipeline.blocked?.refusedSince = since
    }
    add(client, command, wait, retryAfter: Self.retryNanoseconds)
    return true
  }

  private mutating func add(
    _ client: RedisClient, _ command: KeyedCommand, _ wait: Pipeline.Wait,
    retryAfter span: UInt64? = nil, isAsking: Bool = false
  ) {
    client.pipeline.phase = .blocked
    if let reply = refusalToWait(of: client) {
      return endWait(of: client, with: reply)
    }
    client.pipeline.blocked?.isSupplied = false
    client.foreignAttempt = nil
    var entry = BlockedClients.Wait(
      Requester(.redis, client.connection, request: client.pipeline.number), command,
      order: wait.order, until: wait.until, retryAt: span.map { now.monotonic + $0 } ?? .max,
      isForeign: !sees(command),
      takesElements: command.isWrite && span == nil
        && !command.mayMixCollections(in: layout, at: server.replica.level))
    entry.isAsking = isAsking
    blocked.add(entry)
  }

  /// Whether the node must say which keys change.
  package var hasBlocked: Bool { !blocked.isEmpty }
  package var blockedCount: Int { blocked.count }
  package func isAwaited(_ key: [UInt8]) -> Bool { blocked.isAwaited(key) }

  /// The keys for which clients wait, sorted.
  package var awaitedKeys: [[UInt8]] { blocked.keys }

  package var hasKeysToCheck: Bool { keyChecks.isDue(now: now.monotonic) }

  /// The keys that may have something for clients that wait, although no change will say so.
  package mutating func takeKeysToCheck() -> [[UInt8]] { keyChecks.takeDue(now: now.monotonic) }

  /// Lets the first clients try again that wait for a key. `supply` says how many clients with a
  /// command could get something now.
  package mutating func wake(_ key: [UInt8], _ supply: (KeyedCommand) -> Int) {
    let woken = blocked.take(waitingFor: key) { supply($0.command) }
    if !woken.isEmpty, blocked.isAwaited(key) { keyChecks.addLater(key, now: now.monotonic) }
    for wait in woken { wake(wait) }
  }

  mutating func wake(_ wait: BlockedClients.Wait) {
    guard let client = clients.take(wait.client.connection) else { return }
    if let subject = wait.subject {
      blocked.noteAttempt(wait.order, for: subject, isUnderWay: true)
      client.foreignAttempt = (wait.order, subject)
    }
    client.pipeline.phase = .new
    client.pipeline.blocked?.isSupplied = true
    clients.enqueue(client)
    clients.putBack(client)
  }

  /// Whether the command may bring elements for which clients wait.
  func mayServe(_ command: KeyedCommand) -> Bool {
    !blocked.isEmpty && command.growsData
      && Self.targets(of: command).contains(where: blocked.hasTakers)
  }

  /// The keys that may get elements. The source of a BLMOVE does not, and the clients that still
  /// wait for it must not overtake those who were woken together with this one.
  private static func targets(of command: KeyedCommand) -> [[UInt8]] {
    let source = command.isBlocking ? command.keys.first : nil
    return command.keys.filter { $0 != source }
  }

  /// Lets the first clients try again that wait for elements which this request may bring. Carry
  /// out their commands right behind it, in this order.
  /// - Returns: `nil` if the request cannot bring any.
  package mutating func takeBlocked(
    behind request: StoreRequest
  ) -> [(client: Requester, commands: KeyedCommands)]? {
    switch request {
    case .commands(let commands) where commands.contains { mayServe($0) }:
      takeBlocked(behind: commands)
    case .multiExec(let transaction): takeBlocked(behind: transaction.commands)
    case .nativeTransaction(let request): takeBlocked(behind: request.transaction.commands)
    case .commands, .versions, .values, .keyspace, .backup, .restore, .observe: nil
    }
  }

  private mutating func takeBlocked(
    behind commands: KeyedCommands
  ) -> [(client: Requester, commands: KeyedCommands)] {
    var served: [(client: Requester, command: KeyedCommand)] = []
    for command in commands { takeBlocked(behind: command, &served) }
    // A BLMOVE may itself bring something for others.
    var next = 0
    while next < served.count {
      takeBlocked(behind: served[next].command, &served)
      next += 1
    }
    return served.map { ($0.client, Self.withProbe($0.command)) }
  }

  /// WRONGTYPE from a BLMOVE does not say which key is meant, and only the destination ends the
  /// wait. So a probe of the source comes first, in the same entry.
  private static func withProbe(_ command: KeyedCommand) -> KeyedCommands {
    guard command.growsData, let source = command.keys.first,
      let probe = KeyedCommand("LLEN", source)
    else { return [command] }
    return [probe, command]
  }

  /// Takes the outcome of a probe (``withProbe(_:)``), if there is one, and returns the others.
  func takeProbe(
    from outcomes: ArraySlice<CommandOutcome>, for client: RedisClient
  ) -> ArraySlice<CommandOutcome> {
    // A blocking command is alone in its run.
    guard outcomes.count == 2, client.pipeline.blocked != nil else { return outcomes }
    if case .reply(.integer(1...))? = outcomes.first { client.pipeline.blocked?.isSupplied = true }
    return outcomes.dropFirst()
  }

  private mutating func takeBlocked(
    behind command: KeyedCommand, _ served: inout [(client: Requester, command: KeyedCommand)]
  ) {
    guard mayServe(command) else { return }
    // Few commands bring more elements than they have arguments. Then the others are woken later.
    let most = min(command.arguments.count, Self.servedMax)
    for key in Self.targets(of: command) {
      let waits = blocked.take(waitingFor: key) { wait in
        !wait.takesElements ? 0 : wait.group == nil ? most : 1
      }
      for wait in waits {
        guard let client = clients.take(wait.client.connection) else { continue }
        client.pipeline.phase = .underWay
        client.pipeline.blocked?.isSupplied = false
        served.append((wait.client, wait.command))
        clients.putBack(client)
      }
    }
  }

  private static let servedMax = 256

  /// Answers a blocked client that has no attempt under way.
  mutating func endWait(of client: RedisClient, with reply: RESPReply) {
    guard let wait = client.pipeline.blocked, let place = client.pipeline.run.first else { return }
    blocked.remove(wait.order)
    client.pipeline.setReply(reply, at: place)
    client.pipeline.phase = .new
    clients.enqueue(client)
  }

  /// Answers clients whose time is over, and lets others try again.
  mutating func endWaits() {
    if leaderOutage.takeDue(now: now.monotonic) { blocked.retry(at: now.monotonic) { _ in true } }
    for wait in blocked.takeDue(now: now.monotonic) {
      guard let client = clients.take(wait.client.connection) else { continue }
      client.pipeline.phase = .new
      if wait.until <= now.monotonic, !mayHaveMissedElements(client, wait),
        let place = client.pipeline.run.first
      {
        client.pipeline.setReply(Pipeline.Wait.reply, at: place)
      }
      clients.enqueue(client)
      clients.putBack(client)
    }
  }

  /// Whether this node cannot tell that a client's keys are still empty. Then a last attempt
  /// decides when the client's time is over.
  private func mayHaveMissedElements(_ client: RedisClient, _ wait: BlockedClients.Wait) -> Bool {
    !isPaused(client)
      && (leaderOutage.since != nil || client.pipeline.blocked?.refusedSince != nil
        || wait.subject != nil && !wait.isAsking)
  }
}
