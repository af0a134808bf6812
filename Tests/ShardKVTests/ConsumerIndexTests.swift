import KVBasics
import Testing

@testable import KVKeyspaceFixtures
@testable import ShardKV

struct ConsumerIndexTests {
  /// A group below level 8 has no index, and filters all pending entries.
  @Test(arguments: 0..<4) func answersAreThoseWithoutAnIndex(seed: Int) throws {
    var random = SeededGenerator(seed: UInt64(seed))
    var (indexed, plain) = (TestMachine.alone(), TestMachine.alone())
    (indexed.level, plain.level) = (.seven, .seven)
    for step in 1...4_000 {
      // Streams that have pending entries already get their index later.
      if step == 1 + seed * 500 { indexed.level = .eight }
      if step % 1_000 == 0 { try indexed.restart() }
      let (group, consumer) = ("g\(random.next(in: 0...1))", "c\(random.next(in: 0...3))")
      let id = random.next(in: 1...step)
      let common = [
        "XADD s \(step) a b", "XADD s \(step) a b", "XGROUP CREATE s \(group) 0",
        "XREADGROUP GROUP \(group) \(consumer) COUNT 3 STREAMS s >", "XACK s \(group) \(id)",
        "XCLAIM s \(group) \(consumer) 0 \(id) FORCE", "XDEL s \(id)",
        "XAUTOCLAIM s \(group) \(consumer) 0 \(id) COUNT 2", "XPENDING s \(group)",
        "XPENDING s \(group) \(id) + 5 \(consumer)", "XINFO CONSUMERS s \(group)",
        "XREADGROUP GROUP \(group) \(consumer) COUNT 4 STREAMS s \(id)",
      ]
      let rare = [
        "XGROUP DELCONSUMER s \(group) \(consumer)", "XGROUP SETID s \(group) \(id)",
        "XGROUP DESTROY s \(group)", "COPY s t REPLACE", "XINFO STREAM t FULL", "RENAME t s",
        "XINFO STREAM s FULL COUNT 3",
      ]
      let lines = random.chance(0.02) ? rare : common
      let line = lines[random.next(in: 0..<lines.count)]
      let time = UInt64(step)
      try #require(indexed.run(line, at: time) == plain.run(line, at: time), "\(step): \(line)")
    }
    for shard in indexed.machine.shards { shard.keys.checkAgreement() }
    #expect(indexed.machine.memoryBytes > plain.machine.memoryBytes)
  }
}
