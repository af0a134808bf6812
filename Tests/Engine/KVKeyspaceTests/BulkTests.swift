import KVBasics
import Testing

@testable import KVKeyspace

/// Level 6 changes member by member, which must give the same collections.
struct BulkTests {
  @Test(arguments: 1...4 as ClosedRange<UInt64>) func sortedSetsAreTheSame(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    let members = (0..<2_000).map { Array("m\(seed == 4 ? $0 % 1_500 : $0)".utf8) }
    let scores = members.map { _ in Double(random.next(in: 0..<50) - 25) }
    var sets = [FeatureLevel.six, .seven].map { CollectionValue(.sortedSet, RunStore(), rules: $0) }
    for place in 0...1 { sets[place].fill(members: members, scores: scores) }
    #expect(seed == 4 || sets[1].store.changes < 200)
    while sets[0].count > 0 {
      let found = sets.map { set in members.map { $0.withUnsafeBytes { set.score(of: $0) } } }
      let ranked = sets.map { set in (0..<set.count).map { set.member($0).map { Array($0.member) } }
      }
      #expect(found[0] == found[1] && ranked[0] == ranked[1])
      let first = max(0, random.next(in: 0..<sets[0].count) - 300)
      for place in 0...1 {
        members[first].withUnsafeBytes { sets[place].set($0, to: 0.5) }
        sets[place].removeMembers(first..<min(first + 600, sets[place].count))
      }
    }
    #expect(sets[1].count == 0 && sets[1].store.map.count == 0)
  }

  @Test func aFilledSetFindsItsMembers() {
    let names = (0..<3_000).map { Array("\($0)".utf8) }
    var set = CollectionValue(.set, RunStore(), rules: .seven)
    set.fill(members: Array(names[..<2_000]))
    let areNew = names.map { $0.withUnsafeBytes { set.insert($0) } }
    #expect(areNew == names.indices.map { $0 >= 2_000 } && set.storedCount == 3_000)
  }
}
