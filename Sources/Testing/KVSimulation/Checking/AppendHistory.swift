/// Transactions that read keys and append tokens to them. Each token is used once, so the final
/// value of a key shows the order of its writes, and each read shows its place in that order.
package struct AppendHistory {
  package struct Transaction {
    package enum Fate { case committed, aborted, unknown }

    /// Ends with a space, and contains no other.
    package var token: String
    package var appended: [String] = []
    /// What keys contained, after the transaction's own appends.
    package var reads: [(key: String, value: String)] = []
    package var call: UInt64
    package var end = UInt64.max
    package var fate = Fate.unknown

    package init(token: String, call: UInt64) {
      self.token = token
      self.call = call
    }
  }

  package var transactions: [Transaction] = []

  package init() {}

  /// What makes the history not strictly serializable; `nil`: nothing.
  /// - Parameter final: the values after all transactions.
  package func problem(final: [String: String]) -> String? {
    let places = Dictionary(transactions.indices.map { (transactions[$0].token, $0) }) { $1 }
    var orders: [String: [Int]] = [:]
    var keys = [[String]](repeating: [], count: transactions.count)
    for (key, value) in final.sorted(by: { $0.key < $1.key }) {
      for token in value.split(separator: " ") {
        guard let place = places[token + " "] else {
          return "nobody has written \(token) to \(key)"
        }
        orders[key, default: []].append(place)
        keys[place].append(key)
      }
    }
    var edges = realTimeEdges()
    for (_, order) in orders.sorted(by: { $0.key < $1.key }) {
      for (one, next) in zip(order, order.dropFirst()) { edges[one].append(next) }
    }
    for (place, transaction) in transactions.enumerated() {
      let isThere =
        transaction.fate == .committed || transaction.fate == .unknown && !keys[place].isEmpty
      guard keys[place] == (isThere ? transaction.appended.sorted() : []) else {
        return "\(describe(place)) is \(transaction.fate), and its token is in \(keys[place])"
      }
      for (key, value) in transaction.reads {
        guard final[key, default: ""].utf8.starts(with: value.utf8) else {
          return "\(describe(place)) has read '\(value)' from \(key), which did not last"
        }
        let (order, count) = (orders[key] ?? [], value.utf8.count { $0 == UInt8(ascii: " ") })
        if count > 0, order[count - 1] != place { edges[order[count - 1]].append(place) }
        if count < order.count, order[count] != place { edges[place].append(order[count]) }
      }
    }
    return Self.cycle(in: edges.map { $0.sorted() }).map { cycle in
      "each of these must come before the next, and the last before the first: "
        + cycle.filter { $0 < transactions.count }.map(describe).joined(separator: "; ")
    }
  }

  /// Each transaction leads to all that began after its end. A chain of further nodes, one for each
  /// beginning, keeps the number of edges linear.
  private func realTimeEdges() -> [[Int]] {
    let count = transactions.count
    let begun = transactions.indices.sorted { transactions[$0].call < transactions[$1].call }
    var edges = [[Int]](repeating: [], count: 2 * count)
    for (rank, place) in begun.enumerated() {
      edges[count + rank] = [place] + (rank + 1 < count ? [count + rank + 1] : [])
      let end = transactions[place].end
      guard end < .max else { continue }
      if let next = begun[rank...].firstIndex(where: { transactions[$0].call > end }) {
        edges[place].append(count + next)
      }
    }
    return edges
  }

  private static func cycle(in edges: [[Int]]) -> [Int]? {
    enum Mark { case new, open, done }
    var marks = [Mark](repeating: .new, count: edges.count)
    for root in edges.indices where marks[root] == .new {
      var path = [(node: root, next: 0)]
      marks[root] = .open
      while let (node, next) = path.last {
        guard next < edges[node].count else {
          marks[node] = .done
          path.removeLast()
          continue
        }
        path[path.count - 1].next += 1
        let target = edges[node][next]
        if marks[target] == .open { return path.map(\.node).drop { $0 != target }.map(\.self) }
        guard marks[target] == .new else { continue }
        marks[target] = .open
        path.append((target, 0))
      }
    }
    return nil
  }

  private func describe(_ place: Int) -> String {
    let transaction = transactions[place]
    let reads = transaction.reads.map {
      "\($0.key) up to \($0.value.split(separator: " ").last ?? "nothing")"
    }
    return "transaction \(transaction.token)(from \(transaction.call) ns; appends to "
      + "\(transaction.appended), reads \(reads))"
  }
}
