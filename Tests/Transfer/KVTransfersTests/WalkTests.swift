import KVBasics
import KVJSON
import KVRedisCommands
import KVShardMap
import KVStoreRequests
import Testing

@testable import KVKeyFiles
@testable import KVTransfers
@testable import shardkv_cli

struct WalkTests {
  /// Goes through the store, which changes between the answers.
  func walk(
    _ store: inout MemoryStore, _ walk: ClusterWalk, _ random: inout SeededGenerator,
    between: (inout MemoryStore, inout SeededGenerator) -> Void = { _, _ in }
  ) throws -> [StoredKey] {
    var walk = walk
    var open: [(shard: ShardID, request: StoreRequest)] = []
    var found: [StoredKey] = []
    var rounds = 0
    while !walk.isDone {
      rounds += 1
      try #require(rounds < 100_000)
      open += walk.takeQuestions()
      try #require(open.count <= ClusterWalk.widthMax)
      if !open.isEmpty {
        let asked = open.remove(at: random.next(in: 0..<open.count))
        // Now and then the shard has just left.
        let isAway = random.next(in: 0..<8) == 0
        try walk.take(isAway ? .elsewhere : store.answer(asked.request), of: asked.shard)
      }
      found += walk.takeFound()
      between(&store, &random)
    }
    return found
  }

  @Test(arguments: 1...8)
  func eachKeyThatStaysIsFoundOnce(seed: UInt64) throws {
    var random = SeededGenerator(seed: seed)
    let layout = try #require(ShardLayout(mapping: .slots, shardCount: 12))
    var store = MemoryStore(layout)
    // Some values leave no room for their expiry times.
    if seed % 2 == 0 { store.answerBytes = 30 }
    for _ in 0..<400 {
      store.keys[randomBytes(&random, max: 12)] = StoredString(
        randomBytes(&random, max: 40), deadline: random.next(in: 0..<3) == 0 ? store.now + 5 : nil)
    }
    let lasting = store.keys
    let prefixes = [[], Array("a".utf8), Array("*".utf8), [0xFF], [0], Array("ab\n".utf8)]
    for prefix in prefixes {
      let found = try walk(
        &store, ClusterWalk(shardCount: 12, prefix: prefix, detail: .lifetimes), &random
      ) { store, random in
        let other = Array("other".utf8) + randomBytes(&random, max: 3)
        if store.keys.removeValue(forKey: other) == nil { store.keys[other] = StoredString([]) }
      }
      let own = found.filter { !$0.key.starts(with: "other".utf8) }
      let wanted = lasting.filter {
        $0.key.starts(with: prefix) && !$0.key.starts(with: "other".utf8)
      }
      #expect(own.count == wanted.count)
      for entry in own {
        #expect(wanted[entry.key]?.bytes == entry.value)
        #expect(wanted[entry.key]?.deadline == entry.expiresAt)
      }
    }
  }

  @Test func equalDataGivesEqualOutput() throws {
    let layout = try #require(ShardLayout(mapping: .slots, shardCount: 20))
    var store = MemoryStore(layout)
    for number in 0..<600 { store.keys[Array("k\(number)".utf8)] = StoredString([1]) }
    var random = SeededGenerator(seed: 1)
    let all = ClusterWalk(shardCount: 20, detail: .keys)
    let first = try walk(&store, all, &random)
    #expect(first.count == 600 && first[0].value == nil)
    #expect(try walk(&store, all, &random) == first)
  }

  @Test func whatIsNoPlainTextStandsAsJSON() {
    let cases: [(String, String)] = [
      ("user:1", "user:1"), ("{tag}:1", "{tag}:1"), (#"{"a":1}"#, #"{"a":1}"#),
      ("größe", "größe"), ("two\nlines", #""two\nlines""#), ("a\tb", #""a\tb""#), ("", #""""#),
      (" a", #"" a""#), ("a ", #""a ""#), (#""a""#, #""\"a\"""#),
      (#"{"b64":"/w=="}"#, #""{\"b64\":\"/w==\"}""#),
    ]
    for (text, shown) in cases { #expect(App.plain(Array(text.utf8)) == shown) }
    #expect(App.plain([0xFF]) == #"{"b64":"/w=="}"#)
  }
}
