import Glibc
import KVArguments
import KVBackup
import KVBasics
import KVEventLoop
import KVJSON
import KVKeyFiles
import KVRDB
import KVRedisCommands
import KVShardMap
import KVTransfers

extension App {
  func importRDB(_ path: String) throws -> ExitCode {
    let host = CommandHost(clients, ProgressLine(isReported: true))
    defer { host.clear() }
    let client = try transferClient(host, patience: patience(seconds: 60))
    func open() throws(Failure) -> RDBKeys {
      try Self.reading { () throws(BackupFault) in try RDBKeys(path) }
    }
    var checked = try open()
    try check(&checked, path)
    try refuse(checked, path)
    let (cluster, _) = try survey(client.configuration)
    let name = RestoreName(
      backup: BackupID(rawValue: checked.checksum), cluster: cluster, prefix: [], isReplacing: true)
    var job = RestoreJob(client, name, try ProgressFile(name, in: parsed["progress"]))
    job.scripts = checked.libraries.map { .loadLibrary($0, isReplacing: true) }
    clients.catchSignals([SIGINT, SIGTERM])
    let result = try job.run(open())
    host.clear()
    return report(result)
  }

  /// Reads all keys first, to find damage before anything is stored.
  private func check(_ keys: inout RDBKeys, _ name: String) throws(Failure) {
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

  /// Reports keys of other databases. Throws if keys cannot be stored.
  private func refuse(_ keys: RDBKeys, _ path: String) throws(Failure) {
    let others = keys.counts.keys.sorted().filter { $0 != 0 }
    if !others.isEmpty {
      let list = others.map { "\($0) (\(counted(keys.counts[$0] ?? 0)))" }.joined(separator: ", ")
      noteDatabases(list)
    }
    guard keys.refusalCount > 0 else { return }
    var text = "\(path): \(counted(keys.refusalCount)) cannot be stored:"
    for refusal in keys.refusals { text += "\n  \(shown(refusal.key)): \(refusal.reason)" }
    let more = keys.refusalCount - keys.refusals.count
    if more > 0 { text += "\n  and \(grouped(more)) others" }
    guard parsed.isOn("skip") else {
      throw Failure(
        .damagedData, text + "\nNothing was stored. Add --skip to import the other keys.")
    }
    Console.message(text + "\nThey are skipped.")
  }
}

extension RDBKeys {
  /// Whether the file is a regular file in the RDB format.
  static func isOne(_ path: String) -> Bool {
    // A pipe can be read only once.
    guard let file = try? OpenFile(path, fault: path), file.size != nil else { return false }
    return (try? file.read(at: 0, count: 9, fault: path)).map(RDBFile.isOne) ?? false
  }

  init(_ path: String) throws(BackupFault) {
    let file = try OpenFile(path, fault: path)
    try self.init(path, size: file.size ?? 0) { offset throws(BackupFault) in
      try file.read(at: offset, count: 1 << 20, fault: path)
    }
  }
}
