import KVBasics
import KVLinks
import KVRESP
import KVRedisCommands
import KVRedisSessions
import KVShardCommands

/// CLIENT TRACKING: clients hear when keys change that they have read, so that they can cache them.
///
/// A key is noted before it is read. While a client waits for answers, what it must hear is held
/// back until they are sent: the answer may have the older value. If they take long, the
/// client hears it before them too.
struct ClientTracking: Sendable {
  private let anchor = Anchor()
  private(set) var index = KeyTracking()
  /// Whether clients that have begun to track keys wait until the node hears of the changes in
  /// other groups.
  var awaitsRemoteChanges = false

  /// The client's options have changed.
  /// - Parameter spansGroups: whether it can read keys of other groups.
  mutating func follow(_ client: RedisClient, spansGroups: Bool) {
    guard client.session.isTracking else { return remove(client) }
    if index.isEmpty, spansGroups { awaitsRemoteChanges = true }
    index.add(client.connection, isBroadcast: client.session.tracking?.isBroadcast == true)
  }

  mutating func remove(_ client: RedisClient) { index.remove(client.connection) }

  // Reads.

  /// Call this before the client's request is carried out.
  mutating func track(_ command: KeyedCommand, of client: RedisClient) {
    guard !command.isWrite || command.runsScript || command.description.flags.contains(.readOnly),
      client.session.tracking?.isBroadcast == false
    else { return }
    if command.runsScript { client.scriptReads.areTracked = true }
    for key in command.keys { index.note(key, readBy: client.connection) }
  }

  /// Decides whether the next request of a client asks for the keys that its scripts read.
  @inline(never)
  func askForKeys(of client: RedisClient, at level: FeatureLevel) {
    let asks = client.pipeline.runsScript && level.reportsScriptReads
    client.scriptReads.askedAt = asks ? index.changeCount : nil
  }

  /// Removes the keys from the outcomes of a request that has asked for them, and tracks them.
  @inline(never)
  mutating func takeKeys(from outcomes: ArraySlice<CommandOutcome>, for client: RedisClient)
    -> ArraySlice<CommandOutcome>
  {
    guard client.pipeline.stage == .commands, outcomes.count > 1 else { return outcomes }
    var returned = ReturnedKeys()
    defer { track(returned, of: client) }
    return outcomes.dropLast().map { outcome in
      if case .reply(let reply) = outcome { .reply(returned.take(from: reply)) } else { outcome }
    }[...]
  }

  /// The same for a transaction.
  @inline(never)
  mutating func takeKeys(from result: Transaction.Result, for client: RedisClient)
    -> Transaction.Result
  {
    guard case .applied(let replies) = result else { return result }
    var returned = ReturnedKeys()
    defer { track(returned, of: client) }
    return .applied(replies.dropLast().map { returned.take(from: $0) })
  }

  /// These keys are only known with the result, so those that may have changed in the meantime are
  /// invalidated at once.
  private mutating func track(_ returned: ReturnedKeys, of client: RedisClient) {
    guard let since = client.scriptReads.askedAt.take() else { return }
    guard let keys = returned.keys else { return client.invalidations.forgetsAll = true }
    var known = Set(client.pipeline.keys)
    for key in keys where known.insert(key).inserted {
      if index.mayHaveChanged(key, since: since) {
        client.invalidations.names.append(DatabaseNames.split(key).name)
      } else {
        index.note(key, readBy: client.connection)
      }
    }
  }

  // Changes.

  /// Takes what has happened to keys.
  /// - Parameter writer: the client whose commands are all that the entry has.
  mutating func invalidate(
    _ events: [KeyEvent], writtenBy writer: ConnectionID?, _ clients: inout RedisConnections
  ) {
    if events.contains(where: { $0.kind == .flushed }) { return invalidateAll(&clients) }
    guard let writer else { return invalidate(keys: events.map(\.key), &clients) }
    invalidate(keys: events.filter(\.isExpiry).map(\.key), &clients)
    invalidate(keys: events.filter { !$0.isExpiry }.map(\.key), writtenBy: writer, &clients)
  }

  mutating func invalidate(
    keys: [[UInt8]], writtenBy writer: ConnectionID? = nil, _ clients: inout RedisConnections
  ) {
    if keys.isEmpty { return }
    var changed: [ConnectionID: [[UInt8]]] = [:]
    for key in keys {
      for reader in index.takeReaders(of: key) { changed[reader, default: []].append(key) }
    }
    for connection in index.broadcasters {
      changed[connection] = clients.client(of: connection)?.visible(changes: keys)
    }
    for (connection, keys) in changed.sorted(by: { $0.key < $1.key }) {
      guard let client = clients.take(connection) else { continue }
      if connection == writer, client.session.tracking?.ignoresOwn == true {
        // The client may be about to read what it has written, and to keep that.
        for key in keys
        where client.session.tracking?.isBroadcast == false && client.pipeline.reads(key) {
          index.note(key, readBy: connection)
        }
      } else {
        client.invalidations.add(keys, prefixes: client.session.tracking?.prefixes ?? [])
        sendInvalidations(to: client, &clients)
      }
      clients.putBack(client)
    }
  }

  /// Tells all tracking clients to forget everything.
  mutating func invalidateAll(_ clients: inout RedisConnections) {
    index.removeAllKeys()
    for connection in index.clients {
      guard let client = clients.take(connection) else { continue }
      client.invalidations.forgetsAll = true
      sendInvalidations(to: client, &clients)
      clients.putBack(client)
    }
  }

  /// Does what is due by time.
  /// - Parameter seesChanges: `false` if the node is cut off from its leader, or far behind.
  mutating func advance(seesChanges: Bool, _ clients: inout RedisConnections) {
    let now = clients.now.monotonic
    if now >= index.nextLookAtHeld { sendHeldInvalidations(&clients) }
    if index.note(seesChanges: seesChanges, now: now) { invalidateAll(&clients) }
  }

  // Messages.

  /// Sends what the client must hear, unless answers come first.
  @inline(__always)
  mutating func sendInvalidations(to client: RedisClient, _ clients: inout RedisConnections) {
    if !client.invalidations.isEmpty { sendOrHold(for: client, &clients) }
  }

  private mutating func sendOrHold(for client: RedisClient, _ clients: inout RedisConnections) {
    switch client.pipeline.phase {
    case .blocked:
      // A reader of streams will get what it has not read yet, and may cache that.
      if client.session.isTracked, let command = client.pipeline.firstOpen {
        track(command, of: client)
      }
    case .new, .stalled, .underWay:
      guard client.pipeline.isIdle else {
        return index.hold(client.connection, now: clients.now.monotonic)
      }
    }
    client.invalidations.addRepeats()
    Self.tellNews(to: client, &clients)
  }

  /// Tells the clients whose answers take long, such as those of slow scripts.
  private mutating func sendHeldInvalidations(_ clients: inout RedisConnections) {
    let now = clients.now.monotonic
    for connection in index.takeHeld() {
      guard let client = clients.take(connection) else { continue }
      defer { clients.putBack(client) }
      guard client.invalidations.hasNews else { continue }
      guard now >= client.pipeline.begunAt + KeyTracking.holdTime else {
        index.hold(connection, now: now)
        continue
      }
      client.invalidations.keepForRepeat()
      Self.tellNews(to: client, &clients)
    }
  }

  private static func tellNews(to client: RedisClient, _ clients: inout RedisConnections) {
    let options = client.session.tracking
    let lists = client.invalidations.takeLists(
      broadcasting: options?.isBroadcast == true ? options?.prefixes : nil)
    let target = options?.redirection ?? 0
    if target == 0 || target == client.session.id {
      for names in lists { clients.push(Invalidations.message(names, for: client), to: client) }
    } else if !lists.isEmpty, !tell(lists, toClientWithID: target, &clients) {
      if clients.siblings.addresses.isEmpty { return tellRedirectionIsBroken(client, &clients) }
      let requester = client.requester(Siblings.invalidationRequest)
      clients.siblings.send(.invalidate(target, lists), for: requester)
    }
  }

  /// Sends invalidations that another client has redirected.
  /// - Parameter lists: the keys of each message; `nil`: all.
  /// - Returns: whether there is such a client.
  static func tell(
    _ lists: [[[UInt8]]?], toClientWithID id: Int64, _ clients: inout RedisConnections
  ) -> Bool {
    guard let other = clients.client(withID: id) else { return false }
    // Libraries take any message on their connection to a sentinel for one of its events, so the
    // name of a key could announce a master.
    if other.subscriptions?.names.hasSentinelChannel != true {
      clients.push(lists.flatMap { Invalidations.message($0, for: other) }, to: other)
    }
    return true
  }

  /// Takes the answers of the siblings to the invalidations that a client has redirected.
  static func takeReceipts(
    _ documents: [[UInt8]], for client: RedisClient, _ clients: inout RedisConnections
  ) {
    guard documents.allSatisfy(\.isEmpty) else { return }
    guard documents.count < clients.siblings.addresses.count else {
      return tellRedirectionIsBroken(client, &clients)
    }
    clients.siblings.retryInvalidations(of: client.connection, now: clients.now.monotonic)
  }

  /// Tells the clients whose redirected invalidations may have been lost to forget all keys.
  mutating func retryRedirections(_ clients: inout RedisConnections) {
    for connection in clients.siblings.takeRetries(now: clients.now.monotonic) {
      guard let client = clients.take(connection) else { continue }
      client.invalidations.forgetsAll = client.session.isTracking
      sendInvalidations(to: client, &clients)
      clients.putBack(client)
    }
  }

  private static func tellRedirectionIsBroken(
    _ client: RedisClient, _ clients: inout RedisConnections
  ) {
    client.session.tracking?.isRedirectionBroken = true
    var writer = ReplyWriter(version: client.session.version)
    guard writer.version == .three, let target = client.session.tracking?.redirection else {
      return
    }
    writer.write(.push([.bulk("tracking-redir-broken"), .integer(target)]))
    clients.push(writer.bytes, to: client)
  }
}

extension KeyEvent {
  /// Whether time has caused it, and no command.
  fileprivate var isExpiry: Bool { kind == .expired || name == "hexpired" }
}
