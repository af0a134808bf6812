import KVBasics
import KVJournal
import KVPorts
import KVRaftMessages
import KVRedisCommands
import KVServices
import KVShardCommands
import KVShardMap
import KVStoreRequests
import KVWire
import ShardKV

/// The replicated state: entries change it, and the parts learn what has changed.
extension ShardGroupService {
  package mutating func apply(
    _ entry: Entry, for requester: Requester?, _ others: [CommandShare]
  ) -> Applied {
    backups.noteEntry()
    let output = machine.apply(
      index: entry.index.rawValue, stamp: entry.stamp, payload: entry.payload)
    machine.rules = level
    if lines.hasAttempts, let requester {
      for requester in [requester] + others.map(\.requester) { lines.noteApplied(requester) }
    }
    publishChanges(by: others.isEmpty ? requester : nil)
    switch output {
    case .commands(let outcomes):
      let reply = requester.flatMap { deliver(outcomes, to: $0, others) }
      return .delivered(commands: outcomes.count, reply: reply)
    case .writes(let outputs): return .replies(machine.replies(toWrites: outputs, in: entry, level))
    case .unreadable(let reason): return .unreadable(reason)
    case .namespace(let output): return .reply(applied(output))
    case .repeatedInNamespace(let id, let count):
      return .reply(.redis(namespaces.answers.answer(to: id, operations: count)))
    case .merged: migration.noteMerge()
    case .restored: namespaces.needsReview = true
    case .locked(true): transactions.makeRoomForSweep(now: now.monotonic)
    case .committed(_, let unlocked), .resolved(_, let unlocked): noteLocks(unlocked: unlocked)
    case .pipelined(let id, let outcomes, let unlocked):
      noteLocks(unlocked: unlocked)
      pipelineReplies.add(outcomes, of: id)
    case .done:
      namespaces.needsReview = true
      migration.noteStep(machine)
      lines.follow(machine.configuration.number)
      // The next result in this turn may already need the new owner of its keys.
      if redis.clientCount > 0 { refreshMap() }
      for move in machine.finishedMoves where isLeading { traffic.measures.record(move) }
    default: break
    }
    switch machine.completion(of: entry, output, pipelineReplies, level) {
    case .reply(let reply): return .reply(reply)
    case .result(let result):
      return .delivered(commands: 1, reply: requester.flatMap { deliver(result, to: $0) })
    }
  }

  /// - Returns: the answer for a native requester, which the node sends at once.
  mutating func deliver(_ result: StoreResult, to requester: Requester) -> Reply.Body? {
    if requester.origin == .native { return .redis(result.encoded()) }
    complete(requester, .result(result))
    return nil
  }

  /// Divides the results of an entry among the clients that share it.
  private mutating func deliver(
    _ outcomes: [CommandOutcome], to requester: Requester, _ others: [CommandShare]
  ) -> Reply.Body? {
    let omitted = repeatElement(CommandOutcome.later, count: Int(requester.omitted))
    if others.isEmpty {
      return deliver(.commands(omitted.isEmpty ? outcomes : outcomes + omitted), to: requester)
    }
    if case .later? = outcomes.last { writes.noteFullReply(now: now.monotonic) }
    var start = outcomes.count - others.reduce(0) { $0 + $1.commands }
    let own = outcomes[..<start]
    if requester.origin == .redis { redis.finished(requester, own) }
    for share in others {
      let part = outcomes[start..<start + share.commands]
      if share.requester.origin == .redis {
        redis.finished(share.requester, part)
      } else {
        complete(share.requester, .result(.commands(Array(part))))
      }
      start += share.commands
    }
    return requester.origin == .redis
      ? nil : deliver(.commands(Array(own) + omitted), to: requester)
  }

  package mutating func advanceClock(to stamp: UInt64) {
    machine.advanceClock(to: stamp)
    publishChanges(by: nil)
  }

  // Changes of keys.

  /// Tells subscribers, blocked clients and clients with caches what was applied.
  /// - Parameter requester: the only one that waits for the entry.
  private mutating func publishChanges(by requester: Requester?) {
    var counts = machine.takeKeyCounts()
    // A command counts where it is answered, but each replica removes its keys.
    if !isLeading { (counts.hits, counts.misses) = (0, 0) }
    redis.count(counts)
    redis.learn(machine.evictionPolicies)
    followNotifications()
    defer { machine.listsEvents = needsEvents }
    guard machine.listsEvents else {
      // Clients have begun to track keys since the last entry.
      if redis.tracksKeys { redis.invalidateAll() }
      return
    }
    let events = machine.takeEvents()
    if redis.tracksKeys {
      let writer = requester?.origin == .scripts ? requester.flatMap(scripts.onlyClient) : requester
      redis.invalidate(events, writtenBy: writer?.origin == .redis ? writer?.connection : nil)
    }
    if tracking.isActive { tracking.add(events) }
    if events.contains(where: { $0.kind == .flushed }) { checkAllAwaited() }
    if redis.hasBlocked || !remoteWaits.isEmpty || lines.hasRemote {
      var seen: Set<[UInt8]> = []
      serveWaiters(of: events.map(\.key).filter { seen.insert($0).inserted })
    }
    let messages = notifier.messages(for: events)
    guard !messages.isEmpty else { return }
    redis.deliver(messages)
    // With redirections, clients subscribe at each node, as in a Redis Cluster.
    if settings.redis.routing == .proxy, isLeading, machine.configuration.groups.count > 1 {
      notifier.relay(messages)
    }
  }

  @inline(__always)
  private mutating func followNotifications() {
    guard notifier.follow(machine.notifications, machine.notificationsVersion) else { return }
    redis.learn(notifier.inForce, version: machine.notificationsVersion)
  }

  private var needsEvents: Bool {
    notifier.inForce.areSent || redis.hasBlocked || redis.tracksKeys || !remoteWaits.isEmpty
      || tracking.isActive || lines.hasRemote
  }

  private mutating func noteLocks(unlocked keys: [[UInt8]]) {
    transactions.noteLocks()
    let hasFlushEnded = transactions.noteFlush(isLocked: machine.locks.flush != nil)
    if hasFlushEnded { checkAllAwaited() }
    guard !keys.isEmpty || hasFlushEnded else { return }
    redis.retryNow()
    // Their last attempts may have failed because of the lock.
    if redis.hasBlocked { for key in keys { wakeClients(waitingFor: key) } }
  }

  // Snapshots and comparisons.

  package func capture() -> any SnapshotCapture { machine.capture(level) }

  package func makeRestorer() -> any SnapshotRestorer {
    ShardGroupMachine.Restorer(
      group: identity.group, identity: identity.groupIdentity, layout: identity.layout,
      limits: settings.machineLimits, bugs: settings.bugs)
  }

  package mutating func install(_ restored: any Sendable) -> any Sendable {
    let old = exchange(&machine, for: restored)
    machine.rules = level
    namespaces.needsReview = true
    if redis.clientCount > 0 { refreshMap() }
    _ = transactions.noteFlush(isLocked: machine.locks.flush != nil)
    followNotifications()
    // Any key may have changed.
    machine.listsEvents = needsEvents
    if redis.tracksKeys { redis.invalidateAll() }
    checkAllAwaited()
    return old
  }

  package mutating func takeDiscarded() -> [any Sendable] {
    guard machine.hasDiscarded || backups.hasDiscarded else { return [] }
    return machine.takeDiscarded() + backups.takeDiscarded()
  }

  package func pieces() -> (format: Int, any DigestCapture) {
    (ShardGroupMachine.piecesFormat, machine.pieces())
  }

  package func pieces(from cursor: [UInt8], bytesMax: Int) -> (format: Int, any DigestCapture)? {
    guard let pieces = machine.pieces(from: cursor, bytesMax: bytesMax) else { return nil }
    return (ShardGroupMachine.rangePiecesFormat, pieces)
  }

  package func name(ofPart part: Int) -> String {
    part == 0 ? "its configuration, its scripts or its locks" : "shard \(part - 1)"
  }

  package mutating func flipBit(_ bit: Int, ofValueOf key: [UInt8]) -> Bool {
    machine.flipBit(bit, ofValueOf: key)
  }

  package mutating func compact(_ cursor: inout CompactionCursor) -> CompactionCursor.Step {
    machine.compact(&cursor)
  }

  package func stateHash() -> UInt64 { machine.stateHash() }
  package var clock: UInt64 { machine.clock }
  package var configuration: Configuration { machine.configuration }
  package var configurationNumber: ConfigNumber { machine.configuration.number }
}
