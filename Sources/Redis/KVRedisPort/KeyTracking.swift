import KVLinks

/// The keys that clients have read and may have cached (CLIENT TRACKING), by their stored names.
struct KeyTracking: Sendable {
  /// With more keys all are forgotten, and the clients are told so.
  static let keysMax = 200_000

  private var readers: [[UInt8]: [ConnectionID]] = [:]
  /// The clients that hear of changes, in the order in which they asked for it.
  private(set) var clients: [ConnectionID] = []

  var isFull: Bool { readers.count >= Self.keysMax }

  mutating func add(_ client: ConnectionID) {
    if !clients.contains(client) { clients.append(client) }
  }

  mutating func remove(_ client: ConnectionID) {
    clients.removeAll { $0 == client }
    if clients.isEmpty { readers = [:] }
  }

  mutating func note(_ key: [UInt8], readBy client: ConnectionID) {
    if readers[key]?.contains(client) ?? false { return }
    readers[key, default: []].append(client)
  }

  /// The clients that have read a key since it was last taken.
  mutating func takeReaders(of key: [UInt8]) -> [ConnectionID] {
    readers.removeValue(forKey: key) ?? []
  }

  mutating func removeAllKeys() { readers = [:] }
}
