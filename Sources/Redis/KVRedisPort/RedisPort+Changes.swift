import KVBasics
import KVLinks
import KVPorts
import KVRedisCommands
import KVShardMap
import KVStoreRequests

/// Changes of keys, as the replica reports them for blocked and for tracking clients.
extension RedisPort {
  // Blocked clients.

  /// Whether the node must say which keys change.
  package var hasBlocked: Bool { !blocking.waiting.isEmpty }
  package var blockedCount: Int { blocking.waiting.count }
  package func isAwaited(_ key: [UInt8]) -> Bool { blocking.waiting.isAwaited(key) }

  /// The keys for which clients wait, sorted.
  package var awaitedKeys: [[UInt8]] { blocking.waiting.keys }

  package var hasKeysToCheck: Bool { blocking.keyChecks.isDue(now: now.monotonic) }

  /// The keys that may have something for clients that wait, although no change will say so.
  package mutating func takeKeysToCheck() -> [[UInt8]] {
    blocking.keyChecks.takeDue(now: now.monotonic)
  }

  /// Lets the first clients try again that wait for a key. `supply` says how many clients like the
  /// given one, from that one on, could get something now.
  package mutating func wake(_ key: [UInt8], _ supply: (BlockedClients.Wait) -> Int) {
    blocking.wake(key, supply, &clients)
  }

  /// Lets the first clients try again that wait for elements which this request may bring. Carry
  /// out their commands right behind it, in this order.
  /// - Parameter turns: how many clients, from the given one on, have waited longer than
  ///   all at other nodes.
  /// - Returns: `nil` if the request cannot bring any.
  package mutating func takeBlocked(
    behind request: StoreRequest, turns: (BlockedClients.Wait) -> Int
  ) -> [(client: Requester, commands: KeyedCommands)]? {
    blocking.take(behind: request, turns, &clients)
  }

  package var hasWaitChanges: Bool { !blocking.changes.isEmpty }

  package mutating func takeWaitChanges() -> [WaitChange] { exchange(&blocking.changes, with: []) }

  /// Takes the groups whose leaders know which clients wait here.
  package mutating func learn(groupsWithOrder: Set<GroupID>) {
    blocking.groupsWithOrder = groupsWithOrder
  }

  /// The number of a client's wait; 0: it has not waited for its present command.
  package func waiter(_ requester: Requester) -> UInt64 {
    clients.client(of: requester.connection)?.reportedWait ?? 0
  }

  package var hasForeignWaits: Bool { !blocking.questions.isEmpty }

  /// What other groups must be asked for.
  package mutating func takeForeignWaits() -> [ForeignWait] {
    defer { blocking.questions = [] }
    return blocking.questions
  }

  /// No question could be sent, so the clients must try again by themselves.
  package mutating func continueUnasked(_ subject: ForeignWait.Subject) {
    blocking.continueUnasked(subject)
  }

  /// Takes the outcome of a question to another group.
  package mutating func continueWait(after answer: ForeignWait.Answer?) {
    if let answer { blocking.take(answer, topology, &clients) }
  }

  // Tracking clients.

  /// Whether the node must say which keys change.
  package var tracksKeys: Bool { !tracking.index.isEmpty }

  /// Whether it must also say which keys change in other groups.
  package var tracksRemoteKeys: Bool { tracksKeys && servesOtherGroups }

  /// Whether clients that have begun to track keys wait for ``noteRemoteChanges()``.
  package var awaitsRemoteChanges: Bool { tracking.awaitsRemoteChanges }

  /// From now on the node hears of all changes in other groups, or that it may have missed some.
  package mutating func noteRemoteChanges() {
    tracking.awaitsRemoteChanges = false
    retryNow()
  }

  /// Whether the client has NOLOOP. Its writes need entries of their own, or they could not be told
  /// from those of other clients.
  package func ignoresOwnWrites(_ requester: Requester) -> Bool {
    clients.client(of: requester.connection)?.session.tracking?.ignoresOwn ?? false
  }

  /// Takes what has happened to keys.
  /// - Parameter writer: the client whose commands are all that the entry has.
  package mutating func invalidate(_ events: [KeyEvent], writtenBy writer: ConnectionID?) {
    tracking.invalidate(events, writtenBy: writer, &clients)
  }

  /// Takes the keys that have changed in another group; `nil`: any may have.
  package mutating func invalidate(remote keys: [[UInt8]]?) {
    // Otherwise no client has read anything yet.
    guard !awaitsRemoteChanges else { return }
    if let keys { tracking.invalidate(keys: keys, &clients) } else { invalidateAll() }
  }

  /// Tells all tracking clients to forget everything.
  package mutating func invalidateAll() { tracking.invalidateAll(&clients) }
}
