import Glibc
import KVBackup
import KVBasics
import KVDaemon
import KVJSON
import KVKeyFiles
import KVLiveCopy
import KVRedisSource
import KVTransfers

/// The RDB files of a live copy: receives them, keeps them until they are stored, and stores them.
struct FirstLoad {
  private let app: App
  private let target: CopyTarget
  let folder: String
  /// What the names of the files for this cluster begin with.
  private let prefix: String

  init(_ app: App, _ target: CopyTarget) throws(Failure) {
    (self.app, self.target, prefix) = (app, target, "copy-\(target.cluster)-")
    folder = try ProgressFile.makeFolder(app.parsed["progress"])
  }

  func makeFeed(_ connection: RedisConnection, after stream: CopyRecord.Stream?) throws(SourceError)
    -> ReplicationFeed
  {
    try ReplicationFeed(
      connection, after: stream, command: app.parsed["psync-command"] ?? "PSYNC", folder: folder,
      name: "\(prefix)\(UInt64.random(in: .min ... .max)).partial")
  }

  /// Waits until all feeds are in such a state. Throws if one fails before.
  func wait(for feeds: [ReplicationFeed], until isReached: (ReplicationFeed.State) -> Bool) throws
    -> [ReplicationFeed.State]
  {
    var line: ProgressLine = ProgressLine(isReported: true)
    defer { line.clear() }
    while true {
      let states: [ReplicationFeed.State] = feeds.map(\.state)
      if states.allSatisfy(isReached) { return states }
      if let failure = states.compactMap({ isReached($0) ? nil : $0.failure }).first {
        throw failure
      }
      let bytes: UInt64 = states.reduce(0) { $0 + $1.fileBytes }
      line.show(app.clients.now.monotonic) {
        bytes == 0
          ? "Waiting for the source to begin" : "Receiving the source's keys: \(sized(bytes))"
      }
      try target.pause(milliseconds: 10)
    }
  }

  /// The number of keys in the files that have just arrived.
  func keyCount(of feeds: [ReplicationFeed]) throws(Failure) -> Int {
    try App.reading { () throws(BackupFault) in
      var count: Int = 0
      for feed in feeds {
        var keys: RDBKeys = try RDBKeys(feed.path)
        while try keys.next() != nil { count += 1 }
      }
      return count
    }
  }

  // Files that wait to be stored.

  private func path(of stream: CopyRecord.Stream) -> String {
    "\(folder)/\(prefix)\(stream.history)-\(stream.position.offset).rdb"
  }

  private func name(of stream: CopyRecord.Stream) -> RestoreName {
    var hash: StableHash = StableHash()
    hash.add(Array("\(stream.history)-\(stream.position.offset)".utf8))
    return RestoreName(
      backup: BackupID(rawValue: hash.value), cluster: target.cluster, prefix: [], isReplacing: true
    )
  }

  func hasFiles(of record: CopyRecord) -> Bool {
    record.streams.allSatisfy { $0.isLoaded || access(path(of: $0), R_OK) == 0 }
  }

  /// Gives the files that have arrived the names by which a later command finds them, and deletes
  /// those of earlier attempts.
  func keepFiles(of feeds: [ReplicationFeed], as streams: [CopyRecord.Stream]) throws(Failure) {
    for name in Files.names(in: folder) ?? []
    where name.hasPrefix(prefix) && !feeds.contains(where: { $0.path.hasSuffix(name) }) {
      unlink("\(folder)/\(name)")
    }
    for (feed, stream) in zip(feeds, streams) {
      try ProgressFile(name(of: stream), in: folder).remove()
      guard rename(feed.path, path(of: stream)) == 0 else { throw .file(feed.path, "rename") }
    }
  }

  /// Stores the keys and functions of one master, or the rest of them.
  /// - Returns: the record that says so.
  func store(stream place: Int, of record: CopyRecord) throws -> CopyRecord {
    let (path, name): (String, RestoreName) = (
      path(of: record.streams[place]), name(of: record.streams[place])
    )
    let keys = StrictRDBKeys(try App.reading { () throws(BackupFault) in try RDBKeys(path) })
    let host = CommandHost(app.clients, ProgressLine(isReported: true))
    let client = TransferClient(
      host, target.configuration, timeout: app.timeout, patience: app.patience(seconds: 60))
    let run: RestoreResult
    do {
      defer { host.clear() }
      var job = RestoreJob(client, name, try ProgressFile(name, in: folder))
      job.willStore = { () throws(Failure) in
        guard try target.readRecord() == record else { throw Failure(.no, "the copy has changed") }
      }
      run = try job.run(keys)
    } catch {
      if error.code == .no, try target.readRecord() != record { throw CopyTarget.Displaced() }
      throw keys.fault.map { Failure(.no, $0) } ?? error
    }
    if run.isInterrupted { throw Failure(.interrupted, "interrupted") }
    guard try target.readRecord() == record else { throw CopyTarget.Displaced() }
    try target.apply(.functions(keys.file.libraries.map { .loadLibrary($0, isReplacing: true) }))
    var next: CopyRecord = record
    next.streams[place].isLoaded = true
    next.streams[place].position.database = keys.file.streamDatabase
    next = try target.commit(next, after: record)
    unlink(path)
    Console.message(
      "Loaded \(counted(run.totals.keys)) in \(lasting(milliseconds: run.milliseconds)).")
    let others: [Int] = keys.file.counts.keys.filter { $0 != 0 }.sorted()
    if !others.isEmpty {
      app.noteDatabases(others.map { "\($0)" }.joined(separator: ", "), of: "source")
    }
    return next
  }
}

/// The keys of a file, which end at the first one that cannot be stored. A class, so that its owner
/// sees what a run has read.
private final class StrictRDBKeys: RestoreSource {
  private(set) var file: RDBKeys
  /// Why the keys have ended early.
  private(set) var fault: String?

  init(_ file: RDBKeys) { self.file = file }

  var isAtEnd: Bool { file.isAtEnd }
  var share: Double { file.share }

  func next() throws(BackupFault) -> BackupEntry? {
    let entry: BackupEntry?
    do {
      entry = try file.next()
    } catch {
      fault = "cannot copy the source's file: \(error.problem)"
      throw error
    }
    guard let refusal = file.refusals.first else { return entry }
    fault = "cannot copy the key \(shown(refusal.key)): \(refusal.reason)"
    throw BackupFault("", refusal.reason)
  }

  func nextPart() throws(BackupFault) -> [UInt8]? { try file.nextPart() }
}
