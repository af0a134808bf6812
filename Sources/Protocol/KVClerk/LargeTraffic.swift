import KVBasics
import KVShardMap
import KVWire

/// The large messages on one connection. Large requests are sent one at a time, so that a small
/// one waits behind one of them at most, and all answers may be late while they travel.
struct LargeTraffic {
  /// A message with more bytes is large.
  static let bytesMin = (1 << 20) + (128 << 10)

  /// While more bytes of answers arrive at a time, other answers may be waiting behind them.
  static let longAnswerBytes = 32 << 10

  /// Requests with more bytes count in the window, unless they are large.
  static let countedBytesMin = 16 << 10
  /// Further such requests wait while the open ones have so many bytes, because they would only
  /// fill the memory of the server.
  static let windowBytes = 2 << 20

  /// How much longer than usual the answer to a request of so many bytes may take, in nanoseconds:
  /// the leader may wait for memory, and the network may carry only 4 MiB a second.
  static func extraTimeout(forBytes count: Int) -> UInt64 {
    count > bytesMin ? UInt64(5_000 + count >> 12) * nanosecondsPerMillisecond : 0
  }

  /// The last large request, which may still be open.
  var request: UInt64?
  /// Until when that request excuses late answers, in monotonic nanoseconds.
  var requestDeadline: UInt64 = 0
  /// When bytes of long answers or ``WireMessage/queued`` last arrived, in monotonic nanoseconds;
  /// 0: never.
  var receivedAt: UInt64 = 0
  /// Large requests that wait for the answer to the open one.
  var queue = Queue<(ticket: Ticket, party: Party)>()
  /// The requests in the window, which may have ended, and those that wait for room in it.
  var window: [(request: UInt64, bytes: Int)] = []
  var windowQueue = Queue<(ticket: Ticket, party: Party)>()

  var hasQueued: Bool { !queue.isEmpty || !windowQueue.isEmpty }

  /// Until when ``receivedAt`` excuses late answers, in monotonic nanoseconds.
  func excusedUntil(_ settings: ClerkSettings) -> UInt64 {
    receivedAt > 0 ? receivedAt + settings.attemptTimeout : 0
  }
}

extension Clerk {
  /// How much longer than usual the answer to a new request of so many bytes may take, in
  /// nanoseconds. A large one may have to wait for all other large ones.
  package func extraTimeout(forBytes count: Int) -> UInt64 {
    let own = LargeTraffic.extraTimeout(forBytes: count)
    guard own > 0 else { return 0 }
    let queued = endpoints.reduce(0) { $0 + $1.large.queue.count }
    return own * UInt64(1 + queued + endpoints.indices.count(where: sendsLargeRequest))
  }

  func sendsLargeRequest(on index: Int) -> Bool {
    endpoints[index].large.request.flatMap { attempts[$0] }.map { !$0.isLate } ?? false
  }

  mutating func hasRoomInWindow(on index: Int) -> Bool {
    let open = endpoints[index].large.window.filter { attempts[$0.request]?.isLate == false }
    endpoints[index].large.window = open
    return open.reduce(0) { $0 + $1.bytes } < LargeTraffic.windowBytes
  }

  /// Whether answers may be late because of a large message or a long command.
  func isSlowedDown(_ index: Int) -> Bool {
    let large = endpoints[index].large
    return sendsLargeRequest(on: index) && now.monotonic < large.requestDeadline
      || now.monotonic < large.excusedUntil(settings)
  }
}

extension Pending.Work {
  /// About how many bytes of keys and values the request has.
  var byteCount: Int {
    switch self {
    case .user(.write(_, let operation)): operation.byteCount
    case .user(.transact(_, let request)): request.size.bytes
    case .user(.redis(_, let work, _)), .user(.redisAt(_, _, let work)),
      .user(.toGroup(_, _, .redis(_, let work))):
      work.count
    default: 0
    }
  }

  /// Whether it counts in the window of its connection. Messages among nodes do not, since the open
  /// requests may wait for them.
  var needsWindow: Bool {
    switch self {
    case .user(.write), .user(.transact), .user(.redis):
      (LargeTraffic.countedBytesMin...LargeTraffic.bytesMin).contains(byteCount)
    default: false
    }
  }

  /// Whether programs below feature level 5 refuse the request, or cannot even receive it.
  var needsLargeValues: Bool {
    switch self {
    case .user(.write(_, let operation)): RequestSize(operation).needsLargeValues
    case .user(.transact(_, let request)): request.size.needsLargeValues
    default: byteCount > FrameLimits.contentBytesMax(at: .smallValues)
    }
  }
}
