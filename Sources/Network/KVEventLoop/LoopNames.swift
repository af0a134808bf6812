import KVLinks

// Names that other code looks up, for the loops of several threads.
extension Loop {
  /// Looks up the addresses of a host name in a separate thread, because a name server may take
  /// many seconds.
  ///
  /// - Parameter answer: called in that thread, with the IP addresses in the order in which they
  ///   are to be tried, or with the reason why there are none.
  package static func resolve(
    _ name: String, answer: @escaping @Sendable (Result<[String], LoopError>) -> Void
  ) {
    let isAsked = tryStartingThread {
      answer(Result { () throws(LoopError) in try addresses(of: name) })
    }
    if isAsked { return }
    answer(
      .failure(
        LoopError(
          "cannot resolve \(name): the system cannot start a thread", mayPass: true)))
  }

  /// From now on connections to this name go to these addresses, of which there must be at least
  /// one, and the loop itself does not look the name up.
  package func learn(_ addresses: [String], of name: String) {
    for connection in names.learn(addresses, of: name) where connection.phase == .connecting {
      connection.otherAddresses = addresses[...]
      tryNextAddress(connection, after: "no address")
    }
  }

  /// The connections that were opened to this name and go to none of these addresses.
  package func connections(to name: String, notAt addresses: [String]) -> [ConnectionID] {
    connections.values.filter { connection in
      guard connection.name == name, let address = connection.address else { return false }
      return !addresses.contains(address)
    }.map(\.id).sorted()
  }
}
