import KVBasics
import KVClerk
import KVShardCommands
import KVShardMap
import KVWire
import ShardKV

/// Migrations as a leader handles them: copies of shards that its group will own, and of shards
/// that others copy from it. The copied data is in the group's state. This value contains only what
/// the present leader needs, and is lost with its leadership.
struct ShardCopies: Sendable {
  /// The most copies at a time; the others wait.
  static let copiesMax = 4
  /// So few chunks may be missing when the shard moves, because no group serves it while they are
  /// sent.
  private static let lastChunksMax = 4
  /// After so many attempts to catch up with its changes, a shard moves with what is left.
  private static let roundsMax = 8
  static let needsUpgrade =
    "it has values that are too long or too new for this group until its upgrade is confirmed. "
    + "'shardkv-cli upgrade' shows what to do"
  /// How often a complete copy asks for later changes.
  private static let followNanoseconds = 10 * nanosecondsPerMillisecond
  /// The pause after something has failed.
  private static let restNanoseconds = 200 * nanosecondsPerMillisecond
  /// After so long without progress, proposals count as lost.
  private static let stallNanoseconds = 1_000 * nanosecondsPerMillisecond

  private struct Progress: Sendable {
    let ticket: UInt64
    /// Where the next request begins.
    var cursor: [UInt8]
    /// The ends of the chunks that were proposed and are not known to be applied.
    var awaited: [[UInt8]] = []
    var steppedAt: UInt64
    var nextAsk: UInt64 = 0
    /// Whether the next request waits until chunks are applied.
    var isHeld = false
    /// The size of the shard at its owner in bytes; 0: unknown.
    var total = 0
    /// Whether almost nothing was missing the last time.
    var isReady = false
    /// How often the copy was complete while more than a few changes were missing.
    var fullRounds = 0
    /// How often a long value has changed while it was sent.
    var repeatedValues = 0
    /// Whether the owner does not know this copy.
    var isLost = false
    var obstacle: String?
    var rate = CopyRate()
    /// The shortest time that the owner has taken to answer, in nanoseconds.
    var roundTrip: UInt64?
  }

  private let group: GroupID
  private var progress: [ShardID: Progress] = [:]
  /// The newest configuration that the controllers have reported, with its goal.
  private(set) var newest: Configuration?
  /// The fingerprint of ``newest``.
  private(set) var fingerprint: UInt64?
  /// Frozen shards whose data arrived damaged, with the time of the next attempt.
  private var resting: [ShardID: UInt64] = [:]
  /// No request is sent before this time, to keep the rate limit.
  private var paidUntil: UInt64 = 0

  init(group: GroupID) { self.group = group }

  mutating func learn(_ configuration: Configuration) {
    guard configuration.number >= newest?.number ?? .zero, configuration != newest else { return }
    newest = configuration
    fingerprint = configuration.fingerprint
  }

  /// The state of a former term is useless.
  mutating func begin() { (progress, resting) = ([:], [:]) }

  // Frozen shards.

  /// The data of this shard cannot be read. Asking again at once would give the same result.
  mutating func rest(_ shard: ShardID, now: UInt64) {
    resting[shard] = now + Self.restNanoseconds
  }

  func rests(_ shard: ShardID, now: UInt64) -> Bool { (resting[shard] ?? 0) > now }

  // Arriving shards.

  /// Shards that this group will own and others still serve, in ascending order.
  private var targets: [ShardID] {
    guard let newest else { return [] }
    return newest.goal.targets.filter { $0.value == group }.keys.sorted()
  }

  /// The shards that are copied now; copies that have begun come first.
  private func chosen(_ machine: ShardGroupMachine) -> [ShardID] {
    let begun = targets.filter { machine.copy(of: $0) != nil }
    let unready = begun.count { progress[$0]?.isReady != true }
    let others = targets.filter { machine.copy(of: $0) == nil }
    return begun + others.prefix(max(0, Self.copiesMax - unready))
  }

  /// The commands that begin and end copies and lendings.
  func commands(_ machine: ShardGroupMachine, nonce: UInt64) -> [ShardCommand] {
    guard let newest, newest.number >= machine.configuration.number else { return [] }
    var commands: [ShardCommand] = []
    for copy in machine.copies {
      let isWanted =
        newest.owner(of: copy.shard) == group
        || newest.goal.targets[copy.shard] == group
          && newest.owner(of: copy.shard) == copy.source
          && progress[copy.shard]?.isLost != true
      if !isWanted { commands.append(.unstage(copy.shard, ticket: copy.ticket)) }
    }
    var tickets = SeededGenerator(seed: nonce)
    for shard in newest.goal.targets.isEmpty ? [] : chosen(machine) where machine.canStage(shard) {
      guard progress[shard]?.obstacle == nil else { continue }
      commands.append(.stage(shard, from: newest.owner(of: shard), ticket: tickets.next()))
    }
    // The new owner of a shard still asks for its last changes. Only the configuration in force
    // tells when no group will ask any more.
    if newest.number == machine.configuration.number {
      for (shard, ticket) in machine.lent
      where newest.goal.targets[shard].map({ $0 == group }) ?? true {
        commands.append(.endLending(shard, ticket: ticket))
      }
    }
    return commands
  }

  /// The requests to send, by shard.
  mutating func questions(_ machine: ShardGroupMachine, _ leader: LeaderContext, pace: CopyPace)
    -> [(ShardID, ClerkOperation)]
  {
    guard let newest else { return [] }
    let now = leader.now.monotonic
    for shard in progress.keys.sorted()
    where machine.copy(of: shard) == nil && (progress[shard]?.nextAsk ?? 0) <= now {
      progress[shard] = nil
    }
    var questions: [(ShardID, ClerkOperation)] = []
    for copy in machine.copies {
      note(copy, now)
      guard let known = progress[copy.shard], !known.isLost, known.nextAsk <= now, paidUntil <= now
      else { continue }
      // The answer comes only once; this keeps the clock from standing still.
      progress[copy.shard]?.nextAsk = now + Self.followNanoseconds
      progress[copy.shard]?.isHeld =
        known.awaited.count >= pace.awaitedMax(roundTrip: known.roundTrip ?? 0)
      guard progress[copy.shard]?.isHeld == false, newest.owner(of: copy.shard) == copy.source,
        let record = newest.record(of: copy.source)
      else { continue }
      if let room = leader.shardRoom.bytes(like: copy), known.total - copy.bytes > room {
        progress[copy.shard]?.obstacle =
          "\(known.total - copy.bytes) more bytes will arrive, but there is disk or memory for "
          + "only \(max(0, room))"
        progress[copy.shard]?.isLost = true
        progress[copy.shard]?.nextAsk = now + 25 * Self.restNanoseconds
        continue
      }
      let request = Request.Body.copyShard(
        copy.shard, cursor: known.cursor, wantedBytes: pace.bytes(toFill: known.roundTrip ?? 0))
      questions.append((copy.shard, .toGroup(copy.source, record, request)))
    }
    return questions
  }

  /// Notes how much of a copy the group's state contains.
  private mutating func note(_ copy: StagedCopy, _ now: UInt64) {
    guard var known = progress[copy.shard], known.ticket == copy.ticket else {
      progress[copy.shard] = Progress(ticket: copy.ticket, cursor: copy.cursor, steppedAt: now)
      return
    }
    if let place = known.awaited.lastIndex(of: copy.cursor) {
      known.awaited.removeFirst(place + 1)
      if known.isHeld { known.nextAsk = now }
      known.steppedAt = now
    } else if !known.awaited.isEmpty, now > known.steppedAt + Self.stallNanoseconds {
      known.awaited = []
      known.cursor = copy.cursor
      known.steppedAt = now
    }
    progress[copy.shard] = known
  }

  /// Takes the owner's answer, and returns the chunks to propose.
  mutating func answered(
    _ shard: ShardID, _ outcome: ClerkOutcome, _ machine: ShardGroupMachine, pace: CopyPace,
    askedAt: UInt64, now: UInt64, clock: UInt64, level: FeatureLevel
  ) -> [[UInt8]] {
    guard var known = progress[shard] else { return [] }
    defer { progress[shard] = known }
    known.obstacle = nil
    switch outcome {
    case .reply(.shardChunk(let bytes)):
      guard let part = try? CopyPart(encoded: bytes),
        let chunks = try? part.chunks.map({
          try machine.fitted($0.bytes, of: shard, left: .zero, clock: clock)
        })
      else {
        known.obstacle = "the owner's answer cannot be read; trying again"
        known.nextAsk = now + Self.restNanoseconds
        return []
      }
      guard !chunks.contains(where: { ShardGroupMachine.isTooNew($0, for: level) }) else {
        (known.obstacle, known.isReady) = (Self.needsUpgrade, false)
        known.nextAsk = now + 5 * Self.restNanoseconds
        return []
      }
      if known.awaited.isEmpty { known.steppedAt = now }
      known.total = part.bytes
      known.rate.add(bytes.count, now: now)
      known.roundTrip = min(known.roundTrip ?? .max, now - min(now, askedAt))
      // The round trip counts as a part of the pause, and so does the wait for a tick before it.
      paidUntil = max(paidUntil, askedAt - min(askedAt, Self.followNanoseconds))
      paidUntil += pace.time(of: bytes.count, isOwnerBusy: part.isBusy)
      if part.isWhole {
        let isLittle = part.chunks.count <= Self.lastChunksMax
        known.fullRounds += isLittle ? 0 : 1
        known.isReady = isLittle || known.fullRounds > Self.roundsMax
        known.nextAsk = now + (part.chunks.isEmpty ? Self.followNanoseconds : 0)
      } else {
        known.repeatedValues += part.repeatsValue ? 1 : 0
        known.isReady = known.repeatedValues > Self.roundsMax
        known.nextAsk = now
      }
      for chunk in part.chunks {
        known.awaited.append(chunk.next)
        known.cursor = chunk.next
      }
      return chunks
    case .reply(.done): known.nextAsk = now
    case .reply(.refused(.invalid)):
      known.isLost = true
      known.nextAsk = now + Self.restNanoseconds
    case .reply: known.nextAsk = now + Self.restNanoseconds
    case .failed(let error):
      known.obstacle = "its owner does not answer: \(error.message)"
      known.nextAsk = now + Self.restNanoseconds
    }
    return []
  }

  /// Copies that only lack the last changes, so that the shard can move.
  func ready(_ machine: ShardGroupMachine) -> [ReadyShard] {
    guard let newest else { return [] }
    return targets.filter { progress[$0]?.isReady == true && machine.copy(of: $0) != nil }
      .map { ReadyShard(shard: $0, since: newest.shards[$0.index].since) }
  }

  /// When to send the next request, in monotonic nanoseconds.
  var nextAsk: UInt64 {
    if progress.isEmpty { return .max }
    return max(paidUntil, progress.values.lazy.filter { !$0.isLost }.map(\.nextAsk).min() ?? .max)
  }

  func reports(_ machine: ShardGroupMachine) -> [NodeStatus.CopyReport] {
    guard let newest else { return [] }
    let chosen = Set(chosen(machine))
    return targets.map { shard in
      let known = progress[shard]
      var obstacle = known?.obstacle
      if !chosen.contains(shard) {
        obstacle = "waits for other shards: at most \(Self.copiesMax) are copied at a time"
      }
      return NodeStatus.CopyReport(
        shard: shard, from: newest.owner(of: shard), bytes: machine.copy(of: shard)?.bytes ?? 0,
        total: known?.total ?? 0, rate: known?.rate.bytesPerSecond ?? 0, obstacle: obstacle)
    }
  }
}
