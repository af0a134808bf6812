import KVAdmin
import KVBalancing
import KVBasics
import KVLinks
import KVRESP

/// One connection to a node, with the bytes to send and the calls without an answer.
///
/// This is a class because each request changes it several times, and a value would be copied.
final class Upstream: @unchecked Sendable {
  enum Phase: Sendable {
    case connecting
    /// The node has not answered the first requests yet, which begin with a login or a PING.
    case greeting
    case ready
    case closed
  }

  struct Tally: Sendable {
    var answers: UInt64 = 0
    /// How many of the answers are errors.
    var errors: UInt64 = 0
    var sentBytes: UInt64 = 0
    var receivedBytes: UInt64 = 0
    /// The time from sending a command to its answer.
    var firstByte = LatencyHistogram()
  }

  private struct Piece: Sendable {
    let end: UInt64
    var bytes: [UInt8]
  }

  let connection: ConnectionID
  /// The node's place in the map.
  let node: Int
  let address: BackendAddress
  let version: RESPVersion
  /// If the connection is for reads from a replica, the place of that replica's master. Such a
  /// connection accepts stale data, so it serves nothing else, even if its node becomes a master.
  let master: Int?
  let openedAt: UInt64
  /// How many answers to the first requests are still to come.
  @exclusivity(unchecked) var greetings = 1
  @exclusivity(unchecked) var phase = Phase.connecting
  /// The place of the client that has the connection for itself; `nil`: it is shared, or kept for
  /// the next client.
  @exclusivity(unchecked) var owner: Int32?
  @exclusivity(unchecked) var replies: ReplyCutter
  /// The calls without an answer, in the order in which they were sent.
  @exclusivity(unchecked) var calls = Line<Call>()
  /// The bytes to send next.
  @exclusivity(unchecked) private var unsent: [UInt8] = []
  /// The bytes that the loop has and that are not answered yet, in pieces with the positions of
  /// their ends.
  @exclusivity(unchecked) private var sent = Line<Piece>()
  /// How many bytes the loop got, and how many there were in all.
  @exclusivity(unchecked) private(set) var sentEnd: UInt64 = 0
  @exclusivity(unchecked) private var end: UInt64 = 0
  /// Whether the node reads more slowly than the proxy sends.
  @exclusivity(unchecked) var isCongested = false
  /// Whether the connection is in the list of those that have something to send.
  @exclusivity(unchecked) var isDirty = false
  /// The subscriptions of its owner at this node; `nil`: none.
  @exclusivity(unchecked) var feed: Feed?
  /// The node's number for the connection, as CLIENT UNBLOCK needs it; `nil`: unknown.
  @exclusivity(unchecked) var number: Int64?
  /// When a replica was last sent ROLE, in monotonic nanoseconds.
  @exclusivity(unchecked) var roleAskedAt: UInt64
  /// Whether all clients shared the connection until a long answer arrived. It ends with its last
  /// call.
  @exclusivity(unchecked) var isRelieved = false
  /// Counters of its calls.
  @exclusivity(unchecked) var tally = Tally()
  /// Whether the connection must not get any more calls.
  @exclusivity(unchecked) var isRetired = false
  /// In a transaction: the first error that says where it belongs.
  @exclusivity(unchecked) var firstError: [UInt8]?
  /// When something last arrived, or a call was added to an idle connection, in monotonic
  /// nanoseconds.
  @exclusivity(unchecked) var activeAt: UInt64

  init(
    _ connection: ConnectionID, node: Int, _ address: BackendAddress, _ version: RESPVersion,
    master: Int?, now: UInt64, answerBytesMax: Int
  ) {
    self.master = master
    self.connection = connection
    self.node = node
    self.address = address
    self.version = version
    openedAt = now
    roleAskedAt = now
    activeAt = now
    replies = ReplyCutter(bytesMax: answerBytesMax)
  }

  /// Adds a call with its bytes.
  func add(_ call: Call, _ bytes: [UInt8], _ range: Range<Int>, now: UInt64) {
    var call = call
    if calls.isEmpty { activeAt = now }
    call.preludes = call.queued
    if call.flags.contains(.isAsking) {
      call.preludes += 1
      unsent += Self.asking
      end += UInt64(Self.asking.count)
    }
    call.start = end
    call.length = UInt32(clamping: range.count)
    end += UInt64(range.count)
    bytes.withUnsafeBytes { unsent.append(contentsOf: $0[range]) }
    calls.append(call)
  }

  /// Adds bytes whose answers do not belong to a call.
  func write(_ bytes: [UInt8]) {
    unsent += bytes
    end += UInt64(bytes.count)
  }

  private static let asking = Array("*1\r\n$6\r\nASKING\r\n".utf8)

  var isReady: Bool { if case .ready = phase { true } else { false } }

  var hasUnsent: Bool { !unsent.isEmpty }

  /// Returns the next bytes for the loop, and keeps them until they are answered.
  func takeUnsent() -> [UInt8] {
    let bytes = unsent
    tally.sentBytes &+= UInt64(bytes.count)
    unsent = []
    sentEnd = end
    sent.append(Piece(end: end, bytes: bytes))
    return bytes
  }

  /// Whether the node owes an answer and has been silent for a while. It may be busy or have
  /// failed, and another node can still carry out the commands that this one does not get.
  func isSilent(now: UInt64, for silence: UInt64 = silence) -> Bool {
    guard !calls.isEmpty, calls[0].start < sentEnd, !calls[0].flags.contains(.isPatient) else {
      return false
    }
    return now - min(now, activeAt) > silence
  }

  /// Whether any of its answers is still needed.
  var isAwaited: Bool { (0..<calls.count).contains { calls[$0].requester != .nobody } }

  static let silence: UInt64 = 250 * nanosecondsPerMillisecond
  /// After so much silence the connection is given up if the cluster continues without the node; a
  /// slow node might still answer.
  static let longSilence: UInt64 = 1_000 * nanosecondsPerMillisecond

  /// Whether the loop got any bytes of this call.
  func wasSent(_ call: Call) -> Bool { call.start < sentEnd }

  /// Forgets the bytes of calls before this position.
  func release(before place: UInt64) {
    while !sent.isEmpty, sent[0].end <= place {
      // The queue may keep its memory for a while, but not the bytes.
      sent[0].bytes = []
      sent.removeFirst()
    }
  }

  /// The bytes of a call without an answer, without ASKING.
  func bytes(of call: Call) -> [UInt8] {
    let (start, length) = (call.start, UInt64(call.length))
    if start >= sentEnd {
      let place = Int(start - sentEnd)
      return Array(unsent[place..<place + Int(length)])
    }
    // The loop gets calls only as a whole.
    var number = 0
    while number < sent.count, sent[number].end <= start { number += 1 }
    guard number < sent.count else { return [] }
    let piece = sent[number]
    let place = piece.bytes.count - Int(piece.end - start)
    return Array(piece.bytes[place..<place + Int(length)])
  }
}
