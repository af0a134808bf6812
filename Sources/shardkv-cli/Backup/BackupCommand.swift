import Glibc
import KVArguments
import KVBackup
import KVBasics
import KVEventLoop
import KVShardMap
import KVTransfers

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
        + "possible, but slowly while writes keep a leader busy."),
    Flag(
      "compare", variable: "",
      help: "With verify: compare all keys with the cluster, and exit with 1 if they differ."),
    untilFlag,
  ],
  details: """
    All keys are saved as they were at one moment, with versions and deadlines; for that, writes
    pause for some milliseconds. If it is not possible, the command warns and goes shard by shard.
    Each shard is compared with a count and a digest that its node takes separately.
    DIR contains a backup once manifest.json exists. Only the owner of DIR can read it.
    '-' writes the same files to standard output as a tar archive. 'backup verify' reads every byte
    and names damaged files. 'backup list' shows the backups in a folder, the newest last.

    One moment is not possible if the leaders cannot pause together within 250 ms, if one lacks
    the memory for what clients change or already serves four backups, or if nodes have failed
    three times during the backup. A node keeps its state for a minute after the command was
    killed. One whose memory is full keeps a shard for only 256 writes, so stop busy clients for
    its backup.

    If a group has no leader, the command waits for a minute, or for --timeout. With --available,
    a replica that still runs then gives what it has, which may lack the last writes. A backup
    that fails or gets Ctrl-C deletes its files; after a kill, the same command starts again.

    An incremental backup is refused if the last one is damaged, lacks shards or is of another
    cluster, or if a group has since left or been recovered. --keep deletes only whole folders,
    and only backups of this cluster since its controllers were last created. --compare ignores
    what has expired, and leases with their keys; it needs room for the cluster's data in TMPDIR.

    Exit codes: 1 if the folder or the last backup does not fit, 65 if a backup is damaged or
    differs from its source, 69 if the cluster cannot be read, 74 if the files cannot be written.

    Examples: shardkv-cli backup /backups/monday
              shardkv-cli backup /backups/monday --incremental
              shardkv-cli backup - --one-moment | ssh store 'cat > monday.tar'
              shardkv-cli backup verify /backups/monday --compare
              shardkv-cli backup list /backups
    More: docs/guides/backups.md
    """)

extension App {
  func backup() throws -> ExitCode {
    let operands = parsed.operands
    if operands.count == 2, operands[0] == "verify" { return try verifyBackup(operands[1]) }
    for flag in ["compare", "until"] where parsed.isGiven(flag) {
      throw Failure(.usage, "--\(flag) belongs to 'backup verify DIR'")
    }
    if operands.count == 2, operands[0] == "list" { return try listBackups(in: operands[1]) }
    let path = try backupPath()
    let isIncremental = parsed.isOn("incremental")
    let rate = try backupRate()
    var keep = try backupsToKeep(path)
    let before = isIncremental ? try lastBackup(in: path) : nil
    if isIncremental, before == nil {
      Console.message("\(path) has no backup yet: making a full one.")
    }
    clients.catchSignals([SIGINT, SIGTERM])
    let host = CommandHost(clients)
    let client = try transferClient(host, patience: backupPatience)
    let configuration = client.configuration
    let (cluster, replicas) = try survey(configuration)
    if let before { try Self.check(before.newest, fits: configuration, of: cluster) }

    let output = try path == "-" ? .archive : Self.newFolder(path, after: before)
    var job = BackupJob(client, of: cluster, write: output.write)
    (job.before, job.rate, job.replicas) = (before, rate, replicas)
    (job.consistency, job.isPartial) = (consistency, parsed.isOn("available"))
    let began = Loop.now().monotonic
    do {
      defer { host.clear() }
      let manifest = try job.run()
      try output.finish(manifest)
      host.clear()
      tell(manifest, output, seconds: Double(Loop.now().monotonic - began) / 1e9)
      Self.warn(ofUnfinished: manifest.shards.flatMap(\.unfinishedNamespaces))
      if keep != nil, manifest.shards.contains(where: { $0.isMissing || $0.isOlder }) {
        Console.message("No older backup is deleted, because this one is incomplete.")
        keep = nil
      }
      if let last = before?.newest, manifest.hasLostMostKeys(of: last) {
        Console.message(Self.warning(ofLossSince: last, manifest))
      }
    } catch {
      if case .folder(let folder) = output {
        host.joinOutput()
        folder.discard()
        let advice =
          switch error.code {
          case .usage: ""
          case .damagedData where before != nil: ": make a full backup in another folder"
          default: ": try again"
          }
        throw Failure(
          error.code, "\(error.message)\nNo backup was written to \(folder.path)\(advice).")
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

  private var consistency: BackupJob.Consistency {
    parsed.isOn("shard-by-shard")
      ? .shardByShard : parsed.isOn("one-moment") ? .oneMoment : .oneMomentIfPossible
  }

  /// The value of `--rate`, or 0. Below its minimum, replicas would drop shards between requests.
  func backupRate() throws(Failure) -> UInt64 {
    do {
      return UInt64(try parsed.integer("rate", in: 1 << 20...1 << 50) ?? 0)
    } catch {
      throw Failure(.usage, error.description)
    }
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
    let patience = patience(seconds: 60)
    // Longer than an election.
    return parsed.isOn("available") ? min(patience, 5_000 * nanosecondsPerMillisecond) : patience
  }
}
