import Arguments
import Backup
import Basics
import KeyFiles
import RDB
import ShardKV
import ShardMap

extension App {
  func importRDB(_ path: String) throws -> ExitCode {
    let configuration = try configurationWithGroups()
    func open() throws(Failure) -> RDBKeys {
      try Self.reading { () throws(BackupFault) in try RDBKeys(path) }
    }
    var checked = try open()
    try check(&checked, path)
    try refuse(checked, path)
    let (cluster, _) = try survey(configuration)
    let name = RestoreName(
      backup: BackupID(rawValue: checked.checksum), cluster: cluster, prefix: [], isReplacing: true)
    let progress = try RestoreProgress(name, in: parsed["progress"])
    let states = try begin(name, progress, configuration.layout)
    let run = try store(open(), states, name, progress, configuration.layout)
    let areLoaded = load(libraries: checked.libraries, configuration)
    let code = report(run, progress)
    return code == .done && !areLoaded ? .no : code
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
