import KVLinks

/// Connections that this node passes on to other replicas of its group, for nodes whose own links
/// to them are cut. It does not read what they carry.
struct Relays: Sendable {
  /// Each other node needs one at most for each replica.
  private static let countMax = 256

  /// The other side of each connection, in both directions.
  private var partners: [ConnectionID: ConnectionID] = [:]
  private var nextNumber: UInt64 = 1

  var isEmpty: Bool { partners.isEmpty }
  var hasRoom: Bool { partners.count < 2 * Self.countMax }

  func contains(_ connection: ConnectionID) -> Bool { partners[connection] != nil }

  /// Connects an accepted connection with an address, which gets these bytes first.
  mutating func open(_ accepted: ConnectionID, to address: String, sending bytes: [UInt8])
    -> [LinkEffect]
  {
    let opened = ConnectionID(.relays, nextNumber)
    nextNumber += 1
    (partners[accepted], partners[opened]) = (opened, accepted)
    return [.connect(opened, address), .send(opened, bytes)]
  }

  mutating func handle(_ link: LinkInput) -> [LinkEffect] {
    guard let partner = partners[link.connection] else { return [] }
    switch link {
    case .received(_, let bytes): return [.send(partner, bytes)]
    case .congested(_, let isCongested): return [isCongested ? .pause(partner) : .resume(partner)]
    case .finished(let connection), .closed(let connection, _, _):
      (partners[connection], partners[partner]) = (nil, nil)
      if case .closed = link { return [.close(partner)] }
      return [.close(partner), .close(connection)]
    case .accepted, .certified, .connected, .name: return []
    }
  }

  mutating func closeAll() -> [LinkEffect] {
    defer { partners = [:] }
    return partners.keys.sorted().map { .close($0) }
  }
}
