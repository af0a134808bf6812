import Balancing
import Basics
import HTTP

/// The cookie that keeps a client at one backend of a pool.
///
/// Its value is a hash of the backend's address, so all workers and all proxies agree on it without
/// remembering any client.
struct StickyCookie: Sendable {
  private let name: String
  let backends: [BackendAddress]
  /// For each value, the index of its backend.
  private var places: [[UInt8]: Int] = [:]

  init(name: String, _ backends: [Backend]) {
    self.name = name
    self.backends = backends.map(\.address)
    for (place, address) in self.backends.enumerated() {
      places[Array(Self.value(for: address).utf8)] = place
    }
  }

  /// The index in ``backends`` that a request's cookie names; `nil`: there is no cookie, or no such
  /// backend.
  func place(of head: HTTPRequestHead) -> Int? { places[head.fields.cookie(name)] }

  /// The value of the `Set-Cookie` field that names this backend (RFC 6265, section 4.1).
  ///
  /// - Parameter isSecure: the client uses TLS, and must not send the cookie without it.
  func field(for address: BackendAddress, isSecure: Bool) -> String {
    "\(name)=\(Self.value(for: address)); Path=/; HttpOnly" + (isSecure ? "; Secure" : "")
  }

  private static func value(for address: BackendAddress) -> String {
    var hash = StableHash()
    hash.add(Array(address.text.utf8))
    return String(hash.value, radix: 16)
  }
}
