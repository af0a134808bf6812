import KVBasics
import KVDataCommands
import KVLinks
import KVPorts
import KVRESP
import KVRedisCommands
import KVRedisSessions
import KVShardCommands
import KVShardMap
import KVStoreRequests

/// Blocking commands. If one finds nothing, which costs no entry of the log, the client waits
/// here. On the leader, its next attempt is in the entry of the write that may bring elements, so
/// that nobody can take them before. On other nodes, or if a script brings them, the client tries
/// again when the node sees that one of its keys has elements.
///
/// Clients with the same subject in other groups share one question to each group. The answer says
/// how many to wake, and the next question follows their attempts.
struct BlockingCommands: Sendable {
  /// A client whose next attempt is carried out right behind a write.
  typealias Served = (client: Requester, commands: KeyedCommands)
  /// How many clients, from the given one on, have waited longer than all at other nodes.
  typealias Turns = (BlockedClients.Wait) -> Int

  /// The time until the next attempt of a client whose last one was refused.
  private static let retryNanoseconds = 500 * nanosecondsPerMillisecond
  /// The time until the next attempt if the owner of the keys does not say whether there is
  /// something.
  private static let foreignNanoseconds = 1_500 * nanosecondsPerMillisecond
  private static let servedMax = 256

  private(set) var waiting = BlockedClients()
  var keyChecks = KeyChecks()
  private var attempts = OpenAttempts()
  var leaderOutage = LeaderOutage()
  /// What other groups must be asked for. The owner takes these.
  var questions: [ForeignWait] = []
  /// What the leaders of the keys must be told. The owner takes these, too.
  var changes: [WaitChange] = []
  /// The groups whose leaders know which clients wait here.
  var groupsWithOrder: Set<GroupID> = []
  /// Whether the leader of this node's own group must say when a client with keys of several groups
  /// may try again. Otherwise this node would wake it before clients that have waited longer.
  var asksOwnLeader = false
  /// The groups that have not answered their latest question.
  private var silentGroups: Set<GroupID> = []

  /// When the clients must be checked again, in monotonic nanoseconds.
  @inline(__always)
  var deadline: UInt64 { min(waiting.deadline, keyChecks.deadline) }

  // Waiting.

  /// Lets the client wait if the only command of its run is a blocking one that found nothing.
  /// - Returns: whether the client waits.
  mutating func block(
    _ client: RedisClient, after reply: RESPReply, at level: FeatureLevel, _ topology: Topology,
    _ clients: inout RedisConnections
  ) -> Bool {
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
    let now = clients.now.monotonic
    let wait =
      client.pipeline.blocked
      ?? .init(order: waiting.makeOrder(), since: now, until: timeout.end(after: now))
    guard wait.until > now else { return false }
    client.pipeline.blocked = wait
    client.pipeline.blocked?.refusedSince = nil
    let isForeign = !topology.ownsKeys(of: command)
    var entry = BlockedClients.Wait(
      client.requester, command, order: wait.order, until: wait.until,
      retryAt: isForeign ? now + Self.foreignNanoseconds : .max, isForeign: isForeign,
      takesElements: command.isWrite && !isForeign
        && !command.mayMixCollections(in: topology.layout, at: level))
    entry.isAsking = isForeign
    if command.isWrite {
      if client.reportedWait != wait.order { giveUpPlace(of: client) }
      client.reportedWait = wait.order
      changes.append(.waits(wait.order, command, since: wait.since))
    }
    add(entry, of: client, &clients)
    if isForeign {
      askOtherGroups(for: ForeignWait.Subject(command), command, topology)
    } else {
      keyChecks.addAtOnce(command.awaitedKeys)
    }
    return true
  }

  /// Lets a client wait on whose new attempt was certainly not carried out, unless its time is over
  /// or its attempts have been refused for too long.
  /// - Returns: whether the client waits.
  mutating func continueWaiting(
    _ client: RedisClient, _ pause: Pausing, _ topology: Topology, _ clients: inout RedisConnections
  ) -> Bool {
    guard !client.state.isFinished, let wait = client.pipeline.blocked,
      let command = client.pipeline.awaitedCommand
    else { return false }
    let now = clients.now.monotonic
    if !pause.holds(client, clients) {
      let since = min(wait.refusedSince ?? now, leaderOutage.since ?? .max)
      guard now < min(wait.until, since + LeaderOutage.patience) else { return false }
      client.pipeline.blocked?.refusedSince = since
    }
    let entry = BlockedClients.Wait(
      client.requester, command, order: wait.order, until: wait.until,
      retryAt: now + Self.retryNanoseconds, isForeign: !topology.ownsKeys(of: command))
    // Elements must not wait for a client that cannot take them.
    giveUpPlace(of: client)
    add(entry, of: client, &clients)
    return true
  }

  mutating func giveUpPlace(of client: RedisClient) {
    guard let order = client.reportedWait.take() else { return }
    changes.append(.ended(order))
    noteEndOfAttempt(order)
  }

  private mutating func noteEndOfAttempt(_ order: UInt64) {
    if let key = attempts.end(order), waiting.isAwaited(key) { keyChecks.addAtOnce([key]) }
  }

  private mutating func add(
    _ entry: BlockedClients.Wait, of client: RedisClient, _ clients: inout RedisConnections
  ) {
    client.pipeline.phase = .blocked
    noteEndOfAttempt(entry.order)
    if let reply = client.refusalToWait(&clients) {
      return endWait(of: client, with: reply, &clients)
    }
    client.pipeline.blocked?.isSupplied = false
    client.foreignAttempt = nil
    waiting.add(entry)
  }

  /// Answers a blocked client that has no attempt under way.
  mutating func endWait(
    of client: RedisClient, with reply: RESPReply, _ clients: inout RedisConnections
  ) {
    guard let wait = client.pipeline.blocked, let place = client.pipeline.run.first else { return }
    waiting.remove(wait.order)
    giveUpPlace(of: client)
    client.pipeline.setReply(reply, at: place)
    client.pipeline.phase = .new
    clients.enqueue(client)
  }

  /// The client has left.
  mutating func remove(_ client: RedisClient) {
    if let wait = client.pipeline.blocked { waiting.remove(wait.order) }
    giveUpPlace(of: client)
  }

  /// Answers the clients whose new logins forbid their commands.
  mutating func endForbiddenWaits(_ clients: inout RedisConnections) {
    for connection in waiting.connections {
      guard let client = clients.take(connection) else { continue }
      if let reply = client.refusalToWait(&clients) { endWait(of: client, with: reply, &clients) }
      clients.putBack(client)
    }
  }

  /// Answers clients whose time is over, and lets others try again.
  mutating func advance(_ pause: Pausing, _ clients: inout RedisConnections) {
    let now = clients.now.monotonic
    if leaderOutage.takeDue(now: now) { waiting.retry(at: now) { _ in true } }
    for wait in waiting.takeDue(now: now) {
      guard let client = clients.take(wait.client.connection) else { continue }
      client.pipeline.phase = .new
      if wait.until <= now, pause.holds(client, clients) || !mayHaveMissedElements(client, wait),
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
    leaderOutage.since != nil || client.pipeline.blocked?.refusedSince != nil
      || wait.subject != nil && !wait.isAsking
  }

  /// Lets the clients try again whose keys this node no longer sees change, or sees from now on.
  mutating func retryAfterMoves(_ topology: Topology, now: UInt64) {
    waiting.retry(at: now) { topology.ownsKeys(of: $0.command) == ($0.subject != nil) }
  }

  // Waking.

  /// Lets the first clients try again that wait for a key. `supply` says how many clients like the
  /// given one, from that one on, could get something now.
  mutating func wake(
    _ key: [UInt8], _ supply: (BlockedClients.Wait) -> Int, _ clients: inout RedisConnections
  ) {
    let asksLeader = asksOwnLeader
    let woken = waiting.take(waitingFor: key) { [attempts] wait in
      guard asksLeader, wait.command.isWrite else { return supply(wait) }
      return wait.isForeign ? 0 : attempts.room(for: wait, at: key, supply: supply(wait))
    }
    for wait in woken
    where asksLeader && clients.client(of: wait.client.connection)?.reportedWait == wait.order {
      attempts.begin(wait, at: key)
    }
    if !woken.isEmpty, waiting.isAwaited(key) {
      keyChecks.addLater(key, now: clients.now.monotonic)
    }
    for wait in woken { wake(wait, &clients) }
  }

  private mutating func wake(_ wait: BlockedClients.Wait, _ clients: inout RedisConnections) {
    guard let client = clients.take(wait.client.connection) else { return }
    if let subject = wait.subject {
      waiting.noteAttempt(wait.order, for: subject, isUnderWay: true)
      client.foreignAttempt = (wait.order, subject)
    }
    client.pipeline.phase = .new
    client.pipeline.blocked?.isSupplied = true
    clients.enqueue(client)
    clients.putBack(client)
  }

  /// Takes the first clients that wait for elements which this request may bring.
  /// - Returns: `nil` if the request cannot bring any.
  mutating func take(
    behind request: StoreRequest, _ turns: Turns, _ clients: inout RedisConnections
  ) -> [Served]? {
    switch request {
    case .commands(let commands) where commands.contains { waiting.mayBeServed(by: $0) }:
      take(behind: commands, turns, &clients)
    case .multiExec(let transaction): take(behind: transaction.commands, turns, &clients)
    case .nativeTransaction(let request):
      take(behind: request.transaction.commands, turns, &clients)
    case .commands, .versions, .values, .keyspace, .backup, .restore, .observe: nil
    }
  }

  private mutating func take(
    behind commands: KeyedCommands, _ turns: Turns, _ clients: inout RedisConnections
  )
    -> [Served]
  {
    var served: [BlockedClients.Wait] = []
    for command in commands { take(behind: command, turns, into: &served, &clients) }
    // A BLMOVE may itself bring something for others.
    var next = 0
    while next < served.count {
      take(behind: served[next].command, turns, into: &served, &clients)
      next += 1
    }
    return served.map { ($0.client, Self.withProbe($0.command)) }
  }

  private mutating func take(
    behind command: KeyedCommand, _ turns: Turns, into served: inout [BlockedClients.Wait],
    _ clients: inout RedisConnections
  ) {
    guard waiting.mayBeServed(by: command) else { return }
    // Few commands bring more elements than they have arguments. Then the others are woken later.
    let most = min(command.arguments.count, Self.servedMax)
    for key in BlockedClients.targets(of: command) {
      let waits = waiting.take(waitingFor: key) { wait in
        !wait.takesElements ? 0 : min(wait.group == nil ? most : 1, turns(wait))
      }
      for wait in waits {
        guard let client = clients.take(wait.client.connection) else { continue }
        client.pipeline.phase = .underWay
        client.pipeline.blocked?.isSupplied = false
        served.append(wait)
        clients.putBack(client)
      }
    }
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
  static func takeProbe(
    from outcomes: ArraySlice<CommandOutcome>, for client: RedisClient
  ) -> ArraySlice<CommandOutcome> {
    // A blocking command is alone in its run.
    guard outcomes.count == 2, client.pipeline.blocked != nil else { return outcomes }
    if case .reply(.integer(1...))? = outcomes.first { client.pipeline.blocked?.isSupplied = true }
    return outcomes.dropFirst()
  }

  // Keys of other groups.

  private mutating func askOtherGroups(
    for subject: ForeignWait.Subject, _ command: KeyedCommand, _ topology: Topology
  ) {
    // This node sees its own group's keys change, but not what a shard brings along.
    keyChecks.addAtOnce(command.awaitedKeys)
    var groups: Set = asksOwnLeader && command.isWrite ? [] : [topology.ownGroup]
    let all = command.awaitedKeys.map { topology.layout.shard(of: $0) }
    let others = all.filter { groups.insert(topology.configuration.owner(of: $0)).inserted }
    // Without any question the clients would poll.
    let shards = others.isEmpty ? Array(all.prefix(1)) : others
    questions.append(ForeignWait(subject: subject, command: command, shards: shards))
  }

  private mutating func askAgain(for subject: ForeignWait.Subject, _ topology: Topology) {
    guard let first = waiting.first(waitingFor: subject) else { return }
    askOtherGroups(for: subject, first.command, topology)
  }

  /// No question could be sent, so the clients must try again by themselves.
  mutating func continueUnasked(_ subject: ForeignWait.Subject) { waiting.distrust(subject) }

  /// Takes the outcome of a question to another group.
  mutating func take(
    _ answer: ForeignWait.Answer, _ topology: Topology, _ clients: inout RedisConnections
  ) {
    let subject = answer.subject
    if answer.isMissing {
      silentGroups.insert(answer.group)
    } else {
      silentGroups.remove(answer.group)
    }
    guard let supply = answer.supply else { return waiting.distrust(subject) }
    waiting.trust(subject, until: clients.now.monotonic + Self.foreignNanoseconds)
    if supply == 0 { return askAgain(for: subject, topology) }
    var left = subject.isForAll ? .max : supply - waiting.wokenCount(of: subject)
    while left > 0, let first = waiting.first(waitingFor: subject) {
      waiting.remove(first.order)
      wake(first, &clients)
      left -= 1
    }
  }

  /// Whether the next attempt of a blocked client must wait until the owner of the shard answers.
  /// If only the answers are lost, the attempt would take an element that nobody gets.
  mutating func postponesAttempt(
    of client: RedisClient, at shard: ShardID?, knowsLeader: Bool, _ topology: Topology
  ) -> Bool {
    guard let shard, let command = client.pipeline.awaitedCommand else { return false }
    let group = topology.configuration.owner(of: shard)
    if group == topology.ownGroup { return !knowsLeader }
    guard silentGroups.contains(group) else { return false }
    questions.append(ForeignWait(subject: .init(command), command: command, shards: [shard]))
    return true
  }

  /// A client that was woken has its reply, or has left. Others may get what it has not taken.
  @inline(never)
  mutating func endAttempt(of client: RedisClient, _ topology: Topology, _ bugs: PlantedBugs) {
    guard let (order, subject) = client.foreignAttempt.take() else { return }
    waiting.noteAttempt(order, for: subject, isUnderWay: false)
    if !bugs.contains(.sharedQuestionsEnd) { askAgain(for: subject, topology) }
  }
}
