import KVBasics
import KVPorts
import KVShardMap
import KVStoreRequests
import KVWire
import Testing

@testable import KVKeyspace
@testable import KVNode
@testable import KVNodeFixtures
@testable import KVRedisCommands
@testable import KVShardService
@testable import ShardKV

/// A leader that deletes keys when the memory of its process runs out.
struct EvictionTests {
  private static let limit: UInt64 = 1 << 20
  private static let reserve: UInt64 = 256 << 10

  private func space(_ used: UInt64) -> MemorySpace { MemorySpace(used: used, limit: Self.limit) }

  @Test func theLeaderDeletesKeys() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let client = leader.seat.table.redis(1)
    _ = try leader.ask("CONFIG RESETSTAT", client)
    leader.seat.table.service.machine.eviction.policies = [0: .allKeysLRU]
    for number in 0..<50 { _ = try leader.ask("SET k\(number) x", client) }
    let count = leader.seat.table.service.machine.keyCount()
    let log = UInt64(leader.seat.table.node.raft.bytesInMemory)
    leader.seat.table.take([.memorySpace(space(Self.limit - Self.reserve * 5 / 4 + log + 500))])
    leader.seat.table.pass(milliseconds: 30)
    try leader.settle()
    let left = leader.seat.table.service.machine.keyCount()
    #expect(left < count && left > count / 2)
    let answer = try leader.ask("INFO everything", client)
    #expect(answer.contains("evicted_keys:\(count - left);"))
    #expect(answer.contains("maxmemory_policy:allkeys-lru;"))
  }

  @Test(arguments: [
    ("EXISTS k", false), ("TTL k", false), ("TYPE k", false), ("OBJECT ENCODING k", false),
    ("GET k", true), ("STRLEN k", true), ("CLIENT NO-TOUCH ON\r\nGET k", false),
    ("CLIENT NO-TOUCH ON\r\nMGET k k", false), ("CLIENT NO-TOUCH ON\r\nTOUCH k", true),
    ("SET k y", true), ("CLIENT NO-TOUCH ON\r\nSET k y", false),
    ("CLIENT NO-TOUCH ON\r\nMULTI\r\nAPPEND k y\r\nEXEC", false), ("SORT list BY * ALPHA", true),
    ("SORT_RO list ALPHA GET *", true), ("SORT list ALPHA LIMIT 0 1 GET * STORE out", false),
    ("SORT list ALPHA GET * STORE out", true),
    ("CLIENT NO-TOUCH ON\r\nSORT list BY * ALPHA", false),
    ("EVAL get,k1 1 k", true), ("CLIENT NO-TOUCH ON\r\nEVAL get,k1 1 k", false),
    ("CLIENT NO-TOUCH ON\r\nEVAL touch,k1 1 k", true),
  ])
  func onlyCommandsOnValuesAreUses(lines: String, isUse: Bool) throws {
    var leader = try Self.cache()
    #expect(try !leader.ask(lines, leader.seat.table.redis(2)).contains("-ERR"))
    #expect(Self.isUsed(&leader) == isUse)
  }

  /// As a follower or another group forwards it.
  @Test(arguments: ["GET k", "SET k y"], [false, true])
  func otherNodesPassOnNoTouch(line: String, isUse: Bool) throws {
    var leader = try Self.cache()
    let words = line.split(separator: " ").map { Array($0.utf8) }
    let request = StoreRequest.commands([try #require(KeyedCommand(words))])
    let work = (isUse ? request : request.untouched).encoded()
    leader.seat.table.take([leader.seat.mail(.redis(ShardID(0), work: work))])
    try leader.settle()
    #expect(Self.isUsed(&leader) == isUse)
  }

  @Test func aRenamedKeyKeepsItsFrequency() throws {
    var leader = try Self.cache()
    let client = leader.seat.table.redis(2)
    #expect(try leader.ask("OBJECT FREQ k", client).hasPrefix("-ERR"))
    leader.seat.table.service.machine.eviction.policies = [0: .allKeysLFU]
    _ = try leader.ask("SET hot 1" + String(repeating: "\r\nGET hot", count: 300), client)
    let counts = try ["OBJECT FREQ hot", "RENAME hot new", "OBJECT FREQ new"].compactMap {
      Int(try leader.ask($0, client).dropFirst().dropLast())
    }
    #expect(counts.count == 2 && counts[0] > 7 && counts[1] >= counts[0])
  }

  private static let longAgo: UInt16 = 30_000

  private static func cache() throws -> UpgradedLeader {
    var leader = try UpgradedLeader.make(isProxy: true)
    _ = try leader.ask("SET k 1\r\nRPUSH list a k", leader.seat.table.redis(1))
    leader.seat.table.service.machine.eviction.policies = [0: .allKeysLRU]
    entry(&leader)?.lastUse = longAgo
    return leader
  }

  private static func entry(_ leader: inout UpgradedLeader) -> KeyEntry? {
    let (machine, key) = (leader.seat.table.service.machine, Array("k".utf8))
    return key.withUnsafeBytes {
      machine.shards[machine.layout.shard(of: key).index].keys.map.find($0)
    }
  }

  private static func isUsed(_ leader: inout UpgradedLeader) -> Bool {
    entry(&leader)?.lastUse != longAgo
  }

  @Test func aFollowerTellsAllUses() {
    var uses = KeyUses()
    uses.isSample = false
    uses.add([[1]])
    #expect(uses.take(5) == [[1]])
    uses.add((0..<10_000).map { [UInt8($0 % 256)] })
    #expect(uses.take(6)?.count == 10_000)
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
