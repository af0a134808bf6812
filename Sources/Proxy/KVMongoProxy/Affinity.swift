import KVBalancing
import KVBasics
import KVLinks
import KVProxy

/// The backend of each client, as one worker knows it; the other workers tell it about their
/// clients. A client is all connections with the same key. Times are nanoseconds of the monotonic
/// clock.
struct Affinity: Sendable {
  /// How many clients are remembered. Beyond that, a client gets the backend for its key.
  static let sessionsMax = 100_000

  private struct Session: Sendable {
    var shared: ClientSession
    /// The connections to the backend: those of this worker, and the number at other workers.
    var own: [ConnectionID] = []
    var others = 0
    /// A client without connections is forgotten at this time.
    var until: UInt64 = 0

    var isConnected: Bool { others > 0 || !own.isEmpty }

    /// Moves the client to another backend, and returns its connections to the old one.
    mutating func move(_ shared: ClientSession) -> [ConnectionID] {
      defer { (self.shared, own, others) = (shared, [], 0) }
      return own
    }
  }

  private var sessions: [String: Session] = [:]
  /// Clients whose last connection has ended, in that order, with the time to check them again.
  /// Some may have connected since.
  private var ending = Queue<(client: String, at: UInt64)>()

  /// The backend for the client's next connection, and whether the client has other connections
  /// there; `nil`: any backend.
  func backend(of client: String, now: UInt64) -> (address: BackendAddress, isConnected: Bool)? {
    guard let session = sessions[client], session.isConnected || session.until > now else {
      return nil
    }
    return (session.shared.backend, session.isConnected)
  }

  /// Records a client's connection to a backend.
  /// - Parameter elsewhere: receives the client's connections to another backend. They must be
  ///   closed, because the new backend does not know what was begun there.
  /// - Returns: what the other workers must know; `nil`: nothing.
  mutating func join(
    _ client: String, _ connection: ConnectionID, to backend: BackendAddress, now: UInt64,
    elsewhere: inout [ConnectionID]
  ) -> ClientSession? {
    forget(now)
    if sessions[client] == nil {
      guard sessions.count < Self.sessionsMax else { return nil }
      sessions[client] = Session(
        shared: ClientSession(client: client, backend: backend, version: 1))
    }
    if let shared = sessions[client]?.shared, shared.backend != backend {
      let moved = ClientSession(client: client, backend: backend, version: shared.version &+ 1)
      elsewhere += sessions[client]?.move(moved) ?? []
    }
    sessions[client]?.own.append(connection)
    return sessions[client]?.shared
  }

  /// The connection has ended.
  mutating func leave(
    _ client: String, _ connection: ConnectionID, now: UInt64, keeping time: UInt64
  ) -> ClientSession? {
    guard let index = sessions[client]?.own.firstIndex(of: connection) else { return nil }
    sessions[client]?.own.remove(at: index)
    ended(client, now: now, keeping: time)
    return sessions[client]?.shared
  }

  /// Another worker has a connection of this client.
  /// - Returns: connections that must be closed, as for ``join(_:_:to:now:elsewhere:)``.
  mutating func othersJoined(_ shared: ClientSession, now: UInt64) -> [ConnectionID] {
    forget(now)
    guard let session = sessions[shared.client] else {
      if sessions.count < Self.sessionsMax {
        sessions[shared.client] = Session(shared: shared, others: 1)
      }
      return []
    }
    var moved: [ConnectionID] = []
    if session.shared != shared {
      // All workers use this rule, so that they agree on one backend.
      let isNewer =
        (shared.version, shared.backend) > (session.shared.version, session.shared.backend)
      guard isNewer || !session.isConnected && session.until <= now else { return [] }
      moved = sessions[shared.client]?.move(shared) ?? []
    }
    sessions[shared.client]?.others += 1
    return moved
  }

  mutating func othersLeft(_ shared: ClientSession, now: UInt64, keeping time: UInt64) {
    guard let session = sessions[shared.client], session.shared == shared, session.others > 0 else {
      return
    }
    sessions[shared.client]?.others -= 1
    ended(shared.client, now: now, keeping: time)
  }

  private mutating func ended(_ client: String, now: UInt64, keeping time: UInt64) {
    guard sessions[client]?.isConnected == false else { return }
    let isQueued = (sessions[client]?.until ?? 0) > now
    let until = now.addingClamped(time)
    sessions[client]?.until = until
    if !isQueued { ending.append((client, until)) }
  }

  /// Forgets clients whose time is over.
  private mutating func forget(_ now: UInt64) {
    while let first = ending.first, first.at <= now {
      _ = ending.popFirst()
      guard let session = sessions[first.client] else { continue }
      if session.until > now {
        ending.append((first.client, session.until))
      } else if !session.isConnected {
        sessions[first.client] = nil
      }
    }
  }
}
