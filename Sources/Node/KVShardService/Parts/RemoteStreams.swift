import KVBasics
import KVClerk
import KVPorts
import KVRESP
import KVRedisPort
import KVShardMap
import KVStoreRequests

/// Long answers that other nodes have for clients of this node. The next part is fetched when the
/// client can take it.
struct RemoteStreams: Sendable {
  /// How long the other node may fail to send a part, in nanoseconds.
  private static let timeout = 5_000 * nanosecondsPerMillisecond
  private static let pause = 100 * nanosecondsPerMillisecond
  /// The most parts that are requested from one node at a time.
  private static let openMax = 4

  private struct Fetch: Sendable {
    let requester: Requester
    let address: String
    var request: AnswerPartRequest
    /// The open request.
    var operation: OperationID?
    /// When the first and the latest request for the present part failed, in monotonic nanoseconds.
    var failures: (first: UInt64, latest: UInt64)?
  }

  private var fetches: [Fetch] = []

  var isEmpty: Bool { fetches.isEmpty }

  /// Takes ``StoreResult/longAnswer(ticket:address:)``.
  /// - Parameter version: `nil`: the client wants no answer.
  mutating func begin(
    ticket: UInt64, at address: String, for requester: Requester, _ version: RESPVersion?
  ) -> LongAnswerStep? {
    let request = AnswerPartRequest(
      ticket: ticket, number: version == nil ? 0 : 1, version: version ?? .two)
    fetches.append(Fetch(requester: requester, address: address, request: request))
    return version == nil ? .part([], isLast: true, requester) : nil
  }

  /// Requests the next parts, and tells other nodes which answers are no longer needed.
  mutating func ask(_ port: RedisPort, _ clerk: inout Clerk, _ now: Moment) {
    var open: [String: Int] = [:]
    for fetch in fetches where fetch.operation != nil { open[fetch.address, default: 0] += 1 }
    for place in fetches.indices where fetches[place].operation == nil {
      let takesPart = port.takesPart(fetches[place].requester)
      if takesPart == nil { fetches[place].request.number = 0 }
      let fetch = fetches[place]
      let rests = fetch.failures.map { now.monotonic < $0.latest + Self.pause } ?? false
      if fetch.request.number > 0 {
        guard takesPart == true, !rests, open[fetch.address] ?? 0 < Self.openMax else { continue }
        open[fetch.address, default: 0] += 1
      }
      fetches[place].operation = clerk.submit(
        .redisAt(address: fetch.address, ShardID(0), work: fetch.request.encoded()),
        for: .remoteStreams,
        deadline: now.monotonic + Self.timeout, now: now)
    }
    fetches.removeAll { $0.request.number == 0 }
  }

  /// Takes the result of an operation of the clerk.
  mutating func answered(
    _ operation: OperationID, _ outcome: ClerkOutcome, now: UInt64
  ) -> LongAnswerStep? {
    guard let place = fetches.firstIndex(where: { $0.operation == operation }) else { return nil }
    // The others have their turns first.
    var fetch = fetches.remove(at: place)
    defer { fetches.append(fetch) }
    fetch.operation = nil
    if case .reply(.redis(let bytes)) = outcome, let part = AnswerPart(encoded: bytes) {
      fetch.request.number = part.isLast ? 0 : fetch.request.number + 1
      fetch.failures = nil
      return .part(part.bytes, isLast: part.isLast, fetch.requester)
    } else if case .failed = outcome, now < (fetch.failures?.first ?? now) + Self.timeout {
      fetch.failures = (fetch.failures?.first ?? now, now)
      return nil
    } else {
      fetch.request.number = 0
      return .lost(fetch.requester)
    }
  }
}
