import KVBasics
import KVLinks

/// Collects everything that is sent in one turn, so that each connection gets its bytes in one
/// piece.
package struct Outbox: Sendable {
  /// In the order of first use.
  private var queue: [(connection: ConnectionID, bytes: [UInt8])] = []
  /// The places in the queue after the first ``searchedMax``, which are quicker to search.
  private var places: [ConnectionID: Int] = [:]

  private static let searchedMax = 8

  package init() {}

  /// Lets `write` append to the bytes for a connection.
  package mutating func write(on connection: ConnectionID, _ write: (inout [UInt8]) -> Void) {
    write(&queue[place(of: connection)].bytes)
  }

  package mutating func send(_ content: [UInt8], on connection: ConnectionID) {
    let place = place(of: connection)
    if queue[place].bytes.isEmpty {
      queue[place].bytes = content
    } else {
      queue[place].bytes += content
    }
  }

  private func find(_ connection: ConnectionID) -> Int? {
    for place in 0..<min(queue.count, Self.searchedMax) where queue[place].connection == connection
    {
      return place
    }
    return places.isEmpty ? nil : places[connection]
  }

  private mutating func place(of connection: ConnectionID) -> Int {
    if let place = find(connection) { return place }
    if queue.count >= Self.searchedMax { places[connection] = queue.count }
    queue.append((connection, []))
    return queue.count - 1
  }

  /// How many bytes were collected for a connection.
  package func byteCount(on connection: ConnectionID) -> Int {
    find(connection).map { queue[$0].bytes.count } ?? 0
  }

  /// Drops the bytes for a connection that is gone.
  package mutating func drop(_ connection: ConnectionID) {
    if let place = find(connection) { queue[place].bytes = [] }
  }

  package mutating func flush(into links: inout [LinkEffect]) {
    if queue.isEmpty { return }
    links.reserveCapacity(links.count + queue.count)
    for (connection, bytes) in queue where !bytes.isEmpty {
      links.append(.send(connection, bytes))
    }
    queue.removeAll(keepingUpTo: .max)
    if !places.isEmpty { places.removeAll(keepingCapacity: true) }
  }

  /// Sends the collected bytes of one connection now, so that a close can follow them.
  package mutating func flush(_ connection: ConnectionID, into links: inout [LinkEffect]) {
    guard let place = find(connection), !queue[place].bytes.isEmpty else { return }
    links.append(.send(connection, queue[place].bytes))
    queue[place].bytes = []
  }
}
