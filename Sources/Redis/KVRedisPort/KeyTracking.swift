import KVBasics
import KVLinks

/// The keys that clients have read and may have cached (CLIENT TRACKING), by their stored names.
struct KeyTracking: Sendable {
  /// With more keys all are forgotten, and the clients are told so.
  static let keysMax = 200_000
  /// While a node may be missing changes, clients are told to forget all keys at this interval, in
  /// nanoseconds.
  private static let blindTime = 1_000 * nanosecondsPerMillisecond
  /// How long invalidations wait for the answer that their client expects, in nanoseconds.
  static let holdTime = 1_000 * nanosecondsPerMillisecond
  private static let slotCount = 4_096

  private var readers: [[UInt8]: Set<ConnectionID>] = [:]
  /// The keys of each client that hears of changes.
  private var keys: [ConnectionID: Set<[UInt8]>] = [:]
  /// The clients that hear of keys which they have not read.
  private(set) var broadcasters: [ConnectionID] = []
  /// How many changes there have been, and the number of the latest one for each slot of keys.
  private(set) var changeCount: UInt64 = 0
  private var lastChanges: [UInt64] = []
  /// Since when the node may be missing changes that clients have not been warned of.
  private var blindSince: UInt64?

  /// The clients whose invalidations wait for their answers, and when to look at them.
  private var held: Set<ConnectionID> = []
  private(set) var nextLookAtHeld = UInt64.max

  var isEmpty: Bool { keys.isEmpty }
  var isFull: Bool { readers.count >= Self.keysMax }
  var clientCount: Int { keys.count }
  var clients: [ConnectionID] { keys.keys.sorted() }

  mutating func hold(_ client: ConnectionID, now: UInt64) {
    held.insert(client)
    nextLookAtHeld = min(nextLookAtHeld, now + Self.holdTime / 4)
  }

  mutating func takeHeld() -> [ConnectionID] {
    defer { (held, nextLookAtHeld) = ([], .max) }
    return held.sorted()
  }

  mutating func add(_ client: ConnectionID, isBroadcast: Bool) {
    if isEmpty { lastChanges = Array(repeating: 0, count: Self.slotCount) }
    if keys[client] == nil { keys[client] = [] }
    if isBroadcast, !broadcasters.contains(client) { broadcasters.append(client) }
  }

  mutating func remove(_ client: ConnectionID) {
    for key in keys.removeValue(forKey: client) ?? [] {
      readers[key]?.remove(client)
      if readers[key]?.isEmpty == true { readers[key] = nil }
    }
    broadcasters.removeAll { $0 == client }
    if isEmpty { self = KeyTracking() }
  }

  mutating func note(_ key: [UInt8], readBy client: ConnectionID) {
    if keys[client]?.insert(key).inserted == true { readers[key, default: []].insert(client) }
  }

  /// A key has changed: returns the clients that have read it since its last change.
  mutating func takeReaders(of key: [UInt8]) -> Set<ConnectionID> {
    guard !isEmpty else { return [] }
    changeCount += 1
    lastChanges[Self.slot(of: key)] = changeCount
    let clients = readers.removeValue(forKey: key) ?? []
    for client in clients { keys[client]?.remove(key) }
    return clients
  }

  /// Whether a key may have changed since ``changeCount`` had this value.
  func mayHaveChanged(_ key: [UInt8], since count: UInt64) -> Bool {
    isEmpty || lastChanges[Self.slot(of: key)] > count
  }

  private static func slot(of key: [UInt8]) -> Int {
    Int(key.reduce(UInt32(0)) { $0 &* 31 &+ UInt32($1) } % UInt32(slotCount))
  }

  /// Notes whether the node sees the changes of its group.
  /// - Returns: whether clients must now forget all keys.
  mutating func note(seesChanges: Bool, now: UInt64) -> Bool {
    let since = blindSince ?? now
    let isDue = !seesChanges && now >= since + Self.blindTime
    blindSince = seesChanges ? nil : isDue ? now : since
    return isDue
  }

  mutating func removeAllKeys() { (readers, keys) = ([:], keys.mapValues { _ in [] }) }
}
