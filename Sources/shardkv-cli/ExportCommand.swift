import Arguments
import Basics
import Glibc
import KVClient
import KeyFiles
import RDB

let formatFlag = Flag(
  "format", value: "jsonl|resp", choices: DumpFormat.allCases.map(\.rawValue),
  help: "jsonl: one JSON document per line; resp: commands for 'redis-cli --pipe'.")

private let exportFormats: [String] = DumpFormat.allCases.map(\.rawValue) + ["rdb", "rdb-valkey"]

let exportCommand = Command(
  "export", operands: "[FILE]", count: 0...1,
  summary: "Write all keys to a file, or to standard output.",
  flags: [
    Flag(
      "format", value: "FORMAT", choices: exportFormats,
      help: "jsonl (default): JSON lines; resp: for 'redis-cli --pipe'; rdb, rdb-valkey: dump.rdb.")
  ],
  details: """
    Each line is a document such as {"key":"greeting","value":"hello"}. Bytes that are not UTF-8 are
    written as {"b64":"…"}. A key that expires has "expiresAtMs", in milliseconds since 1970.
    Collections have a "type" and a list of their elements: those of a hash are names and values in
    turn, and those of a sorted set members and scores. Streams are in the form of Redis' DUMP.
    A key of another database than 0 has its stored name there, such as "\\u0000db3\\u0000name".
    The format resp has SELECT before such keys, and ends with the libraries of functions, which
    jsonl leaves out.
    The format rdb has all databases and functions at one moment. Redis 7.0 and Valkey load it. If
    fields of hashes have deadlines, only Redis 7.4 and later do, and Valkey 9 needs rdb-valkey.
    FILE appears when it is complete, and only its owner can read it. Clients may keep writing: in
    jsonl and resp, each key has a value that it had at some time during the export.
    Examples: shardkv-cli export backup.jsonl
              shardkv-cli export --format resp | redis-cli --pipe
              shardkv-cli export --format rdb dump.rdb
    """)

extension App {
  func exportKeys() throws -> ExitCode {
    let path = parsed.operands.first ?? "-"
    // Nobody wants JSON in dump.rdb.
    let name: String =
      try parsed.choice("format", of: exportFormats) ?? (path.hasSuffix(".rdb") ? "rdb" : "jsonl")
    guard let format = DumpFormat(rawValue: name) else {
      return try exportRDB(to: path, name == "rdb" ? .redis : .valkey)
    }
    var file: WholeFile?
    if path != "-" {
      clients.catchSignals([SIGINT, SIGTERM])
      file = try WholeFile(path)
    }
    var (count, leftOut, librariesLeftOut) = (0, 0, 0)
    var databases: Set<Int> = []
    var line = ProgressLine(isWanted: file != nil || !Console.isTerminal)
    func write(_ bytes: [UInt8]) throws(Failure) {
      if let file { try file.write(bytes) } else { Console.data(bytes) }
    }
    do {
      try walk(detail: .lifetimes) { found, share throws(Failure) in
        let whole = found.filter { !$0.isTooLarge }
        count += whole.count
        leftOut += found.count - whole.count
        if format == .resp { databases.formUnion(whole.map(\.database)) }
        try write(format.bytes(whole))
        line.show(clients.now.monotonic) {
          "\(grouped(count)) keys, \(fixed(share * 100, 0)) % of the shards"
        }
        if clients.takeSignals().isEmpty { return true }
        throw Failure(.interrupted, "interrupted")
      }
      let libraries = try libraries()
      if let bytes = format.bytes(libraries: libraries) {
        try write(bytes)
      } else {
        librariesLeftOut = libraries.count
      }
      try file?.finish()
    } catch {
      line.clear()
      file?.discard()
      let rest =
        file == nil
        ? "\(counted(count)) written before that." : "\(path) was not written: run 'export' again."
      throw Failure(error.code, "\(error.message)\n\(rest)")
    }
    line.clear()
    if file != nil { Console.message("\(counted(count)) exported to \(path)") }
    if let last = databases.max(), last > 0 {
      Console.message(
        "The commands select databases up to \(last). A server without them, such as a Redis "
          + "Cluster, would put their keys into database 0.")
    }
    if librariesLeftOut > 0 {
      Console.message(
        "Libraries of functions were not exported (\(librariesLeftOut)): '--format resp' and "
          + "'backup' save them")
    }
    guard leftOut > 0 else { return .done }
    Console.message(
      "\(counted(leftOut)) with collections over 64 MiB were not exported: '--format rdb' and "
        + "'backup' save them")
    return .no
  }

  func dumpFormat() throws -> DumpFormat? {
    let names = DumpFormat.allCases.map(\.rawValue)
    return try parsed.choice("format", of: names).flatMap { DumpFormat(rawValue: $0) }
  }
}

/// `1 key`, `1,234 keys`
func counted(_ keys: Int) -> String { keys == 1 ? "1 key" : "\(grouped(keys)) keys" }

/// Creates a file under a temporary name and renames it when it is complete. Only its owner can
/// read it. Pipes and devices are written directly.
struct WholeFile {
  private let path: String
  private let partialPath: String?
  private let descriptor: Int32

  init(_ path: String) throws(Failure) {
    self.path = path
    var status = stat()
    let isPlain = stat(path, &status) != 0 || status.st_mode & S_IFMT == S_IFREG
    partialPath = isPlain ? path + ".partial" : nil
    descriptor = open(partialPath ?? path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
    if descriptor < 0 { throw .file(partialPath ?? path, "write") }
    // A file left by an interrupted export may have other permissions.
    if partialPath != nil, fchmod(descriptor, 0o600) != 0 { throw .file(path, "write") }
  }

  func write(_ bytes: [UInt8]) throws(Failure) {
    if let code = Console.write(bytes, to: descriptor) { throw .file(path, "write", code) }
  }

  func finish() throws(Failure) {
    // Pipes do not support sync.
    let isSynced = partialPath == nil || fsync(descriptor) == 0
    guard isSynced, close(descriptor) == 0 else { throw .file(path, "write") }
    if let partialPath, rename(partialPath, path) != 0 { throw .file(path, "write") }
  }

  func discard() { if let partialPath { unlink(partialPath) } }
}
