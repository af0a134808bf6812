import KVBasics
import KVLinks
import KVPorts

/// Clients that have closed their connection, or their side of it, while a request of theirs was
/// open. Their work must not add to an overload, or take elements that nobody gets.
struct Departures: Sendable {
  /// A client that closes its side sooner may only have finished sending. In nanoseconds.
  private static var giveUpTime: UInt64 { 100 * nanosecondsPerMillisecond }

  /// For how long the last writes of a node that stops may stay in their queues, in nanoseconds.
  private static var lastWritesTime: UInt64 { 2_000 * nanosecondsPerMillisecond }

  private var hasWithdrawnLastWrites = false
  var polls = PollTimes()
  private var scripts = AbandonedScripts()
  /// The clients whose requests under way must be withdrawn. The owner takes them.
  var withdrawn: [ConnectionID] = []

  /// When to call ``withdrawScripts(_:)``, in monotonic nanoseconds.
  var deadline: UInt64 { scripts.deadline }

  /// If the client had sent everything long before, and has waited since, its request is withdrawn
  /// from the queue in which it may be. One that uses CLIENT REPLY may not be waiting at all.
  mutating func noteDeparture(of client: RedisClient) {
    guard !client.hasGivenUp, !client.pipeline.isIdle, !client.state.wasPaused,
      client.parser.bufferedBytes == 0, !client.session.hasMuted,
      polls.readUntil >= client.pipeline.begunAt + Self.giveUpTime
    else { return }
    client.interruptions.insert(.gaveUp)
    if case .underWay = client.pipeline.phase { withdrawn.append(client.connection) }
  }

  /// If a blocking command of the client is under way, that must take nothing.
  /// - Parameter spansGroups: whether its scripts may lock keys of other groups.
  mutating func withdrawAttempt(of client: RedisClient, spansGroups: Bool, now: UInt64) {
    guard case .underWay = client.pipeline.phase else { return }
    if spansGroups { noteScripts(of: client, now: now) }
    guard client.pipeline.takesElements else { return }
    client.pipeline.hasTriedAfterClose = true
    withdrawn.append(client.connection)
  }

  /// The node stops. A write that waits for busy keys could otherwise be carried out just when its
  /// answer can no longer arrive.
  mutating func withdrawLastWrites(since time: UInt64, _ clients: inout RedisConnections) {
    guard !hasWithdrawnLastWrites, clients.now.monotonic >= time + Self.lastWritesTime else {
      return
    }
    hasWithdrawnLastWrites = true
    clients.table.forEach { client in
      if case .underWay = client.pipeline.phase, client.pipeline.isWrite {
        withdrawn.append(client.connection)
      }
    }
  }

  /// Gives the scripts of the client's present request a limited time.
  mutating func noteScripts(of client: RedisClient, now: UInt64) {
    if client.pipeline.runsScript { scripts.add(client.requester, now: now) }
  }

  /// Withdraws the scripts that still run long after their clients have left.
  mutating func withdrawScripts(_ clients: inout RedisConnections) {
    while let script = scripts.takeDue(now: clients.now.monotonic) {
      if let client = clients.take(script.connection) {
        let isOver = client.pipeline.number != script.request || client.pipeline.isIdle
        clients.putBack(client)
        if isOver { continue }
      }
      withdrawn.append(script.connection)
    }
  }
}
