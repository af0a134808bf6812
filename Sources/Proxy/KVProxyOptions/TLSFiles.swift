import KVArguments
import KVBalancing
import KVBasics
import KVProxy
import KVSettings

/// The files with certificates and keys.
package struct TLSFiles: Hashable, Sendable {
  /// The certificate for clients; `nil`: client ports do not use TLS.
  package var certificate: String?
  package var key: String?
  /// Authorities that sign client certificates; `nil`: clients need no certificate.
  package var clientAuthorities: String?
  /// Authorities that sign certificates of backends; `nil`: those that the system trusts.
  package var backendAuthorities: String?
  /// The certificate that the proxy shows to backends; `nil`: none.
  package var backendCertificate: String?
  package var backendKey: String?
  /// The name that certificates of backends must contain; `nil`: the host of each backend.
  package var backendName: String?

  package init() {}

  /// Adds mistakes to the reading.
  init(_ reading: inout SettingsReading) {
    let settings = reading.settings
    certificate = settings["tls-cert"]
    key = settings["tls-key"]
    clientAuthorities = settings["tls-client-ca"]
    readBackends(&reading)
    guard certificate == nil else { return }
    for name in ["tls-key", "tls-client-ca"] where settings[name] != nil {
      reading.complain(
        settings.origin(of: name),
        "\(name) has no effect without tls-cert, because client ports do not use TLS")
    }
  }

  private mutating func readBackends(_ reading: inout SettingsReading) {
    let settings = reading.settings
    backendAuthorities = settings["tls-backend-ca"]
    backendCertificate = settings["tls-backend-cert"]
    backendKey = settings["tls-backend-key"]
    if backendKey != nil, backendCertificate == nil {
      reading.complain(
        settings.origin(of: "tls-backend-key"),
        "tls-backend-key has no effect without tls-backend-cert")
    }
    guard let typed = settings["tls-backend-name"].map(trimmed) else { return }
    backendName = DomainName.ascii(typed)
    if IPAddress(typed) == nil, !BackendAddress.isHostName(backendName ?? "") {
      reading.complain(
        settings.origin(of: "tls-backend-name"),
        "tls-backend-name '\(typed)': write only a host name, such as db.example.org")
    }
  }
}

extension SettingsReading {
  /// Refuses settings for TLS with backends in a mode that does not connect by TLS, because they
  /// suggest an encryption that is not there. They are allowed if TLS is switched off explicitly.
  mutating func refuseBackendTLS() {
    if settings.isGiven("tls-to-backends") { return }
    for name in SharedTable.backendTLS.map(\.name) where settings[name] != nil {
      complain(settings.origin(of: name), "\(name) has no effect without tls-to-backends")
    }
  }
}
