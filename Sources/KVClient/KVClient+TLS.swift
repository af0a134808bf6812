import KVTLS

extension KVClient {
  /// Settings for TLS. Connections use TLS 1.2 or newer, and only to servers whose certificate is
  /// valid for the requested host. This needs OpenSSL 3 on the system (Debian: `libssl3`). Files
  /// are in PEM format; new connections use replaced files.
  public struct TLS: Hashable, Sendable {
    /// File with the CA certificates for the servers; `nil`: the system's CA certificates.
    public var authorities: String?
    /// File with the client's certificate, if the servers require one.
    public var certificate: String?
    /// File with the private key of ``certificate``; `nil`: it is in the same file.
    public var key: String?

    public init(authorities: String? = nil, certificate: String? = nil, key: String? = nil) {
      self.authorities = authorities
      self.certificate = certificate
      self.key = key
    }
  }
}

/// Loaded certificates. Replaced files are loaded again.
package struct ClientCertificates: Sendable {
  private let settings: TLSSettings
  private var files: WatchedFiles
  private(set) var context: TLSContext

  /// Throws if a file cannot be used, or OpenSSL is missing.
  package init(_ tls: KVClient.TLS) throws(TLSFailure) {
    settings = TLSSettings(
      certificate: tls.certificate, key: tls.key, authorities: tls.authorities)
    files = WatchedFiles(settings.files)
    context = try TLSContext(.client, settings)
  }

  /// Loads replaced files. Ignores files that cannot be used, such as when only one of two was
  /// replaced yet.
  /// - Returns: whether ``context`` has changed.
  mutating func renew() -> Bool {
    guard files.haveChanged(), let new = try? TLSContext(.client, settings) else { return false }
    context = new
    return true
  }
}
