import KVBasics
import KVClerk
import KVShardCommands
import KVShardMap
import KVWire
import ShardKV

/// How a leader fetches the state that all groups share: from the source of each arriving shard
/// before the last of its data, and from all groups in turn, which completes changes that were
/// interrupted. Times are monotonic nanoseconds.
struct SharedStateSync: Sendable {
  typealias Command = ShardCommand
  typealias Call = (BackgroundRequest.Key, ClerkOperation)

  /// The shards that one group has lost in one configuration.
  private struct Handover: Hashable {
    let source: GroupID
    let left: ConfigNumber
  }

  /// The time between two comparisons, once each group has been asked.
  private static let pause: UInt64 = 1_000 * nanosecondsPerMillisecond

  /// The last update for each handover, until it is applied: a proposal can be dropped.
  private var proposed: [Handover: SharedUpdate] = [:]
  private var merged: Set<Handover> = []
  private var lastCompared: GroupID = .none
  private var isFirstRound: Bool = true
  private var nextComparison: UInt64 = 0

  /// Whether the group has all that the source had when it stopped serving the shards.
  func mayPull(from source: GroupID, left: ConfigNumber) -> Bool {
    merged.contains(Handover(source: source, left: left))
  }

  /// The requests that are due. Groups that were given up are not asked.
  mutating func requests(_ machine: ShardGroupMachine, givenUp: Set<GroupIdentity>, now: UInt64)
    -> [Call]
  {
    var calls: [Call] = []
    var current: Set<Handover> = []
    for case .pull(let shard, let left, let source, let record, _) in machine.duties() {
      let handover = Handover(source: source, left: left)
      guard !givenUp.contains(record.identity), current.insert(handover).inserted else { continue }
      if let update = proposed[handover], machine.news(in: update) == nil {
        proposed[handover] = nil
        merged.insert(handover)
      }
      if merged.contains(handover) { continue }
      let body = Request.Body.shardData(
        shard, left: left, cursor: machine.sharedSummary(withScripts: true).cursor)
      calls.append((.sharedState(from: source, left: left), .toGroup(source, record, body)))
    }
    if !merged.isEmpty { merged.formIntersection(current) }
    if !proposed.isEmpty { proposed = proposed.filter { current.contains($0.key) } }
    if now >= nextComparison, let call = comparison(machine, now: now) { calls.append(call) }
    return calls
  }

  private mutating func comparison(_ machine: ShardGroupMachine, now: UInt64) -> Call? {
    nextComparison = now + Self.pause
    let configuration = machine.configuration
    guard configuration.groups[machine.group]?.identity == machine.identity else { return nil }
    let others = configuration.groupIDs.filter { $0 != machine.group }
    guard let group = others.first(where: { $0 > lastCompared }) ?? others.first,
      let record = configuration.groups[group]
    else { return nil }
    if group == others.last { isFirstRound = false }
    // Scripts of other groups would only fill this one's cache.
    let cursor = machine.sharedSummary(withScripts: false).cursor
    let body = Request.Body.shardData(ShardID(0), left: .zero, cursor: cursor)
    return (.sharedComparison, .toGroup(group, record, body))
  }

  /// Takes the outcome of a request.
  /// - Returns: what the group must merge; `nil`: nothing.
  mutating func finished(
    _ request: BackgroundRequest, _ outcome: ClerkOutcome, _ machine: ShardGroupMachine
  ) -> SharedUpdate? {
    let update: SharedUpdate? =
      switch outcome {
      case .reply(.shardChunk(let bytes)): try? SharedUpdate(encoded: bytes)
      // A program below feature level 7 hands over nothing. `ScriptSearch` asks it on demand.
      case .reply(.refused(.invalid)): SharedUpdate()
      default: nil
      }
    let hasMore = update?.hasMore ?? false
    if case .sharedState(let source, let left) = request.key {
      if !hasMore { proposed[Handover(source: source, left: left)] = update }
    } else if case .toGroup(let group, _, _) = request.operation {
      if !hasMore { lastCompared = group }
      if hasMore || isFirstRound { nextComparison = 0 }
    }
    return update.flatMap { machine.news(in: $0) }
  }

  /// What to propose before a configuration. A group without shards may have missed deletions that
  /// nobody remembers, so it starts again from the state of the group that gives it one.
  static func commands(before next: Configuration, _ machine: ShardGroupMachine) -> [Command] {
    guard machine.hasSharedState, !machine.holdsShards else { return [] }
    let sources = next.shards.filter { $0.owner == machine.group }.map(\.source)
    let hasSource = sources.contains { source in
      next.record(of: source).map { !next.givenUp.contains($0.identity) } ?? false
    }
    return hasSource ? [.share(.reset)] : []
  }
}
