import KVBasics
import KVLinks
import KVNode
import KVRESP
import KVRedisCommands
import KVServices
import KVSimulation
import KVWire
import Testing

/// The leader of a group whose upgrade is confirmed. Its other replicas have everything at once.
struct UpgradedLeader {
  var seat: Seat
  private let term: UInt64

  private init(_ seat: consuming Seat, term: UInt64) {
    self.seat = seat
    self.term = term
  }

  /// - Parameters:
  ///   - isProxy: whether the node asks other groups for its clients.
  ///   - level: the feature level that is confirmed.
  ///   - change: other settings.
  static func make(
    isProxy: Bool = false, level: FeatureLevel = .newest,
    _ change: (inout NodeSettings) -> Void = { _ in }
  ) throws -> UpgradedLeader {
    var settings = NodeSettings()
    change(&settings)
    if isProxy { settings.redis.routing = .proxy }
    var seat = try Seat(settings: settings)
    let term = try seat.lead()
    var leader = UpgradedLeader(seat, term: term)
    for next in 0..<level.rawValue {
      try leader.settle()
      _ = try leader.seat.table.ask(
        .membership(.raise(to: FeatureLevel(rawValue: next + 1))), on: leader.seat.client)
    }
    try leader.settle()
    #expect(leader.seat.table.node.level == level)
    return leader
  }

  mutating func settle() throws {
    for _ in 0..<8 {
      seat.table.pass(milliseconds: 10)
      try seat.acknowledge(seat.table.node.raft.lastIndex.rawValue, term: term)
    }
  }

  mutating func ask(_ line: String, _ client: ConnectionID) throws -> String {
    seat.table.receive(Array((line + "\r\n").utf8), on: client)
    try settle()
    return text(client)
  }

  mutating func text(_ client: ConnectionID) -> String {
    seat.table.text(on: client).replacing("\r\n", with: ";")
  }

  mutating func pass(milliseconds: Int) throws {
    for _ in 0..<milliseconds / 400 {
      seat.table.pass(milliseconds: 320)
      try settle()
    }
  }
}
