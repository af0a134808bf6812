import KVBasics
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
}
