import Basics
import LiveCopy
import RESP
import RedisCommands
import RedisSource
import ShardMap
import StoreRequests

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
  /// The numbers of keys that could not be compared.
  private var (changing, tooLarge): (Int, Int) = (0, 0)

  init(_ app: App, _ source: RedisSource) throws {
    (self.app, target, self.source) = (app, try CopyTarget(app), try SourceKeys(source))
  }

  func run() throws -> ExitCode {
    defer { line.clear() }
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

  /// Whether a key needs no other look, because it is equal or too large.
  private func isSettled(_ theirs: KeyDigest, _ ours: KeyDigest) -> Bool {
    guard theirs == .tooLarge || ours == .tooLarge, theirs != .missing, ours != .missing else {
      return theirs.difference(to: ours) == nil
    }
    tooLarge += 1
    return true
  }

  private func suspect(_ keys: [[UInt8]]) throws {
    suspects.formUnion(keys)
    if suspects.count >= Self.suspectsMax { try examineSuspects() }
    line.show(target.now) { "Compared \(counted(compared))" }
  }

  private func waitForCopy() throws {
    if try target.readRecord() != nil { try target.waitForChanges(of: source.connections) }
  }

  /// A key differs if the source has had the same value throughout two rounds, and the cluster
  /// another one.
  private func examineSuspects() throws {
    let all: [[UInt8]] = suspects.sorted { $0.lexicographicallyPrecedes($1) }
    suspects = []
    for start in stride(from: 0, to: all.count, by: Self.batchKeys) {
      var open: [(key: [UInt8], steady: KeyDigest?)] = all[start...].prefix(Self.batchKeys).map {
        ($0, nil)
      }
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
          guard before[place] == after[place] else { return (keys[place], nil) }
          guard open[place].steady == after[place] else { return (keys[place], after[place]) }
          note(keys[place], after[place].difference(to: ours[place]) ?? "")
          return nil
        }
        // The two clocks may not agree yet that a key has expired.
        if !open.isEmpty { try target.pause(milliseconds: 100) }
      }
      changing += open.count
    }
  }

  // The cluster's keys.

  private func digests(of keys: [[UInt8]]) throws(Failure) -> [KeyDigest] {
    var found: [KeyDigest] = Array(repeating: .missing, count: keys.count)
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
        var rest: [Int] = Array(places.dropFirst(replies.count / 2))
        // The value has found no room after the deadline, and only comes alone.
        if replies.count == 1 {
          found[rest.removeFirst()] = try digest(
            ofLarge: keys[places[0]], deadline: replies[0], at: shard)
        }
        open[shard] = rest.isEmpty ? nil : rest
        if replies.isEmpty { try target.pause(milliseconds: 20) }
      }
    }
    return found
  }

  private func digest(ofLarge key: [UInt8], deadline: RESPReply, at shard: ShardID) throws(Failure)
    -> KeyDigest
  {
    let request: StoreRequest = .commands(
      KeyedCommands([KeyedCommand([Array("DUMP".utf8), key])].compactMap(\.self)))
    while true {
      if let dump = try target.results(of: [(request, at: shard)])[0].replies.first {
        return KeyDigest(dump: dump, deadline: deadline, now: app.clients.now.wall)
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
    var lines: [String] = listed.map {
      "\(shown($0.name))\($0.database == 0 ? "" : " in database \($0.database)"): \($0.text)"
    }
    if differenceCount > listed.count {
      lines.append("and \(grouped(differenceCount - listed.count)) others")
    }
    if changing > 0 {
      lines.append("Not compared, because clients keep changing them: \(counted(changing)).")
    }
    if tooLarge > 0 {
      lines.append("Not compared, because they have more than 64 MiB: \(counted(tooLarge)).")
    }
    let result: String =
      differenceCount == 0
      ? "no difference" : differenceCount == 1 ? "1 differs" : "\(grouped(differenceCount)) differ"
    app.show(
      .fields([
        "compared": .integer(compared), "different": .integer(differenceCount),
        "changing": .integer(changing), "tooLarge": .integer(tooLarge),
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
