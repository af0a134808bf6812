import Glibc
import KVArguments
import KVBasics
import KVClerk
import KVClient
import KVJSON
import KVKeyFiles
import KVShardMap
import KVTransfers

let importCommand = Command(
  "import", operands: "[FILE|URL]", count: 0...1,
  summary: "Store the keys of a file, of standard input, or of a running Redis.",
  flags: [
    formatFlag,
    Flag("skip", help: "Of an RDB file: leave out the keys that cannot be stored."),
  ] + liveCopyFlags,
  details: """
    Reads the output of 'export' and 'scan --json', and Redis commands as other tools write them:
    SELECT, SET, SETEX, PSETEX, RESTORE, DEL, UNLINK, PERSIST, EXPIRE with its variants, FUNCTION
    LOAD, and those that build collections, such as RPUSH, HSET, SADD, ZADD and XADD. A line can say
    when its key expires: "ttl" (seconds), "pttl" or "ttlMs" (milliseconds), or "expiresAtMs"
    (milliseconds since 1970); -1 means never. "db" is the number of its database. Expired keys are
    skipped. Other fields are ignored, and listed at the end.
    Keys that exist get the values of the file; other keys stay as they are. So you can run an
    interrupted import again. A mistake in the file stops the import with exit code 65; everything
    before it is stored.
    Also reads an RDB file of Redis up to 8.10 or Valkey up to 9, such as dump.rdb, but not from
    a pipe: all of it is checked first, and keys that cannot be stored are listed.
    With a URL it copies a running Redis or Valkey into an empty cluster, as a replica does:
    redis://[USER[:PASSWORD]@]HOST[:PORT] for a server or any node of a cluster, rediss://… with
    TLS, redis+sentinel://HOST:PORT,…/MASTER through Sentinel. The password can also be in
    SHARDKV_SOURCE_PASSWORD, and that of the sentinels in SHARDKV_SENTINEL_PASSWORD. After any
    break, run the same command again. More: docs/guides/coming-from-redis.md

    In a file of commands, those of one list or stream may total 40 MiB if they are consecutive,
    or 3 MiB if commands for up to 32 other keys come between them. Other collections above 3 MiB
    are stored in parts. If the file later says that such a key has expired, its former value is
    gone, too; so it is for any key whose deadline comes more than 32 keys later.

    --skip cannot skip the arrays of Redis 8.8 or the hash templates of 8.10. Of an append-only
    folder, only the base can be imported. An increment is recognized by the ending .incr.aof, or
    by a command in its first 4 MiB that only a log has, and is refused.

    A live copy needs only +psync +replconf +ping at the source, and a second --follow takes over
    from the first. It stops at SWAPDB, at geospatial results that are stored with ANY, and in a
    Redis Cluster at FLUSHALL and slots that move; with several groups also at SORT BY with STORE,
    and at RENAME of more than 64 MiB. It also stops if a restarted source lacks more than a tenth
    of the keys, or has cut it off during three snapshots. --verify compares only the estimate of
    a HyperLogLog, and no times or counters of consumer groups. --cut-over is refused if the
    cluster has fewer keys than the source, or a group was recovered during the copy.

    Examples: shardkv-cli import backup.jsonl
              shardkv-cli import /var/lib/redis/dump.rdb
              zcat backup.jsonl.gz | shardkv-cli import
              shardkv-cli import redis://10.0.0.9:6379 --follow
    """)

extension App {
  func importKeys() throws -> ExitCode {
    if let code = try liveCopy() { return code }
    try AppendOnlyFolder.check(parsed.operands.first ?? "-")
    if let path = parsed.operands.first, path != "-", RDBKeys.isOne(path) {
      return try importRDB(path)
    }
    let format = try dumpFormat()
    let source = try ImportSource(parsed.operands.first ?? "-")
    let host = CommandHost(clients, ProgressLine(isWanted: !source.isTerminal))
    let client = try transferClient(host)
    if source.isTerminal { Console.message("Type lines, then press Ctrl-D.") }
    clients.catchSignals([SIGINT, SIGTERM])
    var run = ImportRun(
      client, source: source, parser: ImportParser(format: format, now: 0),
      clockLead: clockLead(client.configuration))
    let start = clients.now.monotonic
    do {
      defer { host.clear() }
      try run.run()
    } catch {
      throw Failure(
        error.code,
        "\(error.message)\nStored so far: \(counted(run.queue.doneCount)). Those that were under "
          + "way may be stored, too. Fix the problem, then import the file again: that does no "
          + "harm to keys that are already stored.")
    }
    let areLoaded = try client.load(
      run.parser.libraries.map { .loadLibrary($0, isReplacing: true) })
    let code = try report(run, start)
    return code == .done && !areLoaded ? .no : code
  }

  /// The difference between the clock for expiry times and this machine's, in milliseconds; 0: no
  /// leader answers.
  private func clockLead(_ configuration: Configuration) -> Int64 {
    let replicas = clients.statuses(
      of: configuration.replicaAddresses, timeout: min(timeout, 500 * nanosecondsPerMillisecond))
    let clocks = replicas.compactMap(\.status.clock?.group)
    return clocks.max().map { Int64(clamping: $0) - Int64(clamping: clients.now.wall) } ?? 0
  }

  /// Explains where clients find the keys of other databases than 0.
  func noteDatabases(_ list: String, of holder: String = "file") {
    Console.message(
      "The \(holder) has keys of other databases: \(list). Clients find them after SELECT, which "
        + "works with the routing 'proxy', the default of 'start'.")
  }

  private func report(_ run: ImportRun, _ start: UInt64) throws(Failure) -> ExitCode {
    let count = run.queue.doneCount
    let (expired, ignored) = (run.parser.expiredCount, run.parser.ignored)
    if isJSON {
      let document = JSON.fields([
        "imported": .integer(count), "expired": .integer(expired),
        "ignoredFields": .array(ignored.map { .string($0) }),
      ])
      Console.line(document.text, after: "\(counted(count)) stored")
    }
    if let mistake = run.mistake {
      throw Failure(
        .damagedData,
        "\(run.source.name), \(mistake.place): \(mistake.reason)\n"
          + "Stored before it: \(counted(count)). Correct the file and import it again.")
    }
    if run.isInterrupted {
      Console.message(
        "Interrupted. Stored: \(counted(count)), up to \(run.parser.unit) \(run.lastPlace). "
          + "Import the file again to store the rest.")
      return .interrupted
    }
    let nanoseconds = clients.now.monotonic - start
    let rest = expired > 0 ? "; \(grouped(expired)) expired and skipped" : ""
    Console.message(
      "\(counted(count)) imported in \(lasting(milliseconds: nanoseconds / 1_000_000))\(rest)")
    if !run.parser.otherDatabases.isEmpty {
      let list = run.parser.otherDatabases.sorted().map { "\($0)" }.joined(separator: ", ")
      noteDatabases(list)
    }
    if !ignored.isEmpty {
      let names = ignored.map { shown(Array($0.utf8)) }.joined(separator: ", ")
      let more = ignored.count < ImportParser.ignoredMax ? "" : " and possibly others"
      Console.message("Ignored fields: \(names)\(more)")
    }
    return .done
  }
}

/// A file or standard input.
struct ImportSource: ImportInput {
  let name: String
  private let descriptor: Int32
  /// `nil`: not a regular file.
  private let size: Int?
  private var offset = 0
  private(set) var isAtEnd = false
  /// The last read returned nothing.
  private(set) var isStalled = false

  init(_ path: String) throws(Failure) {
    name = path == "-" ? "standard input" : path
    descriptor = path == "-" ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC)
    var status = stat()
    guard descriptor >= 0, fstat(descriptor, &status) == 0 else { throw Self.failure(name) }
    let isPlain = status.st_mode & S_IFMT == S_IFREG && status.st_size > 0
    size = isPlain ? Int(status.st_size) : nil
  }

  var isTerminal: Bool { isatty(descriptor) == 1 }

  /// `nil`: not a regular file.
  var share: Double? { size.map { min(1, Double(offset) / Double($0)) } }

  mutating func read(patience: Int32) throws(Failure) -> [UInt8]? {
    var ready = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
    isStalled = poll(&ready, 1, patience) < 1
    if isStalled { return nil }
    var failed = false
    let bytes = [UInt8](unsafeUninitializedCapacity: 256 << 10) { buffer, count in
      let result = Glibc.read(descriptor, buffer.baseAddress, buffer.count)
      failed = result < 0 && errno != EINTR && errno != EAGAIN
      count = max(0, result)
      isAtEnd = result == 0
    }
    if failed { throw Self.failure(name) }
    offset += bytes.count
    return bytes
  }

  private static func failure(_ name: String) -> Failure {
    Failure(.usage, "cannot read \(name): \(String(cString: strerror(errno)))")
  }
}
