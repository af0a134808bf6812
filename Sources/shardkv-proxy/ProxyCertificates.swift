import KVBasics
import KVDaemon
import KVEventLoop
import KVLinks
import KVProxyOptions
import KVTLS

/// The TLS contexts for new connections; `nil` where TLS is not used.
struct ProxyContexts: Sendable {
  /// For connections of clients.
  var clients: TLSContext?
  /// For connections to backends that use TLS.
  var backends: TLSContext?
  /// The name that their certificates must contain; `nil`: the host of each backend.
  var backendName: String?

  /// Makes a loop use TLS for the connections that it opens at this port.
  func secure(_ portKind: PortKind, of loop: Loop) {
    // Keep the old context if no backend needs one any more: active requests must never continue
    // without TLS.
    if let backends { loop.secure(portKind, opened: backends, serverName: backendName) }
  }
}

/// The certificates and keys of a proxy, as last read.
struct ProxyCertificates {
  private(set) var contexts = ProxyContexts()
  private var files = Certificates()

  /// Throws if a file cannot be used, or if OpenSSL is needed but not installed.
  init<Mode>(_ given: GivenProxy<Mode>) throws(Failure) {
    let settings = given.process.tls
    if let certificate = settings.certificate {
      let clients = TLSSettings(
        certificate: certificate, key: settings.key, authorities: settings.clientAuthorities)
      contexts.clients = try files.context(.server, clients)
    }
    if Mode.connectsByTLS(given.settings) {
      let backends = TLSSettings(
        certificate: settings.backendCertificate, key: settings.backendKey,
        authorities: settings.backendAuthorities)
      contexts.backendName = settings.backendName
      contexts.backends = try files.context(.client, backends)
    }
  }

  /// The certificate that expires first; `nil`: there is none.
  var expiry: CertificateExpiry? { files.expiry }

  /// See ``Certificates/check(insteadOf:)``.
  func check(insteadOf used: ProxyCertificates? = nil) throws(Failure) {
    try files.check(insteadOf: used?.files)
  }
}
