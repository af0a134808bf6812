import KVBasics
import KVSessions
import KVShardMap
import KVWire

extension Clerk {
  /// Assigns the next number in the shard's session to a write. `false`: it waits for the session
  /// or its window.
  mutating func takeNumber(_ id: OperationID, in key: ShardID?) -> Bool {
    if sessions.progress(of: key).id == nil, let shard = key { deriveSession(for: shard) }
    if let session = sessions.progress(of: key).id, let slot = operations.slot(of: id) {
      if let number = sessions[key].take(window: settings.sessionWindow) {
        operations.items[slot].write = WriteID(
          session: session, sequence: number, firstUnanswered: 1)
        return true
      }
      operations[id]?.lastProblem =
        "\(settings.sessionWindow) earlier writes to its shard are not answered yet"
    } else {
      operations[id]?.lastProblem = "no session with its shard yet"
      openSession(key)
    }
    let ticket = enter(.waiting, id)
    sessions[key].waiting.append(ticket)
    return false
  }

  /// How long a session serves as a model, in nanoseconds. The older an id is, the more likely a
  /// shard refuses it.
  private static var modelTime: UInt64 { 10_000 * nanosecondsPerMillisecond }

  /// An id is only a time of the group's clock and a random number. So the first one for a shard
  /// can be made from a recent one of the same group, and a new client need not ask for each shard.
  private mutating func deriveSession(for shard: ShardID) {
    guard sessions[shard].isUnused, let group = configuration?.owner(of: shard),
      let (model, time) = sessions.latest[group], now.monotonic < time + Self.modelTime
    else { return }
    let nonce = model.nonce &+ 0x9E37_79B9_7F4A_7C15 &* UInt64(shard.index + 1)
    sessions[shard].reset(to: SessionID(issued: model.issued, nonce: nonce))
    sessions[shard].isUnused = false
  }

  private mutating func openSession(_ key: ShardID?) {
    guard sessions[key].opening == nil else { return }
    let id = start(Pending(.openSession(key), deadline: .max))
    (sessions[key].opening, sessions[key].isUnused) = (id, false)
  }

  mutating func sessionOpened(_ key: ShardID?, _ session: SessionID) {
    sessions[key].reset(to: session)
    sessions.freed.append(key)
    if let group = key.flatMap({ configuration?.owner(of: $0) }) {
      sessions.latest[group] = (session, now.monotonic)
    }
  }

  mutating func sessionRefused(_ key: ShardID?, _ problem: Reason) {
    sessions[key].opening = nil
    let waiting = sessions[key].waiting.removeAll()
    for ticket in waiting where isCurrent(ticket) {
      fail(ticket.operation, .invalid, problem)
    }
  }

  /// Resumes as many waiting operations as the window allows, in order.
  mutating func serveWaiting() {
    while let key = sessions.freed.popLast() {
      while sessions[key].hasRoom(window: settings.sessionWindow),
        let ticket = sessions[key].waiting.popFirst()
      {
        guard isCurrent(ticket) else { continue }
        enter(.ready, ticket.operation)
        advance(ticket.operation)
      }
    }
  }

  /// Releases the number of a completed write.
  mutating func releaseNumber(at slot: Int) {
    guard let write = operations.items[slot].write, let key = operations.items[slot].sessionKey,
      sessions.progress(of: key).id == write.session
    else { return }
    if sessions[key].release(write.sequence) { sessions.freed.append(key) }
  }

  /// The current state of the session for the server. If the session is gone, the write keeps its
  /// previous stamp, which is lower and therefore safe.
  mutating func stamp(at slot: Int) -> WriteID? {
    guard var write = operations.items[slot].write else { return nil }
    if let key = operations.items[slot].sessionKey, case let session = sessions.progress(of: key),
      session.id == write.session
    {
      write.firstUnanswered = session.first
      operations.items[slot].write = write
    }
    return write
  }

  /// The server has forgotten the session. A write that was certainly not applied continues in a
  /// new one; the outcome of others is unknown.
  mutating func sessionExpired(_ id: OperationID) {
    guard let pending = operations[id], let write = pending.write,
      let key = pending.sessionKey
    else { return fail(id, .outcomeUnknown, "the server does not know its session") }
    if sessions[key].id == write.session { sessions[key].reset(to: nil) }
    if pending.mayHaveBeenApplied {
      return fail(
        id, .outcomeUnknown,
        "its session expired: an earlier attempt may have been applied")
    }
    operations[id]?.write = nil
    operations[id]?.lastProblem = "its session expired"
    operations[id]?.renewals = pending.renewals + 1
    if pending.renewals == 0 { enter(.ready, id) } else { pause(id) }
  }
}
