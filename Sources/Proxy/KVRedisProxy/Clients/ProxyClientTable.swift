import KVLinks

/// All connected clients.
struct ProxyClientTable: Sendable {
  private(set) var clients: [ProxyClient?] = []
  private var freePlaces: [Int] = []
  private var places: [ConnectionID: Int] = [:]
  private var nextNumber: UInt32 = 1
  /// Clients that have something to send or can continue.
  private var dirty: [ProxyClient] = []

  var count: Int { places.count }

  /// - Parameter make: creates the client for its place and number.
  mutating func add(
    _ connection: ConnectionID, _ make: (Int32, UInt32) -> ProxyClient
  ) -> ProxyClient {
    let place = freePlaces.popLast() ?? clients.count
    if place == clients.count { clients.append(nil) }
    let client = make(Int32(place), nextNumber)
    nextNumber &+= 1
    clients[place] = client
    places[connection] = place
    return client
  }

  subscript(connection: ConnectionID) -> ProxyClient? {
    places[connection].flatMap { clients[$0] }
  }

  /// The client that made this call, if it is still connected.
  subscript(requester: CallOrigin) -> ProxyClient? {
    guard requester != .nobody, let client = clients[Int(requester.client)],
      client.number == requester.number
    else { return nil }
    return client
  }

  mutating func remove(_ client: ProxyClient) {
    guard let place = places.removeValue(forKey: client.connection) else { return }
    clients[place] = nil
    freePlaces.append(place)
  }

  mutating func mark(_ client: ProxyClient) {
    if client.isDirty { return }
    client.isDirty = true
    dirty.append(client)
  }

  /// Takes the list of these clients, and leaves the memory of an earlier list in its place.
  mutating func takeDirty(into list: inout [ProxyClient]) {
    list.removeAll(keepingCapacity: true)
    swap(&list, &dirty)
    for client in list { client.isDirty = false }
  }
}
