/// The name of a node: `c2` is the second controller, `g1n3` the third node of group 1.
struct NodeName: Hashable, Comparable, Sendable, CustomStringConvertible {
  /// Numbers of groups and nodes, because each is one digit of a port.
  static let digits = 1...9

  /// 0: the controllers.
  let group: Int
  let number: Int
}

extension NodeName {
  init?(_ text: String) {
    let digits = text.utf8.compactMap { "1234567890".utf8.contains($0) ? Int($0) - 48 : nil }
    switch digits.count {
    case 1: self.init(group: 0, number: digits[0])
    case 2: self.init(group: digits[0], number: digits[1])
    default: return nil
    }
    guard "\(self)" == text, Self.digits.contains(number) else { return nil }
  }

  var description: String { group == 0 ? "c\(number)" : "g\(group)n\(number)" }

  static func < (left: Self, right: Self) -> Bool {
    (left.group, left.number) < (right.group, right.number)
  }
}

/// The ports of the nodes: node i of group g uses `base` + gi, and for other protocols a port some
/// hundreds above.
struct LocalPorts: Equatable, Sendable {
  static let host = "127.0.0.1"
  static let standardBase = 7_100
  /// The highest port of a cluster is `base` + 299.
  static let bases = 1...65_236

  var base: Int

  func peer(_ node: NodeName) -> Int { base + 10 * node.group + node.number }
  func http(_ node: NodeName) -> Int { peer(node) + 100 }
  /// Controllers have no keys, and so no Redis port.
  func redis(_ node: NodeName) -> Int? { node.group == 0 ? nil : peer(node) + 200 }

  func address(_ node: NodeName) -> String { "\(Self.host):\(peer(node))" }
  /// For `init` and `group replace`.
  func ownAddress(_ node: NodeName) -> String {
    address(node) + (redis(node).map { "+\($0)" } ?? "")
  }
}
