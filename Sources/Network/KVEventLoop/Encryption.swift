import KVLinks
import KVTLS

/// The TLS state of a connection.
final class Encryption {
  let session: TLSSession
  /// The client's address, which is reported when the handshake is complete.
  let origin: String
  /// Unencrypted bytes to send. They wait for the handshake, and later for the end of the turn, so
  /// that many small messages become one record.
  fileprivate var waiting: [UInt8] = []
  /// Whether any bytes have arrived. Only then is an early end worth a log line.
  fileprivate var hasReceived = false
  /// Whether the first byte was that of a TLS record.
  fileprivate var speaksTLS = true
  /// What happens to an accepted connection without TLS.
  fileprivate var plain: PlainClients
  fileprivate var servesPlain: Bool { if case .served = plain { true } else { false } }

  var waitingCount: Int { waiting.count }

  init(_ session: TLSSession, from origin: String, plain: PlainClients = .refused([])) {
    self.session = session
    self.origin = origin
    self.plain = plain
  }
}

/// What happens to clients without TLS at a port with TLS. Their first bytes show the difference,
/// so the client must send first.
package enum PlainClients: Sendable {
  /// They are closed after these bytes, which explain it in their own protocol; if there are none,
  /// they get a TLS alert.
  case refused([UInt8])
  /// They are served without TLS, so that clients can be changed one by one.
  case served
}

/// The TLS contexts of a port; `nil`: its connections do not use TLS.
struct PortContexts {
  var accepted: TLSContext?
  var plain: PlainClients
  var opened: TLSContext?
  /// The name that servers' certificates must contain; `nil`: the host of each connection.
  var serverName: String?
}

// Connections with TLS. This layer is between the socket and the queues: the deciding side sees
// unencrypted bytes, and a connection only when its handshake is complete.
extension Loop {
  /// From now on connections at this port use TLS: accepted ones with the first context, and opened
  /// ones with the second, for the host in ``LinkEffect/connect(_:_:)``. Without a context they do
  /// not use TLS. Existing connections do not change.
  ///
  /// - Parameter serverName: replaces the host of opened connections in the TLS handshake.
  package func secure(
    _ portKind: PortKind, accepted: TLSContext? = nil, plain: PlainClients = .refused([]),
    opened: TLSContext? = nil, serverName: String? = nil
  ) {
    contexts[portKind] = PortContexts(
      accepted: accepted, plain: plain, opened: opened, serverName: serverName)
  }

  /// Closes connections without TLS that were accepted at a port which now requires it.
  package func closePlainConnections(at portKind: PortKind) {
    // A client that has sent nothing yet could still begin without TLS.
    for connection in liveConnections where connection.id.portKind == portKind {
      connection.encryption?.plain = contexts[portKind]?.plain ?? .refused([])
    }
    let plain = connections.values.filter { connection in
      connection.id.portKind == portKind && connection.isAccepted && connection.encryption == nil
    }
    for connection in plain { fail(connection, "connections without TLS are no longer accepted") }
  }

  /// Closes the connections with TLS whose other side lacks a certificate that their port now
  /// requires, or has one from an authority that is no longer trusted.
  package func closeUntrustedConnections() {
    for connection in liveConnections {
      guard let session = connection.encryption?.session,
        let port = contexts[connection.id.portKind],
        let context = connection.isAccepted ? port.accepted : port.opened,
        !session.isTrusted(by: context)
      else { continue }
      fail(connection, "it has no certificate from an authority that is still trusted")
    }
  }

  /// Whether a TLS handshake is active, so that a connection may soon be reported.
  package var isShakingHands: Bool { handshakeCount > 0 }

  /// Why accepted connections failed before they were reported, since the last call. If there are
  /// many, only the first are kept.
  package func takeRefusals() -> [String] {
    if refusals.isEmpty { return [] }
    defer { refusals.removeAll() }
    return refusals
  }

  /// Why the handshakes of opened connections failed, since the last call. These connections are
  /// also reported as closed.
  package func takeFailedHandshakes() -> [String] {
    if failedHandshakes.isEmpty { return [] }
    defer { failedHandshakes.removeAll() }
    return failedHandshakes
  }

  /// The TLS state for an accepted connection; `nil`: its port does not use TLS.
  func encryption(for portKind: PortKind, from origin: String) throws(TLSFailure) -> Encryption? {
    // Connections without TLS return here.
    guard !contexts.isEmpty, let own = contexts[portKind], let context = own.accepted else {
      return nil
    }
    return Encryption(try TLSSession(context, with: origin), from: origin, plain: own.plain)
  }

  /// The TLS state for a connection that this side opens; `nil`: its port does not use TLS.
  func encryption(for portKind: PortKind, to endpoint: String, _ host: String) throws(LoopError)
    -> Encryption?
  {
    guard !contexts.isEmpty, let context = contexts[portKind]?.opened else { return nil }
    let name = contexts[portKind]?.serverName ?? host
    do throws(TLSFailure) {
      return Encryption(try TLSSession(context, with: endpoint, name: name), from: "")
    } catch {
      throw LoopError(error.description)
    }
  }

  /// The connection is open, and its TLS handshake begins.
  func beginHandshake(_ connection: Connection) {
    connection.phase = .handshake
    handshakeCount += 1
    handshakes.add(connection, deadline: Self.monotonic() + limits.handshakeTimeout)
    // Clients that send nothing must not keep others out.
    while handshakeCount > limits.handshakesMax, let oldest = handshakes.popDue(now: .max) {
      abandon(oldest, "too many TLS handshakes are active")
    }
    markDirty(connection)
  }

  /// Decrypts bytes from the socket.
  func decrypt(_ bytes: UnsafeRawBufferPointer, of connection: Connection, by own: Encryption) {
    // After the deciding side has closed the connection, nobody needs its bytes.
    guard connection.phase == .open || connection.phase == .handshake else { return }
    if !own.hasReceived {
      own.hasReceived = true
      own.speaksTLS = bytes.first == Self.handshakeRecord
      if !own.speaksTLS, own.servesPlain { return serve(connection, own, saying: bytes) }
    }
    let plain = own.session.receive(bytes)
    if connection.phase == .handshake, own.session.isReady { endHandshake(connection, own) }
    if !plain.isEmpty { reports.append(.received(connection.id, plain)) }
    // The library answers many messages by itself.
    markDirty(connection)
    if let failure = own.session.failure {
      giveUp(connection, failure)
    } else if own.session.isEnded {
      endInput(of: connection)
    }
  }

  /// The first byte of every TLS connection (RFC 8446, section 5.1); no other protocol here begins
  /// with it.
  private static let handshakeRecord: UInt8 = 22

  /// Continues without TLS.
  private func serve(
    _ connection: Connection, _ own: Encryption, saying bytes: UnsafeRawBufferPointer
  ) {
    connection.encryption = nil
    endHandshake(connection, own)
    if !bytes.isEmpty { reports.append(.received(connection.id, [UInt8](bytes))) }
  }

  private func endHandshake(_ connection: Connection, _ own: Encryption) {
    connection.phase = .open
    handshakeCount -= 1
    if connection.isAccepted {
      admit(connection, from: own.origin)
      if [.http, .node].contains(connection.id.portKind), let name = own.session.certifiedName {
        reports.append(.certified(connection.id, name: name))
      }
    } else {
      reports.append(.connected(connection.id))
    }
  }

  /// Adds bytes to a connection, which ``seal(_:_:)`` encrypts.
  func queue(_ bytes: [UInt8], on connection: Connection, _ own: Encryption) {
    // Large pieces are not combined, which would need a copy.
    if bytes.count >= LoopLimits.largeBytesMin, own.session.isReady, !own.waiting.isEmpty {
      seal(connection, own)
    }
    if own.waiting.isEmpty { own.waiting = bytes } else { own.waiting += bytes }
    pendingBytes += bytes.count
    markDirty(connection)
  }

  /// Encrypts the waiting bytes, and moves them into the socket's queue.
  func seal(_ connection: Connection, _ own: Encryption) {
    let before = connection.waitingBytes
    if own.session.isReady {
      let plain = own.waiting
      own.waiting = []
      plain.withUnsafeBytes { plain in
        var rest = plain[...]
        while !rest.isEmpty {
          own.session.send(UnsafeRawBufferPointer(rebasing: rest.prefix(TLSSession.recordBytesMax)))
          rest = rest.dropFirst(TLSSession.recordBytesMax)
          connection.output.append(pool: pool, from: own.session.takeSealed)
        }
      }
      if connection.phase == .draining || connection.ending == .wanted { own.session.end() }
    }
    connection.output.append(pool: pool, from: own.session.takeSealed)
    pendingBytes += connection.waitingBytes - before
  }

  /// The socket has ended. Without an end in TLS this may be an attack, because anybody between the
  /// two sides can break a connection.
  func cut(_ connection: Connection, _ own: Encryption) {
    if connection.phase == .handshake {
      // A client that only checks whether the port is open is not worth a log line.
      if connection.isAccepted, own.hasReceived {
        refuse("\(own.origin) disconnected during the TLS handshake")
      }
      fail(connection, "closed by the other side during the TLS handshake")
    } else {
      fail(connection, "the connection was cut off: it ended without a TLS close message")
    }
  }

  /// Ends the handshakes that take too long.
  func expireHandshakes(now: UInt64) {
    while let connection = handshakes.popDue(now: now) {
      if connection.phase == .handshake, let own = connection.encryption, own.servesPlain,
        !own.hasReceived
      {
        // A TLS client sends its first message at once.
        serve(connection, own, saying: UnsafeRawBufferPointer(start: nil, count: 0))
      } else {
        abandon(connection, "the TLS handshake was not completed in time")
      }
    }
  }

  private func abandon(_ connection: Connection, _ reason: String) {
    guard connection.phase == .handshake else { return }
    if connection.isAccepted { refuse("\(connection.encryption?.origin ?? ""): \(reason)") }
    fail(connection, reason)
  }

  /// TLS has failed: reports the end, and tells the other side why.
  private func giveUp(_ connection: Connection, _ failure: TLSFailure) {
    if connection.phase == .handshake {
      handshakeCount -= 1
      if connection.isAccepted {
        refuse(failure.description)
      } else if failedHandshakes.count < LoopLimits.refusalsMax {
        failedHandshakes.append(failure.description)
      }
    }
    if connections[connection.id] === connection {
      connections[connection.id] = nil
      reports.append(.closed(connection.id, reason: failure.description))
    }
    if let own = connection.encryption, !own.speaksTLS, case .refused(let words) = own.plain,
      !words.isEmpty
    {
      // Sent instead of an alert, which such a client could not read.
      connection.encryption = nil
      connection.output.append(words, pool: pool)
      pendingBytes += words.count
    }
    connection.phase = .draining
    limitClosing(connection)
    markDirty(connection)
  }

  func refuse(_ reason: String) {
    if refusals.count < LoopLimits.refusalsMax { refusals.append(reason) }
  }
}
