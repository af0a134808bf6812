import KVLinks
import KVRedisPort

/// The clients of all nodes that wait for one source, in ascending order for each node.
struct WaitingLine: Sendable {
  struct Waiter: Hashable, Sendable {
    /// `nil`: a client of the leader itself.
    let node: ConnectionID?
    let number: UInt64
  }

  struct Place: Comparable, Sendable {
    let since: UInt64
    /// Unique among all places.
    let serial: UInt64
    let waiter: Waiter

    static func < (one: Place, other: Place) -> Bool {
      (one.since, one.serial) < (other.since, other.serial)
    }
  }

  /// Up to so many elements reach the clients in their order.
  private static let orderedMax = 32

  let source: ElementSource
  var nodes: [ConnectionID?: [Place]] = [:]
  /// The first waiter when the time for its turn began to run.
  var timed: Waiter?
  /// How many elements all its clients want, and those whose attempts are proposed.
  var demand = 0
  var claimed = 0

  var count: Int { nodes.values.reduce(0) { $0 + $1.count } }
  var first: Place? { nodes.values.compactMap(\.first).min() }
  var hasRemote: Bool { nodes.keys.contains { $0 != nil } }

  func count(before place: Place) -> Int {
    nodes.values.reduce(0) { $0 + $1.partitionPoint { $0 < place } }
  }

  /// The first places of a node, as far as they are among the first `supply`.
  func turns(of node: ConnectionID, supply: Int) -> ArraySlice<Place> {
    let first = Array((nodes[node] ?? []).prefix(min(supply, ElementSource.attemptsMax)))
    return first[..<first.partitionPoint { count(before: $0) < supply }]
  }

  /// Whether the first clients can take so many elements in any order, and all get their parts.
  /// Each change of nodes in a strict order takes a turn of the loop.
  func isLoose(supply: Int) -> Bool {
    supply > Self.orderedMax && (demand <= supply || demand == count)
  }
}

extension Array {
  /// The number of elements for which `isBefore` is true; they must precede all others.
  func partitionPoint(_ isBefore: (Element) -> Bool) -> Int {
    var (low, high) = (0, count)
    while low < high {
      let middle = (low + high) / 2
      if isBefore(self[middle]) { low = middle + 1 } else { high = middle }
    }
    return low
  }
}
