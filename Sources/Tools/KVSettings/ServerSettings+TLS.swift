// The TLS settings of a node's ports and outgoing connections.
extension ServerSettings {
  static let tlsSection = SettingsSection(
    "tls", "Encryption. Files are in PEM format, and read again when they change.")

  static let tls = [
    Setting(
      "tls-cert", in: "tls", .path, value: "FILE", example: "/etc/shardkv/node.pem",
      isReloadable: true,
      help: "This node's certificate, followed by the certificates of intermediate authorities. It "
        + "must be valid for each host name and address at which others reach the node. If set, "
        + "all ports use TLS 1.2 or newer, and so do the connections to other nodes."),
    Setting(
      "tls-key", in: "tls", .path, value: "FILE", example: "/etc/shardkv/node.key",
      isReloadable: true,
      help:
        "Private key of the certificate, without a passphrase. If not set, it is in the same "
        + "file."),
    Setting(
      "tls-ca", in: "tls", .path, value: "FILE", example: "/etc/shardkv/ca.pem",
      isReloadable: true,
      help: "CA certificates that sign the certificates of the nodes. If not set, those that the "
        + "system trusts."),
    Setting(
      "tls-client-ca", in: "tls", .path, value: "FILE", example: "/etc/shardkv/ca.pem",
      isReloadable: true,
      help: "CA certificates that sign the certificates of other nodes, shardkv-cli and native "
        + "clients. If set, these must show a certificate to connect."),
    port("tls-redis", "Redis"), port("tls-http", "HTTP"),
    Setting(
      "tls-mode", in: "tls", .choice(["require", "prefer", "allow"]), default: "require",
      isReloadable: true,
      help:
        "For switching a running cluster to TLS. allow: accept connections with and without "
        + "TLS, and open them without. prefer: accept both, and open them with TLS. require: use "
        + "only TLS."),
  ]

  private static func port(_ name: String, _ protocolName: String) -> Setting {
    Setting(
      name, in: "tls", .choice(["tls", "mutual", "plain"]), default: "tls", isReloadable: true,
      help:
        "TLS for \(protocolName) clients: tls, mutual (clients must also show a certificate that "
        + "client-ca signs), or plain (no TLS).")
  }

  static let tlsRules =
    ["tls-key", "tls-ca", "tls-client-ca"].map { name in
      SettingsRule(name, with: ["tls-cert"]) { settings in
        settings[name] == nil || settings["tls-cert"] != nil
          ? nil : "it has no effect without tls-cert: nothing is encrypted"
      }
    }
    + ["tls-redis", "tls-http"].map { name in
      SettingsRule(name, with: ["tls-client-ca"]) { settings in
        settings[name] != "mutual" || settings["tls-client-ca"] != nil
          ? nil : "mutual needs tls-client-ca, the CA certificates of the clients"
      }
    }
}
