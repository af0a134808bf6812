import KVBasics
import KVRedisCommands
import Testing

@testable import KVKeyspace
@testable import KVKeyspaceFixtures
@testable import ShardKV

struct DatabaseCountTests {
  @Test(arguments: 0..<6) func removingARangeLeavesTheOtherKeys(seed: Int) {
    var random = SeededGenerator(seed: UInt64(seed))
    var keys = (0..<8_000).map { Array("key\(100_000 + $0)".utf8) }
    var map = ByteMap()
    for number in keys.indices { map.put(keys[number * 7_919 % keys.count], [1]) }
    let copy = map
    while !keys.isEmpty {
      let first = random.next(in: 0..<keys.count)
      let count = min(keys.count - first, random.next(in: 1...[3, 70, 3_000][seed % 3]))
      keys[first].withUnsafeBytes { map.remove(count, from: $0) }
      keys.removeSubrange(first..<first + count)
      guard seed % 3 > 0 || random.chance(0.01) else { continue }
      map.checkStructure()
      var left: [[UInt8]] = []
      map.forEach { element in
        left.append(Array(element.key))
        return true
      }
      #expect(left == keys)
    }
    copy.checkStructure()
    #expect(map.isEmpty && map.bytes == 0 && copy.count == 8_000)
  }

  @Test(arguments: 0..<3) func countersFollowEveryChange(seed: Int) throws {
    var random = SeededGenerator(seed: UInt64(seed))
    var group = TestMachine.alone()
    group.level = .newest
    for step in 1...3_000 {
      let (key, other) = ("k\(random.next(in: 0..<150))", "k\(random.next(in: 0..<150))")
      let lines = [
        "SET \(key) 1", "SET \(key) 1 PX 300", "DEL \(key)", "PERSIST \(key)", "SADD \(key) a",
        "PEXPIRE \(key) 200", "RENAME \(key) \(other)", "HSETEX \(key) PX 100 FIELDS 1 a 1",
      ]
      let words = lines[random.next(in: 0..<lines.count)].split(separator: " ").map {
        $0.hasPrefix("k") ? DatabaseNames.prefix(step % 3) + $0.utf8 : Array($0.utf8)
      }
      let command = try #require(KeyedCommand(words))
      group.apply(.commands(KeyedCommands([command]), spansShards: true), stamp: UInt64(step))
      if step % 1_000 == 500 { try group.restart() }
      for shard in group.machine.shards where step % 100 == 0 { shard.keys.checkAgreement() }
    }
    for database in 0...2 {
      #expect(group.machine.shards.contains { $0.keys.counts(of: database).withDeadline > 0 })
    }
  }
}
