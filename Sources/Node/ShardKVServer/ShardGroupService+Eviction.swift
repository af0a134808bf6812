import Basics
import Clerk
import Fronts
import Raft
import RedisCommands
import ShardKV
import ShardMap
import StoreRequests
import Wire

/// Uses of keys that this node's clients have made, for the other replicas of the group.
struct KeyUses: Sendable {
  /// The rest is not told: a sample is enough to compare keys.
  private static let bytesMax = 64 << 10
  private static let pause = 100 * nanosecondsPerMillisecond

  private var keys: [[UInt8]] = []
  private var bytes = 0
  /// In monotonic nanoseconds.
  private var nextMessage: UInt64 = 0

  var areWaiting: Bool { !keys.isEmpty }

  mutating func add(_ used: [[UInt8]]) {
    for key in used where bytes < Self.bytesMax {
      keys.append(key)
      bytes += key.count + 8
    }
  }

  /// The uses since the last call, if it is time to tell them.
  mutating func take(_ now: UInt64) -> [[UInt8]]? {
    guard areWaiting, now >= nextMessage else { return nil }
    nextMessage = now + Self.pause
    defer { (keys, bytes) = ([], 0) }
    return keys
  }
}

/// Deleting keys when memory runs out, by the policies that the controllers have for databases.
extension ShardGroupService {
  package var evicts: Bool {
    machine.evictionPolicies.keys.contains { machine.keyCount(database: $0) > 0 }
  }

  package mutating func measured(_ space: MemorySpace, spare: Int) {
    redis.large.measured(spare: spare)
    orders.transactions.spareBytes = spare
    redis.learn(memoryMax: space.limit)
    guard !machine.evictionPolicies.isEmpty, traffic != nil else { return }
    traffic?.dataLimit.measured(space, data: machine.memoryBytes)
    if excessData > 0 { isHurried = true }
  }

  private var excessData: Int {
    guard let limit = traffic?.dataLimit, !machine.evictionPolicies.isEmpty else { return 0 }
    return limit.excess(of: machine.memoryBytes)
  }

  /// The commands that the leader proposes now.
  mutating func evictions() -> [ShardGroupMachine.Command] {
    guard level.allowsEviction else { return [] }
    if let wanted = copies.newest?.goal.eviction, wanted != machine.evictionPolicies {
      return [.follow(wanted)]
    }
    let excess = excessData
    guard excess > 0 else { return [] }
    let keys = machine.keysToEvict(bytes: excess, random: &random)
    return keys.isEmpty ? [] : [.evict(keys)]
  }

  /// Notes that clients of this node have used keys.
  mutating func noteUse(of commands: KeyedCommands) {
    orders.uses.add(machine.noteUse(of: commands))
  }

  /// Tells the other replicas which keys clients have read here, because any of them may lead next.
  mutating func sendUses(_ clerk: inout Clerk, _ now: Moment) {
    guard let keys = orders.uses.take(now.monotonic) else { return }
    let work = MessageRequest.used(keys).encoded()
    for address in directory.otherMembers {
      // Nobody waits for an answer.
      _ = clerk.submit(
        .redisAt(address: address, ShardID(0), work: work),
        deadline: now.monotonic + Self.usePatience, now: now)
    }
  }

  private static let usePatience = 1_000 * nanosecondsPerMillisecond
}
