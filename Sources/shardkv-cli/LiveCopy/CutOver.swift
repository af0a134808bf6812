import Basics
import LiveCopy
import RESP
import RedisSource

/// The end of a live copy.
extension App {
  /// The writers are paused only once the copy is so close, and at most for the second time.
  private static let (closeMilliseconds, pauseMilliseconds): (UInt64, UInt64) = (300, 5_000)
  /// So many replicas no server has, so it refuses all writes.
  private static let replicasRequired: String = "1000"
  private static let dayMilliseconds: String = "86400000"

  func cutOver(_ source: RedisSource) throws -> ExitCode {
    let target: CopyTarget = try CopyTarget(self)
    guard let record = try target.readRecord() else {
      throw Failure(.no, "the cluster has no unfinished copy: begin one with --follow")
    }
    guard record.isLoaded else {
      throw Failure(.no, "the first load is not complete: wait until --follow has caught up")
    }
    let masters: [SourceMaster] = try source.masters()
    guard masters.map(\.slots) == record.streams.map(\.slots) else {
      throw ChangeFollower.slotsMoved
    }
    let servers: [RedisConnection] = try masters.map { try source.connect(to: $0) }
    for server in servers where try server.information("replication")["role"] != "master" {
      throw Failure(.no, "\(server.address) is a replica: the cut-over needs the URL of its master")
    }
    let settings: [String?] = try servers.map(Self.requiredReplicas)
    try waitUntilClose(to: servers, target)
    let began: UInt64 = clients.now.monotonic
    let isRefusing: Bool
    do {
      isRefusing = try stopWrites(at: servers, target)
      guard try source.masters() == masters else { throw SourceError("has another master now") }
    } catch {
      for (master, setting) in zip(masters, settings) { resumeWrites(at: master, setting, source) }
      Console.message("The cut-over has failed: do not switch. Run this command again.")
      throw error
    }
    try target.finish()
    // Writers that wait get their errors now.
    for server in servers where isRefusing { _ = try? server.attempt(["CLIENT", "UNPAUSE"]) }
    let took: UInt64 = (clients.now.monotonic - began) / nanosecondsPerMillisecond
    Console.message(
      isRefusing
        ? "The source refuses all writes until it restarts, or gets "
          + "'CONFIG SET min-replicas-to-write \(settings[0] ?? "0")'."
        : "The source does not allow CONFIG SET, so its writers are paused for a day, or until "
          + "'CLIENT UNPAUSE'. If sentinels watch it, they will soon promote a replica, which "
          + "accepts writes: stop all writers now."
    )
    return done(
      "The cluster has all changes, \(lasting(milliseconds: took)) after the source's last "
        + "write. Clients may switch now.",
      .fields([
        "switched": .bool(true), "pausedMilliseconds": .count(took),
        "sourceRefusesWrites": .bool(isRefusing),
      ]))
  }

  /// The operator's own `min-replicas-to-write`; `nil`: the server does not tell it.
  private static func requiredReplicas(of server: RedisConnection) throws(SourceError) -> String? {
    guard case .array(let pair) = try server.attempt(["CONFIG", "GET", "min-replicas-to-write"]),
      case .bulk(let digits)? = pair.last
    else { return nil }
    let value: String = String(decoding: digits, as: UTF8.self)
    // An earlier cut-over has died.
    return value == replicasRequired ? "0" : value
  }

  private func waitUntilClose(to servers: [RedisConnection], _ target: CopyTarget) throws {
    var line: ProgressLine = ProgressLine(isReported: true)
    defer { line.clear() }
    var began: UInt64
    repeat {
      began = target.now
      try target.waitForChanges(of: servers) {
        line.show(target.now) { "Waiting for the copy to catch up; the writers go on" }
      }
    } while target.now - began > Self.closeMilliseconds * nanosecondsPerMillisecond
  }

  /// Undoes ``stopWrites(at:_:)``, by a new connection, because the old one may be what has failed.
  private func resumeWrites(at master: SourceMaster, _ setting: String?, _ source: RedisSource) {
    let reset: [String] = ["CONFIG", "SET", "min-replicas-to-write", setting ?? "0"]
    do {
      let server: RedisConnection = try source.connect(to: master)
      // Without the right to it, nothing was set.
      _ = try server.attempt(reset)
      _ = try server.attempt(["CLIENT", "UNPAUSE"])
    } catch {
      Console.message(
        "\(master.address) may refuse writes until it gets '\(reset.joined(separator: " "))' and "
          + "'CLIENT UNPAUSE'.")
    }
  }

  /// Pauses the writers, waits for the last change, and keeps the source from taking more.
  /// - Returns: whether it refuses writes. Otherwise they stay paused.
  private func stopWrites(at servers: [RedisConnection], _ target: CopyTarget) throws -> Bool {
    // If this command dies, the pause ends by itself.
    for server in servers {
      try server.ask("CLIENT", "PAUSE", "\(2 * Self.pauseMilliseconds)", "WRITE")
    }
    try target.waitForChanges(of: servers, milliseconds: Self.pauseMilliseconds)
    var isRefusing: Bool = true
    for server in servers {
      // A long pause would also hold up the messages of sentinels, which then replace the master.
      let replies: [RESPReply] = try [
        ("min-replicas-max-lag", "10"), ("min-replicas-to-write", Self.replicasRequired),
      ].map {
        try server.attempt(["CONFIG", "SET", $0, $1])
      }
      if replies.contains(where: \.isError) { isRefusing = false }
    }
    for server in servers where !isRefusing {
      try server.ask("CLIENT", "PAUSE", Self.dayMilliseconds, "WRITE")
    }
    // In case this command was held up for longer than the pause.
    try target.waitForChanges(of: servers, milliseconds: Self.pauseMilliseconds)
    return isRefusing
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
      guard let record = try readRecord() else {
        throw Failure(.no, "another command has ended the copy")
      }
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
