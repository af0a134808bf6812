import KVLinks
import KVPorts

/// The writes that were under way when a CLIENT PAUSE began. Its answer waits for them, because it
/// says that no client of this port changes anything until the pause ends.
struct PauseDrain: Sendable {
  /// The clients that may still have such a write.
  fileprivate var writers: [ConnectionID] = []
  /// The clients whose answer waits.
  fileprivate var pausers: [ConnectionID] = []

  var isAwaited: Bool { !pausers.isEmpty }
}

extension RedisPort {
  /// Looks for writes that are under way, and returns whether there are any.
  mutating func findWritesBeforePause() -> Bool {
    var writers: [ConnectionID] = []
    clients.forEach { if writesDespitePause($0) { writers.append($0.connection) } }
    pauseDrain.writers = writers
    return !writers.isEmpty
  }

  /// Lets the answer to the client's CLIENT PAUSE wait for the writes that were found.
  mutating func awaitWritesBeforePause(_ client: RedisClient) {
    guard !pauseDrain.writers.isEmpty else { return }
    client.awaitedConfirmations += 1
    pauseDrain.pausers.append(client.connection)
  }

  /// - Returns: whether the writes have ended, so that clients can go on.
  @inline(never)
  mutating func answerPausers() -> Bool {
    while let writer = pauseDrain.writers.last {
      if let client = clients.client(of: writer), writesDespitePause(client) { return false }
      pauseDrain.writers.removeLast()
    }
    let pausers = pauseDrain.pausers
    pauseDrain.pausers = []
    for pauser in pausers {
      siblingsAnswered(Requester(.redis, pauser, request: Self.changeRequest), [])
    }
    return true
  }

  private func writesDespitePause(_ client: RedisClient) -> Bool {
    guard client.pipeline.phase == .underWay, let pause else { return false }
    return now.monotonic < pause.until && pause.mayWrite(client.pipeline)
  }
}
