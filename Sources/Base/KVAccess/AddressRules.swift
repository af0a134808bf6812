/// Which addresses may connect to a port. This is checked when a connection is accepted, before
/// anything is read.
package struct AddressRules: Hashable, Sendable {
  /// The addresses that may connect; empty: all.
  package var allowed: [AddressRange] = []
  /// The most connections of one address at a time; `nil`: no limit.
  package var perAddressMax: Int?
  /// Addresses to which the rules do not apply.
  package var exempt: [AddressRange] = []

  package init(allowed: [AddressRange] = [], perAddressMax: Int? = nil) {
    self.allowed = allowed
    self.perAddressMax = perAddressMax
  }

  /// Whether all addresses may open any number of connections.
  package var isForAll: Bool { allowed.isEmpty && perAddressMax == nil }

  package enum Refusal: Hashable, Sendable {
    case stranger
    /// The address already has this many connections.
    case crowd(Int)
  }

  /// Why another connection of this address is refused; `nil`: it is accepted.
  /// - Parameter connections: the number of its present connections.
  package func refusal(of host: String, connections: Int) -> Refusal? {
    let isStranger = !allowed.isEmpty && !allowed.contains { $0.contains(host) }
    let isCrowd = perAddressMax.map { connections >= $0 } ?? false
    guard isStranger || isCrowd, !exempt.contains(where: { $0.contains(host) }) else { return nil }
    return isStranger ? .stranger : .crowd(connections)
  }
}
