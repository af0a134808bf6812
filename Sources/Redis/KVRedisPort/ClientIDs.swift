import KVBasics
import KVLinks
import KVShardMap

/// The IDs of clients, as CLIENT ID returns them. They rise, and no two nodes of a cluster use the
/// same one.
///
/// An ID is a time in milliseconds followed by a number of the node. So it also differs from those
/// before a restart, unless more than a thousand clients connected per second until then. Until the
/// year 2054 it is below 2^53, so that JavaScript can read it.
struct ClientIDs: Sendable {
  /// How many nodes can have a number of their own.
  static let nodesMax: UInt64 = 1 << 13
  /// 2020-01-01 in milliseconds since 1970.
  private static let beginning: UInt64 = 1_577_836_800_000

  private let replica: ReplicaID
  private var node: UInt64
  /// The time in the latest ID.
  private var latest: UInt64 = 0
  /// The connections of the node's clients, by their IDs.
  var connections: [Int64: ConnectionID] = [:]

  init(of replica: ReplicaID) {
    self.replica = replica
    node = Self.number(of: replica)
  }

  /// The number of a node, unless another one has it. Similar IDs give different numbers.
  private static func number(of replica: ReplicaID) -> UInt64 {
    (replica.rawValue &* 0x9E37_79B9_7F4A_7C15) >> 32 % nodesMax
  }

  /// - Parameter wall: milliseconds since 1970.
  mutating func next(at wall: UInt64) -> Int64 {
    latest = max(latest + 1, wall - min(wall, Self.beginning))
    return Int64(clamping: latest.multipliedClamped(by: Self.nodesMax) | node)
  }

  /// Chooses another number if a node of the cluster already has this one. All nodes that know the
  /// same configuration choose different numbers.
  mutating func learn(_ configuration: Configuration) {
    let replicas = configuration.groups.values.flatMap(\.replicas).map(\.id)
    guard replicas.contains(replica), replicas.count <= Self.nodesMax else { return }
    var taken: Set<UInt64> = []
    for other in replicas.sorted() {
      var number = Self.number(of: other)
      while !taken.insert(number).inserted { number = (number + 1) % Self.nodesMax }
      if other == replica { node = number }
    }
  }
}
