import KVBalancing
import KVBasics
import KVLinks
import KVRESP
import KVRedisSessions

/// Sending commands to nodes.
extension RedisProxy {
  /// Sends a call to the owner of its slot, or holds it while no node can accept it.
  mutating func send(
    _ call: Call, _ bytes: [UInt8], _ range: Range<Int>, _ client: ProxyClient
  ) {
    if call.flags.contains(.fitsReplica) { return sendRead(call, bytes, range, client) }
    var node =
      call.flags.contains(.isForNode)
      ? Int(call.slot) : cluster.map.owner(of: Int(call.slot) & 0x3FFF)
    if call.flags.contains(.fitsAnyMaster), let first = node, !isReachable(first) {
      node = cluster.map.masters.first { isReachable($0) } ?? first
    }
    guard let node else { return hold(call, Array(bytes[range]), client) }
    send(call, bytes, range, client, to: node)
  }

  mutating func send(
    _ call: Call, _ bytes: [UInt8], _ range: Range<Int>, _ client: ProxyClient, to node: Int
  ) {
    var call = call
    if range.count > Self.longRequestBytes {
      call.flags.insert(.needsOwn)
      client.spread()
    }
    guard
      let upstream = call.flags.contains(.needsOwn)
        ? own(node, call, client) : shared(node, client.session.version)
    else { return hold(call, Array(bytes[range]), client) }
    send(call, bytes, range, on: upstream)
  }

  mutating func send(
    _ call: Call, _ bytes: [UInt8], _ range: Range<Int>, on upstream: Upstream
  ) {
    upstream.add(call, bytes, range, now: now.monotonic)
    pendingBytes += range.count
    if checkAt == .max { checkAt = now.monotonic + Self.checkInterval }
    upstreams.mark(upstream)
  }

  /// Holds a call for another attempt a little later, unless its time is over.
  /// - Parameter reason: the node's error; `nil`: no node could be reached.
  mutating func hold(
    _ call: Call, _ bytes: [UInt8], _ client: ProxyClient, reason: [UInt8]? = nil
  ) {
    var call = call
    if isQueued(call, bytes, client) { return }
    if call.heldSince == 0 { call.heldSince = now.monotonic }
    guard now.monotonic < call.heldSince.addingClamped(settings.timeouts.held) else {
      let reason = reason ?? Self.unreachable
      return answer(call, reason, 0..<reason.count)
    }
    cluster.doubt(now: now.monotonic)
    pendingBytes += bytes.count
    held.add(call, bytes, dueAt: now.monotonic.addingClamped(settings.timeouts.retry))
  }

  private static let unreachable = Array(
    ("-CLUSTERDOWN the node for these keys could not be reached in time (hold-timeout); nothing "
      + "was changed\r\n").utf8)

  mutating func resume(_ held: HeldCalls.Held) {
    pendingBytes -= held.bytes.count
    guard let client = clients[held.call.requester] else { return }
    var call = held.call
    // The call starts again with the present owner of its slot.
    call.redirects = 0
    call.flags.remove(.isAsking)
    send(call, held.bytes, 0..<held.bytes.count, client)
  }

  /// The connection that all clients with this protocol version share; `nil` while the node cannot
  /// be reached.
  private mutating func shared(_ node: Int, _ version: RESPVersion) -> Upstream? {
    if let upstream = upstreams.shared(node, version) { return upstream }
    guard let upstream = upstreams.takeKept(node, version) ?? open(node, version) else {
      return nil
    }
    upstreams.share(upstream)
    return upstream
  }

  /// A connection for this client alone. For WATCH it is the one that already watches, otherwise
  /// one that is no longer used, or a new one.
  private mutating func own(_ node: Int, _ call: Call, _ client: ProxyClient) -> Upstream? {
    let isWatch = call.flags.contains(.keepsOwn)
    if isWatch, let upstream = client.watch?.upstream { return upstream }
    let upstream = openOwn(node, client)
    if isWatch { client.watch?.upstream = upstream }
    if call.flags.contains(.isPatient), let upstream, upstream.number == nil {
      askNumber(of: upstream)
    }
    return upstream
  }

  mutating func openOwn(_ node: Int, _ client: ProxyClient) -> Upstream? {
    let version = client.session.version
    guard let upstream = upstreams.takeKept(node, version) ?? open(node, version) else {
      return nil
    }
    upstream.owner = client.place
    client.own.append(upstream)
    return upstream
  }

  /// Opens a connection; `nil` while the node cannot be reached.
  /// - Parameter master: see ``Upstream/master``.
  mutating func open(_ node: Int, _ version: RESPVersion, master: Int? = nil) -> Upstream? {
    guard !upstreams.isResting(node, now: now.monotonic), !hasFailed(node),
      let address = nodeAddress(node)
    else { return nil }
    let (now, answerBytesMax) = (now.monotonic, settings.limits.answerBytesMax)
    let upstream = upstreams.add(isSecure: settings.nodesUseTLS) { connection in
      Upstream(
        connection, node: node, address, version, master: master, now: now,
        answerBytesMax: answerBytesMax)
    }
    let requests = [RESPRequest(greeting(version))] + (master == nil ? [] : Self.replicaGreeting)
    upstream.greetings = requests.count
    effects.links.append(.connect(upstream.connection, address.text))
    effects.links.append(.send(upstream.connection, requests.flatMap(\.bytes)))
    if checkAt == .max { checkAt = now + Self.checkInterval }
    return upstream
  }

  func nodeAddress(_ node: Int) -> BackendAddress? {
    node < cluster.map.nodes.count ? cluster.map.nodes[node]?.address : nil
  }

  /// Whether the other nodes report that it has failed.
  func hasFailed(_ node: Int) -> Bool {
    node < cluster.map.nodes.count && cluster.map.nodes[node]?.hasFailed ?? false
  }

  private func isReachable(_ node: Int) -> Bool {
    !hasFailed(node) && !upstreams.isUnreachable(node)
  }

  /// The first requests on a connection. Nothing else is sent until they are answered, because the
  /// system accepts connections even for a process that has stopped.
  private func greeting(_ version: RESPVersion) -> [[UInt8]] {
    let credentials = settings.upstream
    if version == .two {
      return credentials.map { [Array("AUTH".utf8)] + $0.words } ?? [Array("PING".utf8)]
    }
    var words = ["HELLO", "3"].map { Array($0.utf8) }
    if let credentials {
      words += [
        Array("AUTH".utf8), credentials.user ?? Array("default".utf8), credentials.password,
      ]
    }
    return words
  }

  /// Keeps a connection that served one client for the next, if nothing of that client is left on
  /// it.
  /// - Parameter isBroken: the node is about to close it.
  mutating func release(_ upstream: Upstream, of client: ProxyClient, isBroken: Bool = false) {
    client.own.removeAll { $0 === upstream }
    if client.watch?.upstream === upstream { client.watch = nil }
    upstream.owner = nil
    guard upstream.calls.isEmpty, !upstream.isRetired, !isBroken else { return drop(upstream) }
    upstream.activeAt = now.monotonic
    upstreams.keep(upstream)
  }

  /// Closes a connection. Calls without an answer are lost.
  mutating func drop(_ upstream: Upstream) {
    for call in upstream.calls.removeAll() { pendingBytes -= Int(call.length) }
    upstreams.remove(upstream)
    effects.links.append(.close(upstream.connection))
  }

  static var checkInterval: UInt64 { 250 * nanosecondsPerMillisecond }

  /// Gives up connections that are silent for too long or no longer needed.
  mutating func check() {
    let timeouts = settings.timeouts
    let now = now.monotonic
    let everyone = upstreams.everyone
    for upstream in everyone {
      let idle = now - min(now, upstream.activeAt)
      // An outdated answer of some node may have led here, to a master that has been replaced.
      if !upstream.isReady, !upstream.calls.isEmpty, idle > Upstream.silence {
        cluster.doubt(now: now, pause: Self.checkInterval)
      }
      switch upstream.phase {
      case .connecting:
        if now - min(now, upstream.openedAt) > timeouts.connect {
          lose(upstream, .timeout, "it did not accept a connection in time")
        }
      case .greeting:
        // Counted from the connection, because a turn with very long requests may take a while.
        if idle > timeouts.connect { lose(upstream, .timeout, "it did not answer a PING") }
      case .ready:
        if upstream.calls.isEmpty {
          let isKept = upstream.owner == nil && !upstreams.isShared(upstream)
          if upstream.isRetired || isKept && idle > timeouts.keptConnection { drop(upstream) }
        } else if !upstream.calls[0].flags.contains(.isPatient) {
          let isLeft = upstream.isRetired && upstream.isSilent(now: now, for: Upstream.longSilence)
          if idle > timeouts.answer || isLeft {
            lose(
              upstream, .timeout,
              "it did not answer in time")
          }
          // The node may be busy, or may have failed silently: ask the other nodes.
          if upstream.isSilent(now: now) { cluster.doubt(now: now, pause: Self.checkInterval) }
        }
      case .closed: break
      }
      if upstream.master != nil { askRoleIfDue(of: upstream) }
    }
    checkAt = everyone.isEmpty ? .max : now + Self.checkInterval
    arrangeSubscriptions()
    if !unblockings.isEmpty { expireUnblockings() }
  }

  /// Another node now has this place in the map.
  mutating func retire(_ node: Int) {
    for upstream in upstreams.retire(node) where upstream.calls.isEmpty && upstream.owner == nil {
      drop(upstream)
    }
  }
}
