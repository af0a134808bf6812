import KVRESP
import KVShardMap

/// The cluster as clients see it: groups with their slots, nodes and leaders. Immutable, and shared
/// by reference, so that no request copies it.
package final class ClusterMap: Sendable {
  package struct Node: Hashable, Sendable {
    /// 40 hexadecimal digits, which never change.
    package var id: String
    /// The host that clients connect to; an IPv6 address has no brackets.
    package var host: String
    package var port: UInt16
    /// The port that other nodes connect to.
    package var peerPort: UInt16
    package var health = Health.online
    /// The last entry of the group's log that the node has.
    package var index: UInt64 = 0

    package init(id: String, host: String, port: UInt16, peerPort: UInt16) {
      self.id = id
      self.host = host
      self.port = port
      self.peerPort = peerPort
    }
  }

  package enum Health: Hashable, Sendable {
    case online
    /// The node has been silent for a while, and may have failed: `fail?`.
    case suspected
    case fail
    /// The node does not have the data yet.
    case loading

    /// The word in CLUSTER SHARDS.
    package var word: String {
      switch self {
      case .online, .suspected: "online"
      case .fail: "fail"
      case .loading: "loading"
      }
    }

    package var isConnected: Bool { self == .online || self == .loading }
  }

  package struct Group: Hashable, Sendable {
    /// Ranges of slots in ascending order, which do not touch each other.
    package var slots: [ClosedRange<Int>]
    package var nodes: [Node]
    /// The leader's index in `nodes`; `nil`: unknown.
    package var leader: Int?
    /// The configuration in which the group got its latest slots.
    package var epoch: UInt64

    package init(slots: [ClosedRange<Int>], nodes: [Node], leader: Int?, epoch: UInt64) {
      self.slots = slots
      self.nodes = nodes
      self.leader = leader.flatMap { nodes.indices.contains($0) ? $0 : nil }
      self.epoch = epoch
    }

    /// The leader, or while it is unknown the first node, which redirects clients.
    package var primary: Node? { leader.map { nodes[$0] } ?? nodes.first }
    package var slotCount: Int { slots.reduce(0) { $0 + $1.count } }
    package var others: [Node] {
      nodes.enumerated().filter { $0.offset != (leader ?? 0) }.map(\.element)
    }
  }

  /// The groups, in the order of their first slots.
  package let groups: [Group]
  /// The number of the configuration.
  package let epoch: UInt64
  /// The id of the node that answers.
  package let own: String
  /// For each slot the index of its group plus 1; 0: the slot has no owner.
  private let owners: [UInt16]
  /// The index of this node's own group.
  private let ownGroup: Int?
  /// Whether this node leads its group.
  private let isLeader: Bool

  package init(groups: [Group], epoch: UInt64, own: String) {
    func first(_ group: Group) -> Int { group.slots.first?.lowerBound ?? ShardLayout.slotCount }
    let sorted = groups.sorted { first($0) < first($1) }
    var owners = [UInt16](repeating: 0, count: ShardLayout.slotCount)
    for (place, group) in sorted.enumerated() {
      for range in group.slots {
        for slot in range.clamped(to: 0...ShardLayout.slotCount - 1) {
          owners[slot] = UInt16(clamping: place + 1)
        }
      }
    }
    self.groups = sorted
    self.epoch = epoch
    self.own = own
    self.owners = owners
    ownGroup = sorted.firstIndex { $0.nodes.contains { $0.id == own } }
    if let group = ownGroup.map({ sorted[$0] }), let leader = group.leader {
      isLeader = group.nodes[leader].id == own
    } else {
      isLeader = false
    }
  }

  /// The index of the group that owns a slot.
  private func owner(ofSlot slot: Int) -> Int? {
    guard owners.indices.contains(slot), owners[slot] > 0 else { return nil }
    return Int(owners[slot]) - 1
  }

  /// Whether the slot belongs to this node's own group.
  package func isOwn(slot: Int) -> Bool { ownGroup != nil && owner(ofSlot: slot) == ownGroup }

  /// Why this node does not answer a request for these keys; `nil`: it does. `mayBeStale`: the
  /// client accepts answers of replicas. The checks are in Redis' order (getNodeByQuery in
  /// cluster.c): a slot without an owner, keys in several slots, another node.
  package func refusal(of keys: KeySlots, mayBeStale: Bool) -> CommandError? {
    let slot: Int
    switch keys {
    case .none: return nil
    case .one(let one): slot = one
    case .several(let first): slot = first
    }
    guard let owner = owner(ofSlot: slot) else {
      return CommandError("CLUSTERDOWN Hash slot not served")
    }
    if case .several = keys { return .crossSlot }
    if owner == ownGroup, isLeader || mayBeStale { return nil }
    guard let leader = groups[owner].leader.map({ groups[owner].nodes[$0] }), leader.health != .fail
    else {
      return CommandError("CLUSTERDOWN The cluster is down")
    }
    return CommandError("MOVED \(slot) \(leader.host):\(leader.port)", .redirection)
  }
}
