import KVBalancing
import KVShardMap

/// The cluster as one node sees it, from its answer to CLUSTER NODES.
struct ClusterNodes: Hashable, Sendable {
  struct Node: Hashable, Sendable {
    /// 40 hexadecimal digits, which never change.
    var id: String
    var address: BackendAddress
    var isMaster: Bool
    /// Whether enough masters agree that the node has failed. A mere suspicion does not count.
    var hasFailed: Bool
    /// If two nodes claim a slot, it belongs to the one with the higher epoch.
    var epoch: UInt64
    var slots: [ClosedRange<Int>]
    /// The id of the master that it replicates; `nil`: none.
    var master: String?
  }

  var nodes: [Node]
  /// Whether this is a single server without a cluster, where the keys of a command may be in any
  /// slots.
  var isAlone = false

  init(nodes: [Node]) { self.nodes = nodes }

  /// `nil` if no line describes a node.
  /// - Parameters:
  ///   - asked: the node that answered; it may not know its own address.
  ///   - endpoints: what the same node reports to clients.
  init?(_ text: String, asked: BackendAddress, endpoints: ClusterEndpoints? = nil) {
    let lines = text.split(whereSeparator: \.isNewline).prefix(Self.nodesMax).map {
      $0.split(separator: " ", omittingEmptySubsequences: true)
    }
    let kind = lines.lazy.compactMap { endpoints?.kind(by: $0) }.first ?? .address
    nodes = lines.compactMap { Node($0, asked: asked, kind) }
    if nodes.isEmpty { return nil }
  }

  /// A single server without a cluster, which has all slots.
  init(alone address: BackendAddress) {
    isAlone = true
    nodes = [
      Node(
        id: address.text, address: address, isMaster: true, hasFailed: false, epoch: 0,
        slots: [0...ShardLayout.slotCount - 1])
    ]
  }

  /// More nodes than Redis is designed for.
  static let nodesMax = 2_048
}

extension ClusterNodes.Node {
  /// Reads `id host:port@bus,name flags master ping pong epoch link slots…`.
  fileprivate init?(_ fields: [Substring], asked: BackendAddress, _ kind: ClusterEndpoints.Kind) {
    guard fields.count >= 8, let epoch = UInt64(fields[6]) else { return nil }
    let flags = fields[2].split(separator: ",")
    guard let address = BackendAddress(endpoint: kind.endpoint(fields[1]), of: asked),
      !flags.contains("noaddr"), !flags.contains("handshake")
    else { return nil }
    self.id = String(fields[0])
    self.address = address
    self.epoch = epoch
    isMaster = flags.contains("master")
    master = flags.contains("slave") ? String(fields[3]) : nil
    hasFailed = flags.contains("fail")
    // Slots that are moving are in brackets, and belong to their old owner until they have moved.
    slots = fields[8...].filter { $0.first != "[" }.compactMap { text in
      let ends = text.split(separator: "-").map { Int($0) }
      guard let first = ends.first ?? nil, let last = ends.last ?? nil,
        0 <= first, first <= last, last < ShardLayout.slotCount
      else { return nil }
      return first...last
    }
  }
}

extension BackendAddress {
  /// Reads a node's `host:port`, split at the last colon. Without a host, or with `?`, the host is
  /// that of the node that reported it.
  init?(endpoint: Substring, of node: BackendAddress) {
    guard let colon = endpoint.lastIndex(of: ":"),
      let port = UInt16(endpoint[endpoint.index(after: colon)...]), port > 0
    else { return nil }
    var host = endpoint[..<colon]
    if host.first == "[", host.last == "]" { host = host.dropFirst().dropLast() }
    if host.isEmpty || host == "?" {
      self.init(host: node.host, port: port)
    } else {
      self.init(host: BackendAddress(String(host)).host, port: port)
    }
  }
}
