import KVBasics

/// Backends for the same purpose, for example the replicas of a group, with everything learned
/// about them. The pool chooses the next one.
///
/// What is known about a backend (failures, active requests, response times, whether it is enabled)
/// is stored by its address, so a new weight or a new set of backends does not reset it. The active
/// requests of a removed backend are kept until they end. Times are nanoseconds of the monotonic
/// clock.
///
///     var pool = BackendPool()
///     pool.update([Backend("10.0.0.1:7000"), Backend("10.0.0.2:7000")])
///     if let address = pool.choose(now: now) {
///       pool.began(address)
///       …
///       pool.ended(address, .failure, now: later)
///     }
package struct BackendPool: Sendable {
  package enum Policy: CaseIterable, Hashable, Sendable {
    /// Each in turn by weight: ``SmoothWeighted``.
    case smoothWeighted
    /// The one with the fewest active requests relative to its weight: ``LeastConnections``.
    case leastConnections
    /// Each in turn, by weights that follow response times and active requests: ``DynamicWeights``.
    case dynamicWeights
    /// Each in turn, as many times in a row as its weight: ``WeightedTurns``.
    case roundRobin
    /// A random one by weight: ``WeightedTurns``.
    case random
    /// By the hash of a key: ``NginxHash``. New backends or weights change most choices.
    case hash
    /// By the position of a key on a ring. New backends or weights change few choices.
    case consistentHash
  }

  package var policy: Policy
  /// Whether failed backends are chosen while no other is available, instead of none. If requests
  /// fail everywhere, the fault may be in the requests.
  package var asksFailed = false
  private var primary: Tier
  /// Chosen when no other backend is available.
  private var backup: Tier
  /// Removed backends with active requests, by address.
  private var departed: [Peer] = []
  private var backends: [Backend] = []
  /// How many backends operators allow to be chosen. If there is only one, it is never suspended.
  private var choosable = 0
  private var random: SeededGenerator?

  /// - Parameter seed: the starting point of new backends in the round, so that many pools with the
  ///   same backends do not all begin with the same one; `nil` begins with the first.
  package init(policy: Policy = .smoothWeighted, seed: UInt64? = nil) {
    self.policy = policy
    random = seed.map { SeededGenerator(seed: $0) }
    primary = Tier(turns: WeightedTurns(seed: seed ?? 0))
    backup = primary
  }

  /// Sets the backends that can be chosen. If an address occurs twice, the greater weight counts.
  /// Returns `false` if nothing has changed.
  @discardableResult
  package mutating func update(_ newBackends: [Backend]) -> Bool {
    let sorted = newBackends.sorted { ($0.address, $0.weight) < ($1.address, $1.weight) }
    guard sorted != backends else { return false }
    backends = sorted

    var old = peers + departed
    old.sort { $0.address < $1.address }
    primary.peers.removeAll()
    backup.peers.removeAll()
    for (index, backend) in sorted.enumerated() {
      if index + 1 < sorted.count, sorted[index + 1].address == backend.address { continue }
      var peer: Peer
      if let known = old.position(of: backend.address) {
        peer = old.remove(at: known)
        peer.adopt(backend)
      } else {
        peer = Peer(backend)
        if peer.weight > 0 { peer.currentWeight = random?.next(in: 0..<peer.weight) ?? 0 }
      }
      if backend.limits.isBackup { backup.peers.append(peer) } else { primary.peers.append(peer) }
    }
    departed = old.filter { $0.inFlight > 0 }
    weightsChanged()
    return true
  }

  /// Chooses the next backend; `nil` if none is available now.
  ///
  /// If a failed backend is chosen after its suspension, this is its only probe, until it succeeds
  /// or its next suspension ends. Call ``began(_:)`` when the request begins.
  ///
  /// - Parameters:
  ///   - key: the key for hash policies; without one they choose in turn by weight.
  ///   - preferred: chosen if it is available; for example the leader.
  ///   - tried: not chosen, for example because this request has tried them already.
  ///   - isRetry: the request has failed at another backend. Then all others have the same chance,
  ///     whatever their weights, except on the ring of ``Policy/consistentHash``.
  ///   - sparesFailed: ``asksFailed`` does not apply to this choice.
  package mutating func choose(
    now: UInt64, key: [UInt8] = [], preferring preferred: BackendAddress? = nil,
    excluding tried: [BackendAddress] = [], isRetry: Bool = false, sparesFailed: Bool = false
  ) -> BackendAddress? {
    if let preferred, !tried.contains(preferred), take(preferred, now: now) { return preferred }
    if let address = pick(
      Choice(now: now, key: key, ignoresFailures: isOnly, excluding: tried, isRetry: isRetry))
    {
      return address
    }
    guard asksFailed, !sparesFailed, !isOnly else { return nil }
    return pick(
      Choice(now: now, key: key, ignoresFailures: true, excluding: tried, isRetry: isRetry))
  }

  private mutating func pick(_ choice: Choice) -> BackendAddress? {
    primary.pick(policy, choice) ?? backup.pick(policy, choice)
  }

  /// The backend that a hash policy chooses for this key while no backend is full; `nil`: the key
  /// does not decide.
  package mutating func owner(
    of key: [UInt8], now: UInt64, excluding tried: [BackendAddress]
  ) -> BackendAddress? {
    let choice = Choice(now: now, key: key, ignoresFailures: isOnly, excluding: tried)
    return primary.peers.contains(where: choice.allowsWithRoom)
      ? primary.owner(policy, choice) : backup.owner(policy, choice)
  }

  /// Chooses this backend whatever its weight and failures; `false`: it is full or unknown.
  package mutating func chooseIfRoom(_ address: BackendAddress, now: UInt64) -> Bool {
    guard peer(address)?.hasRoom == true else { return false }
    change(address) { $0.wasChosen(now) }
    return true
  }

  /// A request to `address` begins.
  package mutating func began(_ address: BackendAddress) { change(address) { $0.began() } }

  /// Ends a request that ``began(_:)`` has begun. Unknown addresses are ignored.
  ///
  /// - Parameter took: the response time, which counts if the request succeeded.
  /// - Returns: whether the backend is suspended from now on.
  @discardableResult
  package mutating func ended(
    _ address: BackendAddress, _ outcome: Outcome, now: UInt64, took: UInt64? = nil
  ) -> Bool {
    let isOnly = isOnly
    var isSuspended = false
    change(address) { peer in
      let wasFailed = peer.isFailed
      peer.ended(outcome, now: now, isOnly: isOnly && peer.mayBeChosen)
      if let took, outcome == .success { peer.responseTime.add(took) }
      isSuspended = !wasFailed && peer.isFailed
    }
    guard let index = departed.position(of: address) else { return isSuspended }
    if departed[index].inFlight == 0 { departed.remove(at: index) }
    return false
  }

  /// Suspends a failed backend for so many nanoseconds, for example for longer the longer it has
  /// been failing. The next set of backends restores the limits of the pool.
  package mutating func rest(_ address: BackendAddress, for time: UInt64) {
    change(address) { $0.limits.failTimeout = time }
  }

  /// Sets how much of a backend's ``PeerLimits/maxConnections`` others use, such as other threads.
  package mutating func reserve(_ count: Int, at address: BackendAddress) {
    change(address) { $0.reserved = count }
  }

  /// Deletes the failures of a backend that has proved to be healthy by other means than a request.
  package mutating func forgive(_ address: BackendAddress) {
    change(address) { peer in
      peer.fails = 0
      peer.effectiveWeight = peer.weight
    }
  }

  /// Disables a backend, for example to drain it, or enables it again. Unknown addresses are
  /// ignored.
  package mutating func setEnabled(_ address: BackendAddress, _ isEnabled: Bool) {
    change(address) { $0.health.isEnabled = isEnabled }
    countAnew()
  }

  /// Changes a backend's weight until the next ``update(_:)``; 0 drains it. Unknown
  /// addresses are ignored.
  package mutating func setWeight(_ address: BackendAddress, _ weight: UInt16) {
    guard let place = backends.lastIndex(where: { $0.address == address }),
      backends[place].weight != weight
    else { return }
    backends[place].weight = weight
    change(address) { $0.adopt(weight: weight) }
    weightsChanged()
  }

  /// Applies the result of an active check. Unknown addresses are ignored.
  ///
  /// - Returns: whether the backend has become healthy or unhealthy, which is worth a log line.
  @discardableResult
  package mutating func observe(
    _ address: BackendAddress, isHealthy: Bool, thresholds: HealthThresholds = HealthThresholds()
  ) -> Bool {
    var isChanged = false
    change(address) { isChanged = $0.health.observe(isHealthy, thresholds) }
    if isChanged { countAnew() }
    return isChanged
  }

  /// What is known about a backend; `nil`: it is not in the pool.
  package func peer(_ address: BackendAddress) -> Peer? {
    if let index = primary.peers.position(of: address) { return primary.peers[index] }
    if let index = backup.peers.position(of: address) { return backup.peers[index] }
    return nil
  }

  /// All backends by address; backups come last.
  package var peers: [Peer] { primary.peers + backup.peers }

  /// Whether a backend can be chosen now.
  package func isAvailable(_ address: BackendAddress, now: UInt64) -> Bool {
    peer(address)?.isAvailable(now, isOnly: ignoresFailures(now: now)) ?? false
  }

  /// Whether a backend could be chosen if one of its active requests ended.
  package func isFull(_ address: BackendAddress, now: UInt64) -> Bool {
    peer(address)?.isFull(now, isOnly: isOnly) ?? false
  }

  /// Whether any backend but these could be chosen if one of its active requests ended.
  ///
  /// - Parameter countsFailed: whether suspended backends count, too.
  package func hasFull(now: UInt64, excluding tried: [BackendAddress], countsFailed: Bool) -> Bool {
    func isFull(_ peer: Peer) -> Bool {
      peer.isFull(now, isOnly: isOnly || countsFailed) && !tried.contains(peer.address)
    }
    return primary.peers.contains(where: isFull) || backup.peers.contains(where: isFull)
  }

  /// Whether any healthy and enabled backend is below its limit of active requests.
  package var hasRoom: Bool {
    func hasRoom(_ peer: Peer) -> Bool { peer.hasRoom && peer.keepsSessions }
    return primary.peers.contains(where: hasRoom) || backup.peers.contains(where: hasRoom)
  }

  /// Whether failures are ignored now, because all other backends are unavailable.
  package func ignoresFailures(now: UInt64) -> Bool {
    isOnly
      || asksFailed && !primary.peers.contains { $0.isAvailable(now) }
        && !backup.peers.contains { $0.isAvailable(now) }
  }

  private var isOnly: Bool { choosable == 1 }

  private mutating func weightsChanged() {
    primary.forgetRing()
    backup.forgetRing()
    countAnew()
  }

  private mutating func countAnew() {
    choosable = primary.peers.count { $0.mayBeChosen } + backup.peers.count { $0.mayBeChosen }
    primary.rescaleBalances()
    backup.rescaleBalances()
  }

  private mutating func take(_ address: BackendAddress, now: UInt64) -> Bool {
    guard isAvailable(address, now: now) else { return false }
    change(address) { $0.wasChosen(now) }
    return true
  }

  private mutating func change(_ address: BackendAddress, _ body: (inout Peer) -> Void) {
    if let index = primary.peers.position(of: address) {
      body(&primary.peers[index])
    } else if let index = backup.peers.position(of: address) {
      body(&backup.peers[index])
    } else if let index = departed.position(of: address) {
      body(&departed[index])
    }
  }
}

extension [Peer] {
  /// The position of a peer with this address in the array, which is ordered by address.
  func position(of address: BackendAddress) -> Int? {
    // Through the array itself, each comparison would copy a peer.
    withUnsafeBufferPointer { peers in
      var low = 0
      var high = peers.count
      while low < high {
        let middle = low + (high - low) / 2
        if peers[middle].address < address { low = middle + 1 } else { high = middle }
      }
      return low < peers.count && peers[low].address == address ? low : nil
    }
  }
}
