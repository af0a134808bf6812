import KVBasics
import KVLinks
import KVPorts
import KVStoreRequests

/// What a Redis port has to do with the other data replicas of its machine. Times are monotonic
/// nanoseconds.
struct Siblings: Sendable {
  /// How often they hear that this port has a monitor. They believe it three times as long.
  private static let monitorPause = 2_000 * nanosecondsPerMillisecond
  private static let retryPause = 1_000 * nanosecondsPerMillisecond
  private static let repeatPause = 10 * nanosecondsPerMillisecond
  private static let linesBytesMax = 1 << 20
  /// Instead of the number of a pipeline, in requests that none waits for.
  static let changeRequest: UInt64 = 0
  static let invalidationRequest = UInt64.max
  static let unblockRequest = UInt64.max - 1
  /// No client has this connection.
  static let pauseRequester = Requester(
    .redis, ConnectionID(PortKind(rawValue: .max), 0), request: 0)

  /// Their addresses for nodes; empty: this port is alone.
  var addresses: [String] = []
  /// When the port must look at this again.
  private(set) var deadline = UInt64.max
  /// Whether one of them has a monitor.
  private(set) var haveMonitor = false

  /// Whether clients must wait until it is known that no CLIENT PAUSE is older than this process.
  var awaitsPause = false

  private var hasAskedForPause = false
  private var outbox = Queue<(Requester?, SiblingRequest)>()
  private var lines: [UInt8] = []
  private var linesTime: UInt64 = 0
  private var monitorBuffer = MonitorBuffer()
  private var monitoredUntil = UInt64.max
  private var nextMonitorNotice = UInt64.max
  /// The tracking clients whose invalidations may not have arrived.
  private var unsure: Set<ConnectionID> = []
  private var nextRetry = UInt64.max
  /// The requests that wait for something that is under way, and when to send them again.
  private var repeats = Queue<(requester: Requester, request: SiblingRequest, at: UInt64)>()

  /// - Parameter requester: who gets the answers; `nil`: nobody.
  mutating func send(_ request: SiblingRequest, for requester: Requester?) {
    outbox.append((requester, request))
    deadline = 0
  }

  /// A client has connected.
  mutating func askForPauseOnce() {
    guard !hasAskedForPause, !addresses.isEmpty else { return }
    (hasAskedForPause, awaitsPause) = (true, true)
    send(.remainingPause, for: Self.pauseRequester)
  }

  /// Asks about something that was under way. Not at once, because that may wait for an election.
  mutating func sendSoon(_ request: SiblingRequest, for requester: Requester, now: UInt64) {
    repeats.append((requester, request, now + Self.repeatPause))
    deadline = 0
  }

  /// Takes lines for the monitors of this port.
  mutating func hold(_ lines: MonitorBuffer.Lines, now: UInt64) {
    monitorBuffer.add(lines, now: now)
    deadline = min(deadline, monitorBuffer.deadline)
  }

  mutating func takeDueLines(now: UInt64) -> [MonitorBuffer.Lines] {
    monitorBuffer.takeDue(now: now)
  }

  /// Passes a line on to their monitors, together with others of this turn.
  mutating func show(_ line: [UInt8], now: UInt64) {
    if lines.count >= Self.linesBytesMax || now != linesTime { sendLines() }
    linesTime = now
    lines += line
    deadline = 0
  }

  private mutating func sendLines() {
    if !lines.isEmpty { send(.monitored(lines, time: linesTime), for: nil) }
    lines = []
  }

  /// One of them has a monitor.
  mutating func noteMonitor(now: UInt64) {
    (haveMonitor, monitoredUntil, deadline) = (true, now + 3 * Self.monitorPause, 0)
  }

  /// This port has a monitor.
  mutating func announceMonitor(now: UInt64) {
    (nextMonitorNotice, deadline) = (min(nextMonitorNotice, now + Self.monitorPause), 0)
  }

  mutating func retryInvalidations(of client: ConnectionID, now: UInt64) {
    unsure.insert(client)
    (nextRetry, deadline) = (min(nextRetry, now + Self.retryPause), 0)
  }

  /// The clients that must now be told to forget all keys.
  mutating func takeRetries(now: UInt64) -> [ConnectionID] {
    guard now >= nextRetry else { return [] }
    defer { (unsure, nextRetry) = ([], .max) }
    return unsure.sorted()
  }

  /// The next request to send.
  /// - Parameter hasMonitor: whether this port has one.
  mutating func next(hasMonitor: Bool, now: UInt64) -> (Requester?, SiblingRequest)? {
    sendLines()
    if now >= monitoredUntil { (haveMonitor, monitoredUntil) = (false, .max) }
    if now >= nextMonitorNotice {
      nextMonitorNotice = hasMonitor ? now + Self.monitorPause : .max
      if hasMonitor, !addresses.isEmpty { send(.monitor, for: nil) }
    }
    if let request = outbox.popFirst() { return request }
    let nextAsk = repeats.first?.at ?? .max
    if now >= nextAsk, let due = repeats.popFirst() { return (due.requester, due.request) }
    deadline = min(monitoredUntil, nextMonitorNotice, nextRetry, nextAsk, monitorBuffer.deadline)
    return nil
  }
}
