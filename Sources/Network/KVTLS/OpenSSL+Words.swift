import Glibc
import KVJSON

// The library's results in words, for the log.
extension OpenSSL {
  /// The reason for the failure of this thread's last call.
  func reason() -> String {
    let code = errors.first()
    // ERR_R_INTERRUPTED_OR_CANCELLED in err.h: the library asked for a passphrase and got none.
    if code & 0x7F_FFFF == 2 << 18 | 265 { return "it is protected by a passphrase" }
    return errors.reason(code).map { String(cString: $0) } ?? "OpenSSL gives no reason"
  }

  /// Why the connection to `peer` failed or ended.
  func explanation(of peer: String) -> String {
    let code = errors.first()
    // The lower bits, without the number of the library's part (err.h); the names are those in
    // sslerr.h.
    switch code & 0x7F_FFFF {
    case 155, 156: return "\(peer) sent HTTP without TLS"
    case 258, 396, 1_070: return "\(peer) supports no TLS version from 1.2 on"
    case 267: return "\(peer) does not use TLS"
    case 199: return "\(peer) sent no certificate"
    case 1_116: return "\(peer) requires a client certificate"
    default: return "TLS with \(peer) failed: \(reason())"
    }
  }

  /// The problem with a certificate that is being verified.
  /// - Parameter name: the name that it must contain, if known.
  func finding(of verification: Handle?, peer: String, name: String?) -> String {
    let code = certificates.finding(verification)
    let certificate = certificates.faulty(verification)
    let whose = "the certificate of \(peer)"
    // The names are those in x509_vfy.h.
    switch code {
    case 62, 64:
      let names = certificate.map { self.names(of: $0) } ?? []
      let shown = names.isEmpty ? "nobody" : Self.list(names)
      return "\(whose) is for \(shown), not for \(name ?? "it")"
    case 9:
      return "\(whose) is not valid before \(day(certificates.validFrom(certificate)))"
    case 10:
      return "\(whose) has expired on \(day(certificates.validUntil(certificate)))"
    case 2, 18, 19, 20, 21:
      let issuer = certificate.flatMap { commonName(certificates.issuer($0)) } ?? "nobody"
      return "\(whose) is signed by \(issuer), which is not a trusted authority here"
    default:
      let text = certificates.findingText(Int(code)).map { String(cString: $0) }
      return "\(whose) is not accepted: \(text ?? "error \(code)")"
    }
  }

  /// The first few names, and the number of the others.
  private static func list(_ names: [String]) -> String {
    let shown = 4
    let more = names.count > shown ? " and \(names.count - shown) more" : ""
    return names.prefix(shown).joined(separator: ", ") + more
  }

  /// The hosts and addresses in a certificate; if there are none, its common name.
  func names(of certificate: Handle) -> [String] {
    let alternativeNames: Int32 = 85
    guard let list = certificates.extension(certificate, alternativeNames, nil, nil) else {
      return commonName(certificates.subject(certificate)).map { [$0] } ?? []
    }
    defer { certificates.freeNames(list) }
    var names: [String] = []
    for index in 0..<max(0, certificates.count(list)) {
      var kind: Int32 = 0
      guard let value = certificates.nameValue(certificates.element(list, index), &kind) else {
        continue
      }
      switch kind {
      case 2: names.append(Self.readable(bytes(of: value)))
      case 7: names.append(Self.address(bytes(of: value)))
      default: continue
      }
    }
    return names
  }

  func commonName(_ name: Handle?) -> String? { lastCommonName(in: name).map(Self.readable) }

  /// The common name in a certificate's subject; `nil`: it has none in UTF-8.
  func ownName(of certificate: Handle) -> String? {
    lastCommonName(in: certificates.subject(certificate))
      .flatMap { String(validating: $0, as: UTF8.self) }
  }

  /// The last one is the most specific one, and the one that etcd uses.
  private func lastCommonName(in name: Handle?) -> [UInt8]? {
    let commonName: Int32 = 13
    var last: Int32 = -1
    while case let next = certificates.entryIndex(name, commonName, last), next > last {
      last = next
    }
    guard last >= 0, let entry = certificates.entry(name, last) else { return nil }
    return bytes(of: certificates.entryText(entry))
  }

  private func bytes(of text: Handle?) -> [UInt8] {
    guard let text, let start = certificates.text(text) else { return [] }
    let count = Int(max(0, certificates.textLength(text)))
    return Array(UnsafeBufferPointer(start: start, count: count))
  }

  /// Certificates may contain any text, but people and programs read the log.
  private static func readable(_ bytes: [UInt8]) -> String {
    let isPlain = !bytes.isEmpty && bytes.count <= 253 && bytes.allSatisfy { 0x20...0x7E ~= $0 }
    return isPlain ? String(decoding: bytes, as: UTF8.self) : shown(bytes)
  }

  private static func address(_ bytes: [UInt8]) -> String {
    let family = bytes.count == 4 ? AF_INET : AF_INET6
    guard [4, 16].contains(bytes.count) else { return shown(bytes) }
    var text = [CChar](repeating: 0, count: Int(INET6_ADDRSTRLEN))
    guard inet_ntop(family, bytes, &text, socklen_t(text.count)) != nil else {
      return shown(bytes)
    }
    return String(decoding: text.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
  }

  private func day(_ time: Handle?) -> String {
    seconds(time).map { KVTLS.day($0) } ?? "an invalid date"
  }

  /// Seconds since 1970.
  func seconds(_ time: Handle?) -> Int64? {
    var parts = tm()
    guard let time, certificates.time(time, &parts) == 1 else { return nil }
    return Int64(timegm(&parts))
  }
}
