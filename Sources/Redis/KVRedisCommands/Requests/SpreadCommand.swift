import KVRESP
import KVShardMap

/// A command on keys of several shards, divided into one for each shard.
package struct SpreadCommand: Sendable {
  /// How the answers of the parts are combined.
  private enum Joint: Sendable {
    /// Arrays whose elements go to these positions.
    case places([[Int]])
    case sum
    case allWell
  }

  package let parts: [KeyedCommand]
  private let joint: Joint

  /// `nil` for a command that cannot be divided. Only MGET, MSET, DEL, UNLINK, EXISTS and TOUCH
  /// can; MSETNX depends on all of its keys.
  package init?(_ command: KeyedCommand, layout: ShardLayout) {
    let tips = command.description.tips
    guard tips.contains(.manyShards) else { return nil }
    let keys = command.keys
    // Consecutive parts for the same group are carried out together.
    let places = Self.places(of: keys, layout)
    joint = tips.contains(.sum) ? .sum : tips.contains(.allSucceed) ? .allWell : .places(places)
    parts = places.compactMap { part in
      var selection = [0]
      for key in part {
        selection += keys.places[key]..<keys.places.next(after: key, end: command.arguments.count)
      }
      return KeyedCommand(command.arguments.selecting(selection))
    }
  }

  /// The positions of the keys of each shard that has some, in the order of the shards.
  private static func places(of keys: CommandKeys, _ layout: ShardLayout) -> [[Int]] {
    let shards = keys.indices.map { layout.shard(ofKey: $0, in: keys) }
    var used = ShardSet()
    for shard in shards { used.insert(shard) }
    var ranks = [UInt16](repeating: 0, count: layout.shardCount)
    for (rank, shard) in used.members.sorted().enumerated() { ranks[shard.index] = UInt16(rank) }
    var places = [[Int]](repeating: [], count: used.members.count)
    for (place, shard) in shards.enumerated() { places[Int(ranks[shard.index])].append(place) }
    return places
  }

  /// The combined answer; if a part failed, its error.
  package func join(_ replies: [RESPReply]) -> RESPReply {
    if let failed = replies.first(where: \.isError) { return failed }
    switch joint {
    case .allWell: return .ok
    case .sum:
      return .integer(
        replies.reduce(0) { sum, reply in
          if case .integer(let number) = reply { sum + number } else { sum }
        })
    case .places(let places):
      var elements = [RESPReply](repeating: .null, count: places.reduce(0) { $0 + $1.count })
      for (reply, places) in zip(replies, places) {
        guard case .array(let found) = reply else { continue }
        for (element, place) in zip(found, places) { elements[place] = element }
      }
      return .array(elements)
    }
  }
}
