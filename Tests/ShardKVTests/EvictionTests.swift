import KVBasics
import KVShardMap
import Testing

@testable import KVKeyspace
@testable import KVRedisCommands
@testable import KVShardCommands
@testable import ShardKV

/// Which keys a group deletes when memory runs out.
struct EvictionTests {
  /// A group with so many keys in each of these databases.
  private func group(
    _ policies: EvictionPolicies, _ counts: [Int: Int], options: (Int) -> String = { _ in "" }
  ) -> TestMachine {
    var group = TestMachine.alone()
    group.level = .five
    group.apply(.follow(policies))
    for (database, count) in counts.sorted(by: { $0.key < $1.key }) {
      for number in 0..<count {
        let line =
          "SET \(String(decoding: name(database, number), as: UTF8.self)) x\(options(number))"
        #expect(group.run(line, at: 1) == ["+OK"])
      }
    }
    return group
  }

  private func name(_ database: Int, _ number: Int) -> [UInt8] {
    DatabaseNames.prefix(database) + Array("key:\(number)".utf8)
  }

  private func numbers(_ keys: [EvictedKey]) -> [Int] {
    keys.compactMap { Int(String(decoding: $0.key, as: UTF8.self).split(separator: ":")[1]) }
  }

  @Test func onlyDatabasesWithAPolicyLoseKeys() {
    var random = SeededGenerator(seed: 1)
    var group = group([2: .allKeysRandom], [0: 300, 2: 100, 3: 50])
    #expect(group.machine.keysToEvict(bytes: 1, random: &random).count == 1)
    while case let keys = group.machine.keysToEvict(bytes: 5_000, random: &random), !keys.isEmpty {
      #expect(keys.allSatisfy { DatabaseNames.split($0.key).database == 2 })
      group.apply(.evict(keys))
    }
    #expect([0, 2, 3].map { group.machine.keyCount(database: $0) } == [300, 0, 50])
    #expect(group.machine.takeKeyCounts().evicted == 100)
    group.apply(.follow([0: .allKeysLRU]))
    let keys = group.machine.keysToEvict(bytes: 1 << 20, random: &random)
    #expect(!keys.isEmpty && keys.allSatisfy { DatabaseNames.split($0.key).database == 0 })
    group.machine.checkAgreement()
  }

  /// A key that was written, or lost its deadline, after the choice must stay.
  @Test func aChangedKeyStays() {
    var random = SeededGenerator(seed: 2)
    var group = group([0: .volatileTTL], [0: 3]) { " PXAT \(1_000 + $0)" }
    #expect(numbers(group.machine.keysToEvict(bytes: 1 << 20, random: &random)) == [0])
    let keys = (0..<3).map { name(0, $0) }.map { key in
      let marks = group.machine.shards[group.machine.layout.shard(of: key).index].keys
        .marks(of: key, now: 1)
      return EvictedKey(key: key, revision: marks?.modified ?? 0)
    }
    #expect(group.run("PERSIST key:1") == [":1"])
    group.machine.listsEvents = true
    group.apply(.evict(keys))
    #expect(group.keys(at: 1) == ["key:1"])
    #expect(group.machine.takeEvents().map(\.name) == ["evicted", "evicted"])
    #expect(group.machine.keysToEvict(bytes: 1 << 20, random: &random).isEmpty)
  }

  /// Also where keys of other databases expire long before.
  @Test func theKeysThatExpireFirstGoFirst() {
    var random = SeededGenerator(seed: 3)
    let one = group([0: .volatileTTL], [0: 1_000]) { " PXAT \(10_000 - $0)" }
    let chosen = numbers(one.machine.keysToEvict(bytes: 1_000, random: &random))
    #expect(!chosen.isEmpty && chosen.allSatisfy { $0 > 900 })
    var two = group([5: .volatileTTL], [0: 3_000, 5: 40]) { " PXAT \(10_000 + $0)" }
    for number in 0..<40 {
      let key = String(decoding: name(5, number), as: UTF8.self)
      #expect(two.run("PEXPIREAT \(key) 90000") == [":1"])
    }
    let keys = two.machine.keysToEvict(bytes: 1_000, random: &random)
    #expect(!keys.isEmpty && keys.allSatisfy { DatabaseNames.split($0.key).database == 5 })
  }

  /// Keys that are read stay, whoever answers the reads.
  @Test(arguments: [false, true]) func unusedKeysGoFirst(areReadElsewhere: Bool) {
    var random = SeededGenerator(seed: 4)
    var group = group([0: .allKeysLRU], [0: 2_000])
    let used = (0..<400).map { name(0, $0) }
    var news: [[UInt8]] = []
    for round in 0..<4 {
      for number in 0..<500 { _ = group.run("SET new:\(round * 500 + number) x") }
      let commands = KeyedCommands(used.map { keyed("GET " + String(decoding: $0, as: UTF8.self)) })
      if areReadElsewhere {
        news += group.machine.noteUse(of: used)
      } else {
        news += group.machine.noteUse(of: commands)
      }
    }
    // Other replicas hear of each key now and then, and not of each read.
    #expect(news.count >= 800 && news.count <= 1_600)
    var lost = 0
    while group.machine.keyCount() > 1_500 {
      let keys = group.machine.keysToEvict(bytes: 5_000, random: &random)
      lost += keys.count { used.contains($0.key) }
      group.apply(.evict(keys))
    }
    // By chance it would be 250.
    #expect(lost < 25)
  }

  /// Nodes in the middle of a deep tree skip the prefix of the database.
  @Test(arguments: [0, 1]) func samplesReachAllLeavesOfADatabase(database: Int) {
    var random = SeededGenerator(seed: 9)
    var map = ByteMap()
    for number in 0..<20_000 { for one in 0...2 { map.put(name(one, number), [1]) } }
    var seen: Set<[UInt8]> = []
    for _ in 0..<200 { map.visitAnyLeaf(of: database, &random) { seen.insert(Array($0.key)) } }
    #expect(seen.count > 4_000 && seen.allSatisfy { DatabaseNames.split($0).database == database })
  }

  /// The mean size of all keys says nothing about the victims.
  @Test(arguments: [10, 5_000]) func asManyKeysGoAsAreNeeded(valueBytes: Int) {
    var random = SeededGenerator(seed: 5)
    var group = group([1: .allKeysRandom], [0: 2_000, 1: 500]) { _ in "" }
    for number in 0..<500 {
      _ = group.run("SETRANGE \(String(decoding: name(1, number), as: UTF8.self)) \(valueBytes) x")
    }
    let (before, wanted) = (group.machine.memoryBytes, 20 * (valueBytes + 64))
    group.apply(.evict(group.machine.keysToEvict(bytes: wanted, random: &random)))
    #expect(wanted..<wanted + valueBytes + 100 ~= before - group.machine.memoryBytes)
  }

  /// Each eviction needs only one key.
  @Test(arguments: [0, 1]) func aNewCacheGrowsBesideAFullOne(new: Int) {
    var random = SeededGenerator(seed: 9)
    var group = group([0: .allKeysLRU, 1: .allKeysLRU], [1 - new: 1_000])
    let limit = group.machine.memoryBytes
    var lost = 0
    for number in 0..<300 {
      _ = group.run("SET \(String(decoding: name(new, number), as: UTF8.self)) x")
      let keys = group.machine.keysToEvict(
        bytes: group.machine.memoryBytes - limit, random: &random)
      lost += keys.count { DatabaseNames.split($0.key).database == new }
      group.apply(.evict(keys))
    }
    #expect(10...100 ~= lost && group.machine.memoryBytes <= limit)
  }

  @Test(arguments: EvictionPolicy.allCases) func volatileKeysAreOnlyThoseWithADeadline(
    policy: EvictionPolicy
  ) {
    var random = SeededGenerator(seed: 6)
    var group = group([0: policy], [0: 600]) { $0 % 100 == 0 ? " PXAT 9000" : "" }
    while case let keys = group.machine.keysToEvict(bytes: 5_000, random: &random), !keys.isEmpty {
      group.apply(.evict(keys))
    }
    #expect(group.machine.keyCount() == (policy.name.hasPrefix("volatile") ? 594 : 0))
    #expect(EvictionPolicy(name: policy.name.uppercased()) == policy)
    #expect(policy.substitute.level == .five && policy.substitute.isVolatile == policy.isVolatile)
  }

  /// Although all other keys were used later.
  @Test func rarelyUsedKeysGoFirst() {
    var random = SeededGenerator(seed: 7)
    var group = group([0: .allKeysLFU], [0: 2_000])
    let frequent = (0..<400).map { name(0, $0 * 5) }
    for _ in 0..<50 { group.machine.noteUse(of: frequent) }
    group.machine.noteUse(of: (0..<2_000).filter { $0 % 5 != 0 }.map { name(0, $0) })
    var lost = 0
    while group.machine.keyCount() > 800 {
      let keys = group.machine.keysToEvict(bytes: 5_000, random: &random)
      lost += keys.count { frequent.contains($0.key) }
      group.apply(.evict(keys))
    }
    #expect(lost < 20)
  }

  @Test func frequenciesRiseSlowlyAndFallEachMinute() {
    var random = SeededGenerator(seed: 8)
    var frequency = UseFrequency(0, now: 0)
    for _ in 0..<1_000 { _ = frequency.count(chance: random.next()) }
    #expect(15...24 ~= frequency.counter)
    #expect(UseFrequency(frequency.bits, now: 180_000).counter == frequency.counter - 3)
    #expect(UseFrequency(frequency.bits, now: 3_600_000).counter == 0)
  }

  @Test func policiesOutliveARestart() throws {
    var group = group([0: .allKeysLRU, 7: .volatileTTL], [0: 10])
    let hash = group.machine.stateHash()
    try group.restart()
    #expect(group.machine.evictionPolicies == [0: .allKeysLRU, 7: .volatileTTL])
    #expect(group.machine.stateHash() == hash)
    group.apply(.follow([:]))
    #expect(group.machine.stateHash() != hash)
  }

  /// Its parts take more room in the entry, which changes where it is.
  @Test func versionsBecomeLarge() {
    var map = ByteMap()
    let key: [UInt8] = [1, 2, 3]
    for version in [1, 65_534, 65_535, 65_536, 1 << 40] as [UInt64] {
      map.put(key, [7], .init(version: version, modified: 5, deadline: 9, kind: .hash))
      let entry = key.withUnsafeBytes { map.find($0) }
      #expect(entry?.lastUse == (version == 1 ? 0 : 3))
      entry?.lastUse = 3
      let marks = map.withElement(of: key) { $0.marks }
      #expect(marks == EntryMarks(version: version, modified: 5, deadline: 9, kind: .hash))
      #expect(map.value(of: key)?.value == [7])
    }
  }

  @Test func aKeyThatIsAlwaysInUseIsToldAgainAndAgain() {
    var clock = UseClock()
    let news = (0..<256).count { _ in
      let last = clock.now
      clock.tick(keys: 1)
      return !clock.isClose(to: last)
    }
    #expect(news == 16)
  }

  @Test func theClockFollowsTheKeysThatArrive() {
    var clock = UseClock()
    let first = clock.now
    for _ in 0..<2_560 where clock.noteNewKey() { clock.tick(keys: 2_560) }
    #expect(clock.age(of: first) == 256)
    #expect(!clock.isClose(to: first) && clock.isClose(to: clock.now &- 1))
    #expect(!clock.isClose(to: clock.now &- 2))
    #expect(clock.age(of: 0) == .max && !clock.isClose(to: 0))
    for _ in 0..<70_000 { clock.tick(keys: 1) }
    #expect(clock.now != 0)
  }
}
