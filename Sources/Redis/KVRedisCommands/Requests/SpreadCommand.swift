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
    guard tips.contains(.manyShards), let name = command.arguments.first else { return nil }
    var order: [ShardID] = []
    var places: [ShardID: [Int]] = [:]
    for (place, key) in command.keys.enumerated() {
      let shard = layout.shard(of: key)
      if places[shard] == nil { order.append(shard) }
      places[shard, default: []].append(place)
    }
    // Consecutive parts for the same group are carried out together.
    order.sort()
    if tips.contains(.sum) {
      joint = .sum
    } else if tips.contains(.allSucceed) {
      joint = .allWell
    } else {
      joint = .places(order.map { places[$0] ?? [] })
    }
    parts = order.compactMap { shard in
      KeyedCommand([name] + (places[shard] ?? []).flatMap { command.keys.arguments(ofKey: $0) })
    }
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
