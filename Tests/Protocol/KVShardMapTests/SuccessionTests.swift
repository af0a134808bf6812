import Testing

@testable import KVShardMap

/// What tells the controllers that a group knows from others of the same name.
struct SuccessionTests {
  private let one = GroupID(1)
  private let two = GroupID(2)

  /// Configurations from 1 on, in each of which some shards change hands.
  private func history(_ steps: [[Int: GroupID]]) throws -> [Configuration] {
    var last = Configuration(layout: try #require(ShardLayout(mapping: .slots, shardCount: 4)))
    return steps.map { step in
      last.number = last.number.next
      for (shard, group) in step {
        last.shards[shard] = last.shards[shard].handedOver(to: group, in: last.number)
      }
      return last
    }
  }

  @Test func aHistoryGoesOnFromItself() throws {
    let all = try history([[0: one, 1: one, 2: one], [1: two], [:], [1: .none, 2: two], [1: one]])
    for (place, earlier) in all.enumerated() {
      for later in all[place...] {
        #expect(earlier.isPast(of: later))
        #expect(earlier.isContinued(by: later) == (later.number == earlier.number.next))
      }
      for before in all[..<place] { #expect(!earlier.isPast(of: before)) }
    }
  }

  @Test func anotherHistoryDoesNot() throws {
    let own = try history([[0: one, 1: one, 2: one, 3: one], [2: two, 3: two], [:]])
    // The same groups joined again, and were given their shards in another order.
    let other = try history([[0: two, 1: two, 2: two, 3: two], [0: one, 1: one], [:], [:]])
    // Nobody had these shards before.
    let late = try history([[:], [:], [:], [0: one, 1: one, 2: two, 3: two]])
    for others in [other, late] {
      #expect(!own[2].isContinued(by: others[3]))
      #expect(own[2].isPast(of: others[3]) == (others == late))
    }
    #expect(!own[2].isPast(of: other[2]))
    var wider = own[2]
    wider.number = wider.number.next
    wider.shards.append(ShardAssignment())
    #expect(!own[2].isContinued(by: wider) && !own[2].isPast(of: wider))
  }
}
