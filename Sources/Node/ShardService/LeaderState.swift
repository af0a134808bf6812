import Basics
import Clerk
import NodeParts
import Services
import ShardKV
import ShardMap

/// What only a leader has. It is created when the replica begins to lead, and dropped as a whole.
struct LeaderState: Sendable {
  var traffic: ShardTraffic
  var dataLimit = DataLimit()
}

/// The work that a leader does although no client has asked for it.
extension ShardGroupService {
  mutating func beginLeading(seed: UInt64) {
    leadership = LeaderState(
      traffic: ShardTraffic(
        layout: identity.layout, measures: measures, now: now.monotonic, seed: seed))
    transactions.beginLeading(seed: ~seed)
  }

  mutating func endLeading() {
    measures = leadership?.traffic.measures ?? measures
    leadership = nil
    migration.endLeading()
    transactions.endLeading()
  }

  package var isBehind: Bool {
    get { migration.isBehind }
    set { migration.noteRecovery(isBehind: newValue) }
  }

  package var nextBackgroundRequests: UInt64 { isHurried ? 0 : max(1, migration.nextRequests) }

  package mutating func backgroundRequests(_ leader: LeaderContext) -> [BackgroundRequest] {
    isHurried = false
    let time = leader.now.monotonic
    let loads = leadership?.traffic.takeReport(now: time)
    migration.noteTraffic(operations: leadership?.traffic.operations ?? 0, loads: loads, now: time)
    return migration.requests(machine, leader, &random)
  }

  package mutating func finished(
    _ request: BackgroundRequest, _ outcome: ClerkOutcome, now: UInt64, clock: UInt64
  ) -> [[UInt8]] {
    migration.finished(request, outcome, machine, now: now, clock: clock)
      .map { ShardGroupMachine.encode($0) }
  }

  package mutating func leaderProposals(_ leader: LeaderContext) -> [[UInt8]] {
    guard level.allowsShardCopies else { return [] }
    let unfinished = machine.parts.lanes.filter { !leader.busyLanes.contains($0) }
    let commands =
      migration.proposals(machine, leader) + evictions() + unfinished.map { .parts(.drop($0)) }
    return commands.map { ShardGroupMachine.encode($0) }
  }

  // Eviction.

  mutating func measured(_ space: MemorySpace, spare: Int) {
    redis.large.measured(spare: spare)
    redis.learn(memoryMax: space.limit)
    transactions.spareBytes = spare
    guard !machine.evictionPolicies.isEmpty, isLeading else { return }
    leadership?.dataLimit.measured(space, data: machine.memoryBytes)
    if excessData > 0 { isHurried = true }
  }

  private var excessData: Int {
    guard let limit = leadership?.dataLimit, !machine.evictionPolicies.isEmpty else { return 0 }
    return limit.excess(of: machine.memoryBytes)
  }

  private mutating func evictions() -> [ShardGroupMachine.Command] {
    guard level.allowsEviction else { return [] }
    if let wanted = migration.wantedEviction, wanted != machine.evictionPolicies {
      return [.follow(wanted)]
    }
    let excess = excessData
    guard excess > 0 else { return [] }
    let keys = machine.keysToEvict(bytes: excess, random: &random)
    return keys.isEmpty ? [] : [.evict(keys)]
  }
}
