import KVBackup
import KVBasics
import KVClerk
import KVShardMap
import KVStoreRequests
import KVWire

/// Decides which replica to ask for which shard and when, and processes the answers. Several shards
/// are read at the same time.
struct BackupRun {
  /// Shards that are read at the same time, to limit the memory here and in the nodes.
  static let widthMax = 4
  /// The timeout of one request.
  static let questionNanoseconds = 3_000 * nanosecondsPerMillisecond
  /// After this many discards by replicas, the requests for a shard are too slow.
  private static let lossesMax = 10
  private static let pauseNanoseconds = 100 * nanosecondsPerMillisecond
  /// The default of `--rate` for busy clusters, in bytes per second.
  static let busyRate: UInt64 = 16 << 20

  struct Question {
    var shard: ShardID
    var address: String
    var request: StoreRequest
  }

  private struct Fetch {
    var fetch: ShardFetch
    var isAsked = false
    var askedAt: UInt64 = 0
    /// The time of the next request, in monotonic nanoseconds.
    var notBefore: UInt64 = 0
    /// When its requests began to fail; `nil`: they succeed.
    var failingSince: UInt64?
    var problem = ""
    /// How often a replica had discarded the shard.
    var losses = 0
  }

  private enum Expectation {
    /// The state of a replica without a leader.
    case olderState
    case nothing
  }

  let backup: BackupID
  /// The newest known one.
  var configuration: Configuration
  /// `nil`: each shard is read as it is when its turn comes.
  var cut: ConsistentCut?
  /// Why the ``cut`` cannot be read to its end; `nil`: it can.
  private(set) var lossOfCut: String?
  private let before: BackupChain?
  /// Bytes per second; 0: slow down only for replicas that clients keep busy.
  private let rate: UInt64
  /// Nanoseconds without progress of a shard after which the backup fails.
  private let patience: UInt64
  /// Whether to leave out unavailable shards instead.
  private let isPartial: Bool
  /// What to expect of groups whose shards were unavailable for that time.
  private var expectations: [GroupID: Expectation] = [:]
  private var random: SeededGenerator

  private(set) var choice = ReplicaChoice()
  private var fetches: [Fetch] = []
  private var nextShard = 0
  /// No requests before this time, to respect the rate.
  private var paidUntil: UInt64 = 0
  private(set) var done: [ShardBackup] = []
  /// Bytes of keys and values, including incomplete shards.
  private(set) var bytes = 0
  /// How often a shard was started again.
  private(set) var restarts = 0
  /// A node reported that the configuration is outdated.
  private(set) var wantsConfiguration = false

  init(
    _ backup: BackupID, _ configuration: Configuration, before: BackupChain?, rate: UInt64,
    patience: UInt64, isPartial: Bool = false, seed: UInt64
  ) {
    self.backup = backup
    self.configuration = configuration
    self.before = before
    self.rate = rate
    self.patience = patience
    self.isPartial = isPartial
    random = SeededGenerator(seed: seed)
  }

  private var shardCount: Int { configuration.layout.shardCount }
  var isDone: Bool { done.count == shardCount }
  var share: Double { Double(done.count) / Double(shardCount) }

  /// The time of the next possible request, in monotonic nanoseconds.
  var deadline: UInt64 {
    let next = fetches.lazy.filter { !$0.isAsked }.map(\.notBefore).min() ?? .max
    return max(paidUntil, next)
  }

  /// The requests that let replicas keep the states that are not read yet.
  var keeps: [ClerkOperation] { cut?.operations(.keep) ?? fetches.compactMap(\.fetch.keep) }

  /// Does not count this time against failing shards, because they were not asked during it.
  mutating func excuse(nanoseconds: UInt64) {
    for index in fetches.indices { fetches[index].failingSince? += nanoseconds }
  }

  mutating func note(_ address: String, leads: Bool, applied: UInt64) {
    choice.note(address, leads: leads)
    choice.note(address, applied: applied)
  }

  mutating func learn(_ newer: Configuration) {
    if newer.number > configuration.number { configuration = newer }
    wantsConfiguration = false
  }

  /// The requests to send now. Throws if a shard made no progress for too long.
  mutating func takeQuestions(now: UInt64) throws(Failure) -> [Question] {
    repeat {
      while fetches.count < Self.widthMax, nextShard < shardCount {
        let fetch = ShardFetch(ShardID(nextShard), backup: backup, before: before)
        fetches.append(Fetch(fetch: fetch))
        nextShard += 1
      }
      if isPartial, cut == nil { expectLess(now: now) }
    } while fetches.isEmpty && nextShard < shardCount
    guard paidUntil <= now else { return [] }
    var questions: [Question] = []
    for place in fetches.indices where !fetches[place].isAsked && fetches[place].notBefore <= now {
      let shard = fetches[place].fetch.shard
      guard now - min(now, fetches[place].failingSince ?? now) < patience else {
        throw Failure(.unavailable, Self.unreadable(shard, fetches[place].problem))
      }
      if fetches[place].fetch.replica == nil, !begin(place, now: now) { continue }
      guard let address = fetches[place].fetch.replica, let request = fetches[place].fetch.request
      else { continue }
      (fetches[place].isAsked, fetches[place].askedAt) = (true, now)
      questions.append(Question(shard: shard, address: address, request: request))
    }
    return questions
  }

  /// The message for a shard that has been unavailable for too long.
  static func unreadable(_ shard: ShardID, _ problem: String) -> String {
    "cannot read shard \(shard): \(problem)\n'shardkv-cli status' shows which nodes are up. "
      + "'backup --available' saves the shards that can be read."
  }

  private func owner(_ fetch: Fetch) -> GroupID { configuration.owner(of: fetch.fetch.shard) }

  /// Leaves out the shards of unavailable groups.
  private mutating func expectLess(now: UInt64) {
    for fetch in fetches where !fetch.isAsked {
      let group = owner(fetch)
      // The first shard of a group decides for the others.
      guard let since = fetches.filter({ owner($0) == group }).compactMap(\.failingSince).min(),
        now - min(now, since) >= patience
      else { continue }
      let addresses = configuration.record(of: group)?.peerAddresses ?? []
      let mayHaveOlder = expectations[group] == nil && choice.knows(anyOf: addresses)
      expectations[group] = mayHaveOlder ? .olderState : .nothing
      for place in fetches.indices where owner(fetches[place]) == group {
        fetches[place].failingSince = nil
      }
    }
    for place in fetches.indices.reversed()
    where !fetches[place].isAsked && expectations[owner(fetches[place])] == .nothing {
      if let address = fetches[place].fetch.replica { choice.release(address) }
      done.append(fetches[place].fetch.missing)
      fetches.remove(at: place)
    }
  }

  private mutating func begin(_ place: Int, now: UInt64) -> Bool {
    if let cut {
      let address = cut.holders[fetches[place].fetch.shard.index]
      fetches[place].fetch.begin(
        at: address, ticket: random.next(), takesOlder: false, cut: cut.ticket)
      return true
    }
    let group = owner(fetches[place])
    let addresses = configuration.record(of: group)?.peerAddresses ?? []
    let takesOlder = expectations[group] == .olderState
    guard let address = choice.choose(among: addresses, now: now, takesNewest: takesOlder) else {
      if addresses.isEmpty { fetches[place].problem = "no group owns it" }
      wantsConfiguration = addresses.isEmpty
      fetches[place].failingSince = fetches[place].failingSince ?? now
      fetches[place].notBefore = now + Self.pauseNanoseconds
      return false
    }
    fetches[place].fetch.begin(at: address, ticket: random.next(), takesOlder: takesOlder)
    return true
  }

  /// Processes the outcome of a shard's request. Returns completed files.
  mutating func take(
    _ outcome: ClerkOutcome, of shard: ShardID, now: UInt64
  ) throws(Failure) -> [(name: String, bytes: [UInt8])] {
    guard let place = fetches.firstIndex(where: { $0.fetch.shard == shard }) else { return [] }
    fetches[place].isAsked = false
    let address = fetches[place].fetch.replica ?? ""
    if outcome.isUnreadable, fetches[place].fetch.waiveProof() { return [] }
    switch outcome {
    case .reply(.redis(let bytes)):
      guard case .backup(let answer)? = try? StoreResult(encoded: bytes) else {
        throw Failure(.internalError, "unexpected answer of \(address)")
      }
      switch answer {
      case .piece(let piece): return try take(piece, at: place, now: now)
      case .lost where cut != nil: lossOfCut = "\(address) no longer keeps its state"
      case .lost:
        fetches[place].losses += 1
        guard fetches[place].losses < Self.lossesMax else {
          throw Failure(
            .unavailable,
            "replicas dropped shard \(shard) \(Self.lossesMax) times: it was read too slowly, or "
              + "the servers have too little memory to keep it for the backup")
        }
        startOver(place, "\(address) no longer keeps the shard for this backup", now: now)
      // Only other backups can keep a node busy, and they may take as long as this one.
      case .busy where cut != nil && (fetches[place].failingSince ?? now) + patience / 2 < now:
        lossOfCut = "\(address) is already sending as many shards as it can"
      case .busy:
        choice.failed(address, now: now)
        startOver(place, "\(address) is already sending as many shards as it can", now: now)
      }
    case .reply(.refused(.invalid(let reason))) where reason.code?.isDenial == true:
      throw Failure(.usage, "\(address) refuses: \(reason)")
    case .reply(.refused(.invalid(let reason))):
      throw Failure(
        .no,
        "\(address) refuses: \(reason)\n'backup' needs this version of the program on every "
          + "node; 'shardkv-cli upgrade' shows which nodes are older.", because: reason.code)
    case .failed(let error) where cut != nil: lossOfCut = error.message
    case .reply(.refused(let refusal)) where cut != nil:
      lossOfCut = "\(address) refuses: \(refusal)"
    case .reply(.refused(let refusal)):
      if case .wrongGroup = refusal { wantsConfiguration = true }
      choice.failed(address, now: now)
      startOver(place, "\(address) refuses: \(refusal)", now: now)
    case .reply(let body): throw Failure(.internalError, "unexpected reply: \(body)")
    case .failed(let error):
      choice.failed(address, now: now)
      startOver(place, error.message, now: now)
    }
    return []
  }

  private mutating func take(
    _ piece: BackupPiece, at place: Int, now: UInt64
  ) throws(Failure) -> [(name: String, bytes: [UInt8])] {
    let progress = try fetches[place].fetch.take(piece)
    bytes += piece.bytes
    fetches[place].failingSince = nil
    if let address = fetches[place].fetch.replica { choice.note(address, leads: piece.isOfLeader) }
    let rate = rate > 0 ? rate : piece.isBusy ? Self.busyRate : 0
    if rate > 0 {
      let time = Double(piece.records.count) / Double(rate) * 1e9
      // The time for the request counts as a part of the pause.
      paidUntil = max(paidUntil, fetches[place].askedAt) + UInt64(time)
    }
    if let result = progress.result {
      choice.release(result.replica)
      done.append(result)
      fetches.remove(at: place)
    }
    return progress.parts
  }

  private mutating func startOver(_ place: Int, _ problem: String, now: UInt64) {
    if let address = fetches[place].fetch.replica { choice.release(address) }
    fetches[place].fetch.giveUp()
    fetches[place].problem = problem
    fetches[place].failingSince = fetches[place].failingSince ?? now
    fetches[place].notBefore = now + Self.pauseNanoseconds
    restarts += 1
  }
}
