import KVBasics
import KVJournal
import KVPorts
import KVRaftMessages
import KVShardMap
import KVStoreRequests
import ShardKV

/// What a replica does for backups: it pauses its commits for their cuts, keeps states, and sends
/// the pieces of shards. Times are monotonic nanoseconds.
struct BackupSource: Sendable {
  private let group: GroupID
  private let identity: GroupIdentity
  private let bugs: PlantedBugs
  private var shards: HeldShards
  private var cuts = HeldCuts()
  private var finals = FinalPieces()
  /// `nil`: this replica does not lead.
  private var pause: CommitPause?
  /// Whether there may be a pause or a state. It is stored, because each turn asks.
  private(set) var isActive = false

  init(_ replica: ReplicaIdentity, pieceBytesMax: Int, bugs: PlantedBugs) {
    (group, identity, self.bugs) = (replica.group, replica.groupIdentity, bugs)
    shards = HeldShards(pieceBytesMax: pieceBytesMax, bugs: bugs)
  }

  /// When a pause or a state expires.
  var deadline: UInt64 {
    min(shards.deadline, cuts.deadline, finals.deadline, pause?.deadline ?? .max)
  }
  var pausesCommits: Bool { pause?.isActive == true && !bugs.contains(.cutsUnpaused) }
  var retainsState: Bool { shards.deadline < .max || !cuts.isEmpty }
  /// Whether the node has time left, so that backups need not slow down for clients.
  var hasIdleTime: Bool {
    get { shards.hasIdleTime }
    set { shards.hasIdleTime = newValue }
  }

  var hasDiscarded: Bool { shards.hasDiscarded || cuts.hasDiscarded }

  /// Dropped states, to be freed where nothing waits for it.
  mutating func takeDiscarded() -> [any Sendable] { shards.takeDiscarded() + cuts.takeDiscarded() }

  // Facts.

  mutating func beginLeading() { pause = CommitPause() }
  mutating func endLeading() { pause = nil }
  mutating func noteEntry() { shards.noteEntry() }
  mutating func memoryChanged(isShort: Bool) {
    shards.memoryChanged(isShort: isShort)
    if isShort { finals = FinalPieces() }
  }

  mutating func measured(_ allowance: MemoryAllowance, now: UInt64) {
    cuts.measured(allowance, now: now)
  }

  @inline(never)
  mutating func expire(now: UInt64) {
    shards.expire(now: now)
    pause?.expire(now: now)
    cuts.expire(now: now)
    finals.expire(now: now)
    isActive = deadline < .max
  }

  // Requests.

  /// The answer if the shard is held already; `nil`: its present state is wanted.
  mutating func resume(_ question: BackupQuestion, of shard: ShardID, now: UInt64) -> BackupAnswer?
  {
    if let piece = finals.piece(for: question, of: shard) { return .piece(piece) }
    let known = shards.answer(question, of: shard, now: now)
    guard let cut = question.cut else { return known }
    let answer =
      known
      ?? cuts.shard(shard, of: cut).map {
        shards.begin(question, of: shard, $0.state, group, identity, index: $0.index, now: now)
      }
    if case .piece(let piece)? = answer, piece.next == nil {
      cuts.release(shard, of: cut)
      finals.add(piece, to: question, of: shard, now: now)
    }
    return answer ?? .lost
  }

  /// Holds the present state of a shard; `nil`: the group does not serve it.
  /// - Parameter isOlder: whether the state may be older than the request.
  mutating func begin(
    _ question: BackupQuestion, of shard: ShardID, _ machine: ShardGroupMachine, applied: LogIndex,
    isOlder: Bool, now: UInt64
  ) -> BackupAnswer? {
    guard let state = machine.hold(shard) else { return nil }
    isActive = true
    return shards.begin(
      question, of: shard, state, group, identity, index: applied, isOlder: isOlder, now: now)
  }

  /// Call this after a linearizable read if the request ``CutRequest/needsLeader``. That shows that
  /// no other leader has committed anything, and that everything committed here is applied.
  /// - Parameter address: where the backup finds this node.
  mutating func answer(
    _ request: CutRequest, _ machine: ShardGroupMachine, applied: LogIndex, address: String,
    now: UInt64, _ random: inout SeededGenerator
  ) -> CutAnswer {
    let ticket = request.ticket
    isActive = true
    switch request.step {
    case .pause(let milliseconds):
      if let refusal = cuts.refusal(now: now) { return refusal }
      guard !cuts.contains(ticket) else { return .again }
      let number = random.next() ^ now
      return pause?.begin(ticket, number: number, milliseconds: milliseconds, now: now)
        .map { .paused($0) } ?? .again
    case .capture(let number):
      if pause?.end(ticket, now: now) == number {
        cuts.add(ticket, machine, index: applied, now: now)
      }
      return cuts.capture(of: ticket, at: address) ?? .again
    case .complete(let pending):
      let isIgnored = bugs.contains(.cutsWithoutDecisions)
      return cuts.complete(ticket, with: isIgnored ? [] : pending, now: now)
    case .keep:
      shards.keep(ticket, now: now)
      return cuts.keep(ticket, now: now)
    case .release:
      pause?.end(ticket, now: now)
      cuts.release(ticket)
      shards.release(cut: ticket)
      finals.release(cut: ticket)
      return .done
    }
  }
}
