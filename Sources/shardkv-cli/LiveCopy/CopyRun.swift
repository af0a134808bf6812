import KVBasics
import KVJSON
import KVLiveCopy
import KVRedisSource

/// `import URL`: loads the keys of a source, follows its changes, and connects again after a break.
struct CopyRun {
  /// The source has probably lost keys that only the cluster still has.
  private struct ShrunkSource: Error {
    let keys: (source: Int, cluster: Int)
  }

  private let app: App
  private let source: RedisSource
  private let target: CopyTarget
  private let load: FirstLoad
  /// Whether it goes on after the first load.
  private let follows: Bool
  /// As it is stored; `nil`: there is none yet.
  private var record: CopyRecord?
  /// Whether this command has displaced any other. Until then it changes nothing in the cluster.
  private var hasTakenOver: Bool = false
  private var snapshots = SnapshotBudget()
  /// Whether the stored positions are useless.
  private var beginsAgain: Bool
  /// Whether the source has ever answered, so that a failure is probably not a mistake in its URL.
  private var hasReachedSource: Bool = false
  private var isConnected: Bool = true

  init(_ app: App, _ source: RedisSource, follows: Bool) throws(Failure) {
    (self.app, self.source, self.follows, beginsAgain) = (
      app, source, follows, app.parsed.isOn("restart")
    )
    target = try CopyTarget(app)
    load = try FirstLoad(app, target)
  }

  mutating func run() throws -> ExitCode {
    do {
      try checkCluster()
      // A known source may be in the middle of a failover.
      hasReachedSource = record?.source == source.url.name
      while try !attempt() {}
      try target.finish()
      return app.done(
        "The copy is complete. Later changes of the source are not copied: --follow does that.",
        .fields(["copied": .bool(true)]))
    } catch is CopyTarget.Displaced {
      return try explainEnd()
    } catch let shrunk as ShrunkSource {
      throw Failure(
        .no,
        "the source cannot continue the copy and has only \(counted(shrunk.keys.source)), as after "
          + "a restart without persistence. The cluster has \(counted(shrunk.keys.cluster)) of it: "
          + "'import --abandon' keeps them, and --restart deletes them")
    } catch let failure as Failure where record != nil && failure.code != .usage {
      let advice: String =
        failure.code == .no
        ? "The copy has stopped before that. Remove the cause, and run this command again with "
          + "--restart."
        : "The copy is not finished: run the same command again to continue."
      throw Failure(failure.code, "\(failure.message)\n\(advice)")
    }
  }

  /// Reads the record. Throws if this command may not copy into the cluster.
  private mutating func checkCluster() throws(Failure) {
    try target.checkAccess()
    record = try target.readRecord()
    if let record {
      guard record.isLoaded, !follows, !beginsAgain else { return }
      throw Failure(
        .usage,
        "a live copy from \(record.source) is not finished: add --follow, --cut-over or --restart")
    }
    try checkEmpty()
  }

  private func checkEmpty() throws(Failure) {
    guard case let count = try target.keyCount(), count > 0 else { return }
    throw Failure(
      .no, "the cluster already has \(counted(count)), but a live copy needs an empty cluster")
  }

  /// Reads how far an earlier command has got. Throws if its copy has ended.
  private mutating func refreshRecord() throws {
    guard !hasTakenOver, record != nil else { return }
    guard let found = try target.readRecord() else { throw CopyTarget.Displaced() }
    record = found
  }

  /// Makes an earlier command that still runs fail at its next batch. Call this only once the
  /// source has accepted this one.
  private mutating func takeOver() throws {
    while !hasTakenOver {
      try refreshRecord()
      do {
        record = try record.map { try target.commit($0, after: $0) }
      } catch is CopyTarget.Displaced {
        continue
      } catch let failure as Failure where failure.code == .noRoom && app.parsed.isOn("restart") {
        // A full cluster only accepts deletions. The record goes first, since it promises the keys.
        try target.finish()
        try target.clear()
        record = nil
      }
      hasTakenOver = true
    }
  }

  private func explainEnd() throws(Failure) -> ExitCode {
    guard try target.readRecord() == nil else {
      throw Failure(.no, "another command has taken over the copy")
    }
    guard try !target.isExpirySuspended() else {
      throw Failure(
        .no,
        "the position of the copy was deleted, as by FLUSHALL in the cluster. Run this command "
          + "again on an empty cluster"
      )
    }
    return app.done("Another command has ended the copy.", .fields(["copied": .bool(true)]))
  }

  /// Copies as long as the connections to the source last.
  /// - Returns: whether the copy is complete.
  private mutating func attempt() throws -> Bool {
    var feeds: [ReplicationFeed] = []
    defer { for feed in feeds { feed.stop() } }
    var followedSince: UInt64?
    do {
      try refreshRecord()
      let masters: [SourceMaster] = try source.masters()
      let known: [CopyRecord.Stream] = beginsAgain ? [] : record?.streams ?? []
      guard known.isEmpty || known.map(\.slots) == masters.map(\.slots) else {
        throw ChangeFollower.slotsMoved
      }
      // No master forks unless all can be reached.
      for (place, connection) in try masters.map(source.connect).enumerated() {
        feeds.append(try load.makeFeed(connection, after: known.isEmpty ? nil : known[place]))
      }
      guard var current = try synchronize(feeds, masters, isContinuing: !known.isEmpty) else {
        return false
      }
      for place in current.streams.indices where !current.streams[place].isLoaded {
        current = try load.store(stream: place, of: current)
        record = current
      }
      guard follows else { return true }
      var follower: ChangeFollower = ChangeFollower(app, source, target, masters, feeds, current)
      defer { record = follower.record }
      followedSince = target.now
      try follower.run()
    } catch let error as SourceError where !error.isPermanent && hasReachedSource {
      try snapshots.note(
        error, hadSnapshot: feeds.contains { $0.state.fileOffset != nil },
        followedFor: followedSince.map { target.now - $0 } ?? 0)
      noteLoss(error)
      try target.pause(milliseconds: 250)
    }
    return false
  }

  private mutating func noteLoss(_ error: SourceError) {
    if isConnected { Console.message("The source \(error.message). Trying again.") }
    isConnected = false
  }

  /// Waits for the masters' answers and files.
  /// - Returns: the record from which the copy goes on; `nil`: all masters must be asked again.
  private mutating func synchronize(
    _ feeds: [ReplicationFeed], _ masters: [SourceMaster], isContinuing: Bool
  ) throws -> CopyRecord? {
    let answers: [ReplicationFeed.State] = try load.wait(for: feeds) { $0.history != nil }
    (hasReachedSource, isConnected) = (true, true)
    if isContinuing, var current = record {
      if answers.allSatisfy({ $0.fileOffset == nil }), load.hasFiles(of: current) {
        try takeOver()
        // The earlier command may have gone beyond the position that the masters were asked for.
        guard record?.streams == current.streams else { return nil }
        try target.suspendExpiry()
        for (place, answer) in answers.enumerated() where current.streams[place].isLoaded {
          current.streams[place].history = answer.history ?? ""
        }
        current.source = source.url.name
        record = try target.commit(current, after: record)
        Console.message(
          "Continuing the copy from \(masters.map(\.address).joined(separator: ", ")).")
        return record
      }
      try noteBreak(of: current, hasFiles: load.hasFiles(of: current))
      if answers.contains(where: { $0.fileOffset == nil }) { return nil }
    }
    let states: [ReplicationFeed.State] = try load.wait(for: feeds, until: \.isStreaming)
    try checkSize(of: feeds, histories: states.map(\.history))
    try takeOver()
    var fresh: CopyRecord = CopyRecord(source: source.url.name)
    let hasLeftovers: Bool = record != nil
    // While the snapshot arrived, another command may have copied the source and cut over.
    if !hasLeftovers { try checkEmpty() }
    fresh.recoveries = try target.recoveries()
    record = try target.commit(fresh, after: record)
    try target.suspendExpiry()
    if hasLeftovers { try target.clear() }
    fresh.streams = zip(masters, states).map { master, state in
      CopyRecord.Stream(
        slots: master.slots, history: state.history ?? "",
        position: StreamPosition(offset: state.fileOffset ?? 0))
    }
    try load.keepFiles(of: feeds, as: fresh.streams)
    record = try target.commit(fresh, after: record)
    beginsAgain = false
    return record
  }

  /// Throws if a master with another history than that of a loaded copy would replace its keys with
  /// far fewer.
  private func checkSize(of feeds: [ReplicationFeed], histories: [String?]) throws {
    guard let record, record.isLoaded, !app.parsed.isOn("restart"),
      record.streams.map(\.history) != histories
    else { return }
    let keys: (source: Int, cluster: Int) = (try load.keyCount(of: feeds), try target.keyCount())
    if keys.source * 10 < keys.cluster * 9 { throw ShrunkSource(keys: keys) }
  }

  /// The copy cannot go on from its position. Throws if it is that of another source.
  private mutating func noteBreak(of stored: CopyRecord, hasFiles: Bool) throws(Failure) {
    guard stored.source == source.url.name else {
      throw Failure(
        .usage,
        "the cluster has an unfinished copy from \(stored.source), which this source cannot "
          + "continue. --restart deletes it"
      )
    }
    Console.message(
      hasFiles
        ? "The source does not have the changes since the copy's position, so the copy begins "
          + "again. A larger repl-backlog-size lets it continue after longer breaks."
        : "The file of the first load is not in \(load.folder), so the copy begins again.")
    beginsAgain = true
  }
}
