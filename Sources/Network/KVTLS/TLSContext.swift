import Glibc

/// The certificates and keys for sessions. Files are in PEM format.
package struct TLSSettings: Hashable, Sendable {
  /// This side's certificate, followed by the intermediate certificates.
  package var certificate: String?
  /// The private key of ``certificate``, without a passphrase.
  package var key: String?
  /// The authorities that must have signed the other side's certificate. Without it, a client
  /// trusts the system's authorities, and a server requires no client certificate.
  package var authorities: String?
  /// Whether a server answers ALPN (RFC 7301) with HTTP/2, or else with HTTP/1.1. Clients of
  /// gRPC need the first, also behind a proxy that offers both.
  package var servesHTTP2: Bool = false

  package init(certificate: String? = nil, key: String? = nil, authorities: String? = nil) {
    self.certificate = certificate
    self.key = key
    self.authorities = authorities
  }

  /// All files in these settings.
  package var files: [String] { [certificate, key, authorities].compactMap(\.self) }

  /// Whether the extended key usage of ``certificate`` forbids its use by this side. It is `false`
  /// if there is no readable certificate.
  package func forbidsUse(by side: TLSContext.Side) -> Bool {
    guard let certificate, let library = try? OpenSSL.shared.get() else { return false }
    let chain = library.readCertificates(in: certificate)
    defer { for one in chain { library.certificates.free(one) } }
    // XKU_SSL_SERVER and XKU_SSL_CLIENT in x509v3.h.
    let needed: UInt32 = side == .server ? 0x1 : 0x2
    return chain.first.map { library.certificates.extendedUsage($0) & needed == 0 } ?? false
  }
}

/// The common basis of sessions. It never changes: after a certificate was replaced, a new context
/// is created, and existing sessions continue. All threads may use it.
package final class TLSContext: Sendable {
  package enum Side: Sendable {
    /// Accepts connections, and sends a certificate.
    case server
    /// Opens connections, and always verifies the server's certificate and name.
    case client
  }

  let library: OpenSSL
  let side: Side
  /// The public keys in ``TLSSettings/authorities``; `nil`: that is not set.
  let authorities: Set<[UInt8]>?
  /// The library counts its users, and locks what changes in it (SSL_CTX_new(3ssl)).
  private nonisolated(unsafe) let context: Handle

  /// Reads the files.
  /// - Throws: if a file cannot be used, or the library is missing.
  package init(_ side: Side, _ settings: TLSSettings) throws(TLSFailure) {
    let library = try OpenSSL.shared.get()
    let functions = library.contexts
    library.errors.clear()
    let method = side == .server ? functions.serverMethod() : functions.clientMethod()
    guard let context = functions.new(method) else {
      throw TLSFailure("OpenSSL cannot create a context: \(library.reason())")
    }
    self.library = library
    self.side = side
    authorities = settings.authorities.map(library.publicKeys)
    self.context = context
    setUp()
    if let certificate = settings.certificate {
      try identify(certificate, key: settings.key ?? certificate)
    } else if side == .server {
      throw TLSFailure("a server needs a certificate")
    }
    try trust(settings.authorities)
    if settings.servesHTTP2 { library.contexts.chooseProtocol(context, Self.chooseHTTP, nil) }
  }

  /// The client's list has a byte with the length before each name. The choice points into it.
  private static let chooseHTTP: ContextFunctions.ProtocolAnswer = {
    _, choice, choiceLength, list, listLength, _ in
    let offers: UnsafeBufferPointer<UInt8> = .init(start: list, count: Int(listLength))
    for wanted in ["h2", "http/1.1"] {
      var rest: Slice<UnsafeBufferPointer<UInt8>> = offers[...]
      while let length = rest.popFirst() {
        if rest.prefix(Int(length)).elementsEqual(wanted.utf8) {
          choice?.pointee = list.map { $0 + rest.startIndex }
          choiceLength?.pointee = UInt8(wanted.utf8.count)
          return Control.protocolChosen
        }
        rest = rest.dropFirst(Int(length))
      }
    }
    return Control.noProtocol
  }

  deinit { library.contexts.free(context) }

  /// Creates a session, which its owner must free.
  func makeSession() -> Handle? { library.sessions.new(context) }

  private func setUp() {
    let functions = library.contexts
    _ = functions.control(context, Control.minimumVersion, Control.version12, nil)
    // Idle connections do not keep the library's buffers.
    _ = functions.control(context, Control.mode, Control.releaseBuffers, nil)
    // Clients store their sessions themselves, by tickets, so that no memory grows here.
    _ = functions.control(context, Control.sessionCache, 0, nil)
    _ = functions.setOptions(context, Control.noRenegotiation | Control.serverPreference)
    // Without it, sessions with client certificates cannot be resumed.
    let purpose = Array("shardkv".utf8)
    _ = functions.setPurpose(context, purpose, UInt32(purpose.count))
    // The library must not ask for a passphrase at the terminal.
    functions.setPassphrase(context) { _, _, _, _ in -1 }
  }

  private func identify(_ certificate: String, key: String) throws(TLSFailure) {
    try Self.checkReadable(certificate, "certificate")
    try Self.checkReadable(key, "key")
    guard library.contexts.useChain(context, certificate) == 1 else {
      throw TLSFailure("the certificate \(certificate) cannot be used: \(library.reason())")
    }
    // The key must belong to the certificate.
    guard library.contexts.useKey(context, key, Control.pem) == 1 else {
      throw TLSFailure(
        "the key \(key) cannot be used for the certificate \(certificate): \(library.reason())")
    }
  }

  private func trust(_ authorities: String?) throws(TLSFailure) {
    let functions = library.contexts
    guard let authorities else {
      guard side == .client else { return }
      _ = functions.trustSystem(context)
      return functions.setVerify(context, Control.verify, TLSSession.noteFinding)
    }
    try Self.checkReadable(authorities, "file of authorities")
    guard functions.trust(context, authorities) == 1 else {
      throw TLSFailure(
        "the file of authorities \(authorities) cannot be used: \(library.reason())")
    }
    if side == .server, let names = functions.readNames(authorities) {
      // Clients with several certificates use this list to choose one.
      functions.setNames(context, names)
    }
    functions.setVerify(
      context, Control.verify | Control.failWithoutCertificate, TLSSession.noteFinding)
  }

  /// The library's own message would say less.
  private static func checkReadable(_ file: String, _ what: String) throws(TLSFailure) {
    let descriptor = open(file, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
    guard descriptor >= 0 else {
      throw TLSFailure("the \(what) \(file) cannot be read: \(String(cString: strerror(errno)))")
    }
    defer { close(descriptor) }
    // The library takes a part of a BEGIN line for a comment.
    var tail = [UInt8](repeating: 0, count: 64)
    let count = pread(descriptor, &tail, 64, max(0, lseek(descriptor, 0, SEEK_END) - 64))
    let lastLine = tail.prefix(max(0, count)).reversed().prefix { $0 != 0x0A }.reversed()
    if !lastLine.isEmpty, "-----BEGIN CERTIFICATE-----".utf8.starts(with: lastLine) {
      throw TLSFailure("the \(what) \(file) cannot be used: it ends within a certificate")
    }
  }

  /// Numbers from ssl.h and tls1.h.
  private enum Control {
    static let minimumVersion: Int32 = 123
    static let version12 = 0x0303
    static let mode: Int32 = 33
    static let releaseBuffers = 0x10
    static let sessionCache: Int32 = 44
    static let noRenegotiation: UInt64 = 1 << 30
    static let serverPreference: UInt64 = 1 << 22
    static let pem: Int32 = 1
    static let verify: Int32 = 1
    static let failWithoutCertificate: Int32 = 2
    static let protocolChosen: Int32 = 0
    static let noProtocol: Int32 = 3
  }
}
