import KVBasics
import KVDaemon

/// A CA for the cluster, and one certificate that all its nodes and clients share. The `openssl`
/// program creates them in the folder `tls`.
struct Authority {
  let folder: String

  /// Settings of nodes that `shardkv-cli` reads, too.
  var variables: [(name: String, value: String)] {
    [
      ("SHARDKV_TLS_CA", "\(folder)/ca.pem"), ("SHARDKV_TLS_CLIENT_CA", "\(folder)/ca.pem"),
      ("SHARDKV_TLS_CERT", "\(folder)/member.pem"), ("SHARDKV_TLS_KEY", "\(folder)/member.key"),
    ]
  }

  /// Creates the missing files.
  /// - Parameter program: the path of `openssl`.
  func make(_ program: String, _ launcher: Launcher) throws(Failure) {
    if Files.exists("\(folder)/member.pem") { return }
    try Files.makeFolder(folder)
    try Files.write(Self.settings, to: "\(folder)/openssl.cnf")
    for words in commands {
      let log = "\(folder)/log"
      let process = try launcher.start(
        program, words, output: .nothing, errors: .file(log, appends: false))
      guard try launcher.end(of: process) == 0 else {
        throw Failure(
          .internalError, "openssl cannot make certificates:\n" + Files.lastLines(5, of: log))
      }
    }
  }

  /// The certificate comes last: its presence means that all files are complete.
  private var commands: [[String]] {
    [
      request("ca", "authority", "shardkv local"),
      request("member", "member", "member")
        + ["-CA", "\(folder)/ca.pem", "-CAkey", "\(folder)/ca.key"],
    ]
  }

  private func request(_ file: String, _ extensions: String, _ name: String) -> [String] {
    [
      "req", "-config", "\(folder)/openssl.cnf", "-x509", "-extensions", extensions, "-nodes",
      "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-days", "3650", "-subj",
      "/CN=\(name)", "-keyout", "\(folder)/\(file).key", "-out", "\(folder)/\(file).pem",
    ]
  }

  private static let settings = """
    [req]
    distinguished_name = names
    [names]
    [authority]
    basicConstraints = critical, CA:TRUE
    keyUsage = critical, keyCertSign
    subjectKeyIdentifier = hash
    [member]
    basicConstraints = CA:FALSE
    subjectAltName = DNS:localhost, IP:\(LocalPorts.host)

    """
}

extension Cluster {
  /// `nil`: the cluster does not use TLS.
  var authority: Authority? {
    record.isEncrypted ? Authority(folder: "\(Files.absolute(folder))/tls") : nil
  }

  /// Shell commands that set the variables for `shardkv-cli`.
  /// - Parameter addresses: the controllers' addresses.
  func exports(_ addresses: String) -> String {
    let variables = [("SHARDKV_ENDPOINTS", addresses)] + (authority?.variables ?? [])
    return variables.map { "export \($0)=\(Caller.quoted($1))\n" }.joined()
  }
}
