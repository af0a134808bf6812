import Glibc
import KVArguments
import KVBasics
import KVClient
import KVKeyFiles
import KVRDB
import KVRedisCommands
import KVTransfers

let formatFlag = Flag(
  "format", value: "jsonl|resp", choices: DumpFormat.allCases.map(\.rawValue),
  help: "jsonl: one JSON document per line; resp: commands for 'redis-cli --pipe'.")

let databaseFlag = Flag(
  "database", value: "N", variable: "", help: "Only the keys of this database.")

private let exportFormats: [String] = DumpFormat.allCases.map(\.rawValue) + ["rdb", "rdb-valkey"]

let exportCommand = Command(
  "export", operands: "[FILE]", count: 0...1,
  summary: "Write all keys to a file, or to standard output.",
  flags: [
    Flag(
      "format", value: "FORMAT", choices: exportFormats,
      help: "jsonl (default): JSON lines; resp: for 'redis-cli --pipe'; rdb, rdb-valkey: dump.rdb."
    ),
    // Without variables, because one that is meant for another command would leave keys out.
    Flag("prefix", value: "PREFIX", variable: "", help: "Only the keys with this prefix."),
    databaseFlag,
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
    FILE appears when it is complete, and only its owner can read it. Clients may keep writing: FILE
    shows one moment, or a warning says why not. Without FILE, and with --prefix or --database, each
    key in jsonl and resp has a value that it had at some time during the export, and a message says
    so. A warning says if no key matches these two options.

    In jsonl and resp, collections above 64 MiB are left out, with exit code 1. An export that
    lacks keys which the nodes have counted exits with code 65. One in the format rdb fails if it
    cannot show one moment. A Redis Cluster refuses the SELECT of the format resp.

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
    let format = DumpFormat(rawValue: name)
    guard format != nil || path != "-" || !Console.isTerminal else {
      throw Failure(.usage, "an RDB file is not for a terminal: name a FILE, such as dump.rdb")
    }
    try parsed.refuseRepeated("prefix")
    let database = try database()
    let prefix = Array((parsed["prefix"] ?? "").utf8)
    guard format != nil || prefix.isEmpty && database == nil else {
      throw Failure(.usage, "an RDB file has all keys: use jsonl or resp for a part of them")
    }
    let line = ProgressLine(isWanted: path != "-" || !Console.isTerminal, isReported: format == nil)
    let host = CommandHost(clients, line)
    let client = try transferClient(host, patience: format == nil ? patience(seconds: 30) : nil)
    if path != "-" || format == nil { clients.catchSignals([SIGINT, SIGTERM]) }
    let file = path == "-" ? nil : try WholeFile(path)
    var job = ExportJob(client) { bytes throws(Failure) in
      if let file { try file.write(bytes) } else { Console.data(bytes) }
    }
    do {
      defer { host.clear() }
      // The reader of a pipe may pause or leave, and the nodes would keep their states for nothing.
      if let format {
        try job.run(format, prefix: prefix, database: database, prefersOneMoment: file != nil)
      } else {
        try job.run(name == "rdb" ? .redis : .valkey)
      }
      try file?.finish()
    } catch {
      file?.discard()
      let advice = error.code == .usage ? "" : ": run 'export' again"
      let rest =
        file == nil
        ? "The output is incomplete: \(counted(job.keys)) written before that."
        : "\(path) was not written\(advice)."
      throw Failure(error.code, "\(error.message)\n\(rest)")
    }
    if file != nil { Console.message("\(counted(job.keys)) exported to \(path)") }
    let (leftOut, librariesLeftOut) = job.leftOut
    let filter = KeyFilter(prefix: prefix, database: database)
    if job.keys + leftOut == 0, !filter.isEmpty {
      let advice = database == nil ? " For another database, add --database." : ""
      Console.message("Warning: the cluster has no key \(filter).\(advice)")
    } else if job.keys > 1, format != nil, file == nil || !filter.isEmpty {
      Console.message(
        "This export does not show one moment, so it can contain a part of a transaction. Only an "
          + "export of all keys to a FILE, an RDB file and a backup do.")
    }
    if case let last = job.lastDatabase, last > 0 {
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

  /// The value of ``databaseFlag``.
  func database() throws -> Int? {
    try parsed.refuseRepeated("database")
    return try parsed.integer("database", in: 0...DatabaseNames.count - 1)
  }

  func dumpFormat() throws -> DumpFormat? {
    let names = DumpFormat.allCases.map(\.rawValue)
    return try parsed.choice("format", of: names).flatMap { DumpFormat(rawValue: $0) }
  }
}
