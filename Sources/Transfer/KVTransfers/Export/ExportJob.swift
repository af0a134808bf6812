import KVBackup
import KVBasics
import KVClerk
import KVKeyFiles
import KVKeyspace
import KVRDB
import KVShardMap

/// Writes all keys of a cluster to a file. Throws if the file would lack keys that the shards have.
package struct ExportJob {
  /// The number of keys that were written.
  package private(set) var keys = 0
  /// Collections that are too large for the format, and libraries that it cannot have.
  package private(set) var leftOut = (keys: 0, libraries: 0)
  /// The highest database that a file of commands selects.
  package private(set) var lastDatabase = 0

  private let client: TransferClient
  private let output: ([UInt8]) throws(Failure) -> Void

  /// - Parameter write: appends bytes to the file. It may run in another thread.
  package init(_ client: TransferClient, write: @escaping ([UInt8]) throws(Failure) -> Void) {
    (self.client, output) = (client, write)
  }

  /// Writes lines or commands.
  /// - Parameters:
  ///   - prefix, database: see ``ShardWalk``. With either, no functions are written.
  ///   - prefersOneMoment: whether the nodes keep their states for an export of all keys.
  ///     Otherwise, and with a warning if they cannot, each key is as it is when its turn comes.
  package mutating func run(
    _ format: DumpFormat, prefix: [UInt8] = [], database: Int? = nil, prefersOneMoment: Bool
  ) throws(Failure) {
    let isWhole = prefix.isEmpty && database == nil
    if let database { try write(format.bytes(selecting: database)) }
    let (client, done) = (
      client, prefersOneMoment && isWhole ? try writeCut(format) : Progress()
    )
    var walk = ClusterWalk(
      shardCount: client.shards.count, from: done.shards, prefix: prefix, database: database,
      detail: .lifetimes, isAudited: true)
    try walk.run(client) { found, share throws(Failure) in
      try add(
        found.filter { !done.contains($0.key, client.configuration.layout) }, format,
        base: database ?? 0)
      show(share)
      try client.checkInterruption()
      return true
    }
    let libraries = isWhole ? try client.libraries() : []
    if let bytes = format.bytes(libraries: libraries) {
      try write(bytes)
    } else {
      leftOut.libraries = libraries.count
    }
    warn(ofUnchecked: done.unchecked + walk.unchecked)
  }

  /// Writes an RDB file of one moment.
  package mutating func run(_ dialect: RDBDialect) throws(Failure) {
    var stream = makeStream(dialect)
    defer { try? client.release(stream.takeReleases(isOver: true)) }
    while !stream.isDone {
      let bytes = try stream.take(nextRound(&stream), now: client.now)
      try write(bytes, of: stream)
      keys = stream.keys
      show(stream.share)
    }
    warn(ofUnchecked: stream.unchecked)
  }

  /// What was written from a cut.
  private struct Progress {
    /// The number of complete shards, and those of them without a proof.
    var shards = 0
    var unchecked: [Int] = []
    /// The last key of the next shard, and hashes of all its keys so far. Only a whole shard is
    /// proved, so the walk must not trust that none before the last one is missing.
    var last: [UInt8] = []
    var hashes: Set<UInt64> = []

    func contains(_ key: [UInt8], _ layout: ShardLayout) -> Bool {
      !hashes.isEmpty && layout.shard(of: key).index == shards
        && !last.lexicographicallyPrecedes(key) && hashes.contains(Self.hash(key))
    }

    static func hash(_ key: [UInt8]) -> UInt64 { key.withUnsafeBytes { ElementOrder.hash($0) } }
  }

  /// Writes the keys of one moment, for as long as the nodes have them.
  private mutating func writeCut(_ format: DumpFormat) throws(Failure) -> Progress {
    var (stream, records, done) = (makeStream(nil), RecordKeys(), Progress())
    defer { try? client.release(stream.takeReleases(isOver: true)) }
    while !stream.isDone {
      let outcomes = try nextRound(&stream)
      let piece: [UInt8]
      do {
        piece = try stream.take(outcomes, now: client.now)
      } catch {
        guard error.code == .unavailable else { throw error }
        client.host.say("Warning: the export will not show one moment: \(error.message)")
        break
      }
      let isLast = stream.doneCount > done.shards
      let found = try records.take(piece, isLast: isLast, clock: stream.clock)
      try add(found, format, of: stream)
      if isLast {
        done = Progress(shards: stream.doneCount, unchecked: stream.unchecked)
      } else {
        done.last = found.last?.key ?? done.last
        done.hashes.formUnion(found.map { Progress.hash($0.key) })
      }
      show(stream.share)
    }
    return done
  }

  private func makeStream(_ dialect: RDBDialect?) -> CutStream {
    CutStream(dialect, patience: client.patience, seed: client.host.randomNumber(), now: client.now)
  }

  private func nextRound(_ stream: inout CutStream) throws(Failure) -> [ClerkOutcome] {
    if client.now < stream.notBefore {
      try client.release(stream.takeReleases(isOver: false))
      try client.refreshConfiguration()
      try client.pause(until: stream.notBefore)
    }
    client.keep { stream.keeps }
    let round = stream.nextRound(client.configuration, now: client.now)
    return try client.outcomes(of: round, timeout: CutStream.timeout)
  }

  private mutating func add(
    _ found: [StoredKey], _ format: DumpFormat, base: Int = 0, of stream: CutStream? = nil
  ) throws(Failure) {
    let whole = found.filter { !$0.isTooLarge }
    keys += whole.count
    leftOut.keys += found.count - whole.count
    if format == .resp { lastDatabase = whole.reduce(lastDatabase) { max($0, $1.database) } }
    try write(format.bytes(whole, base: base), of: stream)
  }

  /// - Parameter stream: the one whose states the nodes must keep meanwhile.
  private func write(_ bytes: [UInt8], of stream: CutStream? = nil) throws(Failure) {
    if bytes.isEmpty { return }
    try client.write(keeping: { stream?.keeps ?? [] }, { () throws(Failure) in try output(bytes) })
  }

  private func show(_ share: Double) {
    client.host.show { "\(counted(keys)), \(fixed(share * 100, 0)) % of the shards" }
  }

  private func warn(ofUnchecked shards: [Int]) {
    if shards.isEmpty { return }
    client.host.say(
      "Warning: \(named(shards: shards)) could not be compared with the source, which needs "
        + "version 0.4.0 on the nodes.")
  }
}
