import KVBasics
import KVJSON
import KVLiveCopy
import KVRedisSource

/// `import URL --cut-over`: checks both sides, stops the source's writes, and ends the copy. Every
/// failure says in which state it leaves the source.
struct CutOver {
  /// The writers are paused only once the copy is so close.
  private static let closeMilliseconds: UInt64 = 300
  /// The longest wait for the cluster while the writers are paused.
  private static let waitMilliseconds: UInt64 = WriteGate.briefMilliseconds / 2

  private let app: App
  private let source: RedisSource
  private var gates: [WriteGate] = []
  /// What the operator should do if the present step fails.
  private var advice: String = "Remove the cause, and run this command again."

  init(_ app: App, _ source: RedisSource) { (self.app, self.source) = (app, source) }

  mutating func run() throws(Failure) -> ExitCode {
    do {
      let milliseconds = try switchOver()
      return report(milliseconds: milliseconds)
    } catch {
      let failure = Failure(ofCopy: error)
      let states = gates.isEmpty ? ["The source was not changed."] : gates.map(\.state)
      let lines = [failure.message, "The cut-over has failed: do not switch. \(advice)"] + states
      throw Failure(failure.code, lines.joined(separator: "\n"))
    }
  }

  /// - Returns: the milliseconds since the source's last write.
  private mutating func switchOver() throws -> UInt64 {
    var target = try CopyTarget(app)
    target.outageNanosecondsMax = app.timeout
    let masters = try source.masters()
    gates = try masters.map { try WriteGate($0, of: source) }
    try check(target, follows: masters)
    try waitUntilClose(target)
    let began = target.now
    do {
      try stopWrites(target)
      try compareKeyCounts(target)
      try source.checkNoFailover()
      guard try source.masters() == masters else { throw SourceError("has another master now") }
    } catch let ended as CopyTarget.Ended {
      // That may be another cut-over, whose clients have switched.
      advice = "Go by the result of that command."
      throw ended
    } catch {
      for gate in gates { gate.reopen(source) }
      throw error
    }
    // From here on keys may expire in the cluster, so the copy could not follow further writes.
    advice =
      "The cluster has all changes: run this command again to end the copy. If you let the "
      + "source take writes instead, the copy must begin again."
    defer { for gate in gates { gate.endBriefPause() } }
    try target.finish()
    return (target.now - began) / nanosecondsPerMillisecond
  }

  private mutating func check(_ target: CopyTarget, follows masters: [SourceMaster]) throws {
    guard let record = try target.readRecord() else {
      advice = "If an earlier cut-over has ended the copy, --verify shows whether you can."
      throw Failure(.no, "the cluster has no unfinished copy: begin one with --follow")
    }
    guard record.isLoaded else {
      throw Failure(.no, "the first load is not complete: wait until --follow has caught up")
    }
    guard masters.map(\.slots) == record.streams.map(\.slots) else {
      throw ChangeFollower.slotsMoved
    }
    guard try target.recoveries() == record.recoveries else {
      advice = "Copy again with --follow --restart."
      throw Failure(.no, "a group was recovered during the copy, and may have lost changes")
    }
    try target.checkAccess()
    try source.checkNoFailover()
  }

  private func waitUntilClose(_ target: CopyTarget) throws {
    var line = ProgressLine(isReported: true)
    defer { line.clear() }
    var began: UInt64
    repeat {
      began = target.now
      try target.waitForChanges(of: gates.map(\.connection)) {
        line.show(target.now) { "Waiting for the copy to catch up; the writers go on" }
      }
    } while target.now - began > Self.closeMilliseconds * nanosecondsPerMillisecond
  }

  /// Pauses the writers, waits for the last change, and keeps the source from taking more.
  private func stopWrites(_ target: CopyTarget) throws {
    let servers = gates.map(\.connection)
    // No master is paused unless all allow it.
    for gate in gates { try gate.pause(milliseconds: 0) }
    for gate in gates { try gate.pause(milliseconds: WriteGate.briefMilliseconds) }
    try target.waitForChanges(of: servers, milliseconds: Self.waitMilliseconds)
    for gate in gates { try gate.close() }
    // In case this command was held up for longer than the pause.
    try target.waitForChanges(of: servers, milliseconds: Self.waitMilliseconds)
  }

  /// Throws if clients of the cluster have deleted or flushed copied keys. The source is counted
  /// last, because its keys can only become fewer now.
  private mutating func compareKeyCounts(_ target: CopyTarget) throws {
    let ours = try target.keyCount()
    let theirs = try gates.reduce(0) { try $0 + $1.keyCount() }
    guard ours < theirs else { return }
    advice = "Keep clients from writing to the cluster, and copy again with --follow --restart."
    throw Failure(.no, "the source has \(counted(theirs)), but the cluster only \(grouped(ours))")
  }

  private func report(milliseconds: UInt64) -> ExitCode {
    for gate in gates { Console.message(gate.state) }
    let reason = gates.compactMap(\.reasonForLongPause).first
    if let reason {
      Console.message(
        "\(reason), so only the pause stops them. If sentinels watch it, they will soon promote "
          + "a replica, which accepts writes: stop all writers now.")
    }
    return app.done(
      "The cluster has all changes, \(lasting(milliseconds: milliseconds)) after the source's last "
        + "write. Clients may switch now.",
      .fields([
        "switched": .bool(true), "pausedMilliseconds": .count(milliseconds),
        "sourceRefusesWrites": .bool(reason == nil),
      ]))
  }
}

extension CopyTarget {
  /// How long the position of a copy may stand still although the source is ahead.
  private static let stillMilliseconds: UInt64 = 15_000

  /// Waits until the cluster has all changes that these masters have made so far.
  /// - Parameter milliseconds: the longest wait; `nil`: as long as the copy advances.
  func waitForChanges(
    of servers: [RedisConnection], milliseconds: UInt64? = nil, meanwhile: () -> Void = {}
  ) throws {
    let wanted: [(history: String?, offset: UInt64)] = try servers.map { server in
      let fields: [String: String] = try server.information("replication")
      return (fields["master_replid"], fields["master_repl_offset"].flatMap { UInt64($0) } ?? .max)
    }
    var (last, since): (CopyRecord?, UInt64) = (nil, now)
    while true {
      guard let record = try readRecord() else { throw Ended() }
      let isOwn: Bool = record.streams.map(\.history) == wanted.map(\.history)
      if isOwn, record.isLoaded,
        zip(record.streams, wanted).allSatisfy({ $0.position.offset >= $1.offset })
      {
        return
      }
      if isOwn, record != last, milliseconds == nil { (last, since) = (record, now) }
      guard now - since < (milliseconds ?? Self.stillMilliseconds) * nanosecondsPerMillisecond
      else {
        throw Failure(
          .unavailable,
          isOwn
            ? "the copy does not catch up with the source: 'import URL --follow' must be running"
            : "the copy is one of \(record.source), and does not follow this master")
      }
      meanwhile()
      try pause(milliseconds: 2)
    }
  }
}
