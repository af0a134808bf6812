import Backup
import Basics
import Clerk
import EventLoop
import Glibc
import KVClient
import ShardMap
import Wire

extension App {
  /// How often the nodes are told that a cut is still needed, in nanoseconds.
  private static let reminderPause = 5_000 * nanosecondsPerMillisecond

  /// Executes a run until all shards are done, or its cut is lost.
  func execute(_ run: inout BackupRun, _ output: BackupOutput) throws(Failure) {
    var waiting: [OperationID: ShardID] = [:]
    var refresh: OperationID?
    var line = ProgressLine()
    defer { line.clear() }
    var remindAt = clients.now.monotonic + Self.reminderPause
    while !run.isDone, run.lossOfCut == nil {
      if clients.now.monotonic >= remindAt {
        remindAt = clients.now.monotonic + Self.reminderPause
        for operation in run.cut?.operations(.keep) ?? [] {
          _ = clients.submit(operation, timeout: BackupRun.questionNanoseconds)
        }
      }
      for question in try run.takeQuestions(now: clients.now.monotonic) {
        let operation = ClerkOperation.redisAt(
          address: question.address, question.shard, work: question.request.encoded())
        let id = clients.submit(operation, timeout: BackupRun.questionNanoseconds)
        waiting[id] = question.shard
      }
      // The last shards may just have been left out, and then no outcome would end the wait.
      if run.isDone { return }
      if run.wantsConfiguration, refresh == nil {
        refresh = clients.submit(.query(nil), timeout: timeout)
      }
      for end in try turnOfBackup(until: run.deadline) {
        if end.operation == refresh {
          refresh = nil
          run.learn(clients.configuration ?? run.configuration)
        } else if let shard = waiting.removeValue(forKey: end.operation) {
          let parts = try run.take(end.outcome, of: shard, now: clients.now.monotonic)
          for (name, bytes) in parts { try output.write(name, bytes) }
        }
      }
      line.show(clients.now.monotonic) {
        "\(sized(run.bytes)) read, \(fixed(run.share * 100, 0)) % of the shards"
      }
    }
  }

  /// Waits for outcomes, at most until this monotonic time. Throws after a signal.
  func turnOfBackup(until deadline: UInt64) throws(Failure) -> [Clients.Finished] {
    let finished = clients.turn(until: deadline)
    guard clients.takeSignals().isEmpty else { throw Failure(.interrupted, "interrupted") }
    return finished
  }

  /// Asks the replicas of all groups for their status, which also contains the cluster's id.
  func survey(
    _ configuration: Configuration
  ) throws(Failure) -> (cluster: ClusterID, replicas: [(address: String, status: NodeStatus)]) {
    let replicas = clients.statuses(
      of: configuration.replicaAddresses, timeout: min(timeout, 1_500 * nanosecondsPerMillisecond))
    guard let cluster = replicas.last?.status.cluster else {
      throw Failure(
        .unavailable,
        "no replica of any group answers. 'shardkv-cli status' shows which nodes are up.")
    }
    return (cluster, replicas)
  }

  /// The backups that an incremental one continues; `nil`: the folder is empty.
  func lastBackup(in path: String) throws(Failure) -> BackupChain? {
    if access("\(path)/\(BackupManifest.name)", F_OK) != 0, errno == ENOENT { return nil }
    do {
      return try BackupStore.open(path).chain
    } catch {
      throw Failure(
        .damagedData,
        "--incremental needs the last backup, but cannot read it: \(error)\n"
          + "Make a full backup in another folder.")
    }
  }

  /// Throws unless change numbers identify everything that changed since the last backup.
  static func check(
    _ last: BackupManifest, fits configuration: Configuration, of cluster: ClusterID
  ) throws(Failure) {
    func refuse(_ reason: String) -> Failure {
      Failure(.no, "\(reason): make a full backup in another folder.")
    }
    guard last.cluster == cluster else {
      throw refuse("the last backup is of cluster \(last.cluster), and this is \(cluster)")
    }
    guard last.layout == configuration.layout else {
      throw refuse("the last backup is of a cluster with another shard layout")
    }
    guard last.absent.isEmpty else {
      throw refuse("the last backup is incomplete: it lacks \(shards(last.absent))")
    }
    for shard in last.shards
    where configuration.record(of: shard.group)?.identity != shard.identity {
      throw refuse(
        "group \(shard.group), which owned shard \(shard.shard) then, has left or was created anew")
    }
    // Includes groups without shards at that time, because one may have received a shard and lost
    // its last changes.
    let recoveries = Dictionary(
      last.shards.map { ($0.group, $0.recoveries) }, uniquingKeysWith: { $1 })
    for group in configuration.groupIDs
    where configuration.record(of: group)?.recoveries ?? 0 != recoveries[group] ?? 0 {
      throw refuse("since the last backup, group \(group) was recovered without all of its data")
    }
  }

  /// Prints the summary. It goes to standard error if standard output contains the archive.
  func tell(_ manifest: BackupManifest, _ output: BackupOutput, seconds: Double) {
    var path: String?
    if case .folder(let folder) = output { path = folder.path }
    if isJSON {
      let document = JSON.fields([
        "backup": .string("\(manifest.backup)"),
        "base": manifest.base.map { .string("\($0)") } ?? .null,
        "path": path.map { .string($0) } ?? .null, "keys": .integer(manifest.keys),
        "bytes": .integer(manifest.bytes), "entries": .integer(manifest.entries),
        "removed": .integer(manifest.removed), "fileBytes": .integer(manifest.fileBytes),
        "seconds": .number(seconds), "missing": manifest.missingShards,
        "older": manifest.olderShards, "oneMoment": .bool(manifest.isOfOneMoment),
      ])
      if path == nil { Console.message(document.text) } else { Console.line(document.text) }
      return
    }
    let rate = sized(UInt64(Double(manifest.fileBytes) / max(seconds, 0.001)))
    let place = path.map { "to \($0)" } ?? "to standard output"
    let what =
      manifest.base == nil
      ? counted(manifest.keys)
      : "\(counted(manifest.entries)) changed and \(grouped(manifest.removed)) removed, of "
        + "\(grouped(manifest.keys))"
    Console.message(
      "\(what), written \(place): \(sized(manifest.fileBytes)) in \(fixed(seconds, 1)) s "
        + "(\(rate)/s).")
    for line in Self.gaps(of: manifest) { Console.message(line) }
  }

  func verifyBackup(_ path: String) throws(Failure) -> ExitCode {
    do {
      let found = try BackupStore.open(path)
      let (chain, newest) = (found.chain, found.chain.newest)
      var line = ProgressLine()
      defer { line.clear() }
      for shard in newest.shards {
        var entries = chain.entries(of: shard.shard)
        while try entries.next() != nil {}
        line.show(Loop.now().monotonic) {
          "\(shard.shard.index + 1) of \(newest.shards.count) shards are whole"
        }
      }
      line.clear()
      let backups = chain.volumes.count == 1 ? "1 backup" : "\(chain.volumes.count) backups"
      if let missing = found.missing {
        throw BackupFault(
          missing,
          "the file is missing, so this backup is unfinished or damaged. Still restorable: "
            + "\(backups) with \(counted(newest.keys)), from "
            + "\(UniversalTime(milliseconds: newest.began).text)")
      }
      let summary =
        "\(backups) with \(counted(newest.keys)) of \(sized(newest.bytes)), from "
        + "\(UniversalTime(milliseconds: newest.began).text): no damage found."
      show(
        JSON.fields([
          "whole": .bool(true), "backup": .string("\(newest.backup)"),
          "backups": .integer(chain.volumes.count), "keys": .integer(newest.keys),
          "bytes": .integer(newest.bytes), "began": .count(newest.began),
          "missing": newest.missingShards, "older": newest.olderShards,
          "oneMoment": .bool(newest.isOfOneMoment),
        ]), [summary] + Self.gaps(of: newest))
      return .done
    } catch {
      throw Failure(.damagedData, "the backup is damaged or incomplete: \(error)")
    }
  }
}
