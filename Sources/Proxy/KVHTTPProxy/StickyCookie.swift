import KVBalancing
import KVBasics
import KVHTTP
import KVProxy

/// The cookie that keeps a client at one backend of a pool.
///
/// Its value is a hash of the backend's address, so all workers and all proxies agree on it without
/// remembering any client.
struct StickyCookie: Sendable {
  private let settings: CookieSettings
  /// Without backups, which would keep their clients after the others have come back.
  let backends: [BackendAddress]
  /// For each value, the index of its backend.
  private var places: [[UInt8]: Int] = [:]

  init(_ settings: CookieSettings, _ backends: [Backend]) {
    self.settings = settings
    self.backends = backends.filter { !$0.limits.isBackup }.map(\.address)
    for (place, address) in self.backends.enumerated() {
      places[Array(Self.value(for: address).utf8)] = place
    }
  }

  /// The index in ``backends`` that a request's cookie names; `nil`: there is no cookie, or no such
  /// backend.
  func place(of head: HTTPRequestHead) -> Int? {
    // A browser may also have an old cookie of this name, for another path or domain.
    places[head.fields.cookie(settings.name) { places[$0] != nil }]
  }

  /// Adds the fields that keep a client at this backend (RFC 6265, section 4.1), unless it is a
  /// backup.
  func set(
    to address: BackendAddress, usesTLS: Bool, for head: HTTPResponseHead,
    in added: inout HTTPFields
  ) throws(HTTPError) {
    guard backends.contains(address) else { return }
    var cookie: String = "\(settings.name)=\(Self.value(for: address)); Path=/; HttpOnly"
    if settings.isSecure ?? usesTLS { cookie += "; Secure" }
    if let sameSite = settings.sameSite { cookie += "; SameSite=\(sameSite)" }
    try added.append("Set-Cookie", cookie)
    // A shared cache would send all its clients to this backend.
    if !head.fields.lists("private", in: "Cache-Control") {
      try added.append("Cache-Control", "private")
    }
  }

  private static func value(for address: BackendAddress) -> String {
    var hash = StableHash()
    hash.add(Array(address.text.utf8))
    return String(hash.value, radix: 16)
  }
}
