import KVBasics
import KVLinks
import KVRESP

@testable import KVRedisProxy

/// Nodes that refuse commands as those of a Redis Cluster do, behind a worker, and what they have
/// carried out. Two slots are looked at: those of the tags `a` and `b`, which move by themselves.
struct ModelCluster {
  /// Of one slot.
  struct Slot {
    let number: Int
    var owner: Int
    /// Where it is moving to.
    var target: Int?
    /// The node that has each key that there is.
    var places: [String: Int] = [:]
  }

  /// One write that was carried out.
  struct Write {
    let keys: [String]
    let client: Int
    let number: Int
  }

  var proxy: ProxyHarness
  var random: SeededGenerator
  var slots = ["a": Slot(number: 15_495, owner: 2), "b": Slot(number: 3_300, owner: 0)]
  /// Nodes that say CLUSTERDOWN.
  var areDown: Set<Int> = []
  private(set) var writes: [String: [Write]] = ["a": [], "b": []]
  private var parsers: [ConnectionID: RequestParser] = [:]
  /// Connections whose next command comes after ASKING.
  private var asking: Set<ConnectionID> = []
  /// What nodes have answered and the worker has not got.
  private var answers: [ConnectionID: [UInt8]] = [:]

  init(seed: UInt64, isStrict: Bool) {
    random = SeededGenerator(seed: seed)
    proxy = ProxyHarness { $0.hasStrictOrder = isStrict }
    tellOwners()
  }

  /// Nodes say who has the two slots.
  private mutating func tellOwners() {
    proxy.nodes = (0..<3).map { place in
      let owned = slots.values.filter { $0.owner == place }.map { " \($0.number)" }.sorted()
      return "\(place)abc 10.0.0.1:\(7_000 + place)@17000 master - 0 0 \(place + 1) connected"
        + owned.joined()
    }.joined(separator: "\n")
  }

  private var connections: [ConnectionID] {
    proxy.addresses.keys.filter { $0.portKind == .proxyBackends && !proxy.closed.contains($0) }
      .sorted()
  }

  /// A node carries out what came on one of its connections, or some of it.
  mutating func work(all: Bool = false) {
    for connection in connections where all || random.next(in: 0..<2) == 0 {
      if parsers[connection] == nil {
        proxy.greet(connection)
        parsers[connection] = RequestParser(limits: .known)
      }
      parsers[connection]?.append(proxy.bytes(sent: connection))
      let node = Int(proxy.addresses[connection]?.suffix(1) ?? "") ?? 0
      while all || random.next(in: 0..<4) > 0,
        let request = try? parsers[connection]?.next()
      {
        let words = request.map { String(decoding: $0, as: UTF8.self) }
        answers[connection, default: []] += Array("\(execute(words, node, connection))\r\n".utf8)
      }
    }
  }

  /// Answers get to the worker.
  mutating func deliver(all: Bool = false) {
    for connection in answers.keys.sorted() where all || random.next(in: 0..<2) == 0 {
      guard let bytes = answers.removeValue(forKey: connection),
        !proxy.closed.contains(connection)
      else { continue }
      proxy.turn(.received(connection, bytes))
    }
  }

  /// A connection ends, whatever is under way on it.
  mutating func breakOne() {
    guard !connections.isEmpty else { return }
    let connection = connections[random.next(in: 0..<connections.count)]
    answers[connection] = nil
    proxy.turn(.closed(connection, reason: "reset"))
  }

  /// The next step of the move of a slot: it begins, one key moves, or it ends.
  mutating func move(_ tag: String) {
    guard var slot = slots[tag] else { return }
    if let target = slot.target {
      if let key = slot.places.keys.sorted().first(where: { slot.places[$0] == slot.owner }) {
        slot.places[key] = target
      } else {
        (slot.owner, slot.target) = (target, nil)
      }
    } else {
      slot.target = (slot.owner + 1 + random.next(in: 0..<2)) % 3
    }
    slots[tag] = slot
    if slot.target == nil { tellOwners() }
  }

  private mutating func execute(
    _ words: [String], _ node: Int, _ connection: ConnectionID
  ) -> String {
    if words[0] == "ASKING" {
      asking.insert(connection)
      return "+OK"
    }
    let isAsking = asking.remove(connection) != nil
    if areDown.contains(node) { return "-CLUSTERDOWN The cluster is down" }
    // SET or MSET of one slot; the value is `client:number`.
    let keys = stride(from: 1, to: words.count, by: 2).map { words[$0] }
    let tag = String(keys[0].dropFirst().prefix(1))
    guard var slot = slots[tag] else { return "-ERR no such slot" }
    let there = keys.count { slot.places[$0] == node }
    if slot.owner == node {
      if let target = slot.target, there < keys.count {
        // Keys that are nowhere are made at the new owner.
        return there > 0 ? "-TRYAGAIN x" : "-ASK \(slot.number) 10.0.0.1:\(7_000 + target)"
      }
    } else if slot.target == node, isAsking {
      if keys.count > 1, there < keys.count { return "-TRYAGAIN x" }
    } else {
      return "-MOVED \(slot.number) 10.0.0.1:\(7_000 + slot.owner)"
    }
    for key in keys { slot.places[key] = node }
    slots[tag] = slot
    let value = words[2].split(separator: ":").compactMap { Int($0) }
    writes[tag]?.append(Write(keys: keys, client: value[0], number: value[1]))
    return "+OK"
  }
}
