import KVBasics

/// Chooses the shards that must move so that each group has its part of the load.
///
/// As in ``Placement``, groups are plain numbers. Loads are numbers of any common unit, such as
/// those of ``cost(reads:writes:bytes:)``. A group's *share* is its part of the whole load by
/// weight.
package enum LoadPlan {
  package struct Rules: Hashable, Sendable {
    /// No shard moves until a group has this many times its share.
    package var begin: Double
    /// Groups with up to this many times their share are left alone, and no move brings a group
    /// above it.
    package var end: Double
    /// No shard moves while no group has at least this load.
    package var quiet: Double
    package var movesMax: Int

    package init(
      begin: Double = 1.25, end: Double = 1.1, quiet: Double = 500, movesMax: Int = 8
    ) {
      self.begin = begin
      self.end = end
      self.quiet = quiet
      self.movesMax = movesMax
    }

    /// For a command of an operator: makes every move that helps.
    package static let thorough = Rules(begin: 1.1, quiet: 0, movesMax: Int.max)
  }

  package struct Move: Hashable, Sendable {
    package var shard: Int
    package var from: UInt32
    package var to: UInt32
    /// The reason in words.
    package var reason: String
  }

  /// A move must take at least this part of a share from its source, because copying has a cost.
  private static let gainMin = 0.02

  /// The cost of a shard for its group, in small reads per second. By the measurements in
  /// `docs/reference/benchmarks.md` a small write takes about as long as two reads. 16 KiB are
  /// estimated to take as long as one.
  package static func cost(reads: UInt64, writes: UInt64, bytes: UInt64) -> Double {
    Double(reads) + 2 * Double(writes) + Double(bytes) / 16_384
  }

  /// The moves, the most useful first; none if the groups are close to their shares, or if no move
  /// would help. A shard that alone is too much for a group stays, because moving it would only
  /// move the problem.
  ///
  /// O(groups² + shards) per move at worst, and O(groups + shards) if there is none.
  /// - Parameters:
  ///   - owners: the owner of each shard. Shards of groups that are not in `groups` are ignored.
  ///   - loads: the load of each shard.
  ///   - groups: the members, with ascending numbers above 0.
  package static func moves(
    owners: [UInt32], loads: [Double], groups: [Placement.Group], rules: Rules = Rules()
  ) -> [Move] {
    invariant(owners.count == loads.count, "\(loads.count) loads for \(owners.count) shards")
    var state = State(owners: owners, loads: loads, groups: groups.filter { $0.weight > 0 })
    guard state.groups.contains(where: { $0.load >= rules.quiet && $0.load > 0 }),
      state.groups.contains(where: { $0.ratio >= rules.begin })
    else { return [] }
    var moves: [Move] = []
    while moves.count < rules.movesMax, let move = state.next(rules.end) { moves.append(move) }
    return moves
  }

  private struct Group {
    var number: UInt32
    var share: Double
    var load: Double
    var shards: [Int] = []

    var ratio: Double { load / share }
  }

  private struct State {
    var groups: [Group]
    let loads: [Double]

    init(owners: [UInt32], loads: [Double], groups members: [Placement.Group]) {
      self.loads = loads
      groups = members.map { Group(number: $0.number, share: 1, load: 0) }
      var places: [UInt32: Int] = [:]
      for (place, member) in members.enumerated() { places[member.number] = place }
      for (shard, owner) in owners.enumerated() {
        guard let place = places[owner] else { continue }
        groups[place].shards.append(shard)
        groups[place].load += loads[shard]
      }
      let weights = members.reduce(0) { $0 + Double($1.weight) }
      let load = groups.reduce(0) { $0 + $1.load }
      for (place, member) in members.enumerated() where load > 0 {
        groups[place].share = load * Double(member.weight) / weights
      }
    }

    /// Finds the next move, from the hottest group that can be helped to the coldest one that can
    /// take a shard from it.
    mutating func next(_ end: Double) -> Move? {
      let byHeat = groups.indices.sorted {
        (-groups[$0].ratio, groups[$0].number) < (-groups[$1].ratio, groups[$1].number)
      }
      for source in byHeat where groups[source].ratio > end {
        for target in byHeat.reversed() where groups[target].ratio < 1 {
          if let place = shard(from: source, to: target, end) {
            return move(place, from: source, to: target)
          }
        }
      }
      return nil
    }

    /// The position in its group of the shard whose move would make the loads of both groups most
    /// similar.
    private func shard(from source: Int, to target: Int, _ end: Double) -> Int? {
      let (from, to) = (groups[source], groups[target])
      let wanted = (from.load * to.share - to.load * from.share) / (from.share + to.share)
      var best: (place: Int, distance: Double)?
      for (place, shard) in from.shards.enumerated() {
        let load = loads[shard]
        let distance = abs(load - wanted)
        guard load >= gainMin * from.share, (to.load + load) / to.share <= end,
          best.map({ distance < $0.distance }) ?? true
        else { continue }
        best = (place, distance)
      }
      return best?.place
    }

    private mutating func move(_ place: Int, from source: Int, to target: Int) -> Move {
      let (from, to) = (groups[source], groups[target])
      let shard = groups[source].shards.remove(at: place)
      groups[target].shards.append(shard)
      groups[source].load -= loads[shard]
      groups[target].load += loads[shard]
      let part = Int((loads[shard] / from.load * 100).rounded())
      return Move(
        shard: shard, from: from.number, to: to.number,
        reason: "group \(from.number) has \(times(from.ratio)) its share of the load, \(part) % of"
          + " it by this shard, and group \(to.number) \(times(to.ratio))")
    }

    /// With two decimal places.
    private func times(_ ratio: Double) -> String {
      let hundredths = Int((min(ratio, 1_000_000) * 100).rounded())
      let rest = hundredths % 100
      return "\(hundredths / 100).\(rest < 10 ? "0" : "")\(rest) times"
    }
  }
}
