import KVBasics
import KVClerk
import KVJournal
import KVLinks
import KVPorts
import KVRaftMessages
import KVServices
import KVShardMap
import KVWire

/// Connections to the other replicas, for messages of this one. Their messages arrive on their own
/// connections.
extension Node {
  mutating func handlePeer(_ link: LinkInput) {
    switch link {
    case .connected(let connection): greet(connection)
    case .received(let connection, let bytes): receiveFromPeer(bytes, on: connection)
    case .closed(let connection, let reason, _):
      outbox.drop(connection)
      losePeer(connection, reason)
    case .accepted, .congested, .finished, .name, .certified: break
    }
  }

  mutating func connectPeers() {
    while let place = peers.silentStranger(now: now.monotonic) {
      dropPeer(place, "the replica is not a member")
      peers.remove(at: place)
    }
    for (connection, address) in peers.openDue(now: now.monotonic, own: roster.ownAddress.peer) {
      effects.links.append(.connect(connection, address))
    }
  }

  private mutating func greet(_ connection: ConnectionID) {
    guard let place = peers.place(of: connection) else { return }
    peers[place].isOpen = true
    outbox.send(
      .hello(
        Hello(
          versions: protocolVersions, cluster: identity.cluster,
          replica: ReplicaHello(
            group: identity.group, identity: identity.groupIdentity, from: identity.replica,
            to: peers[place].address.id, incarnation: identity.incarnation,
            address: roster.ownAddress.peer, redis: roster.ownAddress.redis,
            url: settings.http.url(peer: roster.ownAddress.peer) ?? "",
            previous: roster.claimedIncarnation,
            level: settings.level, recoveries: knownRecoveries),
          programVersion: settings.redis.program.version,
          credentials: settings.access.credentials)), on: connection)
  }

  private mutating func receiveFromPeer(_ bytes: [UInt8], on connection: ConnectionID) {
    guard let place = peers.place(of: connection) else { return }
    peers[place].decoder.append(bytes)
    do {
      while let message = try peers[place].decoder.next() {
        switch message {
        case .welcome(let welcome):
          let replica = peers[place].address.id
          if isOvertaken(by: welcome.recoveries) {
            return dropPeer(
              place,
              "the replica was given up")
          }
          if let reason = problem(of: replica, welcome.recoveries)
            ?? problem(of: replica, welcome.incarnation, knowing: welcome.level)
          {
            outbox.send(.dismissal(reason: reason), on: connection)
            outbox.flush(connection, into: &effects.links)
            return dropPeer(place, reason)
          }
          (peers[place].isWelcome, peers[place].wasWelcome, peers[place].isMissed) = (
            true, true, false
          )
          peers[place].takesAlive = welcome.level.watchesLinks
        case .dismissal(let reason): return leave(because: reason)
        case .goodbye(let reason): dropPeer(place, reason.text); return
        default: dropPeer(place, "this message is not allowed here"); return
        }
      }
    } catch {
      dropPeer(place, "\(error)")
    }
  }

  mutating func dropPeer(_ place: Int, _ reason: String) {
    guard let connection = peers[place].connection else { return }
    outbox.drop(connection)
    effects.links.append(.close(connection))
    losePeer(connection, reason)
  }

  private mutating func losePeer(_ connection: ConnectionID, _ reason: String) {
    guard let place = peers.place(of: connection) else { return }
    let (wasOpen, wasWelcome) = (peers[place].isOpen, peers[place].isWelcome)
    // A connection that worked is tried again at once, because it matters whether the process still
    // exists.
    let pause = wasWelcome ? 0 : UInt64(random.next(in: settings.reconnectMilliseconds))
    peers.lost(place, nextAttempt: now.monotonic + pause * nanosecondsPerMillisecond)
    if !wasOpen {
      noteUnreachable(peers[place].address.id)
      tellWhoIsMissing(place, reason)
    }
    // Another replica at that address refuses each attempt for the same reason.
    if wasOpen, wasWelcome || peers[place].refusal != reason {
      peers[place].refusal = wasWelcome ? nil : reason
      effects.events.append(
        LogEvent(.info, "lost the connection to \(peers[place].address.peer): \(reason)"))
    }
  }

  /// A connection to another replica failed. If that replica is the leader and has no connection to
  /// this one either, its process is gone.
  private mutating func noteUnreachable(_ replica: ReplicaID) {
    if raft.leader == replica, !callers.hasPeer(replica) { raft.suspectLeader() }
  }

  /// Empty if the replica has reached another since its start, so that the addresses are right, or
  /// if the controllers manage them.
  private var adviceToMove: String {
    if peers.hasReachedAny || settings.isSupervised { return "" }
    return ". If its replicas have new addresses, write them into the folders with "
      + "'shardkv-server move'"
  }

  /// Tells the operator why a group cannot begin, or has no leader.
  private mutating func tellWhoIsMissing(_ place: Int, _ reason: String) {
    guard raft.leader == nil, roster.membership.isVoter(identity.replica),
      roster.membership.isVoter(peers[place].address.id), !peers[place].isMissed,
      now.monotonic >= schedule.startedAt + settings.helloMilliseconds * nanosecondsPerMillisecond
    else { return }
    peers[place].isMissed = true
    effects.events.append(
      LogEvent(
        .warning,
        "cannot reach \(peers[place].address.peer) (\(reason)): "
          + (raft.isUnborn
            ? "a new group begins when all its replicas have been reached"
            : "this group has no leader" + adviceToMove)))
  }

  /// Sends a message to another replica. Without a connection the message is dropped, because Raft
  /// sends again.
  mutating func send(_ message: Message) {
    guard let connection = peers.connection(to: message.to) else { return }
    counters.messagesSent += 1
    if !message.body.isReply { counters.callsSent += 1 }
    switch message.body {
    case .append(let append):
      let last = LogIndex(append.previous.index.rawValue + UInt64(append.entries.count))
      measures.roundTrips.sent(upTo: last, to: message.to, now: now.monotonic)
    case .timeoutNow: effects.rarePaths.insert(.toldToCampaign)
    case .removed: effects.rarePaths.insert(.toldRemoved)
    default: break
    }
    // A buffer that grows by doubling would take three times the size of a segment's messages.
    if outbox.byteCount(on: connection) >= 256 << 10 {
      outbox.flush(connection, into: &effects.links)
    }
    outbox.send(.raft(message), on: connection)
  }
}
