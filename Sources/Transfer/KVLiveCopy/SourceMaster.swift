import KVBasics
import KVRESP

/// A server with a part of the source's keys, or all of them.
package struct SourceMaster: Equatable, Sendable {
  package let address: String
  /// Its slots in ascending order; empty: the source is no cluster.
  package private(set) var ranges: [ClosedRange<Int>] = []

  package init(address: String) { self.address = address }

  /// A hash of its slots, which stays the same when a replica takes its place.
  package var slots: UInt64 {
    var hash: StableHash = StableHash()
    for range in ranges { hash.add(UInt64(range.lowerBound) << 32 | UInt64(range.upperBound)) }
    return hash.value
  }

  package func has(slot: Int) -> Bool { ranges.isEmpty || ranges.contains { $0.contains(slot) } }

  /// The masters in a reply to CLUSTER SLOTS, in the order of their slots.
  /// - Parameter host: that of the node that was asked, which may not know its own.
  package static func all(inSlots reply: RESPReply, from host: String) throws(SourceError)
    -> [SourceMaster]
  {
    guard case .array(let rows) = reply else { throw SourceError("it lists no slots") }
    var found: [(range: ClosedRange<Int>, address: String)] = []
    for case .array(let row) in rows where row.count > 2 {
      guard
        case (.integer(let first), .integer(let last), .array(let node)) = (row[0], row[1], row[2]),
        0 <= first, first <= last, last < 16_384, node.count > 1, case .integer(let port) = node[1]
      else { throw SourceError("its list of slots is malformed") }
      var name: String = host
      if case .bulk(let text) = node[0], !text.isEmpty, text != [UInt8(ascii: "?")] {
        name = String(decoding: text, as: UTF8.self)
      }
      found.append((Int(first)...Int(last), address(name, "\(port)")))
    }
    guard found.reduce(0, { $0 + $1.range.count }) == 16_384 else {
      throw SourceError("not all slots have a master")
    }
    var masters: [SourceMaster] = []
    for (range, address) in found.sorted(by: { $0.range.lowerBound < $1.range.lowerBound }) {
      let place: Int = masters.firstIndex { $0.address == address } ?? masters.count
      if place == masters.count { masters.append(SourceMaster(address: address)) }
      masters[place].ranges.append(range)
    }
    return masters
  }

  /// `host:port`, with brackets around an IPv6 address.
  package static func address(_ host: String, _ port: String) -> String {
    host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
  }
}
