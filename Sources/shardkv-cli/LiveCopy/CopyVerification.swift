import KVBasics
import KVJSON
import KVLiveCopy
import KVRESP
import KVRedisCommands
import KVRedisSource
import KVShardMap
import KVStoreRequests

/// `import URL --verify`: compares all keys of a source with those of the cluster, while clients
/// may write. A key that differs is compared again when the copy has had time to catch up.
final class CopyVerification {
  private static let roundsMax: Int = 6
  /// With more keys that differ, these are compared again before the next ones are read.
  private static let suspectsMax: Int = 20_000
  private static let listedMax: Int = 100
  private static let batchKeys: Int = 2_000

  private let app: App
  private let target: CopyTarget
  private let source: SourceKeys
  private var line: ProgressLine = ProgressLine(isReported: true)
  private var suspects: Set<[UInt8]> = []
  private var compared: Int = 0
  /// The first keys that differ, and the number of all.
  private var differences: [(key: [UInt8], text: String)] = []
  private var differenceCount: Int = 0
  /// The number of keys that could not be compared.
  private var changing: Int = 0

  init(_ app: App, _ source: RedisSource) throws {
    (self.app, target, self.source) = (app, try CopyTarget(app), try SourceKeys(source))
  }

  func run() throws -> ExitCode {
    defer { line.clear() }
    for connection in source.connections
    where try connection.information("server")["shardkv_cluster"] == "\(target.cluster)" {
      throw Failure(
        .usage, "\(connection.address) is this cluster itself: give the URL of the Redis server")
    }
    if try target.readRecord()?.isLoaded == false {
      throw Failure(.no, "the first load is not complete: wait until --follow has caught up")
    }
    try waitForCopy()
    try source.scan { keys in
      let pairs: [(KeyDigest, KeyDigest)] = Array(
        zip(try source.digests(of: keys), try digests(of: keys)))
      compared += keys.count
      try suspect(zip(keys, pairs).filter { !isSettled($1.0, $1.1) }.map(\.0))
    }
    for shard in 0..<target.configuration.layout.shardCount {
      try scanCluster(shard) { try suspect(source.missing($0)) }
    }
    try examineSuspects()
    line.clear()
    try compareFunctions()
    try source.checkLinks()
    return report()
  }

  /// A library is listed by its first line, which has its name.
  private func compareFunctions() throws {
    guard let theirs = try source.libraries() else {
      return Console.message("Functions are not compared: the source refuses FUNCTION DUMP.")
    }
    try waitForCopy()
    let ours: Set<[UInt8]> = Set(try target.client.libraries())
    for code in theirs.symmetricDifference(ours).sorted(by: { $0.lexicographicallyPrecedes($1) }) {
      let side: String = ours.contains(code) ? "cluster" : "source"
      note(Array(code.prefix { $0 != 0x0A }), "only the \(side) has this library of functions")
    }
  }

  private func note(_ key: [UInt8], _ text: String) {
    differenceCount += 1
    if differences.count < Self.listedMax { differences.append((key, text)) }
  }

  /// Whether a key needs no other look.
  private func isSettled(_ theirs: KeyDigest, _ ours: KeyDigest) -> Bool {
    theirs.difference(to: ours) == nil
  }

  private func suspect(_ keys: [[UInt8]]) throws {
    suspects.formUnion(keys)
    if suspects.count >= Self.suspectsMax { try examineSuspects() }
    line.show(target.now) { "Compared \(counted(compared))" }
  }

  private func waitForCopy() throws {
    try source.checkLinks()
    if try target.readRecord() != nil { try target.waitForChanges(of: source.connections) }
  }

  /// A key differs if the source has had the same value throughout two rounds, and the cluster
  /// another one, or if the cluster has lacked it in all rounds.
  private func examineSuspects() throws {
    let all: [[UInt8]] = suspects.sorted { $0.lexicographicallyPrecedes($1) }
    suspects = []
    for start in stride(from: 0, to: all.count, by: Self.batchKeys) {
      var open: [(key: [UInt8], steady: KeyDigest?)] = all[start...].prefix(Self.batchKeys).map {
        ($0, nil)
      }
      var neverCopied = Set(open.map(\.key))
      for _ in 0..<Self.roundsMax where !open.isEmpty {
        let keys: [[UInt8]] = open.map(\.key)
        let before: [KeyDigest] = try source.digests(of: keys)
        try waitForCopy()
        let (ours, after): ([KeyDigest], [KeyDigest]) = (
          try digests(of: keys), try source.digests(of: keys)
        )
        open = open.indices.compactMap { place in
          if isSettled(before[place], ours[place]) || isSettled(after[place], ours[place]) {
            return nil
          }
          if ours[place] != .missing { neverCopied.remove(keys[place]) }
          guard before[place] == after[place] else { return (keys[place], nil) }
          guard open[place].steady == after[place] else { return (keys[place], after[place]) }
          note(keys[place], after[place].difference(to: ours[place]) ?? "")
          return nil
        }
        // The two clocks may not agree yet that a key has expired.
        if !open.isEmpty { try target.pause(milliseconds: 100) }
      }
      for (key, _) in open {
        if neverCopied.contains(key) { note(key, "only the source has it") } else { changing += 1 }
      }
    }
  }

  // The cluster's keys.

  private func digests(of keys: [[UInt8]]) throws -> [KeyDigest] {
    var found: [KeyDigest?] = Array(repeating: nil, count: keys.count)
    var open: [ShardID: [Int]] = Dictionary(grouping: keys.indices) {
      target.configuration.layout.shard(of: keys[$0])
    }
    let names: [[UInt8]] = [Array("PEXPIRETIME".utf8), Array("DUMP".utf8)]
    while !open.isEmpty {
      // A few shards at a time, because each answer can have many MiB.
      let parts: [(key: ShardID, value: [Int])] = Array(open.prefix(8))
      let results: [StoreResult] = try target.results(
        of: parts.map { shard, places in
          (
            .commands(
              KeyedCommands(
                places.flatMap { place in names.compactMap { KeyedCommand([$0, keys[place]]) } })),
            at: shard
          )
        })
      for ((shard, places), replies) in zip(parts, results.map(\.replies)) {
        for (index, place) in places.prefix(replies.count / 2).enumerated() {
          found[place] = KeyDigest(
            dump: replies[2 * index + 1], deadline: replies[2 * index], now: app.clients.now.wall)
        }
        // A value that has found no room after its deadline is read in pages.
        let rest = Array(places.dropFirst(replies.count == 1 ? 1 : replies.count / 2))
        open[shard] = rest.isEmpty ? nil : rest
        if replies.isEmpty { try target.pause(milliseconds: 20) }
      }
    }
    return try zip(keys, found).map { key, digest in
      try digest ?? PagedDigest.of(key) { try self.reply(to: $0, on: key).inVersionTwo }
    }
  }

  private func reply(to command: [[UInt8]], on key: [UInt8]) throws(Failure) -> RESPReply {
    guard let command = KeyedCommand(command) else {
      throw Failure(.internalError, "the comparison uses an unknown command")
    }
    let shard = target.configuration.layout.shard(of: key)
    while true {
      if let reply = try target.results(of: [(.commands([command]), at: shard)])[0].replies.first {
        return reply
      }
      try target.pause(milliseconds: 20)
    }
  }

  private func scanCluster(_ shard: Int, _ body: ([[UInt8]]) throws -> Void) throws {
    var after: [UInt8]?
    while true {
      let question: KeyspaceQuestion = KeyspaceQuestion(
        topic: .scan(after: after, looks: Self.batchKeys, pattern: nil), shards: shard..<shard + 1)
      guard
        case .scanned(let keys, let next) = try target.results(of: [
          (.keyspace(question), at: ShardID(shard))
        ])[0]
      else {
        try target.pause(milliseconds: 20)
        continue
      }
      try body(keys.filter { $0 != DatabaseNames.liveCopy })
      guard let next, next.shard == shard else { return }
      after = next.after
    }
  }

  private func report() -> ExitCode {
    let listed: [(database: Int, name: [UInt8], text: String)] = differences.map { key, text in
      let (database, name): (Int, [UInt8]) = DatabaseNames.split(key)
      return (database, name, text)
    }
    var lines: [String] = listed.map { "\(shown(($0.database, $0.name))): \($0.text)" }
    if differenceCount > listed.count {
      lines.append("and \(grouped(differenceCount - listed.count)) others")
    }
    if changing > 0 {
      lines.append("Not compared, because clients keep changing them: \(counted(changing)).")
    }
    let result: String =
      differenceCount == 0
      ? "no difference" : differenceCount == 1 ? "1 differs" : "\(grouped(differenceCount)) differ"
    app.show(
      .fields([
        "compared": .integer(compared), "different": .integer(differenceCount),
        "changing": .integer(changing),
        // Keys of any size are compared, but scripts may read this field.
        "tooLarge": .integer(0),
        "differences": .array(
          listed.map {
            .fields([
              "key": .bytes($0.name), "db": .integer($0.database), "difference": .string($0.text),
            ])
          }),
      ]), lines + ["Read \(counted(compared)) of the source: \(result)."])
    return differenceCount == 0 ? .done : .no
  }
}
