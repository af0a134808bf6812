import KVBasics

extension ReplicaAddress {
  /// Reads `HOST:PORT` or `HOST:PORT+REDISPORT` as an operator writes it: the address at which all
  /// others, including clients, reach the replica. The port for Redis clients is on the same host.
  package init(_ id: ReplicaID, typed text: String) throws(AddressError) {
    let parts = text.split(separator: "+", maxSplits: 1, omittingEmptySubsequences: false)
    let peer = try Endpoint.address(typed: String(parts.first ?? ""))
    guard let endpoint = Endpoint(peer), let colon = peer.lastIndex(of: ":") else {
      throw AddressError("'\(text)': write HOST:PORT or HOST:PORT+REDISPORT")
    }
    if endpoint.host.contains(":"), peer.first != "[" {
      throw AddressError(
        "'\(text)': put an IPv6 address in brackets, as in [ADDRESS]:PORT, because its end could "
          + "be a port")
    }
    if endpoint.isEveryAddress {
      throw AddressError(
        "'\(text)' stands for every address of a machine, so other machines cannot connect to it: "
          + "give the address at which they reach this one. Only 'run --listen' accepts '\(text)'")
    }
    guard parts.count == 2 else {
      self.init(id: id, peer: peer)
      return
    }
    guard let port = UInt16(parts[1]), port > 0 else {
      throw AddressError("the port for Redis in '\(text)' must be a number from 1 to 65535")
    }
    self.init(id: id, peer: peer, redis: "\(peer[..<colon]):\(port)")
  }
}
