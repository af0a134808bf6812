import KVEtcdMessages

/// A call of Leader, which names the winner of an election, or of Observe, which follows it.
struct ElectionObserver: Recipe {
  private let request: RangeRequest
  private let follows: Bool
  /// Whether it watches the leader's key, and not all for the first candidate.
  private var hasLeader = false
  private var told: (key: [UInt8], modified: Int64) = ([], 0)

  init(_ name: [UInt8], follows: Bool) throws(EtcdError) {
    guard name.count < EtcdLimits.keyBytesMax else { throw .keyTooLong }
    (request, self.follows) = (.holder(of: name), follows)
  }

  var operation: NamespaceOperation { .range(request) }

  mutating func take(_ response: [UInt8], at revision: Int64) throws(EtcdError) -> [RecipeStep] {
    if let leader = try RangeResponse(protobuf: response).keys.first {
      return follows ? follow(leader, at: revision) : tell(leader, at: revision)
    }
    guard follows else { throw .nobodyElected }
    hasLeader = false
    return [.watch(key: request.key, rangeEnd: request.rangeEnd, after: revision)]
  }

  mutating func take(_ events: [WatchEvent]) -> [RecipeStep] {
    var steps: [RecipeStep] = []
    for event in events {
      guard event.kind == .put, let key = event.current else { return steps + [.ask] }
      guard hasLeader else { return follow(key, at: key.modified) }
      steps += tell(key, at: key.modified)
    }
    return steps
  }

  private mutating func follow(_ leader: KeyValue, at revision: Int64) -> [RecipeStep] {
    hasLeader = true
    return tell(leader, at: revision) + [.watch(key: leader.key, rangeEnd: [], after: revision)]
  }

  private mutating func tell(_ leader: KeyValue, at revision: Int64) -> [RecipeStep] {
    if told == (leader.key, leader.modified) { return [] }
    told = (leader.key, leader.modified)
    var response = ElectedResponse()
    response.key = leader
    return [.respond(response.protobuf, revision: revision)]
  }
}
