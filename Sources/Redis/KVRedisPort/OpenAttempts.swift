/// The clients of a follower that were woken, and whose attempts are under way. The follower sees
/// their elements until it has applied those attempts, and must not wake others for them.
struct OpenAttempts: Sendable {
  private struct Source: Hashable {
    let key: [UInt8]
    let group: [UInt8]?
  }

  /// By the orders of the clients.
  private var sources: [UInt64: Source] = [:]
  private var counts: [Source: Int] = [:]

  /// How many more clients like this one may be woken.
  func room(for wait: BlockedClients.Wait, at key: [UInt8], supply: Int) -> Int {
    min(supply, ElementSource.attemptsMax) - counts[Source(key: key, group: wait.group), default: 0]
  }

  mutating func begin(_ wait: BlockedClients.Wait, at key: [UInt8]) {
    let source = Source(key: key, group: wait.group)
    sources[wait.order] = source
    counts[source, default: 0] += 1
  }

  /// - Returns: the key for which the client was woken; `nil`: it was not.
  mutating func end(_ order: UInt64) -> [UInt8]? {
    guard let source = sources.removeValue(forKey: order) else { return nil }
    counts[source] = counts[source].flatMap { $0 > 1 ? $0 - 1 : nil }
    return source.key
  }
}
