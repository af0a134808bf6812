import KVBasics
import KVRESP
import KVRedisCommands
import KVShardMap
import Testing

@testable import KVDataCommands
@testable import KVKeyspace
@testable import KVKeyspaceFixtures
@testable import ShardKV

/// Collections that grow from one run to many and shrink again, on replicas that begin with a
/// snapshot, and in shards that move.
struct CollectionTests {
  /// Changes of one key of each kind in shard 0, with elements of many lengths.
  private struct Changes {
    var random: SeededGenerator
    /// Below 1 the collections shrink, above they grow.
    var growth = 1.5

    private mutating func element() -> String {
      let name = "e\(random.next(in: 0..<4_000))"
      let length = random.chance(0.002) ? 3_000 : random.next(in: 0...40)
      return name + String(repeating: "x", count: length)
    }

    mutating func next() -> String {
      let adds = random.chance(growth / 2)
      switch random.next(in: 0..<7) {
      case 5:
        return adds
          ? "XADD 0t * \(element()) \(element())" : "XTRIM 0t MAXLEN \(random.next(in: 50...400))"
      case 6:
        return [
          "XGROUP CREATE 0t g 0 MKSTREAM",
          "XREADGROUP GROUP g c\(random.next(in: 0...3)) COUNT 9 STREAMS 0t >",
          "XACK 0t g 0-\(random.next(in: 0...2_000))", "XAUTOCLAIM 0t g c1 0 - COUNT 3",
          "XDEL 0t 0-\(random.next(in: 0...2_000))",
        ][random.next(in: 0...4)]
      case 0: return adds ? "HSET 0h \(element()) \(element()) e1 v" : "HDEL 0h \(element())"
      case 1: return adds ? "SADD 0s \(element()) \(element())" : "SPOP 0s 2"
      case 2:
        return adds
          ? "ZADD 0z \(random.next(in: 0...50)) \(element()) 7 \(element())"
          : "ZREMRANGEBYRANK 0z \(random.next(in: 0...9)) \(random.next(in: 0...20))"
      case 3:
        if !adds { return random.chance(0.5) ? "LPOP 0l 3" : "LREM 0l 1 \(element())" }
        return ["LPUSH 0l \(element()) b", "RPUSH 0l \(element()) \(element())"][
          random.next(in: 0...1)]
      default:
        return adds
          ? "LINSERT 0l BEFORE b \(element())"
          : "LTRIM 0l \(random.next(in: 0...3)) -\(random.next(in: 1...4))"
      }
    }
  }

  private static func limits() -> MachineLimits {
    var limits = MachineLimits()
    limits.pieceBytesMin = 4_096
    limits.sectionBytesMax = 10_000
    return limits
  }

  private static let questions = [
    "HGETALL 0h", "SMEMBERS 0s", "ZRANGE 0z 0 -1 WITHSCORES", "LRANGE 0l 0 -1", "HLEN 0h",
    "SCARD 0s", "ZCARD 0z", "LLEN 0l", "XRANGE 0t - +", "XINFO GROUPS 0t",
    "XPENDING 0t g - + 100000", "XINFO STREAM 0t FULL",
  ]

  private func content(_ group: TestMachine) -> [String] {
    Self.questions.flatMap { group.ask($0, at: 0) }
  }

  @Test(arguments: 1...3 as ClosedRange<UInt64>)
  func aReplicaThatBeginsWithASnapshotStaysEqual(seed: UInt64) throws {
    var group = TestMachine.alone(limits: Self.limits())
    var changes = Changes(random: SeededGenerator(seed: seed))
    var other: TestMachine?
    var most = 0
    for step in 0..<6_000 {
      if step == 3_500 { changes.growth = 0.4 }
      if step % 1_500 == 700 {
        other = group
        try other?.restart()
      }
      let line = changes.next()
      let reply = group.run(line)
      if let found = other?.run(line) { #expect(found == reply, "\(line)") }
      most = max(most, group.machine.shards[0].keys.runs.map.count)
      if step % 500 == 499 {
        group.machine.shards[0].keys.checkRuns()
        if let other { #expect(group.machine.stateHash() == other.machine.stateHash()) }
      }
    }
    #expect(most > 50)
    _ = group.run("DEL 0h 0s 0z 0l 0t")
    for _ in 0..<10 where group.machine.nextDeadline < .max { group.machine.advanceClock(to: 1) }
    #expect(group.machine.shards[0].keys.runs.map.isEmpty && group.machine.nextDeadline == .max)
  }

  /// Half of the changes happen while the shard is copied.
  @Test(arguments: 1...3 as ClosedRange<UInt64>) func aShardMovesWithThem(seed: UInt64) throws {
    var pair = TestPair(limits: Self.limits())
    pair.adopt([0: TestPair.one])
    var changes = Changes(random: SeededGenerator(seed: seed))
    for _ in 0..<2_000 { _ = pair.first.run(changes.next()) }
    pair.second.apply(.stage(ShardID(0), from: TestPair.one, ticket: 7))
    var isWhole = false
    var rounds = 0
    while !isWhole || rounds < 60 {
      for _ in 0..<(rounds < 60 ? 20 : 0) { _ = pair.first.run(changes.next()) }
      if rounds == 30 { _ = pair.first.run("DEL 0h", "RENAME 0z 0y", "RENAME 0y 0z") }
      if rounds == 40 { try pair.first.restart() }
      rounds += 1
      let cursor = try #require(pair.second.machine.copy(of: ShardID(0))).cursor
      switch pair.first.machine.copy(
        of: ShardID(0), cursor: cursor, bytesMax: 3_000, chunksMax: 3, level: .newest)
      {
      case .part(let part):
        for chunk in part.chunks {
          pair.second.apply(.installChunk(ShardID(0), left: .zero, bytes: chunk.bytes))
        }
        isWhole = part.isWhole
      case .lend: pair.first.apply(.lend(ShardID(0), ticket: 7))
      case let answer: Issue.record("\(answer)")
      }
    }
    let before = content(pair.first)
    pair.adopt([0: TestPair.two])
    for _ in 0..<200 { pair.advanceSecond(bytesMax: 3_000) }
    #expect(pair.second.status(0) == .settled && pair.first.status(0) == .settled)
    #expect(content(pair.second) == before)
    pair.second.machine.shards[0].keys.checkRuns()
    #expect(pair.first.machine.shards[0].keys.runs.map.isEmpty)
  }

  @Test func scansFindWhatStaysAllTheTime() throws {
    var group = TestMachine.alone()
    for number in 0..<3_000 { _ = group.run("SADD 0s stays\(number)") }
    var found: Set<String> = []
    var cursor = "0"
    var number = 0
    repeat {
      let reply = group.ask("SSCAN 0s \(cursor) COUNT 20", at: 0)[0]
      let words = reply.split(whereSeparator: { " []*$".contains($0) }).map(String.init)
      cursor = words.first { Int($0) != nil && $0.count > 2 || $0 == "0" } ?? "0"
      found.formUnion(words.filter { $0.hasPrefix("stays") })
      // Runs are divided and joined meanwhile.
      for _ in 0..<30 {
        _ = group.run("SADD 0s new\(number)", "SREM 0s new\(max(0, number - 500))")
        number += 1
      }
    } while cursor != "0" && number < 100_000
    #expect(found.count == 3_000)
  }

  @Test func placesInAListHaveRoomBetweenThem() {
    var random = SeededGenerator(seed: 5)
    var places = [ListPlace.first]
    for _ in 0..<3_000 {
      let index = random.chance(0.5) ? 0 : random.next(in: 0..<places.count)
      let next = index + 1 < places.count ? places[index + 1] : nil
      let place =
        next.map { ListPlace.between(places[index], $0) } ?? ListPlace.after(places[index])
      places.insert(place, at: index + 1)
    }
    for (low, high) in zip(places, places.dropFirst()) {
      #expect(low.lexicographicallyPrecedes(high))
    }
  }
}

extension Keyspace {
  /// Checks that each large collection has the runs that its head names, and that no others exist.
  func checkRuns() {
    checkAgreement()
    var expected: [UInt64: Int] = [:]
    map.forEach { element in
      guard element.marks.kind != .string,
        let number = CollectionValue.number(ofLarge: element.value)
      else { return true }
      if element.marks.kind == .stream {
        expected[number] = -1
        return true
      }
      let orders = element.marks.kind == .sortedSet ? 2 : 1
      expected[number] = CollectionValue.count(element.value) * orders
      return true
    }
    var entries: [(key: [UInt8], count: Int)] = []
    runs.map.forEach { element in
      entries.append((Array(element.key), Run.count(element.value)))
      return true
    }
    var found: [UInt64: Int] = [:]
    var total = 0
    for (key, count) in entries {
      #expect(key.withUnsafeBytes { runs.map.weight(below: $0) } == total)
      let first = runs.map.withEntry(ofElement: total) { element, _ in Array(element.key) }
      #expect(first == key)
      total += count
      let number = key.prefix(8).reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
      if number != 0 { found[number, default: 0] += count }
    }
    for (number, count) in expected where count > 0 { #expect(found[number] == count) }
    #expect(hasWaste || Set(found.keys).isSubset(of: expected.keys))
  }
}
