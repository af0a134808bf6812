import KVBasics
import KVClerk
import KVJournal
import KVLinks
import KVPorts
import KVRaftMessages
import KVServices
import KVShardMap
import KVWire

/// The protocol versions that this program supports.
package let protocolVersions = 1...1

extension Node {
  mutating func handle(_ link: LinkInput, _ clerkInputs: inout [LinkInput]) {
    if case .name(_, let name, let problem) = link { return tellOfName(name, problem) }
    switch link.connection.portKind {
    case .redis: tell(.link(link))
    case .sentinel: tell(.sentinelLink(link))
    case .http: http.handle(link)
    case .clerk: clerkInputs.append(link)
    case .peers: handlePeer(link)
    case .relays: effects.links += relays.handle(link)
    case _ where !relays.isEmpty && relays.contains(link.connection):
      effects.links += relays.handle(link)
    default: handleAccepted(link)
    }
  }

  private mutating func tellOfName(_ name: String, _ problem: String?) {
    effects.events.append(
      problem.map { LogEvent(.warning, "\($0); its last known address stays in use") }
        ?? LogEvent(.info, "\(name) resolves again"))
  }

  // Connections that others open.

  private mutating func handleAccepted(_ link: LinkInput) {
    switch link {
    case .accepted(let connection, let from): accept(connection, from)
    case .received(let connection, let bytes): receive(bytes, on: connection)
    case .finished(let connection):
      callers.ended(connection, now: now.monotonic)
      tell(.withdrawn(request: nil, on: connection))
      if callers[connection]?.isDone == true { close(connection, nil) }
    case .closed(let connection, _, _):
      outbox.drop(connection)
      callers.remove(connection)
      tell(.withdrawn(request: nil, on: connection))
    case .congested(let connection, let isCongested):
      callers.noteCongestion(isCongested, of: connection)
    case .certified(let connection, let name): callers.certified(connection, as: name)
    case .connected, .name: break
    }
  }

  private mutating func accept(_ connection: ConnectionID, _ from: String) {
    callers.accept(connection, from: from, now: now.monotonic)
    if callers.count > settings.connectionsMax {
      close(
        connection,
        "this node already has \(settings.connectionsMax) connections (--connections-max)")
    }
  }

  private mutating func receive(_ bytes: [UInt8], on connection: ConnectionID) {
    guard let link = callers[connection] else { return }
    link.decoder.append(bytes)
    if let skipped = link.decoder.takeSkipped() {
      outbox.send(.reply(Reply(id: skipped, body: .refused(.noRoom))), on: connection)
    }
    do {
      while !link.isRemoved, let message = try link.decoder.next() { handle(message, from: link) }
      callers.countInput(on: connection, now: now.monotonic)
    } catch {
      effects.rarePaths.insert(.frameDamaged)
      close(connection, "\(error)")
    }
  }

  private mutating func handle(_ message: WireMessage, from link: AcceptedLink) {
    let connection = link.connection
    if case .raft(let message) = message, message.to == identity.replica, link.peer == message.from
    {
      return take(message, on: connection)
    }
    if case .request(let request) = message, link.isClient {
      link.openRequests += 1
      return handle(request, from: link)
    }
    switch (link.standing, message) {
    // Without a welcome the other node sends no request, as if the port were closed already.
    case (.stranger, .hello(let hello)) where hello.takesParts && succession.hasAnnouncedStop:
      close(connection, nil)
    case (.stranger, .hello(let hello)): greet(hello, from: link)
    case (.peer, .raft):
      close(connection, "the message names another replica than the hello did")
    case (.peer(let caller), .state(let report)):
      counters.messagesReceived += 1
      heard(report, from: caller.from)
    // The old address may still lead here. The answer to this replica's own claim decides.
    case (.peer, .dismissal) where roster.claimedIncarnation != .unknown: close(connection, nil)
    case (.peer, .dismissal(let reason)): leave(because: reason)
    case (.peer(let caller), .alive(let heard, let wish, let faults)):
      linkWatch.take(faults, from: caller.from)
      takeAlive(from: caller, hearing: heard, wish)
    case (.claimant, .raft), (.claimant, .state), (.claimant, .alive): break
    case (_, .goodbye(let reason)):
      effects.rarePaths.insert(.goodbyeReceived)
      effects.events.append(LogEvent(.warning, "\(link.from) closed the connection: \(reason)"))
      close(connection, nil)
    default: close(connection, "this message is not allowed here")
    }
  }

  /// Takes a message of the replica that has opened the connection.
  private mutating func take(_ message: Message, on connection: ConnectionID) {
    counters.messagesReceived += 1
    if case .readIndex = message.body, isBehind { return }
    if case .appendReply(let reply) = message.body {
      switch reply.outcome {
      case .matched(let index):
        measures.roundTrips.matched(index, by: message.from, now: now.monotonic)
      case .conflict(let previous, let hint):
        if hint.index.next < previous { effects.rarePaths.insert(.conflictSkippedEntries) }
      case .heard: break
      }
    }
    if !roster.membership.includes(message.from),
      case .peer(let caller)? = callers[connection]?.standing
    {
      noteStranger(caller)
    }
    raft.step(message)
    noteFreshness(message)
  }

  /// Another replica has contacted this one. Even if it is not a member, it may need answers.
  private mutating func noteStranger(_ caller: ReplicaHello) {
    if roster.membership.includes(caller.from) { return }
    peers.meetStranger(caller, now: now.monotonic)
  }

  /// Answers the first message of a connection.
  private mutating func greet(_ hello: Hello, from link: AcceptedLink) {
    let connection = link.connection
    if let reason = hello.replica.flatMap({ farewell(to: $0) }) {
      return dismiss(link, because: reason)
    }
    if let reason = refusal(of: hello) {
      effects.rarePaths.insert(.helloRefused)
      // The group looks for the replica that this one is about to replace.
      let isExpected = settings.places != nil && identity.isJoiner && hello.replica != nil
      let isLogged = !isExpected && callers.isNews(reason.text, now: now.monotonic)
      return close(connection, reason.text, code: reason.code, isLogged: isLogged)
    }
    guard let login = callers.logIn(hello, on: connection, settings, now: now.wall) else {
      return refuseLogin(hello, from: link.from, on: connection)
    }
    if !hello.target.isEmpty { return relay(hello, of: login, on: connection) }
    if let caller = hello.replica {
      if isOvertaken(by: caller.recoveries) { return close(connection, nil) }
      if holdsClaim(of: caller, on: connection) { return }
      if let reason = problem(of: caller.from, caller.recoveries)
        ?? problem(of: caller.from, caller.incarnation, knowing: caller.level)
      {
        return dismiss(link, because: reason)
      }
      noteStranger(caller)
      linkWatch.heard(caller.from, now: now.monotonic)
      tell(.greeted(by: caller.from, url: caller.url))
    }
    callers.greeted(
      connection, as: hello.replica.map { .peer($0) } ?? .client, login, hello,
      ownLevel: settings.level)
    outbox.send(
      .welcome(
        Welcome(
          version: protocolVersions.upperBound, cluster: identity.cluster, group: identity.group,
          identity: identity.groupIdentity, replica: identity.replica,
          incarnation: identity.incarnation, level: settings.level,
          recoveries: hello.replica == nil ? nil : knownRecoveries)), on: connection)
  }

  private mutating func dismiss(_ link: AcceptedLink, because reason: String) {
    outbox.send(.dismissal(reason: reason), on: link.connection)
    effects.events.append(LogEvent(.warning, "refused \(link.from): \(reason)"))
    close(link.connection, nil)
  }

  /// Why the node refuses this hello; `nil`: it accepts it.
  private func refusal(of hello: Hello) -> Reason? {
    guard hello.versions.overlaps(protocolVersions) else {
      let program = hello.programVersion.prefix(32)
      let caller = program.isEmpty ? "the caller" : "the caller (shardkv \(program))"
      return Reason(
        "this node supports protocol versions \(protocolVersions.lowerBound) to "
          + "\(protocolVersions.upperBound), \(caller) supports \(hello.versions.lowerBound) to "
          + "\(hello.versions.upperBound)")
    }
    if let cluster = hello.cluster, cluster != identity.cluster {
      return Reason(
        "this node belongs to cluster \(identity.cluster), not to \(cluster)", .otherCluster)
    }
    if identity.layout.mapping == .databases, hello.replica != nil || hello.takesParts,
      !(hello.replica?.level ?? hello.level).placesDatabases
    {
      return "this cluster keeps each database in one group: upgrade the node that calls"
    }
    guard let caller = hello.replica else { return nil }
    guard caller.group == identity.group, caller.identity == identity.groupIdentity,
      hello.cluster == identity.cluster
    else {
      return Reason(
        "this node is a replica of group \(identity.group) (\(identity.groupIdentity)), not of "
          + "group \(caller.group) (\(caller.identity))")
    }
    guard caller.to == identity.replica else {
      return "this is replica \(identity.replica), not \(caller.to)"
    }
    return nil
  }

  mutating func close(
    _ connection: ConnectionID, _ reason: String?, code: Reason.Code? = nil, isLogged: Bool = true
  ) {
    if let reason {
      outbox.send(.goodbye(reason: Reason(reason, code)), on: connection)
      if isLogged {
        effects.events.append(
          LogEvent(.warning, "closed \(callers[connection]?.from ?? "a connection"): \(reason)"))
      }
    }
    callers[connection]?.flushReplies(into: &outbox)
    outbox.flush(connection, into: &effects.links)
    effects.links.append(.close(connection))
    callers.remove(connection)
  }

  /// Closes connections without a hello, and ended ones whose answers take too long.
  mutating func expireHellos() {
    for (connection, reason) in callers.takeOverdue(now: now.monotonic) {
      switch reason {
      case .ended: close(connection, nil)
      // The connection stays open, because another node forwards all its clients' requests on it.
      case .starved where callers.skipRequest(on: connection):
        callers.countInput(on: connection, now: now.monotonic)
      case .starved:
        close(connection, "this node has too little memory for such a large request at the moment")
      case .silent:
        effects.rarePaths.insert(.helloExpired)
        close(connection, "no hello within \(settings.helloMilliseconds) ms")
      }
    }
  }
}

extension Outbox {
  mutating func send(_ message: WireMessage, on connection: ConnectionID) {
    write(on: connection) { FrameCodec.encode(message, into: &$0) }
  }
}
