import Glibc
import KVArguments
import KVBackup
import KVBasics
import KVClient
import KVEtcdMessages
import KVJSON
import KVKeyFiles
import KVRedisCommands
import KVShardMap
import KVTransfers

let restoreCommand = Command(
  "restore", operands: "DIR|-", count: 1...1,
  summary: "Restore the keys of a backup into a new or an existing cluster.",
  flags: [
    Flag(
      "prefix", value: "PREFIX",
      help:
        "Restore only keys with this prefix, of database 0 or of --database ('' alone: all keys of "
        + "all databases). The cluster may have keys, and keeps them."),
    Flag(
      "database", value: "N", variable: "",
      help: "Restore only keys of this database. The cluster may have keys, and keeps them."),
    Flag(
      "only-shards", value: "NUMBERS",
      help:
        "Restore only keys of these shards, such as 0-31,40. The cluster may have keys, and keeps "
        + "them."),
    Flag(
      "only-namespace", value: "NAME", variable: "",
      help: "Restore only this namespace of etcd's API. The cluster keeps its other keys."),
    untilFlag,
    Flag(
      "skip-damaged", variable: "",
      help: "Leave out the damaged shards of the backup, and name them, instead of failing."),
    Flag(
      "overwrite",
      help:
        "With --prefix, --database, --only-shards or --only-namespace: replace existing keys, "
        + "except those that clients change meanwhile."),
    Flag("rate", value: "BYTES", help: "Store at most this much per second, such as 50MiB."),
    Flag(
      "progress", value: "DIR",
      help: "Folder for the progress file. Default: shardkv in $XDG_STATE_HOME or ~/.local/state."
    ),
  ],
  details: """
    DIR is a folder or tar archive that 'backup' has written; '-' reads an archive from standard
    input. Keys get back their values, versions and deadlines. Expired keys are skipped. The cluster
    may have other groups and another number of shards. Unless only a part is restored, it must be
    empty. The whole backup is checked before the first key is stored. The folder of an incremental
    backup restores the state at that backup. The command says if the backup does not show one
    moment, and warns if none of its keys matches --prefix, --database and --only-shards.
    If the restore is interrupted, run the same command again: it continues where it stopped.

    The command needs about 100 MiB of memory, and more for incremental backups. It continues
    while replicas fail, and gives up when nothing was stored for a minute, or for --timeout. Keys
    appear one after the other, with new revisions. A large collection appears when all of it has
    arrived, so with --overwrite it is in memory twice until then.

    Each shard confirms its count at the end, and the command fails if a flush or a recovery has
    removed restored keys. A key that a client deletes after it was restored stays deleted, unless
    the restore is continued more than an hour after an interruption. After a flush or after 30
    days, it starts from the beginning. If the cluster has the id of the backup's, restart native
    clients whose timeout is longer than the age of the backup: they could repeat a write.

    Exit codes: 1 if the cluster or a database does not fit or a script was not restored, 65 if
    the backup is damaged, 69 if the command gives up, 73 if the servers are full.

    Examples: shardkv-cli restore /backups/monday
              shardkv-cli restore /backups/week --until 2026-12-20T14:02Z
              shardkv-cli restore /backups/monday --database 3
              shardkv-cli restore monday.tar --prefix user: --overwrite --rate 20MiB
    More: docs/guides/backups.md
    """)

extension App {
  func restore() throws -> ExitCode {
    try parsed.refuseRepeated("prefix", "only-shards", "only-namespace")
    let rate = try parsed.integer("rate") ?? 0
    let shards = try parsed["only-shards"].map { try Self.shardNumbers($0) }
    let namespace = try onlyNamespace()
    let filter = KeyFilter(prefix: Array((parsed["prefix"] ?? "").utf8), database: try database())
    let isPartial = parsed.isGiven("prefix") || !filter.isEmpty || shards != nil || namespace != nil
    let prefix = isPartial ? DatabaseNames.prefix(filter.database ?? 0) + filter.prefix : nil
    let isReplacing = parsed.isOn("overwrite")
    if isReplacing, prefix == nil {
      throw UsageError(
        "--overwrite needs --prefix, --database, --only-shards or --only-namespace: without them "
          + "the cluster must be empty")
    }
    let chain = try backupToRestore(parsed.operands[0])
    let host = CommandHost(clients, ProgressLine(isReported: true))
    defer { host.clear() }
    let client = try transferClient(host, patience: patience(seconds: 60))
    if let last = shards?.max(), case let count = client.configuration.layout.shardCount,
      last >= count
    {
      Console.message("Warning: --only-shards names shard \(last), but the last is \(count - 1).")
    }
    let (cluster, _) = try survey(client.configuration)
    let isSource = try cluster == chain.newest.cluster && hasMade(chain.newest)
    if cluster == chain.newest.cluster, !isSource { warnOfNamesake(of: chain.newest) }
    let check = try checkBeforeRestore(chain, namespace)

    var name = RestoreName(
      backup: chain.newest.backup, cluster: cluster, prefix: prefix, isReplacing: isReplacing)
    (name.shards, name.only, name.isOfDatabaseZero) = (shards, namespace?.key, filter.database == 0)
    name.damagedShards = check.faults.map(\.shard)
    name.skippedKeys = isReplacing ? check.unfinishedNamespaces : []
    try checkDatabasesFit(
      BackupKeys(chain, without: name.damagedShards), name, client.configuration)
    var job = RestoreJob(client, name, try ProgressFile(name, in: parsed["progress"]))
    (job.rate, job.isIntoSource) = (rate, isSource)
    clients.catchSignals([SIGINT, SIGTERM])
    let result = try job.run(chain)
    host.clear()
    if isPartial, namespace == nil, let remark = Self.remark(onMissing: chain.newest.scripts.count)
    {
      Console.message(remark)
    }
    if result.totals.keys == 0, !result.isInterrupted, !filter.isEmpty || shards != nil {
      try warnOfNoMatch(filter, in: BackupKeys(chain, without: name.damagedShards))
    }
    if namespace != nil, result.totals.kept > 0 {
      throw Failure(.no, "the cluster already has this namespace: add --overwrite to replace it")
    }
    return report(result)
  }

  /// A database that stays in one group cannot use the memory of the others.
  private func checkDatabasesFit(_ backup: BackupKeys, _ name: RestoreName, _ target: Configuration)
    throws(Failure)
  {
    guard target.layout.mapping == .databases else { return }
    var keys = backup
    let needed = try Self.reading { () throws(BackupFault) in
      try keys.memoryBytes(at: clients.now.wall) { name.includes($0, in: target.layout) }
    }
    for place in try clusterView(needsConfiguration: true).databases {
      guard let most = place.bytesMax, needed[place.database] > most else { continue }
      throw Failure(
        .no,
        "database \(place.database) needs at least \(sized(needed[place.database])) of memory, but "
          + "it stays in group \(place.group), which has \(sized(most)) for data. Give that "
          + "group's replicas more memory, choose a larger group with 'shardkv-cli move "
          + "\(place.shard) GROUP', or restore into a cluster with '--mapping slots'.\n"
          + "Nothing was stored.")
    }
  }

  /// Names the databases in which the prefix would match, because a wrong one is the usual cause.
  private func warnOfNoMatch(_ filter: KeyFilter, in backup: BackupKeys) throws(Failure) {
    let shards = parsed["only-shards"].map { " in the shards \($0)" } ?? ""
    Console.message("Warning: the backup has no key\(filter.isEmpty ? "" : " \(filter)")\(shards).")
    if filter.isEmpty { return }
    var keys = backup
    let others = try Self.reading { () throws(BackupFault) in
      try keys.databases(withPrefix: filter.prefix).filter { $0 != filter.database ?? 0 }
    }
    if others.isEmpty { return }
    Console.message(
      "These databases have \(filter.prefix.isEmpty ? "keys" : "keys with that prefix"): "
        + "\(others.map { "\($0)" }.joined(separator: ", ")). Choose one with --database.")
  }

  private func onlyNamespace() throws(UsageError) -> NamespaceName? {
    guard let text = parsed["only-namespace"] else { return nil }
    for flag in ["prefix", "database", "only-shards"] where parsed.isGiven(flag) {
      throw UsageError("--only-namespace and --\(flag) exclude each other")
    }
    guard let name = NamespaceName(trimmed(text).utf8) else {
      throw UsageError("--only-namespace: a name has \(NamespaceName.rule)")
    }
    return name
  }

  private func backupToRestore(_ path: String) throws(Failure) -> BackupChain {
    let until = try until()
    if path != "-", access(path, F_OK) != 0 {
      throw Failure(.damagedData, "cannot open \(path): \(String(cString: strerror(errno)))")
    }
    if path != "-", RDBKeys.isOne(path) {
      throw Failure(.damagedData, "\(path) is an RDB file, not a backup: use 'shardkv-cli import'")
    }
    let (chain, missing) = try Self.reading { () throws(BackupFault) in
      try BackupStore.open(path, until: until, endsAtDamage: parsed.isOn("skip-damaged"))
    }
    if let missing {
      Console.message(
        "\(missing) is missing or damaged, so that backup is unusable. Restoring the one before "
          + "it, from \(chain.newest.time).")
    }
    try Self.check(chain, until: until)
    for line in Self.gaps(of: chain.newest) { Console.message(line) }
    return chain
  }

  /// Reads all keys first, to find damage before anything is stored.
  private func checkBeforeRestore(_ chain: BackupChain, _ namespace: NamespaceName?) throws(Failure)
    -> BackupCheck
  {
    let check = Self.check(chain)
    if let damage = check.damage, !parsed.isOn("skip-damaged") {
      throw Failure(.damagedData, "damaged or incomplete: \(damage)\nNothing was stored.")
    }
    for (shard, fault) in check.faults { Console.message("Leaving out shard \(shard): \(fault)") }
    Self.warn(ofUnfinished: check.unfinishedNamespaces)
    let whole = check.namespaces.filter { !check.unfinishedNamespaces.contains($0) }
    if let namespace, !whole.contains(namespace.key) {
      let names = whole.compactMap { NamespaceName(key: $0)?.description }.sorted()
      throw Failure(
        .no,
        "the backup has no complete namespace \(namespace). It has: "
          + (names.isEmpty ? "none" : names.joined(separator: ", ")))
    }
    return check
  }

  /// Parses a list such as `0-31,40`.
  static func shardNumbers(_ text: String) throws(UsageError) -> Set<Int> {
    var numbers: Set<Int> = []
    for part in text.split(separator: ",", omittingEmptySubsequences: false) {
      let ends = part.split(separator: "-", maxSplits: 1, omittingEmptySubsequences: false)
        .map { Int($0.filter { $0 != " " }) }
      guard let first = ends.first ?? nil, let last = ends.last ?? nil,
        0 <= first, first <= last, last < ShardLayout.shardCountMax
      else { throw UsageError("--only-shards: '\(text)' is not a list of shards, such as 0-31,40") }
      numbers.formUnion(first...last)
    }
    return numbers
  }

  /// The remark that a partial restore leaves out scripts and functions, because they have no
  /// prefix; `nil`: there are none.
  static func remark(onMissing scripts: Int) -> String? {
    if scripts == 0 { return nil }
    let omitted =
      scripts == 1
      ? "1 script or library of functions was" : "\(grouped(scripts)) scripts and libraries were"
    return "\(omitted) not restored, because --prefix, --database and --only-shards restore only "
      + "keys. Load what the cluster lacks with SCRIPT LOAD and FUNCTION LOAD."
  }

  static func reading<Result>(_ body: () throws(BackupFault) -> Result) throws(Failure) -> Result {
    do {
      return try body()
    } catch {
      let kind: String = error.isDamage ? "damaged or incomplete: " : ""
      throw Failure(.damagedData, "\(kind)\(error)\nNothing was stored.")
    }
  }

  /// Whether a backup with this cluster's name is of this cluster, and not of an earlier one.
  func hasMade(_ backup: BackupManifest) throws(Failure) -> Bool {
    // If the configuration was deleted, the answer is a later one; if it never existed, an earlier
    // one.
    let then = try configuration(backup.configuration)
    return then.number == backup.configuration
      ? then.madeAt == backup.configurationMadeAt : then.number > backup.configuration
  }

  /// Clients of the old cluster can connect to a new one with its name, which does not recognize
  /// their repeated writes. They only repeat a write until its time limit.
  private func warnOfNamesake(of backup: BackupManifest) {
    Console.message(
      "This is a new cluster with the name of the one in the backup. A native client that has "
        + "been repeating a write since before \(UniversalTime(milliseconds: backup.ended).text) "
        + "could have it applied twice: restart clients whose time limit is that long.")
  }

  func report(_ run: RestoreResult) -> ExitCode {
    let totals = run.totals
    if run.isInterrupted {
      Console.message(
        "Interrupted. Stored so far: \(counted(totals.stored)). Run the same command again to "
          + "continue.")
      return .interrupted
    }
    var text = "\(counted(totals.stored)) restored in \(lasting(milliseconds: run.milliseconds))"
    if totals.kept > 0 {
      text += "; \(grouped(totals.kept)) existing \(totals.kept == 1 ? "key" : "keys") kept"
    }
    if totals.expired > 0 { text += "; \(grouped(totals.expired)) expired and skipped" }
    if isJSON {
      let document = JSON.fields([
        "restored": .integer(totals.stored), "kept": .integer(totals.kept),
        "overdue": .integer(totals.expired), "bytes": .integer(run.bytes),
        "milliseconds": .count(run.milliseconds), "gone": .integer(run.gone),
      ])
      Console.line(document.text, after: text)
    }
    Console.message(text)
    if run.gone > 0 {
      Console.message(
        "Warning: at least \(grouped(run.gone)) of these keys no longer exist: they have expired, "
          + "or were evicted or deleted by clients.")
    }
    return run.hasScripts ? .done : .no
  }
}
