import KVBasics
import KVClerk
import KVClient
import KVServices
import KVSettings

extension ClerkLoop {
  /// Asks other nodes with the password and the certificates of a node that does not serve yet.
  convenience init(
    asNodeWith given: EffectiveSettings, _ settings: NodeSettings, to endpoints: [String],
    in cluster: ClusterID? = nil
  ) throws {
    var clerkSettings: ClerkSettings = ClerkSettings()
    clerkSettings.credentials = settings.access.credentials
    var certificates: ClientCertificates?
    if given["tls-cert"] != nil, given["tls-mode"] != "allow" {
      certificates = try ClientCertificates(
        KVClient.TLS(
          authorities: given["tls-ca"], certificate: given["tls-cert"], key: given["tls-key"]))
    }
    self.init(
      endpoints: endpoints, cluster: cluster, settings: clerkSettings, certificates: certificates)
  }
}
