import Glibc
import KVBasics
import KVTLS

/// The certificates, keys and CAs that a program has loaded. To reload them, create a new value.
package struct Certificates: Sendable {
  private var expiries: [CertificateExpiry] = []

  package init() {}

  /// Loads the files for one kind of TLS session.
  /// - Throws: if a file cannot be used, or OpenSSL is not available.
  package mutating func context(
    _ side: TLSContext.Side, _ settings: TLSSettings
  ) throws(Failure) -> TLSContext {
    do throws(TLSFailure) {
      let context = try TLSContext(side, settings)
      expiries += settings.expiries
      return context
    } catch {
      throw Failure(.configuration, error.description)
    }
  }

  /// The loaded certificate that expires first.
  package var expiry: CertificateExpiry? { expiries.min { $0.until < $1.until } }

  /// Throws if a loaded certificate is expired or not valid yet. If the same is true of those in
  /// use, it does not, because keeping them would not help.
  ///
  /// Only for reloads and `--test`. A start accepts such certificates, because the machine's clock
  /// may be corrected a moment later, and a running program reloads better files by itself.
  package func check(insteadOf used: Certificates? = nil) throws(Failure) {
    let now = Int64(time(nil))
    func problem(_ certificates: Certificates) -> String? {
      certificates.expiries.lazy.compactMap { $0.problem(at: now) }.first
    }
    guard let reason = problem(self) else { return }
    if let used, !used.expiries.isEmpty, problem(used) != nil { return }
    throw Failure(.configuration, reason)
  }
}
