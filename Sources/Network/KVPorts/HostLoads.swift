import KVBasics

/// The hosts that have recently sent the most commands. This is computed on request.
package struct HostLoads: Sendable {
  /// Shorter periods are not meaningful.
  private static let windowNanoseconds = 5_000 * nanosecondsPerMillisecond
  /// How many hosts without a connection are remembered.
  private static let goneMax = 1_000

  /// The hosts with their commands per second, the busiest first.
  package private(set) var busiest: [(host: String, commands: UInt64)] = []
  /// Since when commands are counted, in monotonic nanoseconds.
  private var since: UInt64 = 0
  /// The commands since then of clients that have disconnected.
  private var gone: [String: Int] = [:]

  mutating func left(_ client: some PortClient) {
    let commands = client.state.takeRequestCount()
    let host = client.state.host
    guard commands > 0, gone[host] != nil || gone.count < Self.goneMax else { return }
    gone[host, default: 0] += commands
  }

  mutating func update(_ clients: [(some PortClient)?], now: UInt64) {
    guard since == 0 || now > since && now - since >= Self.windowNanoseconds else { return }
    var counts = gone
    for client in clients {
      guard let client, case let commands = client.state.takeRequestCount(), commands > 0 else {
        continue
      }
      counts[client.state.host, default: 0] += commands
    }
    // At the first call it is unknown since when the commands were counted.
    if since > 0 {
      let milliseconds = (now - since) / nanosecondsPerMillisecond
      busiest = counts.map { ($0.key, UInt64($0.value) * 1_000 / milliseconds) }
        .filter { $0.1 > 0 }
        .sorted { ($1.1, $0.0) < ($0.1, $1.0) }
    }
    gone = [:]
    since = now
  }
}
