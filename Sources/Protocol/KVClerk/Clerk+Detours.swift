import KVBasics
import KVLinks
import KVWire

/// A node that cannot be reached may be well, and only the link to it cut. If another replica of
/// its group says so, the connection goes through that replica until the direct way works again.
extension Clerk {
  /// A single failure is usually a restart.
  private static var failuresMin: Int { 2 }
  /// For how long a witness counts, in nanoseconds.
  private static var witnessTime: UInt64 { 3_000 * nanosecondsPerMillisecond }
  /// The time between two attempts of the direct way, in nanoseconds.
  private static var directPause: UInt64 { 2_000 * nanosecondsPerMillisecond }

  /// The nodes that are reached through others, in the order of their addresses.
  package var detours: [NodeStatus.Detour] {
    endpoints.compactMap { link in
      link.welcome == nil
        ? nil : link.relay.map { NodeStatus.Detour(address: link.address, relay: $0) }
    }.sorted { $0.address < $1.address }
  }

  /// The addresses to which no connection has succeeded for some seconds, although the clerk keeps
  /// trying, in ascending order.
  package func unreachable(now: UInt64) -> [String] {
    let silence = NodeStatus.silenceMilliseconds * nanosecondsPerMillisecond
    return endpoints.filter { link in
      guard link.welcome == nil, let failing = link.failing else { return false }
      return failing.upperBound >= failing.lowerBound + silence
        && now < failing.upperBound + 2 * silence
    }.map(\.address).sorted()
  }

  /// Another member of the caller's own group, which can relay, has lately heard from the one at
  /// `address`.
  package mutating func noteAlive(_ address: String, witness: String, now: UInt64) {
    guard let index = endpointIndex[address] else { return }
    endpoints[index].witness = (witness, now + Self.witnessTime)
  }

  /// The caller has not heard from the node at `address` for some seconds. An idle connection to it
  /// still looks open, and the next write on it would have an unknown outcome.
  package mutating func noteSilent(_ address: String) {
    guard let index = endpointIndex[address], endpoints[index].welcome != nil,
      endpoints[index].relay == nil, endpoints[index].isIdle
    else { return }
    if let party = endpoints[index].party { passOver(address, of: party) }
    failLink(index, "does not answer", isClosed: false, isSilent: true)
  }

  /// The node at `witness` has lately heard from the one at `address`, which is in its group.
  mutating func noteAlive(_ address: String, witness: Int) {
    guard let index = endpoint(at: address, isHint: true) else { return }
    if let own = settings.detourReplica, let welcome = endpoints[witness].welcome,
      welcome.replica != own, welcome.level.watchesLinks, endpoints[witness].relay == nil
    {
      endpoints[index].witness = (endpoints[witness].address, now.monotonic + Self.witnessTime)
    }
    probe(index)
  }

  /// The node through which the next connection to an endpoint goes; `nil`: it is direct.
  func chooseRelay(for index: Int) -> String? {
    guard endpoints[index].failures >= Self.failuresMin, !endpoints[index].hasRelayFailed,
      let (address, until) = endpoints[index].witness, now.monotonic < until
    else { return nil }
    return address
  }

  /// The same for all members that a status names as alive.
  mutating func noteAlive(in status: NodeStatus, witness: Int) {
    guard settings.detourReplica != nil else { return }
    for member in status.replicas
    where status.peers.contains(where: { $0.replica == member.id && !$0.isSilent }) {
      noteAlive(member.peer, witness: witness)
    }
  }

  mutating func scheduleDirectAttempt(besides connection: ConnectionID) {
    timers.push(.directAttempt(connection), at: now.monotonic + Self.directPause)
  }

  /// Finds out whether the node behind a relayed connection accepts a direct one.
  mutating func attemptDirectly(besides relayed: ConnectionID) {
    guard let index = connections[relayed] else { return }
    let connection = numbering.take()
    directAttempts[connection] = relayed
    effects.links.append(.connect(connection, endpoints[index].address))
  }

  /// Takes the result of such an attempt; other connections are ignored.
  mutating func directAttemptEnded(_ connection: ConnectionID, isOpen: Bool) {
    guard let relayed = directAttempts.removeValue(forKey: connection) else { return }
    if isOpen { effects.links.append(.close(connection)) }
    guard let index = connections[relayed] else { return }
    guard isOpen else { return scheduleDirectAttempt(besides: relayed) }
    endpoints[index].failures = 0
    retire(index, "can be reached directly again")
  }
}
