import KVBasics
import KVPorts
import KVRaftMessages
import KVRedisCommands
import KVSavedShards
import KVShardCommands
import KVShardMap
import KVStoreRequests
import ShardKV

/// This group's states in the cuts of backups. Each shard is kept until its backup has read it, so
/// what changes in it until then is in memory twice. Times are monotonic nanoseconds.
struct HeldCuts: Sendable {
  private enum State: Sendable {
    /// It may lack the writes of transactions that other groups have committed.
    case captured(ShardGroupMachine)
    case complete([ShardID: HeldShard])
  }

  private struct Held: Sendable {
    let ticket: UInt64
    let index: LogIndex
    var state: State
    var until: UInt64
  }

  /// The most bytes of decisions in a cut, which must fit into one answer.
  private static let decisionBytesMax = 16 << 20
  /// How long a state waits to be completed.
  private static let completionTime = 10_000 * nanosecondsPerMillisecond

  private var held: [Held] = []
  /// Dropped states. They are freed where nothing waits for it.
  private var discarded: [any Sendable] = []
  private var isTight = false
  /// After a state has used up the memory, the next one would only do the same.
  private var refusesUntil: UInt64 = 0

  var isEmpty: Bool { held.isEmpty }
  /// When the next state expires.
  var deadline: UInt64 { held.reduce(.max) { min($0, $1.until) } }

  /// Why no state can be captured now; `nil`: one can.
  func refusal(now: UInt64) -> CutAnswer? {
    if isTight || now < refusesUntil { return .noMemory }
    return held.count >= CutRequest.heldMax ? .tooMany : nil
  }

  /// The answer to a repeated request for a state; `nil`: it has not been captured.
  func capture(of ticket: UInt64, at address: String) -> CutAnswer? {
    guard case .captured(let machine)? = held.first(where: { $0.ticket == ticket })?.state else {
      return nil
    }
    var capture = GroupCapture(address: address)
    (capture.shards, capture.decisions) = (machine.servedShards, machine.pendingWrites)
    capture.locks = machine.locks.locks.keys.sorted()
    return .captured(capture)
  }

  func contains(_ ticket: UInt64) -> Bool { held.contains { $0.ticket == ticket } }

  /// Keeps the state after the entry at `index`, unless it cannot be part of a cut.
  mutating func add(_ ticket: UInt64, _ machine: ShardGroupMachine, index: LogIndex, now: UInt64) {
    let bytes = machine.pendingWrites.reduce(0) { $0 + $1.commands.argumentBytes }
    // Finishing a flush on the copy could take seconds.
    guard machine.locks.flush == nil, bytes <= Self.decisionBytesMax else { return }
    // Other groups may have carried out later commands of the same pipelines.
    guard !machine.locks.hasPipelines else { return }
    held.append(
      Held(
        ticket: ticket, index: index, state: .captured(machine), until: now + Self.completionTime))
  }

  mutating func complete(_ ticket: UInt64, with pending: [PendingWrites], now: UInt64) -> CutAnswer
  {
    guard let place = held.firstIndex(where: { $0.ticket == ticket }) else { return .again }
    if case .captured(let machine) = held[place].state {
      held[place].state = .complete(machine.holdShards(after: pending))
      discarded.append(machine)
    }
    return keep(ticket, now: now)
  }

  mutating func keep(_ ticket: UInt64, now: UInt64) -> CutAnswer {
    guard let place = held.firstIndex(where: { $0.ticket == ticket }) else { return .again }
    held[place].until = now + HeldShards.idleNanoseconds
    return .done
  }

  /// A shard of a complete state, and the last entry in it.
  func shard(_ shard: ShardID, of ticket: UInt64) -> (state: HeldShard, index: LogIndex)? {
    guard let cut = held.first(where: { $0.ticket == ticket }),
      case .complete(let shards) = cut.state
    else { return nil }
    return shards[shard].map { ($0, cut.index) }
  }

  /// The backup has got the last piece of this shard.
  mutating func release(_ shard: ShardID, of ticket: UInt64) {
    guard let place = held.firstIndex(where: { $0.ticket == ticket }),
      case .complete(var shards) = held[place].state,
      let state = shards.removeValue(forKey: shard)
    else { return }
    discarded.append(state)
    held[place].state = .complete(shards)
    if shards.isEmpty { release(ticket) }
  }

  mutating func release(_ ticket: UInt64) { drop { $0.ticket == ticket } }

  mutating func expire(now: UInt64) { drop { $0.until <= now } }

  /// Drops everything before clients have to wait for the memory.
  mutating func measured(_ allowance: MemoryAllowance, now: UInt64) {
    isTight = allowance.requests.spare < Int(clamping: allowance.limit / 32)
    guard isTight, !held.isEmpty else { return }
    refusesUntil = now + Self.completionTime
    drop { _ in true }
  }

  var hasDiscarded: Bool { !discarded.isEmpty }

  mutating func takeDiscarded() -> [any Sendable] {
    defer { discarded = [] }
    return discarded
  }

  private mutating func drop(where isMeant: (Held) -> Bool) {
    for cut in held where isMeant(cut) { discarded.append(cut.state) }
    held.removeAll(where: isMeant)
  }
}
