import Arguments
import Backup
import Basics
import Cuts
import EventLoop
import Glibc
import StoreRequests
import ShardMap
import Wire

let backupCommand = Command(
  "backup", operands: "[verify|list] DIR|-", count: 1...2,
  summary: "Back up all keys while clients keep working, or verify or list backups.",
  flags: [
    Flag(
      "incremental",
      help:
        "Write only what has changed since the last backup in DIR, to a subfolder. Without an "
        + "earlier backup, write all keys."),
    Flag(
      "available",
      help:
        "Save the shards that can be read, and name the others, instead of failing when a group is "
        + "unavailable."),
    Flag(
      "one-moment",
      help: "Fail if the shards cannot be saved as they were at one moment, instead of warning."),
    Flag(
      "shard-by-shard",
      help:
        "Save each shard as it is when its turn comes. This reads from followers, needs less "
        + "memory and pauses no writes, but the backup can contain a part of a transaction."),
    Flag(
      "keep", value: "N",
      help:
        "Afterwards, delete the oldest backups of this cluster beside DIR until N are left. "
        + "Incremental ones count. Backups that a remaining one needs stay."),
    Flag(
      "rate", value: "BYTES",
      help: "Read at most this much per second, such as 50MiB; at least 1MiB. Default: as fast as "
        + "possible, but slowly while clients write."),
  ],
  details: """
    All keys are saved as they were at one moment, with versions and deadlines; for that, writes
    pause for some milliseconds. If it is not possible, the command warns and goes shard by shard.
    DIR contains a backup once manifest.json exists. Only the owner of DIR can read it.
    '-' writes the same files to standard output as a tar archive. 'backup verify' reads every byte
    and names damaged files. 'backup list' shows the backups in a folder, the newest last.
    Examples: shardkv-cli backup /backups/monday
              shardkv-cli backup /backups/monday --incremental
              shardkv-cli backup - | ssh store 'cat > monday.tar'
              shardkv-cli backup verify /backups/monday
              shardkv-cli backup list /backups
    More: docs/guides/backups.md
    """)

extension App {
  func backup() throws -> ExitCode {
    let operands = parsed.operands
    if operands.count == 2, operands[0] == "verify" { return try verifyBackup(operands[1]) }
    if operands.count == 2, operands[0] == "list" { return try listBackups(in: operands[1]) }
    let path = try backupPath()
    let isIncremental = parsed.isOn("incremental")
    // At a lower rate, replicas would discard the shard between requests.
    let rate = UInt64(try parsed.integer("rate", in: 1 << 20...1 << 50) ?? 0)
    let keep = try backupsToKeep(path)
    let before = isIncremental ? try lastBackup(in: path) : nil
    if isIncremental, before == nil {
      Console.message("\(path) has no backup yet: making a full one.")
    }
    clients.catchSignals([SIGINT, SIGTERM])
    let configuration = try configurationWithGroups()
    let (cluster, replicas) = try survey(configuration)
    if let before { try Self.check(before.newest, fits: configuration, of: cluster) }

    let output = try path == "-" ? .archive : Self.newFolder(path, after: before)
    let began = clients.now
    var run = BackupRun(
      BackupID(rawValue: .random(in: 1 ... .max)), configuration, before: before, rate: rate,
      patience: backupPatience, isPartial: parsed.isOn("available"),
      seed: .random(in: .min ... .max))
    for (address, status) in replicas {
      run.note(
        address, leads: status.role == .leader, applied: status.appliedIndex.rawValue)
    }
    do {
      try readShards(&run, into: output)
      var manifest = BackupManifest(
        backup: run.backup, base: before?.newest.backup, cluster: cluster,
        layout: configuration.layout, configuration: configuration.number,
        configurationMadeAt: configuration.madeAt, began: began.wall,
        ended: clients.now.wall, program: programVersion,
        shards: run.done.sorted { $0.shard < $1.shard }.map { shard in
          if shard.isMissing { return shard }
          var shard = shard
          shard.recoveries = configuration.record(of: shard.group)?.recoveries ?? 0
          return shard
        })
      manifest.isOfOneMoment = run.cut != nil
      let missing = Set(manifest.shards.lazy.filter(\.isMissing).map(\.shard))
      manifest.scripts = scripts(configuration, without: missing)
      try output.finish(manifest)
      tell(manifest, output, seconds: Double(Loop.now().monotonic - began.monotonic) / 1e9)
    } catch {
      if case .folder(let folder) = output {
        folder.discard()
        throw Failure(
          error.code, "\(error.message)\nNo backup was written to \(folder.path): try again.")
      }
      throw Failure(error.code, "\(error.message)\nThe archive is incomplete: delete it.")
    }
    if let keep {
      let deleted = try OldBackupFolders(beside: path).delete(keeping: keep) { backup in
        // An empty cluster that was made again must not push out the backups that it needs.
        guard backup.cluster == cluster else { return false }
        return backup.configuration == configuration.number
          ? backup.configurationMadeAt == configuration.madeAt : (try? hasMade(backup)) == true
      }
      if !deleted.isEmpty { Console.message("Deleted \(deleted.joined(separator: ", ")).") }
    }
    return .done
  }

  /// Executes the run at one moment if that is possible and wanted.
  private func readShards(_ run: inout BackupRun, into output: BackupOutput) throws(Failure) {
    if !parsed.isOn("shard-by-shard") {
      let policy = CutPolicy(
        patience: backupPatience, isPartial: parsed.isOn("available"), now: clients.now.monotonic)
      guard let reason = try executeAtOneMoment(&run, output, policy) else { return }
      if parsed.isOn("one-moment") {
        throw Failure(.unavailable, "cannot save all shards at one moment: \(reason)")
      }
      Console.message(
        "Warning: \(reason). So the shards are saved at different moments, and the backup can "
          + "contain a part of a transaction.")
    }
    try execute(&run, output)
  }

  /// The destination: a folder or `-`.
  private func backupPath() throws(Failure) -> String {
    guard parsed.operands.count == 1, let path = parsed.operands.first, path != "verify" else {
      throw Failure(.usage, "usage: backup DIR|-, backup verify DIR|-, or backup list DIR")
    }
    if path == "-", parsed.isOn("incremental") {
      throw Failure(
        .usage,
        "--incremental needs the folder of the last backup: back up to that folder, then send its "
          + "new subfolder with 'tar'")
    }
    for flag in ["shard-by-shard", "available"] where parsed.isOn(flag) && parsed.isOn("one-moment")
    {
      throw Failure(.usage, "--one-moment and --\(flag) exclude each other")
    }
    if path == "-", Console.isTerminal {
      throw Failure(
        .usage, "standard output is a terminal: redirect it to a file or another program")
    }
    return path
  }

  /// The value of `--keep`; `nil`: keeps all.
  private func backupsToKeep(_ path: String) throws -> Int? {
    let count = try parsed.integer("keep", in: 1...Int(Int32.max))
    if count != nil, path == "-" {
      throw Failure(.usage, "--keep needs a folder, and '-' is standard output")
    }
    return count
  }

  /// The folder of a full backup, or of an incremental one inside it.
  private static func newFolder(_ path: String, after before: BackupChain?) throws -> BackupOutput {
    let place = before.map { "\(path)/\(ChainFolders.name($0.volumes.count))" } ?? path
    let folder = try NewFolder(place)
    if folder.hasReplaced {
      Console.message("Deleted parts of an unfinished backup in \(place).")
    }
    return .folder(folder)
  }

  /// How long a shard may deliver nothing, such as while a group has no leader, in nanoseconds.
  private var backupPatience: UInt64 {
    let patience = parsed.isGiven("timeout") ? timeout : 60_000 * nanosecondsPerMillisecond
    // Longer than an election.
    return parsed.isOn("available") ? min(patience, 5_000 * nanosecondsPerMillisecond) : patience
  }
}
