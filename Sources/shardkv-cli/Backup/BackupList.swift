import Glibc
import KVBackup
import KVBasics
import KVDaemon
import KVJSON

extension App {
  /// Shows the backups in a folder, or the one that it is. It reads only their manifests.
  func listBackups(in folder: String) throws(Failure) -> ExitCode {
    let names: [String]? = Files.names(in: folder)
    let problem: String = String(cString: strerror(errno))
    guard names != nil || Self.mayBeBackup(folder) else {
      throw Failure(.inputOutput, "cannot read \(folder): \(problem)")
    }
    let prefix: String = folder.hasSuffix("/") ? folder : folder + "/"
    var paths: [String] = [folder]
    if let names, !names.contains(BackupManifest.name) { paths = names.map { prefix + $0 } }
    var chains: [(path: String, chain: BackupChain)] = []
    for path in paths where Self.mayBeBackup(path) {
      do {
        let found = try BackupStore.open(path)
        if let missing = found.missing {
          Console.message("The last backup in \(path) is unfinished: \(missing) is missing.")
        }
        chains.append((path, found.chain))
      } catch {
        Console.message("\(path) is unfinished or damaged: \(error)")
      }
    }
    chains.sort { ($0.chain.newest.began, $0.path) < ($1.chain.newest.began, $1.path) }
    let rows: [[String]] = chains.flatMap { Self.rows(of: $0.chain, at: $0.path) }
    show(
      JSON.fields(["backups": .array(chains.map { Self.json(of: $0.chain, at: $0.path) })]),
      rows.isEmpty
        ? ["\(folder) contains no backups."]
        : table(["PATH", "TIME", "KEYS", "SIZE", "MISSING SHARDS", "KIND"], rows, right: [2, 3]))
    return .done
  }

  /// Other files and folders, such as `lost+found`, are passed over.
  private static func mayBeBackup(_ path: String) -> Bool {
    var status: stat = stat()
    guard stat(path, &status) == 0 else { return false }
    guard status.st_mode & S_IFMT == S_IFDIR else {
      return status.st_mode & S_IFMT == S_IFREG && path.hasSuffix(".tar")
    }
    guard let names = Files.names(in: path) else { return !path.hasSuffix("/lost+found") }
    return names.contains { $0 == BackupManifest.name || $0.hasSuffix(".skb") }
  }

  /// A row for the full backup, and one for each incremental one.
  private static func rows(of chain: BackupChain, at path: String) -> [[String]] {
    let manifests = chain.volumes.map(\.manifest)
    return manifests.enumerated().map { number, one in
      let isLoss = number > 0 && one.hasLostMostKeys(of: manifests[number - 1])
      return [
        path, one.time, grouped(one.keys), sized(one.bytes),
        one.absent.isEmpty ? "none" : ranges(one.absent.map(\.index)),
        (number == 0 ? "full" : ChainFolders.name(number))
          + (isLoss ? " (most keys have gone)" : ""),
      ]
    }
  }

  private static func json(of chain: BackupChain, at path: String) -> JSON {
    let newest: BackupManifest = chain.newest
    return JSON.fields([
      "path": .string(path), "backup": .string("\(newest.backup)"),
      "backups": .integer(chain.volumes.count), "keys": .integer(newest.keys),
      "bytes": .integer(newest.bytes), "began": .count(newest.began),
      "missing": newest.missingShards, "oneMoment": newest.oneMoment,
      "chain": .array(
        chain.volumes.map(\.manifest).map {
          .fields([
            "backup": .string("\($0.backup)"), "began": .count($0.began), "keys": .integer($0.keys),
            "bytes": .integer($0.bytes),
          ])
        }),
    ])
  }
}
