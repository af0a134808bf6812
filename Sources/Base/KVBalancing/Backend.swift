/// A server that can be chosen.
package struct Backend: Hashable, Sendable {
  package let address: BackendAddress
  /// The backend's share of the requests, relative to the others; 0: it is drained, and is not
  /// chosen.
  package var weight: UInt16
  package var limits = PeerLimits()
  /// Whether connections to it use TLS. Then its certificate must be valid for its host.
  package var isSecure = false

  package init(_ address: BackendAddress, weight: UInt16 = 1) {
    self.address = address
    self.weight = weight
  }

  /// Creates a backend from an address as text, see ``BackendAddress/init(_:)``.
  package init(_ address: String, weight: UInt16 = 1) {
    self.init(BackendAddress(address), weight: weight)
  }
}
