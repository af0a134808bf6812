import Glibc
import KVTLS

/// An authority and certificates by it, made by the `openssl` program for one run of the tests, in
/// a folder that is removed at its end.
final class TestCertificates: Sendable {
  /// The library and the program are here.
  static let isPossible =
    (try? TLSContext(.client, TLSSettings())) != nil
    && system("openssl version >/dev/null 2>&1") == 0

  static let all = TestCertificates()

  let folder: String

  private init() {
    var template = Array("/tmp/shardkv-tls-XXXXXX".utf8CString)
    folder = mkdtemp(&template).map { String(cString: $0) } ?? ""
    run(
      """
      cat > openssl.cnf <<'END'
      [req]
      distinguished_name = names
      [names]
      [authority]
      basicConstraints = critical, CA:TRUE
      keyUsage = keyCertSign
      [member]
      basicConstraints = CA:FALSE
      subjectAltName = ${ENV::NAMES}
      END
      export NAMES=DNS:none
      """)
    makeAuthority("authority")
    makeAuthority("stranger")
    make("db1", for: "DNS:db1,IP:127.0.0.1")
    make("db2", for: "DNS:db2,DNS:*.db2.example")
    make("client", for: "DNS:client")
    make("expired", for: "DNS:db1", days: -1)
    // Its authority expires earlier.
    make("lasting", for: "DNS:db1", days: 20)
    makeAuthority("successor", days: 40)
    run("cat authority.pem successor.pem > authorities.pem")
    make("foreign", for: "DNS:db1", by: "stranger")
    run("openssl ec -in db1.key -aes128 -passout pass:secret -out locked.key")
    atexit { _ = system("rm -r '\(TestCertificates.all.folder)'") }
  }

  func file(_ name: String) -> String { "\(folder)/\(name)" }

  /// A server's settings that shows this certificate.
  func server(_ name: String, asksClients: Bool = false) -> TLSSettings {
    TLSSettings(
      certificate: file("\(name).pem"), key: file("\(name).key"),
      authorities: asksClients ? file("authority.pem") : nil)
  }

  /// Those of a client, which shows a certificate if one is named.
  func client(_ name: String? = nil) -> TLSSettings {
    TLSSettings(
      certificate: name.map { file("\($0).pem") }, key: name.map { file("\($0).key") },
      authorities: file("authority.pem"))
  }

  private static let newKey = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"

  private func makeAuthority(_ name: String, days: Int = 2) {
    run(
      "NAMES=DNS:none openssl req -config openssl.cnf -x509 -extensions authority -days \(days) "
        + "\(Self.newKey) -subj '/CN=\(name)' -keyout \(name).key -out \(name).pem")
  }

  private func make(
    _ name: String, for names: String, by authority: String = "authority", days: Int = 2
  ) {
    run(
      "export NAMES='\(names)'; openssl req -config openssl.cnf -new \(Self.newKey) "
        + "-subj '/CN=\(name)' -keyout \(name).key -out \(name).csr && "
        + "openssl x509 -req -in \(name).csr -CA \(authority).pem -CAkey \(authority).key "
        + "-days \(days) -extfile openssl.cnf -extensions member -out \(name).pem")
  }

  private func run(_ command: String) {
    let status = system("cd '\(folder)' && { \(command)\n} >/dev/null 2>&1")
    precondition(status == 0, "openssl: \(command)")
  }
}
