import Glibc

/// One side of a TLS connection without its socket: it converts between encrypted and plain bytes.
/// Only one thread may use it at a time.
///
/// After each call, ``takeSealed(into:)`` may return bytes for the socket.
package final class TLSSession {
  /// The most bytes in one record; pieces of this size are the most efficient.
  package static let recordBytesMax = 16 << 10
  /// How many bytes the library gets at a time, because its buffers never shrink.
  private static let pieceBytes = 16 << 10

  /// Whether the handshake is complete and the other side's identity is verified.
  package private(set) var isReady = false
  /// Whether the other side has ended the session. If the connection ends without this message, it
  /// was cut off.
  package private(set) var isEnded = false
  /// The reason for a failure, after which nothing more is received or sent. ``takeSealed(into:)``
  /// still returns the message that tells the other side.
  package private(set) var failure: TLSFailure?
  private var hasSaidEnd = false

  /// The other side, for log lines.
  let peer: String
  /// The name or address that the other side's certificate must contain.
  let name: String?
  /// The problem with the other side's certificate.
  private var finding: String?

  private let context: TLSContext
  private let session: Handle
  private let received: Handle
  private let sealed: Handle
  var library: OpenSSL { context.library }

  /// - Parameters:
  ///   - peer: the other side in messages of ``failure``, such as `10.0.0.1:7111`.
  ///   - name: for a client, the host name or IP address that the server's certificate must
  ///     contain; for a server `nil`.
  /// - Throws: if the library cannot create a session.
  package init(
    _ context: TLSContext, with peer: String, name: String? = nil
  ) throws(TLSFailure) {
    let library = context.library
    let buffers = library.buffers
    library.errors.clear()
    guard let session = context.makeSession() else {
      throw TLSFailure("OpenSSL cannot create a session: \(library.reason())")
    }
    guard let received = buffers.new(buffers.inMemory()) else {
      library.sessions.free(session)
      throw TLSFailure("OpenSSL cannot create a buffer: \(library.reason())")
    }
    guard let sealed = buffers.new(buffers.inMemory()) else {
      _ = buffers.free(received)
      library.sessions.free(session)
      throw TLSFailure("OpenSSL cannot create a buffer: \(library.reason())")
    }
    // The session owns them now, and frees them.
    library.sessions.setBuffers(session, received, sealed)
    self.context = context
    self.peer = peer
    // A final dot is only for the resolver: certificates and SNI have none (RFC 6066, section 3).
    self.name = name.map { $0.hasSuffix(".") ? String($0.dropLast()) : $0 }
    self.session = session
    self.received = received
    self.sealed = sealed
    try begin()
  }

  deinit { library.sessions.free(session) }

  private func begin() throws(TLSFailure) {
    let functions = library.sessions
    let this = Unmanaged.passUnretained(self).toOpaque()
    guard functions.setOwner(session, Self.ownerPlace, this) == 1 else {
      throw TLSFailure("OpenSSL cannot create a session: \(library.reason())")
    }
    if context.side == .server {
      functions.accept(session)
      return
    }
    functions.connect(session)
    guard let name, !name.isEmpty, !name.utf8.contains(0) else {
      throw TLSFailure("\(peer) has no host name that a certificate could contain")
    }
    // Servers do not choose certificates by IP addresses (RFC 6066).
    if functions.expectAddress(functions.parameters(session), name) != 1 {
      library.errors.clear()
      functions.setNameFlags(session, Self.noPartialWildcards)
      let isExpected = functions.expectName(session, name) == 1
      let isSent = name.withCString { text in
        functions.control(session, Self.setServerName, 0, UnsafeMutableRawPointer(mutating: text))
      }
      guard isExpected, isSent == 1 else {
        throw TLSFailure("'\(name)' is not a valid server name: \(library.reason())")
      }
    }
    shakeHands()
  }

  // MARK: Bytes

  /// Takes bytes from the socket, and returns the decrypted ones.
  package func receive(_ bytes: UnsafeRawBufferPointer) -> [UInt8] {
    // The earlier bytes may contain all but the last byte of a record.
    let most = bytes.count + Self.recordBytesMax
    let plain = [UInt8](unsafeUninitializedCapacity: most) { room, used in
      var rest = bytes[...]
      while !rest.isEmpty, failure == nil, !isEnded {
        let piece = rest.prefix(Self.pieceBytes)
        let wanted = Int32(piece.count)
        guard library.buffers.write(received, pointer(to: piece), wanted) == wanted else {
          failure = TLSFailure("not enough memory for the data of \(peer)")
          return
        }
        rest = rest.dropFirst(piece.count)
        if !isReady { shakeHands() }
        if isReady { used += read(into: UnsafeMutableRawBufferPointer(room), from: used) }
      }
    }
    // The array may be kept for long, so it must not have much more memory than it needs.
    return plain.count * 2 < most ? plain.withUnsafeBytes { [UInt8]($0) } : plain
  }

  /// Encrypts bytes, preferably ``recordBytesMax`` at a time. Call this only when ``isReady`` is
  /// true.
  package func send(_ bytes: UnsafeRawBufferPointer) {
    guard isReady, !hasSaidEnd, failure == nil, !bytes.isEmpty else { return }
    library.errors.clear()
    let status = library.sessions.write(
      session, bytes.baseAddress, Int32(clamping: bytes.count))
    if status <= 0 { fail(status) }
    // The buffer accepts everything, so there is no need to wait.
    if Int(status) != bytes.count, failure == nil {
      failure = TLSFailure("TLS with \(peer) failed: the data could not be encrypted")
    }
  }

  /// Ends this direction; bytes of the other side are still received.
  package func end() {
    guard isReady, !hasSaidEnd, failure == nil else { return }
    hasSaidEnd = true
    library.errors.clear()
    _ = library.sessions.shutdown(session)
  }

  /// Writes the next bytes for the socket into `room`, and returns their number; 0: no more.
  package func takeSealed(into room: UnsafeMutableRawBufferPointer) -> Int {
    let count = library.buffers.read(sealed, room.baseAddress, Int32(clamping: room.count))
    return max(0, Int(count))
  }

  private func read(into room: UnsafeMutableRawBufferPointer, from start: Int) -> Int {
    var end = start
    while end < room.count {
      library.errors.clear()
      let count = library.sessions.read(
        session, room.baseAddress.map { $0 + end }, Int32(clamping: room.count - end))
      guard count > 0 else {
        fail(count)
        break
      }
      end += Int(count)
    }
    return end - start
  }

  private func pointer(to part: Slice<UnsafeRawBufferPointer>) -> UnsafeRawPointer? {
    UnsafeRawBufferPointer(rebasing: part).baseAddress
  }

  // MARK: Results

  private func shakeHands() {
    library.errors.clear()
    let status = library.sessions.shakeHands(session)
    if status == 1 { isReady = true } else { fail(status) }
  }

  /// Finds out why a call did not succeed. Usually it only needs more bytes.
  private func fail(_ status: Int32) {
    switch library.sessions.error(session, status) {
    case Self.wantsToRead, Self.wantsToWrite: break
    case Self.hasEnded: isEnded = true
    default:
      failure = TLSFailure(finding ?? library.explanation(of: peer))
    }
  }

  /// The version, such as `TLSv1.3`.
  package var version: String {
    library.sessions.version(session).map { String(cString: $0) } ?? ""
  }

  /// The names in the other side's certificate, the most specific first; empty if there was none.
  package var peerNames: [String] {
    library.sessions.certificate(session).map { library.names(of: $0) } ?? []
  }

  /// The common name in the other side's verified certificate; `nil`: there is none.
  package var certifiedName: String? {
    isReady ? library.sessions.certificate(session).flatMap(library.ownName) : nil
  }

  /// Whether the authorities of a newer context still vouch for the other side; `true` if it names
  /// none. After an authority was removed, it is `false` for all unfinished and resumed sessions,
  /// which have no verified chain (SSL_get0_verified_chain(3ssl)).
  package func isTrusted(by newer: TLSContext) -> Bool {
    guard let trusted = newer.authorities else { return true }
    if context.authorities?.isSubset(of: trusted) == true { return true }
    guard isReady, let chain = library.sessions.verifiedChain(session),
      let root = library.certificates.element(chain, library.certificates.count(chain) - 1),
      let key = library.publicKey(of: root)
    else { return false }
    return trusted.contains(key)
  }

  /// Whether the session continues an earlier one, which is faster.
  package var isResumed: Bool { library.sessions.isResumed(session) == 1 }

  /// The library calls this for each certificate that it verifies. The result is only recorded and
  /// not changed, because the library forgets the reason for a refusal.
  static let noteFinding: ContextFunctions.VerifyAnswer = { isGood, verification in
    guard isGood == 0, let library = try? OpenSSL.shared.get() else { return isGood }
    let certificates = library.certificates
    let session = certificates.verifiedFor(verification, certificates.sessionPlace())
    if let owner = library.sessions.owner(session, ownerPlace) {
      let this = Unmanaged<TLSSession>.fromOpaque(owner).takeUnretainedValue()
      this.finding = library.finding(of: verification, peer: this.peer, name: this.name)
    }
    return isGood
  }

  // Numbers from ssl.h, tls1.h and x509v3.h.
  private static let ownerPlace: Int32 = 0
  private static let setServerName: Int32 = 55
  private static let noPartialWildcards: UInt32 = 4
  private static let wantsToRead: Int32 = 2
  private static let wantsToWrite: Int32 = 3
  private static let hasEnded: Int32 = 6
}
