import Basics
import NodeParts
import RedisCommands
import ShardMap
import StoreRequests
import Testing
import Wire

@testable import ShardKV
@testable import ShardKVServer
@testable import ShardService

/// A leader that deletes keys when the memory of its process runs out.
struct EvictionTests {
  private static let limit: UInt64 = 256 << 20
  private static let reserve: UInt64 = 32 << 20

  private func space(_ used: UInt64) -> MemorySpace { MemorySpace(used: used, limit: Self.limit) }

  @Test func dataMayGrowIntoTheFreeMemory() {
    var limit = DataLimit()
    #expect(limit.excess(of: .max) == 0)
    limit.measured(space(100 << 20), data: 80 << 20)
    #expect(limit.bytes == (80 + 256 - 100 - 40) << 20)
    #expect(limit.excess(of: 196 << 20) == 0 && limit.excess(of: 197 << 20) == 1 << 20)
  }

  /// The process does not become smaller when keys are deleted.
  @Test func aLargeProcessDoesNotLoseAllKeys() {
    var limit = DataLimit()
    limit.measured(space(217 << 20), data: 180 << 20)
    #expect(limit.excess(of: 180 << 20) == 1 << 20)
    for _ in 0..<100 { limit.measured(space(217 << 20), data: 170 << 20) }
    #expect(limit.bytes == 179 << 20)
    // What does not fit into the freed memory is made up for.
    limit.measured(space(220 << 20), data: 179 << 20)
    #expect(limit.bytes == 176 << 20)
    limit.measured(space(200 << 20), data: 150 << 20)
    #expect(limit.bytes == 166 << 20)
  }

  /// Snapshots and clients may use a part of the reserve, because the data does not grow into it.
  @Test func writesGoOnWhileKeysAreDeleted() {
    var room = MemoryCapacity()
    let used = Self.limit - Self.reserve * 3 / 4
    room.measured(space(used), evicts: true, now: 1)
    #expect(room.level == .enough)
    room.measured(space(used), now: 1)
    #expect(room.level == .low)
    #expect(room.event(after: .enough)?.message.contains("less than the reserve") == true)
    room.measured(space(Self.limit - 1), evicts: true, now: 1)
    #expect(room.event(after: .enough)?.message.contains("less than half of the reserve") == true)
  }

  @Test func theLeaderDeletesKeys() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let client = leader.seat.table.redis(1)
    _ = try leader.ask("CONFIG RESETSTAT", client)
    leader.seat.table.service.machine.eviction.policies = [0: .allKeysLRU]
    for number in 0..<50 { _ = try leader.ask("SET k\(number) x", client) }
    let count = leader.seat.table.service.machine.keyCount()
    leader.seat.table.take([.memorySpace(space(Self.limit - Self.reserve * 5 / 4 + 1_000))])
    leader.seat.table.pass(milliseconds: 30)
    try leader.settle()
    let left = leader.seat.table.service.machine.keyCount()
    #expect(left < count && left > count / 2)
    let answer = try leader.ask("INFO everything", client)
    #expect(answer.contains("evicted_keys:\(count - left);"))
    #expect(answer.contains("maxmemory_policy:allkeys-lru;"))
  }

  @Test func usesAreToldInSmallMessages() throws {
    var uses = KeyUses()
    #expect(uses.take(0) == nil)
    uses.add([[1], [2]])
    #expect(uses.take(5) == [[1], [2]])
    uses.add((0..<100_000).map { [UInt8($0 % 256)] })
    #expect(uses.take(6) == nil)
    let told = uses.take(200_000_000) ?? []
    #expect(told.count > 1_000)
    #expect(told.count * 9 < 70_000)
    let read = try MessageRequest(encoded: MessageRequest.used(told).encoded())
    #expect(read == .used(told))
  }
}
