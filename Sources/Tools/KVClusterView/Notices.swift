import KVWire

/// Problems that nodes report about themselves.
extension ClusterView {
  /// Nodes with the same problem share a line.
  func notices() -> [(text: String, isGood: Bool)] {
    var nodes: [String: [String]] = [:]
    var texts: [String] = []
    for replica in groups.flatMap(\.replicas) {
      for notice in replica.status?.notices ?? [] {
        if nodes[notice.text] == nil { texts.append(notice.text) }
        nodes[notice.text, default: []].append(replica.address)
      }
    }
    return texts.map { ("\(nodes[$0, default: []].joined(separator: ", ")): \($0)", false) }
  }
}
