import KVAdmin
import KVBasics
import KVMetrics
import KVRaftMessages
import KVWire

/// What a node did in the last hour, in a fixed amount of memory.
struct NodeHistory: Sendable {
  typealias Sample = NodeStatus.History.Sample
  typealias Event = NodeStatus.History.Event

  /// Samples of equal length, the newest last.
  private struct Ring: Sendable {
    let seconds: UInt64
    let limit: Int
    private(set) var samples: [Sample] = []
    private var latencies = LatencyHistogram()
    private var current = Sample()
    /// When the current sample ends, in monotonic nanoseconds.
    private var end: UInt64 = 0

    init(seconds: UInt64, limit: Int) {
      self.seconds = seconds
      self.limit = limit
      samples.reserveCapacity(limit + 1)
    }

    private var span: UInt64 { seconds * 1_000 * nanosecondsPerMillisecond }

    mutating func count(writes: Int) {
      current.writes = current.writes.addingClamped(UInt32(clamping: writes))
    }

    mutating func record(nanoseconds: UInt64, isError: Bool) {
      current.requests = current.requests.addingClamped(1)
      if isError { current.errors = current.errors.addingClamped(1) }
      latencies.record(nanoseconds: nanoseconds)
    }

    /// Ends the samples whose time is over. If the process stood still, the samples of that time
    /// are empty. Every turn calls this, so the usual case is inlined.
    @inline(__always)
    mutating func advance(to now: UInt64) { if now >= end { beginSample(at: now) } }

    @inline(never)
    private mutating func beginSample(at now: UInt64) {
      if end == 0 { end = now + span }
      guard now >= end else { return }
      current.median = latencies.microseconds(reaching: 0.5)
      current.slow = latencies.microseconds(reaching: 0.99)
      samples.append(current)
      let missed = min((now - end) / span, UInt64(limit))
      for _ in 0..<missed { samples.append(Sample()) }
      samples.removeFirst(max(0, samples.count - limit))
      end += ((now - end) / span + 1) * span
      (current, latencies) = (Sample(), LatencyHistogram())
    }

    func series(_ now: Moment) -> NodeStatus.History.Series {
      let age = (span - min(span, end - min(end, now.monotonic))) / nanosecondsPerMillisecond
      return NodeStatus.History.Series(
        seconds: Int(seconds), end: now.wall - min(now.wall, age), samples: samples)
    }
  }

  /// The most events of each kind; with their texts they take about 20 KiB at most.
  private static let eventsMax = 40
  private static let textMax = 240
  private static let span: UInt64 = 3_600_000

  private var coarse = Ring(seconds: 60, limit: 60)
  private var fine = Ring(seconds: 5, limit: 120)
  /// Changes of the cluster. All other events are kept apart, because there may be many similar
  /// ones.
  private var changes: [Event] = []
  private var lines: [Event] = []
  private var leader: (id: ReplicaID, address: String, term: Term)?

  /// Call this once in each turn, with the number of commands applied since the last one.
  mutating func advance(to now: UInt64, writes: Int) {
    coarse.advance(to: now)
    fine.advance(to: now)
    guard writes > 0 else { return }
    coarse.count(writes: writes)
    fine.count(writes: writes)
  }

  /// A client's request was answered.
  mutating func record(_ result: RequestResult, nanoseconds: UInt64) {
    coarse.record(nanoseconds: nanoseconds, isError: result.isFailure)
    fine.record(nanoseconds: nanoseconds, isError: result.isFailure)
  }

  mutating func note(_ event: Event) {
    var event = event
    if event.text.utf8.count > Self.textMax {
      event.text = String(decoding: event.text.utf8.prefix(Self.textMax), as: UTF8.self) + "…"
    }
    if event.kind == .log { Self.add(event, to: &lines) } else { Self.add(event, to: &changes) }
  }

  private static func add(_ event: Event, to events: inout [Event]) {
    events.append(event)
    events.removeFirst(max(0, events.count - eventsMax))
  }

  func isKnown(leader id: ReplicaID, term: Term) -> Bool {
    leader.map { $0.id == id && $0.term == term } ?? false
  }

  /// This replica has learned that another one leads the group, or the same one in another term.
  mutating func note(leader id: ReplicaID, at address: String, term: Term, now: UInt64) {
    let before =
      leader.map {
        $0.id == id
          ? ", as before"
          : "; the leader before was \($0.address)"
      } ?? ""
    leader = (id, address, term)
    note(Event(at: now, .leader, "\(address) leads in term \(term)\(before)"))
  }

  /// The history for a status.
  func report(_ now: Moment) -> NodeStatus.History {
    var history = NodeStatus.History()
    history.series = [coarse.series(now), fine.series(now)]
    history.events = (changes + lines).filter { $0.time + Self.span >= now.wall }
      .sorted { $0.time < $1.time }
    return history
  }
}

extension RequestResult {
  /// Whether the client did not get what it asked for. A redirection is not a failure.
  fileprivate var isFailure: Bool {
    switch self {
    case .ok, .wrongLeader, .wrongGroup: false
    case .noLeader, .notReady, .overloaded, .noRoom, .sessionExpired, .outcomeUnknown, .invalid:
      true
    }
  }
}

extension RequestOperation {
  /// Whether clients make such requests, as opposed to nodes and operators.
  fileprivate var isOfClients: Bool {
    switch self {
    case .get, .put, .append, .delete, .compareAndSet, .getAnywhere, .staleGet, .redisRead,
      .redisWrite, .redisForward:
      true
    case .openSession, .query, .control, .migration, .status: false
    }
  }
}

extension Node {
  /// A request was answered.
  mutating func noteHistory(
    of operation: RequestOperation, _ result: RequestResult, nanoseconds: UInt64
  ) {
    if operation.isOfClients { history.record(result, nanoseconds: nanoseconds) }
  }

  /// Records what has happened in this turn so far.
  @inline(__always)
  mutating func noteHistory() {
    history.advance(to: now.monotonic, writes: applying.newCommands)
    if let leader = raft.leader, !history.isKnown(leader: leader, term: raft.term) {
      noteHistory(newLeader: leader)
    }
    if !effects.events.isEmpty { noteEventsInHistory() }
  }

  @inline(never)
  private mutating func noteHistory(newLeader leader: ReplicaID) {
    let address = roster.member(leader)?.address.peer ?? "\(leader)"
    history.note(leader: leader, at: address, term: raft.term, now: now.wall)
  }

  @inline(never)
  private mutating func noteEventsInHistory() {
    for event in effects.events {
      guard event.level >= .info, event.audit != .refusal, !event.isInHistory else {
        continue
      }
      let isChange = event.audit != nil || identity.group == .none && event.level == .info
      history.note(.init(at: now.wall, isChange ? .change : .log, event.message))
    }
  }
}
