import KVBasics
import KVLinks
import KVShardCommands

/// The CLIENT PAUSE that is in force at a port. Its answer waits for the writes that were under way
/// when it began, because it says that no client changes anything until the pause ends.
struct Pausing: Sendable {
  private let anchor = Anchor()
  var current: ClientPause? { didSet { isActive = current != nil } }
  /// Stored, since each request asks.
  private(set) var isActive = false
  /// The clients that may still have such a write.
  private var writers: [ConnectionID] = []
  /// The clients whose answer waits.
  private var pausers: [ConnectionID] = []

  var isDraining: Bool { !pausers.isEmpty }

  /// Whether the next stage of the client's pipeline must wait.
  @inline(__always)
  func holds(_ client: RedisClient, _ clients: RedisConnections) -> Bool {
    clients.siblings.awaitsPause || isActive && holds(client, now: clients.now.monotonic)
  }

  private func holds(_ client: RedisClient, now: UInt64) -> Bool {
    guard let current, now < current.until else { return false }
    if client.pipeline.stage == .tail, case .held(let request)? = client.pipeline.tail {
      return current.holds(request, of: client.session)
    }
    return current.holds(client.pipeline)
  }

  /// Begins a pause, or extends the present one.
  /// - Returns: whether writes are still under way.
  @discardableResult
  mutating func begin(milliseconds: Int64, writesOnly: Bool, _ clients: RedisConnections) -> Bool {
    let now = clients.now.monotonic
    let span = UInt64(max(0, milliseconds)).multipliedClamped(by: nanosecondsPerMillisecond)
    current = ClientPause(
      until: max(current?.until ?? 0, now.addingClamped(span)),
      writesOnly: writesOnly && current?.writesOnly ?? true)
    var found: [ConnectionID] = []
    clients.table.forEach { if stillWrites($0, now: now) { found.append($0.connection) } }
    writers = found
    return !found.isEmpty
  }

  /// Lets the answer to the client's CLIENT PAUSE wait for the writes that were found.
  mutating func awaitWrites(_ client: RedisClient) {
    guard !writers.isEmpty else { return }
    client.awaitedConfirmations += 1
    pausers.append(client.connection)
  }

  /// The clients that can get their answers; empty while a write goes on.
  @inline(never)
  mutating func takeDrained(_ clients: RedisConnections) -> [ConnectionID] {
    while let writer = writers.last {
      if let client = clients.client(of: writer), stillWrites(client, now: clients.now.monotonic) {
        return []
      }
      writers.removeLast()
    }
    defer { pausers = [] }
    return pausers
  }

  private func stillWrites(_ client: RedisClient, now: UInt64) -> Bool {
    guard client.pipeline.phase == .underWay, let current else { return false }
    return now < current.until && current.mayWrite(client.pipeline)
  }

  /// What is left of the pause, for a sibling that has just started; empty: there is none.
  func remainder(now: UInt64) -> [UInt8] {
    guard let current, current.until > now else { return [] }
    var writer = ByteWriter()
    writer.u64((current.until - now) / nanosecondsPerMillisecond + 1)
    writer.u8(current.writesOnly ? 1 : 0)
    return writer.bytes
  }

  /// Takes the ``remainder(now:)`` of a sibling.
  mutating func adopt(_ remainder: [UInt8], _ clients: RedisConnections) {
    var reader = ByteReader(remainder)
    guard let time = try? reader.u64("milliseconds"), let kind = try? reader.u8("kind") else {
      return
    }
    begin(milliseconds: Int64(clamping: time), writesOnly: kind == 1, clients)
  }
}
