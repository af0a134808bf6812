/// The number of clients from each address.
package struct ClientCounts: Sendable {
  private var counts: [String: Int] = [:]

  package init() {}

  package subscript(host: String) -> Int { counts[host] ?? 0 }

  /// Adds a client, and returns the number of clients from its address.
  @discardableResult
  package mutating func enter(_ host: String) -> Int {
    counts[host, default: 0] += 1
    return counts[host, default: 0]
  }

  package mutating func leave(_ host: String) {
    guard let count = counts[host] else { return }
    counts[host] = count > 1 ? count - 1 : nil
  }
}
