import Arguments
import Backup
import Basics
import Clerk
import EventLoop
import Glibc
import KVClient
import KeyFiles
import ShardKV
import ShardMap
import StoreRequests

let restoreCommand = Command(
  "restore", operands: "DIR|-", count: 1...1,
  summary: "Restore the keys of a backup into a new or an existing cluster.",
  flags: [
    Flag(
      "prefix", value: "PREFIX",
      help:
        "Restore only keys with this prefix ('': all keys). The cluster may have keys, and "
        + "keeps them."),
    Flag(
      "only-shards", value: "NUMBERS",
      help:
        "Restore only keys of these shards, such as 0-31,40. The cluster may have keys, and keeps "
        + "them."),
    Flag(
      "overwrite",
      help:
        "With --prefix or --only-shards: replace existing keys, except those that clients change "
        + "meanwhile."),
    Flag("rate", value: "BYTES", help: "Store at most this much per second, such as 50MiB."),
    Flag(
      "progress", value: "DIR",
      help: "Folder for the progress file. Default: shardkv in $XDG_STATE_HOME or ~/.local/state."
    ),
  ],
  details: """
    DIR is a folder or tar archive that 'backup' has written; '-' reads an archive from standard
    input. Keys get back their values, versions and deadlines. Expired keys are skipped. The cluster
    may have other groups and another number of shards. Without --prefix and --only-shards it must
    be empty. The whole backup is checked before the first key is stored.
    If the restore is interrupted, run the same command again: it continues where it stopped.
    Examples: shardkv-cli restore /backups/monday
              shardkv-cli restore monday.tar --prefix user: --overwrite --rate 20MiB
    More: docs/guides/backups.md
    """)

extension App {
  func restore() throws -> ExitCode {
    let rate = try parsed.integer("rate") ?? 0
    let shards = try parsed["only-shards"].map { try Self.shardNumbers($0) }
    let isPartial = parsed.isGiven("prefix") || shards != nil
    let prefix = isPartial ? Array((parsed["prefix"] ?? "").utf8) : nil
    let isReplacing = parsed.isOn("overwrite")
    if isReplacing, prefix == nil {
      throw UsageError(
        "--overwrite needs --prefix or --only-shards: without them the cluster must be empty")
    }
    if case let path = parsed.operands[0], path != "-", access(path, F_OK) != 0 {
      throw Failure(.damagedData, "cannot open \(path): \(String(cString: strerror(errno)))")
    }
    if case let path = parsed.operands[0], path != "-", RDBKeys.isOne(path) {
      throw Failure(.damagedData, "\(path) is an RDB file, not a backup: use 'shardkv-cli import'")
    }
    let found = try Self.reading { () throws(BackupFault) in
      try BackupStore.open(parsed.operands[0])
    }
    let chain = found.chain
    if let missing = found.missing {
      Console.message(
        "\(missing) is missing, so that backup is unfinished or damaged. Restoring the one before "
          + "it, from \(UniversalTime(milliseconds: chain.newest.began).text).")
    }
    for line in Self.gaps(of: chain.newest) { Console.message(line) }
    let configuration = try configurationWithGroups()
    let (cluster, _) = try survey(configuration)
    try warnOfNamesake(of: chain.newest, cluster)

    let name = RestoreName(
      backup: chain.newest.backup, cluster: cluster, prefix: prefix, isReplacing: isReplacing,
      shards: shards)
    let progress = try RestoreProgress(name, in: parsed["progress"])
    try raiseRevisions(configuration.layout, above: chain.newest)
    let states = try begin(name, progress, configuration.layout)
    var checked = BackupKeys(chain)
    try check(&checked, "the backup")
    let run = try store(
      BackupKeys(chain), states, name, progress, rate: rate, configuration.layout)
    let scripts = chain.newest.scripts
    if prefix == nil {
      restore(scripts.map { .load($0) }, configuration)
    } else if let remark = Self.remark(onMissing: scripts.count) {
      Console.message(remark)
    }
    return report(run, progress)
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
    return "\(omitted) not restored, because --prefix and --only-shards restore only keys. Load "
      + "what the cluster lacks with SCRIPT LOAD and FUNCTION LOAD."
  }

  /// How long all groups may store nothing, such as while a group has no leader.
  private static let restorePatience = 60_000 * nanosecondsPerMillisecond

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
  private func warnOfNamesake(of backup: BackupManifest, _ cluster: ClusterID) throws(Failure) {
    guard cluster == backup.cluster, try !hasMade(backup) else { return }
    Console.message(
      "This is a new cluster with the name of the one in the backup. A native client that has "
        + "been repeating a write since before \(UniversalTime(milliseconds: backup.ended).text) "
        + "could have it applied twice: restart clients whose time limit is that long.")
  }

  /// Raises the revisions of new changes above all those of the old cluster, including the time
  /// after the backup. So old fencing tokens remain lower than new ones.
  private func raiseRevisions(_ layout: ShardLayout, above backup: BackupManifest) throws(Failure) {
    let least = backup.highestRevision + ShardGroupMachine.lostRevisionsMax
    let operations = (0..<layout.shardCount).map {
      ClerkOperation.keyspace(.raiseRevisions(above: least), of: ShardID($0))
    }
    for outcome in clients.runAll(operations, timeout: timeout) {
      switch try outcome.storeResult() {
      case .success(.ok): break
      // Groups with an older feature level have no revisions.
      case .failure(let error) where error.code == .invalid: break
      case .failure(let error): throw Self.failure(error, .no)
      case .success:
        throw Failure(.unavailable, "a shard is not served now. Nothing was stored.")
      }
    }
  }

  func restoreTickets(_ layout: ShardLayout) throws(Failure) -> [RestoreTicket] {
    let shards = (0..<layout.shardCount).map { ShardID($0) }
    let outcomes = clients.runAll(
      shards.map { .keyspace(.restoreTicket, of: $0) }, timeout: timeout)
    var tickets: [RestoreTicket] = []
    for (shard, outcome) in zip(shards, outcomes) {
      switch try outcome.storeResult() {
      case .success(.restore(.ticket(let ticket))): tickets.append(ticket)
      case .success:
        throw Failure(.unavailable, "shard \(shard) is not served now. Nothing was stored.")
      case .failure(let error) where error.code == .invalid:
        throw Failure(
          .no,
          "the group of shard \(shard) cannot restore backups yet: upgrade all nodes, then run "
            + "'shardkv-cli upgrade --confirm'. Nothing was stored.")
      case .failure(let error): throw Self.failure(error, .no)
      }
    }
    return tickets
  }

  /// Continues an interrupted restore with the same name, or starts a new one.
  func begin(
    _ name: RestoreName, _ progress: RestoreProgress, _ layout: ShardLayout
  ) throws(Failure) -> [ShardRestore] {
    let tickets = try restoreTickets(layout)
    if let states = progress.read(shardCount: tickets.count) {
      let isThere = zip(states, tickets).allSatisfy {
        $0.isThere($1, isReplacing: name.isReplacing)
      }
      if isThere {
        let count = states.reduce(0) { $0 + $1.totals.keys }
        Console.message(
          "Continuing an interrupted restore after \(counted(count)) (\(progress.path)).")
        return states
      }
      Console.message(
        "The keys of an interrupted restore no longer exist: starting from the beginning.")
    }
    let count = tickets.reduce(0) { $0 + $1.keys }
    guard name.prefix != nil || count == 0 else {
      throw Failure(
        .no,
        "the cluster already has \(counted(count)), but a full restore needs an empty cluster. Add "
          + "--prefix PREFIX to restore only keys with that prefix, or --prefix '' for all keys. "
          + "Existing keys stay unless you add --overwrite.")
    }
    let states = tickets.map { ShardRestore(ticket: $0) }
    try progress.write(states)
    return states
  }

  /// Reads all keys first, to find damage before anything is stored.
  func check(_ keys: inout some RestoreSource, _ name: String) throws(Failure) {
    var line = ProgressLine(isReported: true)
    defer { line.clear() }
    try Self.reading { () throws(BackupFault) in
      var count = 0
      while try keys.next() != nil {
        count += 1
        guard count.isMultiple(of: 1_000) else { continue }
        line.show(Loop.now().monotonic) { "Checking \(name): \(fixed(keys.share * 100, 0)) %" }
      }
    }
  }

  func store(
    _ keys: some RestoreSource, _ states: [ShardRestore], _ name: RestoreName,
    _ progress: RestoreProgress, rate: Int = 0, _ layout: ShardLayout
  ) throws(Failure) -> RestoreRun {
    clients.catchSignals([SIGINT, SIGTERM])
    let queue = RestoreQueue(layout, states, isReplacing: name.isReplacing)
    let patience = parsed.isGiven("timeout") ? timeout : Self.restorePatience
    var run = RestoreRun(
      keys, RestoreRequests(queue, patience: patience, rate: rate, now: clients.now.monotonic),
      progress, clients: clients, timeout: timeout
    ) {
      $0.key.starts(with: name.prefix ?? [])
        && name.shards?.contains(layout.shard(of: $0.key).index) ?? true
    }
    var line = ProgressLine(isReported: true)
    defer { line.clear() }
    do {
      try run.run { run, now in line.show(now) { run.text } }
    } catch {
      throw Failure(
        error.code,
        "\(error.message)\nStored so far: \(counted(run.totals.stored)). "
          + "Run the same command again to continue.")
    }
    return run
  }

  func report(_ run: RestoreRun, _ progress: RestoreProgress) -> ExitCode {
    let totals = run.totals
    if run.isInterrupted {
      Console.message(
        "Interrupted. Stored so far: \(counted(totals.stored)). Run the same command again to "
          + "continue.")
      return .interrupted
    }
    progress.remove()
    var text = "\(counted(totals.stored)) restored in \(lasting(milliseconds: run.milliseconds))"
    if totals.kept > 0 { text += "; \(grouped(totals.kept)) existing keys kept" }
    if totals.expired > 0 { text += "; \(grouped(totals.expired)) expired and skipped" }
    if isJSON {
      let document = JSON.fields([
        "restored": .integer(totals.stored), "kept": .integer(totals.kept),
        "overdue": .integer(totals.expired), "bytes": .integer(run.requests.queue.doneBytes),
        "milliseconds": .count(run.milliseconds),
      ])
      Console.line(document.text, after: text)
    }
    Console.message(text)
    return .done
  }
}
