import KVBackup
import KVBasics
import KVClerk
import KVShardMap
import KVStoreRequests

/// Reads a consistent copy of one shard from a replica. If the replica fails, it starts again with
/// another.
struct ShardFetch {
  /// The effect of one piece.
  struct Progress {
    /// Completed files.
    var parts: [(name: String, bytes: [UInt8])] = []
    /// Set when the shard is complete.
    var result: ShardBackup?
  }

  let shard: ShardID
  private let backup: BackupID
  /// The previous backups of an incremental one.
  private let before: BackupChain?

  /// The replica in use.
  private(set) var replica: String?
  private var question: BackupQuestion?
  private var part: PartWriter?
  private var difference: BackupDifference?
  private var tally = RecordTally()
  private var result: ShardBackup?

  init(_ shard: ShardID, backup: BackupID, before: BackupChain?) {
    self.shard = shard
    self.backup = backup
    self.before = before
  }

  /// Begins with a replica.
  /// - Parameters:
  ///   - ticket: unique for each attempt.
  ///   - takesOlder: accepts a replica that may lack the last changes.
  ///   - cut: the ticket of the cut that has the shard; `nil`: its present state is read.
  mutating func begin(at address: String, ticket: UInt64, takesOlder: Bool, cut: UInt64? = nil) {
    replica = address
    question = BackupQuestion(
      ticket: ticket, since: before?.newest.shards[shard.index].changes, takesOlder: takesOlder,
      cut: cut)
    question?.wantsProof = true
    (part, result, tally) = (nil, nil, RecordTally())
    difference = before.map { BackupDifference(from: $0.entries(of: shard)) }
  }

  /// Asks without a proof from now on, because the replica's program knows none.
  /// - Returns: whether that changes the request.
  mutating func waiveProof() -> Bool {
    defer { question?.wantsProof = false }
    return question?.wantsProof == true
  }

  /// Discards what the replica has sent, because it cannot continue.
  mutating func giveUp() {
    replica = nil
    question = nil
  }

  /// The manifest's entry for an unavailable shard.
  var missing: ShardBackup {
    var shard = ShardBackup(
      shard: shard, group: .none, identity: GroupIdentity(rawValue: .max))
    if let before {
      shard = before.newest.shards[self.shard.index]
      (shard.entries, shard.removed, shard.parts, shard.level) = (0, 0, [], .zero)
    }
    shard.isMissing = true
    return shard
  }

  var request: StoreRequest? { question.map { .backup($0) } }

  /// The request that lets the replica keep the shard; `nil`: no replica is in use.
  var keep: ClerkOperation? {
    guard let replica, let question else { return nil }
    let work = CutRequest(ticket: question.ticket, .keep).encoded()
    return .redisAt(address: replica, shard, work: work)
  }

  /// Throws if the piece cannot be read, or if it is the last and the shard differs from its proof.
  mutating func take(_ piece: BackupPiece) throws(Failure) -> Progress {
    var progress: Progress
    do {
      progress = try add(piece)
    } catch {
      throw Failure(.damagedData, "\(error)")
    }
    guard progress.result != nil else { return progress }
    let copy = difference?.tally ?? tally
    progress.result?.unfinishedNamespaces = copy.unfinishedNamespaces
    guard question?.wantsProof == true else { return progress }
    guard let proof = piece.proof else { throw .unexpectedAnswer }
    try proof.check(copy.digest, of: shard, cut: question?.cut)
    progress.result?.digest = proof.digest
    return progress
  }

  private mutating func add(_ piece: BackupPiece) throws(BackupFault) -> Progress {
    var shard =
      result ?? ShardBackup(shard: self.shard, group: piece.group, identity: piece.identity)
    if result == nil {
      shard.replica = replica ?? ""
      shard.logIndex = piece.logIndex
      shard.clock = piece.clock
      shard.changes = piece.changes
      shard.isOlder = piece.isOlder
    }
    shard.level = max(shard.level, piece.level)
    let isLast = piece.next == nil
    var records = piece.records
    if difference != nil {
      var writer = ByteWriter()
      try difference?.take(piece.records, isLast: isLast, into: &writer)
      records = writer.bytes
      shard.keys = difference?.keys ?? 0
      shard.bytes = difference?.bytes ?? 0
      shard.entries = difference?.entries ?? 0
      shard.removed = difference?.removed ?? 0
    } else {
      try tally.add(records: records)
      shard.keys += piece.entries
      shard.bytes += piece.bytes
      shard.entries += piece.entries
    }
    var progress = Progress()
    if !records.isEmpty {
      let number = shard.parts.count + 1
      var writer = part.take() ?? PartWriter(backup: backup, shard: self.shard, number: number)
      writer.add(records)
      part = writer
    }
    if let writer = part, isLast || writer.isFull {
      part = nil
      let (file, bytes) = writer.finish()
      shard.parts.append(file)
      progress.parts.append((file.name, bytes))
    }
    question?.after = piece.next
    result = shard
    if isLast { progress.result = shard }
    return progress
  }
}
