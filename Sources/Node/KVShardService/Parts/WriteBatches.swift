import KVBasics
import KVLinks
import KVPorts
import KVRedisCommands
import KVShardCommands
import KVStoreRequests

/// The writes of Redis clients in this turn that were not proposed yet.
struct WriteBatches: Sendable {
  private static let aloneNanoseconds = 1_000 * nanosecondsPerMillisecond

  /// Writes with short answers, and those that return values.
  private var brief = WriteBatch()
  private var returningValues = WriteBatch()
  /// Blocked clients that wait for what the last entry may bring.
  private var served = WriteBatch()
  /// Blocking pops and moves of other nodes, in their order. After a pause, the same turn may bring
  /// their withdrawals.
  private var pops = Queue<(commands: KeyedCommands, requester: Requester)>()
  /// Until then, in monotonic nanoseconds, writes that return values have their own entries.
  private var aloneUntil: UInt64 = 0

  @inline(__always)
  var isEmpty: Bool { brief.isEmpty && returningValues.isEmpty && served.isEmpty && pops.isEmpty }

  /// Adds a write.
  /// - Returns: an entry that must be proposed now.
  mutating func add(
    _ request: StoreRequest, of requester: Requester, _ level: FeatureLevel, now: UInt64
  ) -> ProposedWrite? {
    if brief.add(request, of: requester) { return brief.isFull ? brief.take(level) : nil }
    guard now >= aloneUntil, returningValues.add(request, of: requester, returningValues: true)
    else { return ProposedWrite(request, for: requester, level) }
    return returningValues.isFull ? returningValues.take(level) : nil
  }

  /// The same for a write of another node, or for one that must not overtake their pops.
  mutating func add(
    inLine request: StoreRequest, of requester: Requester, _ level: FeatureLevel, now: UInt64
  ) -> ProposedWrite? {
    guard case .commands(let commands) = request, commands.isBlocking else {
      return add(request, of: requester, level, now: now)
    }
    pops.append((commands, requester))
    return nil
  }

  /// Removes a pop whose client has left, or with `nil` all of the connection.
  mutating func withdraw(_ request: UInt64?, on connection: ConnectionID) -> [Requester] {
    var gone: [Requester] = []
    for pop in pops.removeAll() {
      let isGone =
        pop.requester.connection == connection
        && (request == nil || request == pop.requester.request)
      if isGone { gone.append(pop.requester) } else { pops.append(pop) }
    }
    return gone
  }

  /// Not all answers of a shared entry had room. Those of one client could keep others waiting
  /// again and again.
  mutating func noteFullReply(now: UInt64) { aloneUntil = now + Self.aloneNanoseconds }

  /// The entry for a request that may bring elements for blocked clients, with their attempts
  /// behind it. `nil`: the request is a transaction, and the attempts follow in the next entry.
  mutating func serve(
    _ blocked: [(client: Requester, commands: KeyedCommands)], by request: StoreRequest,
    of requester: Requester, _ level: FeatureLevel
  ) -> ProposedWrite? {
    guard case .commands(let commands) = request else {
      for (client, attempt) in blocked { served.append(attempt, of: client) }
      return nil
    }
    var batch = WriteBatch()
    // A BLMOVE must not overtake the clients that were woken before it.
    if commands.isBlocking {
      swap(&batch, &returningValues)
      for pop in pops.removeAll() { batch.append(pop.commands, of: pop.requester) }
    }
    // Another node does not know who waits here, so its run may go on to remove the elements.
    var requester = requester
    let end =
      requester.origin == .native
      ? Self.endOfPushes(in: commands, to: Set(blocked.flatMap(\.commands).flatMap(\.awaitedKeys)))
      : nil
    requester.omitted = UInt32(commands.count - (end ?? commands.count))
    batch.append(end.map { KeyedCommands(commands.prefix($0)) } ?? commands, of: requester)
    for (client, attempt) in blocked { batch.append(attempt, of: client) }
    return batch.take(level)
  }

  /// The position of the first command that does something else with these keys after a push.
  private static func endOfPushes(in commands: KeyedCommands, to keys: Set<[UInt8]>) -> Int? {
    commands.indices.filter { !keys.isDisjoint(with: commands[$0].keys) }
      .drop { !commands.facts[$0].growsData }.first { !commands.facts[$0].growsData }
  }

  mutating func takeServed(_ level: FeatureLevel) -> ProposedWrite? { served.take(level) }
  mutating func takeBrief(_ level: FeatureLevel) -> ProposedWrite? { brief.take(level) }
  mutating func takeReturningValues(_ level: FeatureLevel, now: UInt64) -> ProposedWrite? {
    while let (commands, requester) = pops.popFirst() {
      if let full = add(.commands(commands), of: requester, level, now: now) { return full }
    }
    return returningValues.take(level)
  }
}

extension ProposedWrite {
  /// An entry for one request, in a group of this feature level.
  init(_ request: StoreRequest, for requester: Requester, _ level: FeatureLevel) {
    let isLong = request.isLong(at: level)
    self.init(isLong ? [] : request.entry(level), for: requester)
    if isLong { long = request.longEntry(level) }
  }
}
