import KVBalancing
import KVShardMap

/// All nodes, and the owner of each slot. A node keeps its place while the cluster has it or
/// something still uses it.
struct SlotMap: Sendable {
  struct Node: Sendable {
    var address: BackendAddress
    /// Distinguishes nodes that had the same address one after the other; empty: only a redirection
    /// has named this node.
    var id = ""
    var isMaster = false
    var hasFailed = false
    /// The id of the master that it replicates; `nil`: none.
    var master: String?
  }

  static let nobody = UInt16.max

  /// `nil`: the place is free.
  private(set) var nodes: [Node?] = []
  private var places: [BackendAddress: Int] = [:]
  /// The place of each slot's owner.
  private(set) var owners = [UInt16](repeating: Self.nobody, count: ShardLayout.slotCount)
  /// Changes whenever many slots may have new owners at once.
  private(set) var ownersVersion = 0
  /// Changes whenever any slot has a new owner.
  private(set) var slotsVersion = 0
  /// Masters with slots, in the order of their first slots.
  private(set) var masters: [Int] = []
  /// By the place of a master, the places of its replicas that have not failed.
  private var replicas: [[Int]] = []
  private(set) var isKnown = false
  /// Whether this is a single server without a cluster, which accepts any keys together.
  private(set) var isAlone = false
  /// The nodes' answers that this map was made from, if nothing has changed it since.
  private var adopted: [ClusterNodes] = []

  /// The place of the node at this address, which is added if it is new.
  mutating func place(of address: BackendAddress) -> Int {
    if let place = places[address] { return place }
    adopted = []
    let free = nodes.firstIndex { $0 == nil }
    let place = free ?? nodes.count
    if free == nil { nodes.append(nil) }
    nodes[place] = Node(address: address)
    places[address] = place
    return place
  }

  /// Applies a redirection.
  mutating func move(slot: Int, to place: Int) {
    guard owners.indices.contains(slot), place < Int(Self.nobody) else { return }
    adopted = []
    if owners[slot] != UInt16(place) { slotsVersion += 1 }
    owners[slot] = UInt16(place)
    nodes[place]?.isMaster = true
    if !masters.contains(place) { findMasters() }
  }

  /// Applies the answers of nodes: for each slot the claim with the highest epoch counts.
  /// - Returns: places of nodes that have left the cluster.
  mutating func adopt(_ views: [ClusterNodes]) -> [Int] {
    if isKnown, views == adopted { return [] }
    var epochs = [UInt64](repeating: 0, count: ShardLayout.slotCount)
    var seen: [BackendAddress: UInt64] = [:]
    let before = owners
    owners = [UInt16](repeating: Self.nobody, count: ShardLayout.slotCount)
    for view in views {
      for node in view.nodes {
        let place = place(of: node.address)
        guard place < Int(Self.nobody) else { continue }
        if let epoch = seen[node.address], epoch > node.epoch { continue }
        seen[node.address] = node.epoch
        nodes[place] = Node(
          address: node.address, id: node.id, isMaster: node.isMaster, hasFailed: node.hasFailed,
          master: node.master)
        for slot in node.slots.joined()
        where owners[slot] == Self.nobody || node.epoch > epochs[slot] {
          owners[slot] = UInt16(place)
          epochs[slot] = node.epoch
        }
      }
    }
    if owners != before {
      slotsVersion += 1
      if isKnown { ownersVersion += 1 }
    }
    isKnown = true
    isAlone = views.allSatisfy(\.isAlone)
    adopted = views
    findMasters()
    var gone: [Int] = []
    for (place, node) in nodes.enumerated() {
      guard let node, seen[node.address] == nil else { continue }
      gone.append(place)
      places[node.address] = nil
      nodes[place] = nil
    }
    findReplicas()
    return gone
  }

  private mutating func findReplicas() {
    var places: [String: Int] = [:]
    for place in masters { places[nodes[place]?.id ?? ""] = place }
    replicas = Array(repeating: [], count: nodes.count)
    for place in living {
      if let id = nodes[place]?.master, let master = places[id] { replicas[master].append(place) }
    }
  }

  func replicas(of master: Int) -> [Int] { master < replicas.count ? replicas[master] : [] }

  private mutating func findMasters() {
    var seen = [Bool](repeating: false, count: nodes.count)
    masters = []
    for owner in owners where owner != Self.nobody && !seen[Int(owner)] {
      seen[Int(owner)] = true
      masters.append(Int(owner))
    }
  }

  /// Whether every slot has an owner that has not failed.
  var isWell: Bool {
    !owners.contains(Self.nobody) && masters.allSatisfy { nodes[$0].map { !$0.hasFailed } ?? false }
  }

  func owner(of slot: Int) -> Int? {
    let owner = owners[slot]
    return owner == Self.nobody ? nil : Int(owner)
  }

  /// Masters and replicas that have not failed, in the order of their places.
  var living: [Int] { nodes.indices.filter { nodes[$0].map { !$0.hasFailed } ?? false } }
}
