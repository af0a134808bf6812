import KVLinks
import KVPorts
import KVRESP
import KVRedisCommands
import KVRedisSessions

/// CLIENT TRACKING: clients hear when keys change that they have read, so that they can cache them.
///
/// A key is noted before it is read. While a client waits for answers, what it must hear is held
/// back until they are sent: the answer may have the older value. If they take long, the
/// client hears it before them too.
extension RedisPort {
  /// Whether the node must say which keys change.
  package var tracksKeys: Bool { !server.tracking.isEmpty }

  /// Whether it must also say which keys change in other groups.
  package var tracksRemoteKeys: Bool { tracksKeys && servesOtherGroups }

  /// From now on the node hears of all changes in other groups, or that it may have missed some.
  package mutating func noteRemoteChanges() {
    awaitsRemoteChanges = false
    retryNow()
  }

  /// Lets a client wait that would read keys whose changes the node does not hear of yet.
  /// - Returns: whether it waits.
  mutating func holdForTracking(_ client: RedisClient) -> Bool {
    guard client.session.isTracking else { return false }
    if case .underWay = client.pipeline.phase { return false }
    stall(client, withoutTimeout: true)
    return true
  }

  /// Call this before the client's request is carried out.
  mutating func track(_ command: KeyedCommand, of client: RedisClient) {
    guard !command.isWrite || command.runsScript || command.description.flags.contains(.readOnly),
      client.session.tracking?.isBroadcast == false
    else { return }
    if command.runsScript { client.tracksScripts = true }
    for key in command.keys { server.tracking.note(key, readBy: client.connection) }
  }

  /// Whether the client has NOLOOP. Its writes need entries of their own, or they could not be told
  /// from those of other clients.
  package func ignoresOwnWrites(_ requester: Requester) -> Bool {
    clients.client(of: requester.connection)?.session.tracking?.ignoresOwn ?? false
  }

  /// A node that is cut off from its leader, or far behind, cannot tell which keys change.
  mutating func noteFreshness() {
    if now.monotonic >= server.tracking.nextLookAtHeld { sendHeldInvalidations() }
    if server.tracking.note(seesChanges: server.replica.isCurrent, now: now.monotonic) {
      invalidateAll()
    }
  }

  /// The client's options have changed.
  mutating func followTracking(of client: RedisClient) {
    if !client.session.isTracking {
      server.tracking.remove(client.connection)
    } else {
      if !tracksKeys, servesOtherGroups { awaitsRemoteChanges = true }
      server.tracking.add(
        client.connection, isBroadcast: client.session.tracking?.isBroadcast == true)
    }
  }

  /// Takes what has happened to keys.
  /// - Parameter writer: the client whose commands are all that the entry has.
  package mutating func invalidate(_ events: [KeyEvent], writtenBy writer: ConnectionID?) {
    if events.contains(where: { $0.kind == .flushed }) { return invalidateAll() }
    guard let writer else { return invalidate(events.map(\.key)) }
    invalidate(events.filter(\.isExpiry).map(\.key))
    invalidate(events.filter { !$0.isExpiry }.map(\.key), writtenBy: writer)
  }

  /// Takes the keys that have changed in another group; `nil`: any may have.
  package mutating func invalidate(remote keys: [[UInt8]]?) {
    // Otherwise no client has read anything yet.
    guard !awaitsRemoteChanges else { return }
    if let keys { invalidate(keys) } else { invalidateAll() }
  }

  private mutating func invalidate(_ keys: [[UInt8]], writtenBy writer: ConnectionID? = nil) {
    if keys.isEmpty { return }
    var changed: [ConnectionID: [[UInt8]]] = [:]
    for key in keys {
      for reader in server.tracking.takeReaders(of: key) {
        changed[reader, default: []].append(key)
      }
    }
    for connection in server.tracking.broadcasters {
      changed[connection] = clients.client(of: connection)?.visible(changes: keys)
    }
    for (connection, keys) in changed.sorted(by: { $0.key < $1.key }) {
      guard let client = clients.take(connection) else { continue }
      if connection == writer, client.session.tracking?.ignoresOwn == true {
        // The client may be about to read what it has written, and to keep that.
        for key in keys
        where client.session.tracking?.isBroadcast == false && client.pipeline.reads(key) {
          server.tracking.note(key, readBy: connection)
        }
      } else {
        addInvalid(keys, to: client)
        sendInvalidations(to: client)
      }
      clients.putBack(client)
    }
  }

  private func addInvalid(_ keys: [[UInt8]], to client: RedisClient) {
    let prefixes = client.session.tracking?.prefixes ?? []
    var known = Set(client.invalid)
    for key in keys {
      let name = DatabaseNames.split(key).name
      guard prefixes.isEmpty || prefixes.contains(where: { name.starts(with: $0) }) else {
        continue
      }
      if known.insert(name).inserted { client.invalid.append(name) }
    }
  }

  /// Tells all these clients to forget everything.
  package mutating func invalidateAll() {
    server.tracking.removeAllKeys()
    for connection in server.tracking.clients {
      guard let client = clients.take(connection) else { continue }
      client.forgetsAll = true
      sendInvalidations(to: client)
      clients.putBack(client)
    }
  }

  /// Sends what the client must hear, unless answers come first.
  mutating func sendInvalidations(to client: RedisClient) {
    guard !client.invalid.isEmpty || client.forgetsAll || client.repeats != nil else { return }
    switch client.pipeline.phase {
    case .blocked:
      // A reader of streams will get what it has not read yet, and may cache that.
      if client.session.isTracked, let command = client.pipeline.firstOpen {
        track(command, of: client)
      }
    case .new, .stalled, .underWay:
      guard client.pipeline.isIdle else {
        return server.tracking.hold(client.connection, now: now.monotonic)
      }
    }
    if let (keys, forgetsAll) = client.repeats.take() {
      client.invalid =
        keys.subtracting(client.invalid).sorted { $0.lexicographicallyPrecedes($1) }
        + client.invalid
      client.forgetsAll = client.forgetsAll || forgetsAll
    }
    tellInvalid(to: client)
  }

  /// Tells the clients whose answers take long, such as those of slow scripts.
  private mutating func sendHeldInvalidations() {
    for connection in server.tracking.takeHeld() {
      guard let client = clients.take(connection) else { continue }
      defer { clients.putBack(client) }
      guard !client.invalid.isEmpty || client.forgetsAll else { continue }
      guard now.monotonic >= client.pipeline.begunAt + KeyTracking.holdTime else {
        server.tracking.hold(connection, now: now.monotonic)
        continue
      }
      var (keys, forgetsAll) = client.repeats.take() ?? ([], false)
      keys.formUnion(client.invalid)
      forgetsAll = forgetsAll || client.forgetsAll
      client.repeats = (forgetsAll ? [] : keys, forgetsAll)
      tellInvalid(to: client)
    }
  }

  private mutating func tellInvalid(to client: RedisClient) {
    let lists: [[[UInt8]]?] = client.forgetsAll ? [nil] : Self.lists(client)
    client.invalid = []
    client.forgetsAll = false
    let target = client.session.tracking?.redirection ?? 0
    if target == 0 || target == client.session.id {
      for names in lists { push(Self.message(names, client), to: client) }
    } else if !lists.isEmpty, !tellOther(target, lists) {
      guard !siblings.addresses.isEmpty else { return tellRedirectionIsBroken(client) }
      redirect(lists, of: client, to: target)
    }
  }

  /// The keys of each message. As in Redis, a broadcast has all keys of a prefix, and others have
  /// one.
  private static func lists(_ client: RedisClient) -> [[[UInt8]]] {
    guard let options = client.session.tracking, options.isBroadcast else {
      return client.invalid.map { [$0] }
    }
    return options.prefixes.map { prefix in client.invalid.filter { $0.starts(with: prefix) } }
      .filter { !$0.isEmpty }
  }

  /// Sends invalidations to the client with this ID.
  /// - Parameter lists: the keys of each message; `nil`: all.
  /// - Returns: whether there is such a client.
  mutating func tellOther(_ id: Int64, _ lists: [[[UInt8]]?]) -> Bool {
    guard let other = client(withID: id) else { return false }
    // Libraries take any message on their connection to a sentinel for one of its events, so the
    // name of a key could announce a master.
    if other.subscriptions?.names.hasSentinelChannel != true {
      push(lists.flatMap { Self.message($0, other) }, to: other)
    }
    return true
  }

  mutating func tellRedirectionIsBroken(_ client: RedisClient) {
    client.session.tracking?.isRedirectionBroken = true
    var writer = ReplyWriter(version: client.session.version)
    guard writer.version == .three, let target = client.session.tracking?.redirection else {
      return
    }
    writer.write(.push([.bulk("tracking-redir-broken"), .integer(target)]))
    push(writer.bytes, to: client)
  }

  /// Clients of the second version of the protocol only get messages of channels.
  private static func message(_ names: [[UInt8]]?, _ client: RedisClient) -> [UInt8] {
    let keys = names.map { RESPReply.array($0.map { .bulk($0) }) } ?? .nullArray
    var writer = ReplyWriter(version: client.session.version)
    if writer.version == .three {
      writer.write(.push([.bulk("invalidate"), keys]))
    } else if client.subscriptions != nil {
      writer.write(.array([.bulk("message"), .bulk("__redis__:invalidate"), keys]))
    }
    return writer.bytes
  }
}

extension KeyEvent {
  /// Whether time has caused it, and no command.
  fileprivate var isExpiry: Bool { kind == .expired || name == "hexpired" }
}
