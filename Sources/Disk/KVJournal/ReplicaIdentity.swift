import KVBasics
import KVShardMap

/// The owner of a data folder. `init` writes it once, and every `run` checks it.
package struct ReplicaIdentity: Hashable, Sendable {
  package var cluster: ClusterID
  /// ``GroupID/none`` for a controller.
  package var group: GroupID
  package var groupIdentity: GroupIdentity
  package var replica: ReplicaID
  /// The first members of the group, including this replica. A joiner knows only itself.
  package var members: [ReplicaAddress]
  /// Whether the replica was created for an existing group. Then a leader sends it the membership.
  package var isJoiner: Bool
  /// Identifies this folder, and was created with it.
  package var incarnation: Incarnation
  /// How the cluster maps keys to shards.
  package var layout: ShardLayout

  package init(
    cluster: ClusterID, group: GroupID, groupIdentity: GroupIdentity, replica: ReplicaID,
    members: [ReplicaAddress], layout: ShardLayout,
    incarnation: Incarnation = .unknown, isJoiner: Bool = false
  ) {
    self.cluster = cluster
    self.group = group
    self.groupIdentity = groupIdentity
    self.replica = replica
    self.members = members
    self.layout = layout
    self.incarnation = incarnation
    self.isJoiner = isJoiner
  }
}
