import KVBasics

/// The lasting properties of a cluster: the file `cluster`, in a format that shells can read.
struct ClusterRecord: Equatable, Sendable {
  var id: ClusterID
  var controllers: Int
  var replicas: Int
  var shards: Int
  var ports: LocalPorts
  /// All connections use TLS with certificates on both sides.
  var isEncrypted = false
  /// The value of the last `up --routing`; `nil`: the option was never given.
  var routing: String?
}

extension ClusterRecord {
  /// `nil`: the text has another format.
  init?(_ text: String) {
    let values = assignments(text)
    func count(_ name: String) -> Int? {
      values[name].flatMap { Int($0) }.flatMap { NodeName.digits.contains($0) ? $0 : nil }
    }
    guard let id = values["CLUSTER_ID"].flatMap({ ClusterID(hexadecimal: $0) }),
      let controllers = count("CONTROLLERS"), let replicas = count("REPLICAS"),
      let base = values["PORT_BASE"].flatMap({ Int($0) }), LocalPorts.bases.contains(base)
    else { return nil }
    // The first release wrote no SHARDS and always used 64.
    self.init(
      id: id, controllers: controllers, replicas: replicas,
      shards: values["SHARDS"].flatMap { Int($0) } ?? 64, ports: LocalPorts(base: base),
      isEncrypted: values["TLS"] == "1", routing: values["ROUTING"])
  }

  var text: String {
    """
    CLUSTER_ID=\(id)
    CONTROLLERS=\(controllers)
    REPLICAS=\(replicas)
    SHARDS=\(shards)
    PORT_BASE=\(ports.base)

    """ + (isEncrypted ? "TLS=1\n" : "") + (routing.map { "ROUTING=\($0)\n" } ?? "")
  }
}

/// One group of the cluster: the file `groups/N`.
struct LocalGroup: Equatable, Sendable {
  enum Phase: String, Sendable {
    /// Created, but not a member yet.
    case new
    case member
    /// Its removal has started.
    case leaving
  }

  /// 0: the controllers.
  var number: Int
  var id: GroupIdentity
  /// The ids of its first nodes, in order.
  var replicas: [ReplicaID]
  /// 1, 2, … until a node is replaced.
  var nodeNumbers: [Int]
  var phase: Phase

  var nodes: [NodeName] { nodeNumbers.map { NodeName(group: number, number: $0) } }

  /// - Parameter random: returns ids that are not zero.
  init(number: Int, size: Int, phase: Phase = .new, random: () -> UInt64) {
    self.number = number
    id = GroupIdentity(rawValue: random())
    replicas = (0..<size).map { _ in ReplicaID(rawValue: random()) }
    nodeNumbers = Array(1...size)
    self.phase = phase
  }

  /// - Parameter size: used if the file lists no nodes.
  init?(number: Int, _ text: String, size: Int) {
    let values = assignments(text)
    func words(_ name: String) -> [String] {
      (values[name] ?? "").split(separator: " ").map(String.init)
    }
    guard let id = values["GROUP_ID"].flatMap({ GroupIdentity(hexadecimal: $0) }) else {
      return nil
    }
    self.number = number
    self.id = id
    replicas = words("REPLICA_IDS").compactMap { ReplicaID(hexadecimal: $0) }
    let listed = words("NODES").compactMap { Int($0) }.filter(NodeName.digits.contains)
    nodeNumbers = listed.isEmpty ? Array(1...size) : listed
    phase = values["PHASE"].flatMap { Phase(rawValue: $0) } ?? .member
  }

  var text: String {
    """
    GROUP_ID=\(id)
    REPLICA_IDS="\(replicas.map { "\($0)" }.joined(separator: " "))"
    NODES="\(nodeNumbers.map { "\($0)" }.joined(separator: " "))"
    PHASE=\(phase.rawValue)

    """
  }

  func entering(_ phase: Phase) -> LocalGroup {
    var copy = self
    copy.phase = phase
    return copy
  }
}

/// A node that replaces another. The file `replaced` in its folder contains the old node's name.
struct Replacement: Equatable, Sendable {
  var node: NodeName
  var old: NodeName
  var replica: ReplicaID
}

extension Replacement {
  init?(node: NodeName, _ text: String) {
    let words = text.split { $0.isWhitespace }.map(String.init)
    guard words.count == 2, let old = NodeName(words[0]), let id = ReplicaID(hexadecimal: words[1])
    else { return nil }
    self.init(node: node, old: old, replica: id)
  }

  var text: String { "\(old) \(replica)\n" }
}

/// Parses lines such as `NAME=value` and `NAME="more words"`.
private func assignments(_ text: String) -> [String: String] {
  var values: [String: String] = [:]
  for line in text.split(separator: "\n") {
    let parts = line.split(separator: "=", maxSplits: 1)
    guard parts.count == 2 else { continue }
    values[String(parts[0])] = parts[1].filter { $0 != "\"" }
  }
  return values
}
