/// Chooses one of a few large shards to move, so that they do not crowd in one group.
///
/// ``LoadPlan`` evens out many small shards, and leaves one alone that exceeds a group's share. Two
/// such shards in one group must still part.
package enum SpreadPlan {
  /// A move must lower the higher cost of its two groups to this part, because copying is costly.
  private static let partMax = 0.75

  /// The cost of keys and values in the unit of ``LoadPlan/cost(reads:writes:bytes:)``: 1 GiB
  /// counts like 10,000 small reads a second.
  package static func cost(storedBytes: UInt64) -> Double {
    Double(storedBytes) / Double(1 << 30) * 10_000
  }

  /// The move that relieves the most burdened group that can be helped; `nil`: none helps enough.
  /// - Parameters:
  ///   - movable: the shards that may move.
  ///   - owners: the owner of each shard.
  ///   - costs: the cost of each shard.
  ///   - groups: the members, with ascending numbers above 0.
  ///   - fits: whether a group has room for a shard.
  package static func move(
    of movable: [Int], owners: [UInt32], costs: [Double], groups: [Placement.Group],
    fits: (_ shard: Int, _ group: UInt32) -> Bool = { _, _ in true }
  ) -> LoadPlan.Move? {
    var totals: [UInt32: Double] = [:]
    for (owner, cost) in zip(owners, costs) { totals[owner, default: 0] += cost }
    func burden(_ group: Placement.Group, adding cost: Double = 0) -> Double {
      (totals[group.number, default: 0] + cost) / Double(group.weight)
    }
    let groups = groups.filter { $0.weight > 0 }
    for source in groups.sorted(by: { (-burden($0), $0.number) < (-burden($1), $1.number) })
    where totals[source.number, default: 0] >= LoadPlan.Rules().quiet {
      var (best, least) = (LoadPlan.Move?.none, burden(source) * partMax)
      for shard in movable where owners[shard] == source.number {
        for target in groups where target != source && fits(shard, target.number) {
          let after = max(
            burden(source, adding: -costs[shard]), burden(target, adding: costs[shard]))
          guard after < least else { continue }
          least = after
          best = LoadPlan.Move(
            shard: shard, from: source.number, to: target.number,
            reason: "group \(target.number) has less data and load than group \(source.number)")
        }
      }
      if let best { return best }
    }
    return nil
  }
}
