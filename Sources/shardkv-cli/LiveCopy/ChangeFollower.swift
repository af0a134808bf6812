import KVBasics
import KVLiveCopy
import KVRedisSource

/// Applies the changes of a source's masters to the cluster, in batches that also store their
/// position. Times are monotonic nanoseconds.
struct ChangeFollower {
  static let slotsMoved: Failure = Failure(
    .no, "the slots of the source have moved, or it is another cluster")
  /// How often it checks that the masters and the record are still the same.
  private static let checkInterval: UInt64 = 1_000 * nanosecondsPerMillisecond
  /// A master without changes pings its replicas every 10 s.
  private static let usualSilenceMax: UInt64 = 12_000 * nanosecondsPerMillisecond
  private static let readBytes: Int = 256 << 10
  /// How often a single command is tried, because a shard that moves can make a transaction fail.
  private static let triesMax: Int = 5

  private struct Lane {
    let feed: ReplicationFeed
    var batcher: ChangeBatcher
    /// Offsets that had arrived at these times and are not stored yet, the oldest first.
    var arrivals: [(offset: UInt64, at: UInt64)] = []
    /// The feed's `ackRequests` when the master last said that it does not shut down; `nil`: it
    /// has not said so yet, and may have sent its request before this connection began.
    var explainedRequests: Int?
  }

  private let app: App
  private let source: RedisSource
  private let target: CopyTarget
  private let masters: [SourceMaster]
  private var lanes: [Lane]
  /// As it is stored.
  private(set) var record: CopyRecord
  private var changes: Int = 0
  private var hasCaughtUp: Bool = false

  init(
    _ app: App, _ source: RedisSource, _ target: CopyTarget, _ masters: [SourceMaster],
    _ feeds: [ReplicationFeed], _ record: CopyRecord
  ) {
    (self.app, self.source, self.target, self.masters, self.record) = (
      app, source, target, masters, record
    )
    lanes = zip(feeds, record.streams).map { feed, stream in
      feed.acknowledge(stream.position.offset)
      return Lane(
        feed: feed, batcher: ChangeBatcher(from: stream.position, isOnlyMaster: feeds.count == 1))
    }
  }

  private var now: UInt64 { app.clients.now.monotonic }

  /// Runs until something fails, or another command ends the copy.
  mutating func run() throws -> Never {
    var line: ProgressLine = ProgressLine(isReported: true)
    defer { line.clear() }
    var checkedAt: UInt64 = now
    while true {
      var isIdle: Bool = true
      for place in lanes.indices where try advance(place) { isIdle = false }
      let lag: (bytes: UInt64, nanoseconds: UInt64) = measureLag()
      if !hasCaughtUp, isIdle || lag.bytes < Self.readBytes {
        line.clear()
        Console.message(
          "The copy has caught up, and follows the source. Next: --verify, then --cut-over.")
        hasCaughtUp = true
      }
      line.show(now) {
        "Following: \(grouped(changes)) changes, \(describe(lag))"
      }
      if isIdle { try target.pause(milliseconds: 5) }
      guard now >= checkedAt + Self.checkInterval else { continue }
      try check(isIdle: isIdle)
      for place in lanes.indices { releaseIfShuttingDown(place) }
      checkedAt = now
    }
  }

  /// The lag counts only what has arrived, so it says nothing about a source that hangs.
  private func describe(_ lag: (bytes: UInt64, nanoseconds: UInt64)) -> String {
    let silence: UInt64 = now - min(now, lanes.map(\.feed.state.heardAt).min() ?? now)
    guard silence < Self.usualSilenceMax else {
      let time: String = lasting(milliseconds: silence / nanosecondsPerMillisecond)
      return "but the source has been silent for \(time)"
    }
    let time: String = lasting(milliseconds: lag.nanoseconds / nanosecondsPerMillisecond)
    return "\(time) (\(sized(lag.bytes))) behind"
  }

  private func check(isIdle: Bool) throws {
    if isIdle, try target.readRecord() != record { throw CopyTarget.Displaced() }
    // The copy does not depend on a sentinel while its master answers.
    guard let present = try? source.masters(), present != masters else { return }
    guard present.map(\.slots) == masters.map(\.slots) else { throw Self.slotsMoved }
    throw SourceError("has another master now")
  }

  /// A master that shuts down pauses its writers, asks for acknowledgements, and waits up to 10 s
  /// for exact ones. If it does not answer INFO, it just waits that long.
  private mutating func releaseIfShuttingDown(_ place: Int) {
    let (state, stored) = (lanes[place].feed.state, record.streams[place].position.offset)
    guard state.ackRequests != lanes[place].explainedRequests, state.received == stored else {
      return
    }
    let facts = try? source.connect(to: masters[place]).information("server")
    if facts?["shutdown_in_milliseconds"] == nil {
      lanes[place].explainedRequests = state.ackRequests
    } else {
      lanes[place].feed.acknowledge(stored, isExact: true)
    }
  }

  private mutating func measureLag() -> (bytes: UInt64, nanoseconds: UInt64) {
    var lag: (bytes: UInt64, nanoseconds: UInt64) = (0, 0)
    for (place, stream) in record.streams.enumerated() {
      let (received, stored): (UInt64, UInt64) = (
        lanes[place].feed.state.received, stream.position.offset
      )
      if lanes[place].arrivals.last.map({ now >= $0.at + Self.checkInterval / 10 }) ?? true {
        lanes[place].arrivals.append((received, now))
      }
      lanes[place].arrivals.removeFirst(lanes[place].arrivals.prefix { $0.offset <= stored }.count)
      lag.bytes += received - min(received, stored)
      lag.nanoseconds = max(lag.nanoseconds, now - (lanes[place].arrivals.first?.at ?? now))
    }
    return lag
  }

  /// Stores the next batch of a master, and returns whether there was one.
  private mutating func advance(_ place: Int) throws -> Bool {
    // What has arrived before a failure is stored first.
    let failure: SourceError? = lanes[place].feed.state.failure
    var next: ChangeBatcher.Step? = try lanes[place].batcher.next()
    while next == nil, case let bytes = try lanes[place].feed.takeChanges(max: Self.readBytes),
      !bytes.isEmpty
    {
      lanes[place].batcher.append(bytes)
      next = try lanes[place].batcher.next()
    }
    guard let step = next else {
      if let failure { throw failure }
      return false
    }
    if let sweep = step.sweep {
      // Nothing but this keeps a command that was displaced from deleting its successor's keys.
      guard try target.readRecord() == record else { throw CopyTarget.Displaced() }
      try target.apply(sweep)
    }
    try store(step.writes[...], end: step.end, of: place)
    lanes[place].feed.acknowledge(step.end.offset)
    return true
  }

  /// If the cluster refuses a batch, its halves are stored, which finds the command at fault.
  private mutating func store(
    _ writes: ArraySlice<ChangeBatcher.Write>, end: StreamPosition, of place: Int, tries: Int = 1
  ) throws {
    var next: CopyRecord = record
    next.streams[place].position = end
    do {
      record = try target.commit(next, after: record, with: writes.map(\.command))
      changes += writes.count
    } catch let refusal as CopyTarget.Refusal {
      if writes.count > 1 {
        let middle: Int = writes.startIndex + writes.count / 2
        try store(writes[..<middle], end: writes[middle - 1].end, of: place)
        return try store(writes[middle...], end: end, of: place)
      }
      guard tries < Self.triesMax else {
        throw ChangeTranslation.refusal(writes.first?.command ?? [], refusal.reason)
      }
      try target.pause(milliseconds: 200)
      try store(writes, end: end, of: place, tries: tries + 1)
    }
  }
}
