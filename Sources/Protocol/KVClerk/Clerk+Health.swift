import KVBalancing
import KVBasics
import KVShardMap

extension Clerk {
  /// The endpoint for the next attempt; `nil`: none is available now.
  ///
  /// The leader if it is known and healthy, otherwise the pool's choice. A failed address rests for
  /// a while and is then probed in the background, so that no operation waits for it. Operations
  /// try unhealthy addresses only if no healthy one is known.
  mutating func choose(_ party: Party, _ destination: Destination, for id: OperationID) -> Int? {
    let isForAny = operations[id]?.work.isForAnyReplica ?? false
    let preferred = parties[party]?.preferred
    if !isForAny, let preferred, let index = endpoint(at: preferred, isHint: true),
      !endpoints[index].isSuspect
    {
      return index
    }
    let addresses = destination.addresses
    if case .node = party { return leastBad(addresses) }
    setPool(of: party, to: addresses)
    var tried = isForAny ? operations[id]?.tried ?? [] : []
    tried += probeSuspects(addresses)
    while let backend = parties[party]?.pool.choose(now: now.monotonic, excluding: tried) {
      guard let address = parties[party]?.address(of: backend),
        let index = endpoint(at: address, isHint: false)
      else { return nil }
      endpoints[index].party = party
      if !endpoints[index].isSuspect { return index }
      tried.append(backend)
    }
    let haveRefused = operations[id]?.tried.isEmpty == false
    return isForAny && haveRefused ? nil : leastBad(addresses)
  }

  /// The address with the oldest failure among those whose reconnect pause is over.
  private mutating func leastBad(_ addresses: [String]) -> Int? {
    var best: Int?
    for address in addresses {
      guard let index = endpoint(at: address, isHint: false),
        endpoints[index].retryAt <= now.monotonic
      else { continue }
      if let best, endpoints[best].retryAt <= endpoints[index].retryAt { continue }
      best = index
    }
    return best
  }

  /// Probes the addresses whose rest is over. Returns all that are not known to be healthy.
  private mutating func probeSuspects(_ addresses: [String]) -> [BackendAddress] {
    var suspects: [BackendAddress] = []
    for address in addresses {
      guard let index = endpoint(at: address, isHint: false), endpoints[index].isSuspect else {
        continue
      }
      if endpoints[index].restUntil <= now.monotonic { probe(index) }
      suspects.append(endpoints[index].backend)
    }
    return suspects
  }

  private mutating func setPool(of party: Party, to addresses: [String]) {
    if parties[party] == nil {
      // There are usually few former parties, and hints are cheap to learn again.
      if parties.count > 1_024 { (parties, routes) = ([:], LeaderRoutes()) }
      parties[party] = PartyState(seed: random.next())
    }
    guard parties[party]?.addresses != addresses else { return }
    parties[party]?.setAddresses(addresses)
    for address in addresses {
      guard let index = endpoint(at: address, isHint: false) else { continue }
      endpoints[index].party = party
    }
  }

  /// Checks whether a failed address is healthy again. A completed greeting is sufficient.
  mutating func probe(_ index: Int) {
    guard endpoints[index].isSuspect, endpoints[index].connection == nil else { return }
    if chooseRelay(for: index) != nil || endpoints[index].retryAt <= now.monotonic {
      connect(index)
    }
  }

  /// The greeting succeeded, so operations may use the endpoint again.
  mutating func proved(_ index: Int) {
    guard endpoints[index].isSuspect else { return }
    endpoints[index].isSuspect = false
    endpoints[index].retryAt = 0
    endpoints[index].restUntil = 0
    if let party = endpoints[index].party {
      parties[party]?.pool.forgive(endpoints[index].backend)
    }
  }

  /// Records a failure in `endpoint`, which the caller stores at `index` afterwards.
  mutating func suspect(_ endpoint: inout ServerLink, _ isSilent: Bool) {
    let doublings = UInt64(min(endpoint.failures, 4))
    // Each attempt at a silent address costs a whole timeout, so the intervals grow.
    endpoint.retryAt =
      now.monotonic + jitter(settings.reconnect) << (isSilent ? min(doublings, 3) : 0)
    let longest = settings.rest.upperBound
    let rest =
      isSilent
      ? min(settings.rest.lowerBound << doublings, longest)
      : min(settings.reconnect.upperBound << doublings, longest)
    endpoint.restUntil = max(endpoint.retryAt, now.monotonic + jitter(rest * 3 / 4...rest))
    endpoint.failures += 1
    endpoint.isSuspect = true
    guard let party = endpoint.party else { return }
    parties[party]?.failed(endpoint.backend, now: now.monotonic, until: endpoint.restUntil)
  }

  /// The node at `address` does not lead the party.
  mutating func passOver(_ address: String, of party: Party, hint: String? = nil) {
    routes.removeAll()
    if parties[party]?.preferred == address { parties[party]?.preferred = nil }
    if let hint {
      if parties[party] == nil { parties[party] = PartyState(seed: random.next()) }
      parties[party]?.preferred = hint
    }
  }
}
