import KVBasics
import KVJSON
import KVRaftMessages

/// What a node reports about its links to others.
extension NodeStatus {
  /// A replica that has been silent for longer counts as cut off or failed, in milliseconds. A
  /// healthy one sends several messages in this time.
  package static let silenceMilliseconds: UInt64 = 3_000

  /// Another member of the node's group.
  package struct Peer: Hashable, Sendable {
    package var replica: ReplicaID
    package var silentMilliseconds: UInt64
    /// The members that this node hears, and that one says it does not. It is not sent to others,
    /// who can ask that member.
    package var misses: [ReplicaID] = []

    package init(replica: ReplicaID, silentMilliseconds: UInt64) {
      (self.replica, self.silentMilliseconds) = (replica, silentMilliseconds)
    }

    package var isSilent: Bool { silentMilliseconds > NodeStatus.silenceMilliseconds }
  }

  /// A node that is reached through another replica of its group. Addresses are `host:port`.
  package struct Detour: Hashable, Sendable {
    package var address: String
    package var relay: String

    package init(address: String, relay: String) { (self.address, self.relay) = (address, relay) }
  }

  /// The members that this node does not hear, or that do not answer it as their leader.
  package var unheard: Set<ReplicaID> {
    Set(
      peers.filter(\.isSilent).map(\.replica)
        + followers.filter { $0.silentMilliseconds > Self.silenceMilliseconds }.map(\.replica))
  }

  mutating func readLinks(_ object: JSONObject) throws(JSONError) {
    if object.has("peers") {
      var list = try object.list("peers")
      while let peer = try list.object() {
        peers.append(
          Peer(
            replica: try peer.identity("replica"),
            silentMilliseconds: try peer.wide("silentMilliseconds")))
      }
    }
    faults = try ReplicaFaults(object)
    if object.has("supervised") { isSupervised = try object.flag("supervised") }
    if object.has("unreachable") { unreachable = try object.texts("unreachable") }
    if object.has("machines") { machines = try object.content("machines") }
    guard object.has("detours") else { return }
    var list = try object.list("detours")
    while let detour = try list.object() {
      detours.append(Detour(address: try detour.text("address"), relay: try detour.text("relay")))
    }
  }
}

extension FrameWriter {
  mutating func links(_ status: NodeStatus) {
    if !status.peers.isEmpty {
      array("peers", status.peers) { writer, peer in
        writer.object { writer in
          writer.identity("replica", peer.replica)
          writer.wide("silentMilliseconds", peer.silentMilliseconds)
        }
      }
    }
    faults(status.faults)
    if status.isSupervised { flag("supervised", true) }
    if !status.unreachable.isEmpty { array("unreachable", status.unreachable) { $0.text($1) } }
    if !status.machines.isEmpty { content("machines", status.machines) }
    guard !status.detours.isEmpty else { return }
    array("detours", status.detours) { writer, detour in
      writer.object { writer in
        writer.text("address", detour.address)
        writer.text("relay", detour.relay)
      }
    }
  }
}
