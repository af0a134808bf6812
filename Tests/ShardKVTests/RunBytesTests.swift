import KVBasics
import KVJSON
import Testing

@testable import KVDataCommands
@testable import KVKeyspace
@testable import KVRedisCommands
@testable import ShardKV

/// The bytes of a long run are read where they are stored.
struct RunBytesTests {
  private static let key: [UInt8] = [1]

  private func stored(in map: ByteMap) throws -> RunBytes {
    try #require(map.withElement(of: Self.key) { RunBytes(retaining: $0) })
  }

  @Test func theyOutliveChangesOfTheMap() throws {
    var map = ByteMap()
    map.put(Self.key, [1, 2, 3, 4])
    let bytes = try stored(in: map)
    let place = map.withElement(of: Self.key) { $0.value.baseAddress }
    #expect(bytes.withUnsafeBytes { $0.baseAddress } == place)
    map.put(Self.key, [5, 6, 7, 8])
    _ = map.remove(Self.key)
    #expect(Array(bytes) == [1, 2, 3, 4])
  }

  @Test(arguments: 1...20) func theyBehaveLikeAnArray(seed: UInt64) throws {
    var random = SeededGenerator(seed: seed)
    let first = (0..<100).map { UInt8($0) }
    var (map, model) = (ByteMap(), first)
    map.put(Self.key, first)
    var bytes = seed % 2 == 0 ? try stored(in: map) : RunBytes(first)
    for _ in 0..<20 {
      let start = random.next(in: 0...model.count)
      let range = start..<random.next(in: start...model.count)
      let slice = bytes[range]
      let expected = Array(model[range])
      let added = (0..<random.next(in: 0..<60)).map { UInt8($0 + 100) }
      added.withUnsafeBytes { bytes.replace(range, with: $0) }
      model.replaceSubrange(range, with: added)
      #expect(bytes.asArray == model && bytes.elementsEqual(model))
      #expect(slice.indices == range && slice.asArray == expected && [7] + slice == [7] + expected)
    }
    #expect(map.value(of: Self.key)?.value == first)
  }

  /// The answer is part of the result of an entry, so it is the one that released versions give.
  @Test(arguments: ["HGET h f", "LINDEX l 0"]) func anElementCanBeTooLong(line: String) {
    var group = TestMachine.alone()
    group.level = .five
    let long = String(repeating: "x", count: 5_000)
    _ = group.run("HSET h f \(long)", "RPUSH l \(long)")
    var counts = KeyCounts()
    let outcomes = group.machine.answer(
      KeyedCommands([keyed(line)]), now: 1, bytesMax: 4_000, &counts)
    #expect(outcomes.map(shown).first?.hasSuffix("4000 bytes: request less at a time") == true)
  }
}
