import KVLinks
import KVProxy
import KVRESP

/// All connections to nodes: for each node and protocol version one that all clients share, and
/// those that serve one client at a time.
struct UpstreamTable: Sendable {
  private struct Node: Sendable {
    /// The shared connections for RESP2 and RESP3.
    var shared: (Upstream?, Upstream?) = (nil, nil)
    /// The shared connections for reads from this replica, one for each protocol version.
    var readers: [Upstream] = []
    /// Reads do not go to this replica before this time, because it could not serve one.
    var avoidedUntil: UInt64 = 0
    /// Idle connections, the latest used at the end.
    var kept: [Upstream] = []
    /// The counters of all connections that have ended.
    var counts = BackendCounts()
    /// The proxy does not connect before this time, because the last attempt failed.
    var restsUntil: UInt64 = 0
    /// Whether the latest attempt to connect failed.
    var isUnreachable = false
  }

  private var nodes: [Node] = []
  private var all: [UInt64: Upstream] = [:]
  private var nextNumber: UInt64 = 1
  private var dirty: [Upstream] = []

  subscript(connection: ConnectionID) -> Upstream? { all[connection.number] }

  /// All open connections, in the order in which they were opened.
  var everyone: [Upstream] { all.values.sorted { $0.connection < $1.connection } }

  func shared(_ node: Int, _ version: RESPVersion) -> Upstream? {
    guard node < nodes.count else { return nil }
    return version == .two ? nodes[node].shared.0 : nodes[node].shared.1
  }

  /// The connection for reads from a replica.
  func reader(_ node: Int, _ version: RESPVersion) -> Upstream? {
    node < nodes.count ? nodes[node].readers.first { $0.version == version } : nil
  }

  func isShared(_ upstream: Upstream) -> Bool {
    shared(upstream.node, upstream.version) === upstream
      || reader(upstream.node, upstream.version) === upstream
  }

  mutating func share(_ upstream: Upstream) {
    reach(upstream.node)
    if upstream.master != nil {
      nodes[upstream.node].readers.append(upstream)
    } else if upstream.version == .two {
      nodes[upstream.node].shared.0 = upstream
    } else {
      nodes[upstream.node].shared.1 = upstream
    }
  }

  /// The connection is not shared any more: its present calls stay, and new ones use another.
  mutating func unshare(_ upstream: Upstream) {
    guard upstream.node < nodes.count else { return }
    if nodes[upstream.node].shared.0 === upstream { nodes[upstream.node].shared.0 = nil }
    if nodes[upstream.node].shared.1 === upstream { nodes[upstream.node].shared.1 = nil }
    nodes[upstream.node].readers.removeAll { $0 === upstream }
  }

  /// - Parameter make: creates the connection for its id.
  mutating func add(isSecure: Bool, _ make: (ConnectionID) -> Upstream) -> Upstream {
    let upstream = make(ConnectionID(isSecure ? .secureProxyBackends : .proxyBackends, nextNumber))
    reach(upstream.node)
    nodes[upstream.node].counts.connectionsOpened += 1
    all[nextNumber] = upstream
    nextNumber += 1
    return upstream
  }

  private mutating func reach(_ node: Int) {
    while nodes.count <= node { nodes.append(Node()) }
  }

  /// Takes an idle connection.
  mutating func takeKept(_ node: Int, _ version: RESPVersion) -> Upstream? {
    guard node < nodes.count,
      let place = nodes[node].kept.lastIndex(where: { $0.version == version })
    else { return nil }
    return nodes[node].kept.remove(at: place)
  }

  /// Keeps a connection for the next client.
  mutating func keep(_ upstream: Upstream) {
    reach(upstream.node)
    nodes[upstream.node].kept.append(upstream)
  }

  mutating func remove(_ upstream: Upstream) {
    upstream.phase = .closed
    all[upstream.connection.number] = nil
    if !upstream.isRetired { nodes[upstream.node].counts.add(upstream.tally) }
    forget(upstream)
  }

  /// Removes a connection from those that can get new calls; its present calls stay.
  private mutating func forget(_ upstream: Upstream) {
    guard upstream.node < nodes.count else { return }
    nodes[upstream.node].kept.removeAll { $0 === upstream }
    unshare(upstream)
  }

  /// Another node now has this place.
  /// - Returns: connections to the previous node.
  mutating func retire(_ node: Int) -> [Upstream] {
    guard node < nodes.count else { return [] }
    nodes[node] = Node()
    let old = everyone.filter { $0.node == node && !$0.isRetired }
    for upstream in old { upstream.isRetired = true }
    return old
  }

  /// The counters of a node's connections.
  /// - Parameter open: all open connections.
  func counts(_ node: Int, _ open: [Upstream]) -> BackendCounts {
    guard node < nodes.count else { return BackendCounts() }
    var counts = nodes[node].counts
    for upstream in open where upstream.node == node && !upstream.isRetired {
      counts.connections += 1
      counts.add(upstream.tally)
    }
    return counts
  }

  mutating func note(_ failure: FailureReason, of upstream: Upstream, retries: Int) {
    if upstream.isRetired { return }
    nodes[upstream.node].counts.failures[failure, default: 0] += 1
    nodes[upstream.node].counts.retries[failure, default: 0] += UInt64(retries)
  }

  /// Prevents connections to a node before this time.
  mutating func rest(_ node: Int, until: UInt64) {
    reach(node)
    nodes[node].restsUntil = until
    nodes[node].isUnreachable = true
  }

  /// Keeps reads away from the replica of this connection before this time.
  mutating func avoid(_ upstream: Upstream, until: UInt64) {
    if !upstream.isRetired { nodes[upstream.node].avoidedUntil = until }
  }

  func isAvoided(_ node: Int, now: UInt64) -> Bool {
    node < nodes.count && nodes[node].avoidedUntil > now
  }

  /// A connection to the node is ready.
  mutating func reached(_ upstream: Upstream) {
    if !upstream.isRetired { nodes[upstream.node].isUnreachable = false }
  }

  /// Whether the latest attempt to connect to the node failed.
  func isUnreachable(_ node: Int) -> Bool { node < nodes.count && nodes[node].isUnreachable }

  func isResting(_ node: Int, now: UInt64) -> Bool {
    node < nodes.count && nodes[node].restsUntil > now
  }

  mutating func mark(_ upstream: Upstream) {
    if upstream.isDirty { return }
    upstream.isDirty = true
    dirty.append(upstream)
  }

  /// Takes the list of connections that have something to send, and leaves the memory of an earlier
  /// list in its place.
  mutating func takeDirty(into list: inout [Upstream]) {
    list.removeAll(keepingCapacity: true)
    swap(&list, &dirty)
    for upstream in list { upstream.isDirty = false }
  }
}

extension BackendCounts {
  /// Redis has no statuses, so an answer counts as 200, or as 500 if it is an error.
  fileprivate mutating func add(_ tally: Upstream.Tally) {
    responses[200, default: 0] &+= tally.answers &- tally.errors
    responses[500, default: 0] &+= tally.errors
    firstByte.add(tally.firstByte)
    sentBytes &+= tally.sentBytes
    receivedBytes &+= tally.receivedBytes
  }
}
