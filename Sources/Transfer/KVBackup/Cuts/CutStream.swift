import KVBasics
import KVClerk
import KVRDB
import KVRESP
import KVRedisCommands
import KVSavedShards
import KVShardMap
import KVStoreRequests

/// Fetches the keys of all groups at one moment, shard by shard: as an RDB file with their
/// functions, or as the records of a backup. The leaders write the keys, and each round of requests
/// brings one piece of one shard. Times are monotonic nanoseconds.
package struct CutStream: Sendable {
  /// The time limit for the requests of a round, which is enough for an election.
  package static let timeout: UInt64 = 3_000 * nanosecondsPerMillisecond
  private static let retryPause: UInt64 = 100 * nanosecondsPerMillisecond

  private enum Stage: Sendable {
    /// `nil`: the next round begins an attempt.
    case cut(CutAttempt?)
    case functions
    /// `after`: the cursor of the next piece.
    case shard(ShardID, ticket: UInt64, after: [UInt8]?)
    case done
  }

  private let dialect: RDBDialect?
  private let patience: UInt64
  private var random: SeededGenerator
  private var policy: CutPolicy
  private var stage: Stage
  /// `nil`: there is none yet, or the file has no keys.
  private var cut: ConsistentCut?
  private var checksum: CRC64 = CRC64()
  private var releases: [ClerkOperation] = []
  /// The first failure since the last progress. The time before it does not count, because the
  /// caller itself may have been paused.
  private var failingSince: UInt64?
  /// When the next round may begin.
  package private(set) var notBefore: UInt64 = 0
  /// The number of keys so far.
  package private(set) var keys: Int = 0
  /// The shards whose nodes are too old to prove them.
  package private(set) var unchecked: [Int] = []
  /// What the file has of the present shard.
  private var written = ShardDigest()
  private var tally = RecordTally()
  /// The number of complete shards.
  package private(set) var doneCount = 0
  /// The time of the last piece's shard, in milliseconds since 1970.
  package private(set) var clock: UInt64 = 0

  /// - Parameters:
  ///   - dialect: `nil`: the records of a backup.
  ///   - hasKeys: `false`: the file has only the functions.
  ///   - patience: how long a group may be unavailable.
  package init(
    _ dialect: RDBDialect?, hasKeys: Bool = true, patience: UInt64, seed: UInt64, now: UInt64
  ) {
    (self.dialect, self.patience) = (dialect, patience)
    random = SeededGenerator(seed: seed)
    policy = CutPolicy(patience: patience, isPartial: false, now: now)
    stage = hasKeys ? .cut(nil) : .functions
  }

  package var isDone: Bool { if case .done = stage { true } else { false } }

  /// The share of the shards that are written.
  package var share: Double {
    guard case .shard(let shard, _, _) = stage, let cut else { return isDone ? 1 : 0 }
    return Double(shard.index) / Double(cut.holders.count)
  }

  /// The requests to send together; none before ``notBefore``.
  package mutating func nextRound(_ configuration: Configuration, now: UInt64) -> [ClerkOperation] {
    guard now >= notBefore else { return [] }
    switch stage {
    case .cut(let begun):
      let attempt: CutAttempt =
        begun
        ?? CutAttempt(
          ticket: random.next(), configuration, pauseMilliseconds: policy.pauseMilliseconds)
      stage = .cut(attempt)
      return attempt.operations
    case .functions:
      // A new group gets a library only when it needs it.
      let shards: [Int] = configuration.groupIDs.compactMap { group in
        configuration.shards.firstIndex { $0.owner == group }
      }
      return shards.map { shard in
        let question: KeyspaceQuestion = KeyspaceQuestion(
          topic: .scripts(.libraries(matching: nil, withCode: true)), shards: shard..<shard + 1)
        return .redis(
          ShardID(shard), work: StoreRequest.keyspace(question).encoded(), isWrite: false)
      }
    case .shard(let shard, let ticket, let after):
      guard let cut else { return [] }
      var question: BackupQuestion = BackupQuestion(ticket: ticket, after: after, cut: cut.ticket)
      (question.dialect, question.wantsProof) = (dialect, unchecked.last != shard.index)
      let work = StoreRequest.backup(question).encoded()
      return [.redisAt(address: cut.holders[shard.index], shard, work: work)]
    case .done: return []
    }
  }

  /// Requests that let nodes keep their states. The caller sends them whenever a ``KeepTimer``
  /// fires, also while its reader takes no bytes. Nobody needs their outcomes.
  package var keeps: [ClerkOperation] { isDone ? [] : cut?.operations(.keep) ?? [] }

  /// Requests that let nodes drop states. Nobody needs their outcomes.
  /// - Parameter isOver: whether the transfer is done or given up.
  package mutating func takeReleases(isOver: Bool) -> [ClerkOperation] {
    defer { releases = [] }
    guard isOver else { return releases }
    if case .cut(let attempt?) = stage { return releases + attempt.releases }
    return releases + (cut?.operations(.release) ?? [])
  }

  /// Takes the outcomes of a round in its order, and returns the next bytes of the file, if there
  /// are any. Throws if the file cannot be completed.
  package mutating func take(_ outcomes: [ClerkOutcome], now: UInt64) throws(Failure) -> [UInt8] {
    var output = dialect.map { RDBOutput($0) }
    var records: [UInt8] = []
    let next: ShardID
    switch stage {
    case .cut(let attempt):
      if let attempt { try advance(attempt, outcomes, now: now) }
      return []
    case .functions:
      guard let libraries = Self.libraries(in: outcomes) else {
        return try retry("cannot read the functions of all groups", now: now)
      }
      var head = output
      head?.beginFile()
      for code in libraries { head?.library(code) }
      (records, next) = (head?.bytes ?? [], ShardID(0))
    case .shard(let shard, let ticket, _):
      if outcomes[0].isUnreadable, unchecked.last != shard.index {
        unchecked.append(shard.index)
        return []
      }
      guard let piece = try piece(of: shard, in: outcomes[0]) else {
        return try retry("the node with shard \(shard) does not send it", now: now)
      }
      try check(piece, of: shard)
      clock = piece.clock
      (records, keys, next) = (piece.records, keys + piece.entries, ShardID(shard.index + 1))
      if let after = piece.next {
        (stage, failingSince) = (.shard(shard, ticket: ticket, after: after), nil)
        if dialect != nil { checksum.add(records) }
        return records
      }
    case .done: return []
    }
    (stage, failingSince) = (.shard(next, ticket: random.next(), after: nil), nil)
    if dialect != nil { checksum.add(records) }
    doneCount = next.index
    if next.index < cut?.holders.count ?? 0 { return records }
    stage = .done
    output?.endFile(checksum)
    return records + (output?.bytes ?? [])
  }

  private mutating func advance(_ begun: CutAttempt, _ outcomes: [ClerkOutcome], now: UInt64)
    throws(Failure)
  {
    var attempt: CutAttempt = begun
    do {
      cut = try attempt.take(outcomes)
      (stage, failingSince) = cut == nil ? (.cut(attempt), failingSince) : (.functions, nil)
      if cut != nil, dialect == nil {
        stage = .shard(ShardID(0), ticket: random.next(), after: nil)
      }
    } catch {
      (stage, releases) = (.cut(nil), releases + attempt.releases)
      if case .refused(let reason) = error, reason.code?.isDenial == true {
        throw Failure(.usage, "\(reason)")
      }
      if failingSince == nil {
        (failingSince, policy) = (now, CutPolicy(patience: patience, isPartial: false, now: now))
      }
      switch policy.decide(after: error, now: now) {
      case .retry(let time): notBefore = time
      case .giveUp(let reason):
        throw Failure(.unavailable, "cannot read all groups at one moment: \(reason)")
      case .fail(let shard, let problem):
        throw Failure(.unavailable, "cannot read shard \(shard): \(problem)")
      }
    }
  }

  /// Throws at the last piece of a shard if the file differs from the source.
  private mutating func check(_ piece: BackupPiece, of shard: ShardID) throws(Failure) {
    if let part = piece.written { written.add(part) }
    do {
      if dialect == nil { try tally.add(records: piece.records) }
    } catch {
      throw Failure(.damagedData, "\(error)")
    }
    defer { if piece.next == nil { (written, tally) = (ShardDigest(), RecordTally()) } }
    guard piece.next == nil, unchecked.last != shard.index else { return }
    guard let proof = piece.proof else {
      throw Failure(.internalError, "the node has sent shard \(shard) without its digest")
    }
    try proof.check(dialect == nil ? tally.digest : written, of: shard, cut: cut?.ticket)
  }

  private mutating func retry(_ problem: String, now: UInt64) throws(Failure) -> [UInt8] {
    let since = failingSince ?? now
    guard now < since + patience else { throw Failure(.unavailable, problem) }
    (failingSince, notBefore) = (since, now + Self.retryPause)
    return []
  }

  /// `nil`: the node may send it later.
  private func piece(of shard: ShardID, in outcome: ClerkOutcome) throws(Failure) -> BackupPiece? {
    guard case .backup(let answer)? = Self.result(outcome) else { return nil }
    switch answer {
    case .piece(let piece): return piece
    case .busy: return nil
    case .lost:
      throw Failure(
        .unavailable,
        "a node has dropped its state of shard \(shard): it has restarted, needs the memory, or "
          + "was not asked for a minute"
      )
    }
  }

  /// The code of each library once; `nil`: a group has not answered.
  private static func libraries(in outcomes: [ClerkOutcome]) -> [[UInt8]]? {
    var names: Set<RESPReply> = []
    var codes: [[UInt8]] = []
    for outcome in outcomes {
      // The group's feature level has no functions.
      if case .failed(let error) = outcome, error.needsUpgrade { continue }
      guard case .scripts(.array(let libraries))? = result(outcome) else { return nil }
      for case .map(let fields) in libraries {
        guard let name = fields.first(where: { $0.key == .bulk("library_name") })?.value,
          case .bulk(let code)? = fields.first(where: { $0.key == .bulk("library_code") })?.value
        else { return nil }
        if names.insert(name).inserted { codes.append(code) }
      }
    }
    return codes
  }

  private static func result(_ outcome: ClerkOutcome) -> StoreResult? {
    guard case .reply(.redis(let bytes)) = outcome else { return nil }
    return try? StoreResult(encoded: bytes)
  }
}
