import Glibc
import KVBackup
import KVBasics
import KVEventLoop
import KVJSON
import KVTransfers

/// `backup verify`.
extension App {
  /// The most differences that are printed as text.
  private static let shownDifferencesMax = 20

  func verifyBackup(_ path: String) throws(Failure) -> ExitCode {
    let (chain, check) = try wholeBackup(path)
    let newest = chain.newest
    var fields: [JSON.Field] = [
      ("whole", JSON.bool(true)), ("backup", .string("\(newest.backup)")),
      ("backups", .integer(chain.volumes.count)), ("keys", .integer(newest.keys)),
      ("bytes", .integer(newest.bytes)), ("began", .count(newest.began)),
      ("missing", newest.missingShards), ("older", newest.olderShards),
      ("oneMoment", newest.oneMoment), ("unchecked", newest.uncheckedShards),
    ].map { JSON.Field(name: $0, value: $1) }
    var lines =
      [
        "\(chain.countText) with \(counted(newest.keys)) of \(sized(newest.bytes)), from "
          + "\(newest.time): no damage found."
      ] + Self.gaps(of: newest)
    Self.warn(ofUnfinished: check.unfinishedNamespaces)
    let comparison = parsed.isOn("compare") ? try compareWithCluster(chain) : nil
    if let comparison {
      fields.append(JSON.Field(name: "comparison", value: Self.document(comparison)))
      lines += Self.lines(comparison)
    }
    show(.object(fields), lines)
    return comparison?.isEqual == false ? .no : .done
  }

  /// Reads every byte of a chain.
  static func check(_ chain: BackupChain) -> BackupCheck {
    var line = ProgressLine(isReported: true)
    defer { line.clear() }
    return BackupCheck(chain) { count in
      line.show(Loop.now().monotonic) {
        "Checking the backup: \(count) of \(chain.newest.shards.count) shards"
      }
    }
  }

  private func wholeBackup(_ path: String) throws(Failure) -> (BackupChain, BackupCheck) {
    func damage(_ text: String) -> Failure {
      Failure(.damagedData, "the backup is damaged or incomplete: \(text)")
    }
    let until = try until()
    let found: FoundBackup
    do {
      found = try BackupStore.open(path, until: until)
    } catch {
      throw damage("\(error)")
    }
    try Self.check(found.chain, until: until)
    let check = Self.check(found.chain)
    if let text = check.damage { throw damage(text) }
    if let missing = found.missing {
      throw damage(
        "\(missing): the file is missing, so this backup is unfinished or damaged. Still "
          + "restorable: \(found.chain.countText) with \(counted(found.chain.newest.keys)), from "
          + found.chain.newest.time)
    }
    return (found.chain, check)
  }

  /// Reads the cluster like a backup, into a temporary file.
  private func compareWithCluster(_ chain: BackupChain) throws(Failure) -> BackupComparison {
    let host = CommandHost(clients)
    defer { host.clear() }
    let client = try transferClient(host, patience: patience(seconds: 60))
    let (cluster, replicas) = try survey(client.configuration)
    let file = try Self.comparing { () throws(BackupFault) in
      try OpenFile.temporary("the cluster's keys")
    }
    var places: [String: Range<Int>] = [:]
    var job = BackupJob(client, of: cluster) { name, bytes throws(Failure) in
      places[name] = try Self.comparing { () throws(BackupFault) in try file.append(bytes) }
    }
    (job.consistency, job.replicas, job.rate) = (.shardByShard, replicas, try backupRate())
    let manifest = try job.run()
    let volume = BackupVolume(manifest, ArchiveFiles(file, places, folder: ""))
    return try Self.comparing { () throws(BackupFault) in
      try BackupComparison(chain, cluster: BackupChain([volume]))
    }
  }

  private static func comparing<Value>(_ body: () throws(BackupFault) -> Value) throws(Failure)
    -> Value
  {
    do {
      return try body()
    } catch {
      throw Failure(.inputOutput, "cannot compare the backup with the cluster: \(error)")
    }
  }

  private static func lines(_ comparison: BackupComparison) -> [String] {
    if comparison.isEqual { return ["The cluster has the same \(counted(comparison.keys))."] }
    var lines: [String] = []
    if case let count = comparison.differences.count, count > 0 {
      lines.append(
        "The cluster differs in \(comparison.hasMore ? "more than " : "")\(counted(count))"
          + (count > shownDifferencesMax ? ", such as:" : ":"))
      lines += comparison.differences.prefix(shownDifferencesMax).map {
        "  \(shown(stored: $0.key)): \($0.kind.rawValue)"
      }
    }
    if comparison.missingScripts > 0 {
      lines.append("The cluster lacks \(comparison.missingScripts) of its scripts and libraries.")
    }
    return lines
  }

  private static func document(_ comparison: BackupComparison) -> JSON {
    let differences = comparison.differences.map {
      JSON.fields(["key": .bytes($0.key), "kind": .string("\($0.kind)")])
    }
    return .fields([
      "equal": .bool(comparison.isEqual), "keys": .integer(comparison.keys),
      "differences": .array(differences), "more": .bool(comparison.hasMore),
      "missingScripts": .integer(comparison.missingScripts),
    ])
  }
}

extension BackupCheck {
  /// The first fault, and what can be done; `nil`: there is none.
  var damage: String? {
    faults.first.map {
      "\($0.fault)\n'restore --skip-damaged' restores all but \(App.shards(faults.map(\.shard)))."
    }
  }
}

extension BackupChain {
  fileprivate var countText: String { volumes.count == 1 ? "1 backup" : "\(volumes.count) backups" }
}
