import Glibc
import KVBasics

/// A certificate that will expire, of this process or of an authority that it trusts. After that,
/// connections fail.
package struct CertificateExpiry: Hashable, Sendable {
  /// Such as `the certificate /etc/shardkv/node.pem`.
  package var subject: String
  /// The period in which it is valid, in seconds since 1970.
  package var from: Int64
  package var until: Int64

  package init(subject: String, from: Int64, until: Int64) {
    self.subject = subject
    self.from = from
    self.until = until
  }

  /// Why it is invalid at this time (seconds since 1970): a sentence without its full stop; `nil`:
  /// it is valid.
  package func problem(at now: Int64) -> String? {
    if now > until { return "\(subject) has expired on \(day(until))" }
    if now < from { return "\(subject) is not valid before \(day(from))" }
    return nil
  }

  /// The operator is warned this many days before the end.
  static let noticeDays: Int64 = 30

  /// The warning for the operator at this time, in whole sentences; `nil`: none yet.
  package func notice(at now: Int64) -> String? {
    let daySeconds: Int64 = 86_400
    let sentences: String
    if let problem = problem(at: now) {
      sentences = "\(problem), so new connections fail. Replace the file; it is read again at once."
    } else {
      let days = (until - now) / daySeconds
      guard days < Self.noticeDays else { return nil }
      let left = days == 0 ? "in less than a day" : days == 1 ? "in 1 day" : "in \(days) days"
      sentences =
        "\(subject) expires \(left), on \(day(until)). After that, new connections fail: replace "
        + "the file before then. It is read again at once."
    }
    return sentences.prefix(1).uppercased() + sentences.dropFirst()
  }
}

/// When to log a warning about a certificate: at once, and then once a day.
package struct ExpiryReminder: Sendable {
  private static let pauseNanoseconds = 86_400_000 * nanosecondsPerMillisecond
  private var quietUntil: UInt64 = 0

  package init() {}

  /// Call this while there is a warning; monotonic nanoseconds.
  package mutating func isDue(at now: UInt64) -> Bool {
    guard now >= quietUntil else { return false }
    quietUntil = now + Self.pauseNanoseconds
    return true
  }
}

/// `2026-12-24`, in UTC.
func day(_ seconds: Int64) -> String {
  var time = time_t(seconds)
  var parts = tm()
  guard gmtime_r(&time, &parts) != nil else { return "an invalid date" }
  func padded(_ number: Int32) -> String { number < 10 ? "0\(number)" : "\(number)" }
  return "\(Int(parts.tm_year) + 1_900)-\(padded(parts.tm_mon + 1))-\(padded(parts.tm_mday))"
}

extension TLSSettings {
  /// How long the files can be used in their present state; empty if there are no readable files.
  ///
  /// A certificate is useless without the authority that signed it, so it expires with that one if
  /// the files contain it. Among several authorities for other certificates, the last one counts,
  /// because while one replaces another, both are in the file.
  package var expiries: [CertificateExpiry] {
    guard let library = try? OpenSSL.shared.get() else { return [] }
    let shown = certificate.map { library.readCertificates(in: $0) } ?? []
    let trusted = authorities.map { library.readCertificates(in: $0) } ?? []
    defer { for one in shown + trusted { library.certificates.free(one) } }
    var result: [CertificateExpiry] = []
    if let file = certificate, let own = shown.first {
      result.append(library.expiry(of: own, in: file, signedByOneOf: shown.dropFirst() + trusted))
    }
    if let file = authorities, let last = library.lastToExpire(trusted) {
      result.append(
        library.validity(of: last, "the authority \(library.name(of: last)) in \(file)"))
    }
    return result
  }
}

extension OpenSSL {
  /// The longest chain of authorities that is followed.
  private static let chainMax = 10

  /// The certificates in a PEM file, in order. The caller must free them.
  func readCertificates(in file: String) -> [Handle] {
    defer { errors.clear() }
    guard let source = buffers.file(file, "r") else { return [] }
    defer { _ = buffers.free(source) }
    var found: [Handle] = []
    while let one = certificates.read(source, nil, { _, _, _, _ in -1 }, nil) { found.append(one) }
    return found
  }

  /// If several authorities may have signed a certificate, one valid authority is enough to verify
  /// it.
  fileprivate func expiry(
    of own: Handle, in file: String, signedByOneOf authorities: [Handle]
  ) -> CertificateExpiry {
    var expiry = validity(of: own, "the certificate \(file)")
    var signed = own
    for _ in 0..<Self.chainMax {
      let signers = authorities.filter { $0 != signed && certificates.checkIssued($0, signed) == 0 }
      guard let signer = lastToExpire(signers) else { break }
      let end = until(signer)
      if end < expiry.until {
        expiry.until = end
        expiry.subject = "the authority \(name(of: signer)), which signed the certificate \(file),"
      }
      signed = signer
    }
    return expiry
  }

  fileprivate func lastToExpire(_ candidates: [Handle]) -> Handle? {
    candidates.max { until($0) < until($1) }
  }

  fileprivate func validity(of certificate: Handle, _ subject: String) -> CertificateExpiry {
    CertificateExpiry(
      subject: subject, from: seconds(certificates.validFrom(certificate)) ?? .min,
      until: until(certificate))
  }

  private func until(_ certificate: Handle) -> Int64 {
    seconds(certificates.validUntil(certificate)) ?? .max
  }

  fileprivate func name(of certificate: Handle) -> String {
    commonName(certificates.subject(certificate)) ?? "without a name"
  }
}
