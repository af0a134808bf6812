import KVBasics
import KVDaemon
import KVTLS
import Testing

/// What is said of a certificate, by the time that it has left.
struct ExpiryNoticeTests {
  /// 2027-01-15.
  private static let end: Int64 = 1_799_971_200
  private let expiry = CertificateExpiry(
    subject: "the certificate node.pem", from: end - 365 * 86_400, until: end)

  @Test(
    arguments: [
      (-31 * 86_400, nil),
      (
        -30 * 86_400 + 1,
        "The certificate node.pem expires in 29 days, on 2027-01-15. After that"
      ),
      (-86_400, "The certificate node.pem expires in 1 day, on 2027-01-15. After that"),
      (-1, "The certificate node.pem expires in less than a day, on 2027-01-15. After that"),
      (1, "The certificate node.pem has expired on 2027-01-15, so new connections fail. Replace"),
      (
        -366 * 86_400, "The certificate node.pem is not valid before 2026-01-15, so new connections"
      ),
    ] as [(Int64, String?)])
  func theOperatorIsTold(_ time: Int64, _ words: String?) throws {
    let notice = expiry.notice(at: Self.end + time)
    if let words {
      #expect(try #require(notice).hasPrefix(words), "\(notice ?? "")")
    } else {
      #expect(notice == nil)
    }
  }
}

/// What is read of files.
@Suite(.enabled(if: TestCertificates.isPossible, "OpenSSL 3 or its program is not here"))
struct CertificateExpiryTests {
  private let certificates = TestCertificates.all

  private func expiry(_ settings: TLSSettings) throws -> CertificateExpiry {
    try #require(settings.expiries.first)
  }

  @Test func aCertificateEndsWithItsAuthority() throws {
    let own = try expiry(certificates.server("lasting"))
    let signed = try expiry(certificates.server("lasting", asksClients: true))
    let authority = try expiry(TLSSettings(authorities: certificates.file("authority.pem")))
    #expect(own.subject == "the certificate \(certificates.file("lasting.pem"))")
    #expect(
      signed.subject
        == "the authority authority, which signed the certificate \(certificates.file("lasting.pem")),"
    )
    #expect(signed.until == authority.until && own.until > authority.until + 17 * 86_400)
  }

  @Test func ofTwoAuthoritiesTheLaterOneCounts() throws {
    let file = certificates.file("authorities.pem")
    let both = try expiry(TLSSettings(authorities: file))
    #expect(both.subject == "the authority successor in \(file)")
    #expect(try both == expiry(TLSSettings(authorities: file)))
    let one = try expiry(TLSSettings(authorities: certificates.file("authority.pem")))
    #expect(both.until > one.until + 37 * 86_400)
  }

  @Test func whatCannotBeReadHasNoEnd() {
    #expect(certificates.server("absent").expiries.isEmpty)
    #expect(TLSSettings(certificate: certificates.file("db1.key")).expiries.isEmpty)
    #expect(TLSSettings().expiries.isEmpty)
  }

  @Test func anExpiredCertificateDoesNotReplaceAGoodOne() throws {
    func read(_ name: String) throws -> Certificates {
      var read = Certificates()
      _ = try read.context(.server, certificates.server(name))
      return read
    }
    let (good, expired) = (try read("db1"), try read("expired"))
    #expect(throws: Failure.self) { try expired.check(insteadOf: good) }
    #expect(throws: Failure.self) { try expired.check() }
    #expect(throws: Failure.self) { try expired.check(insteadOf: Certificates()) }
    // It is no worse than what there is, and other settings may have changed.
    try expired.check(insteadOf: expired)
    try good.check(insteadOf: expired)
    try good.check()
  }
}
