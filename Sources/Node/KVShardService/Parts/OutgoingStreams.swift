import KVBasics
import KVDataCommands
import KVPorts
import KVRESP
import KVRedisPort
import KVStoreRequests

/// Answers from this node's state that are written while they are sent, because they are too long
/// to be in memory at once: to its own clients, or to other nodes that fetch them for theirs.
struct OutgoingStreams: Sendable {
  /// The most at a time: each keeps what is changed in the meantime.
  private static let countMax = 64
  private static let partBytes = 256 << 10
  private static let partsPerTurnMax = 2
  /// Parts for other nodes are longer, because each takes a round trip.
  private static let fetchedPartBytes = 512 << 10
  /// A single answer above this is sent in parts, if its command allows that.
  static let shortBytesMax = 2 << 20
  /// An answer is dropped if no part is fetched for so long. The other node disconnects a client
  /// that does not read sooner.
  private static let idleNanoseconds = 150_000 * nanosecondsPerMillisecond

  private struct Sent: Sendable {
    let requester: Requester
    let version: RESPVersion
    var answer: StreamedReply
  }

  private struct Offered: Sendable {
    var answer: StreamedReply
    /// In monotonic nanoseconds.
    var usedAt: UInt64
    /// The latest part, which is requested again if it gets lost.
    var latest = (number: UInt64(0), encoded: [UInt8]())
  }

  private var sent: [Sent] = []
  /// By ticket.
  private var offered: [UInt64: Offered] = [:]

  var isEmpty: Bool { sent.isEmpty && offered.isEmpty }
  var hasOffers: Bool { !offered.isEmpty }
  var hasRoom: Bool { sent.count + offered.count < Self.countMax }

  // Clients of this node.

  mutating func begin(_ answer: StreamedReply, for requester: Requester, _ version: RESPVersion) {
    sent.append(Sent(requester: requester, version: version, answer: answer))
  }

  /// Whether a client can take more at once.
  func goOn(_ port: RedisPort) -> Bool { sent.contains { port.takesPart($0.requester) == true } }

  /// Returns the next parts for clients that read, where each has its turn, and drops the answers
  /// that nobody wants any more.
  mutating func takeParts(_ port: RedisPort, _ budget: inout AnswerBudget, now: UInt64)
    -> [LongAnswerStep]
  {
    var parts: [LongAnswerStep] = []
    offered = offered.filter { now < $0.value.usedAt + Self.idleNanoseconds }
    sent.removeAll { port.takesPart($0.requester) == nil }
    for _ in 0..<min(sent.count, Self.partsPerTurnMax) {
      guard let place = sent.firstIndex(where: { port.takesPart($0.requester) == true }) else {
        break
      }
      var next = sent.remove(at: place)
      let part = next.answer.next(next.version, bytesMax: min(Self.partBytes, budget.partBytesMax))
      budget.spend(part.count)
      parts.append(.part(part, isLast: next.answer.isDone, next.requester))
      if !next.answer.isDone { sent.append(next) }
    }
    return parts
  }

  // Other nodes.

  mutating func offer(_ answer: StreamedReply, ticket: UInt64, now: UInt64) {
    offered[ticket] = Offered(answer: answer, usedAt: now)
  }

  /// The encoded ``AnswerPart``; `nil`: the answer is not here, or this is not its next part.
  mutating func part(_ request: AnswerPartRequest, _ budget: inout AnswerBudget, now: UInt64)
    -> [UInt8]?
  {
    guard var offer = offered.removeValue(forKey: request.ticket) else { return nil }
    if request.number == 0 { return [] }
    defer { offered[request.ticket] = offer }
    if request.number == offer.latest.number + 1, !offer.answer.isDone {
      let bytes = offer.answer.next(
        request.version, bytesMax: min(Self.fetchedPartBytes, budget.partBytesMax))
      budget.spend(bytes.count)
      offer.latest = (
        request.number, AnswerPart(bytes: bytes, isLast: offer.answer.isDone).encoded()
      )
    }
    offer.usedAt = now
    return request.number == offer.latest.number ? offer.latest.encoded : nil
  }
}
