import KVBasics
import KVPorts

extension Sockets {
  /// Warnings about ports that other machines can reach and that need neither password nor
  /// certificate.
  func notices<Mode: ProxyMode>(_ given: GivenProxy<Mode>) -> [String] {
    func open(_ roles: [Role]) -> String? {
      var places: [String] = []
      for (role, socket) in all where roles.contains(role) && !places.contains(socket.address) {
        let host = Endpoint(socket.address)?.host ?? ""
        if !isOfThisMachine(host) { places.append(socket.address) }
      }
      return places.isEmpty ? nil : places.joined(separator: ", ")
    }
    var notices: [String] = []
    if given.process.tls.clientAuthorities == nil, let gift = Mode.gift(given.settings),
      let places = open([.clients, .given])
    {
      let isLimited = !given.process.rules.allowed.isEmpty
      let who = isLimited ? "Every client in access.allow that" : "Anybody who"
      notices.append(
        "\(who) reaches \(places) \(gift): the proxy asks for neither password nor certificate")
    }
    if let places = open([.admin]) {
      notices.append("Anybody who reaches the admin port, \(places), can read the proxy's status")
    }
    return notices
  }
}
