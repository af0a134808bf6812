import KVBasics
import KVJournal
import KVNode
import KVShardMap

/// The replicas of a simulated cluster and their addresses.
package struct ClusterPlan: Sendable {
  package struct Group: Sendable {
    package var id: GroupID
    package var identity: GroupIdentity
    package var members: [ReplicaAddress]
  }

  package var cluster = ClusterID(rawValue: 0xC1)
  package var layout: ShardLayout
  /// The controllers first, then the shard groups.
  package var groups: [Group]
  /// Whether data folders have ids, as `init` makes them, so that a folder that was created again
  /// is recognized.
  package var bindsFolders = false
  /// Whether the replicas of shard groups have a port for Redis clients.
  private let servesRedis: Bool
  /// The number of addresses for later controllers, which all nodes know from the beginning.
  package var spareControllers = 0

  /// Plans the controllers and the shard groups with the given numbers of replicas. With
  /// `servesRedis` the replicas of shard groups also have a port for Redis clients. With
  /// `sharesHosts` those with the same number have the same host in their addresses.
  package init(
    layout: ShardLayout, controllers: Int, groups: [(id: GroupID, replicas: Int)],
    servesRedis: Bool = false, sharesHosts: Bool = false
  ) {
    self.layout = layout
    self.servesRedis = servesRedis
    let all = [(id: GroupID.none, replicas: controllers)] + groups
    self.groups = all.map { group in
      let identity = GroupIdentity(rawValue: 0xA000 + UInt64(group.id.rawValue))
      var members = (1...group.replicas).map { Self.member(group.id, $0, servesRedis: servesRedis) }
      for place in members.indices where sharesHosts && group.id != .none {
        members[place].peer = "h\(place + 1):\(group.id)"
      }
      return Group(id: group.id, identity: identity, members: members)
    }
  }

  /// The host name of a replica: `c1`, or `g100-1`.
  package static func name(_ group: GroupID, _ number: Int) -> String {
    group == .none ? "c\(number)" : "g\(group)-\(number)"
  }

  package var controllerAddresses: [String] {
    groups[0].members.map(\.peer)
      + (0..<spareControllers).map { Self.address(.none, groups[0].members.count + 1 + $0) }
  }

  package static func address(_ group: GroupID, _ number: Int) -> String {
    name(group, number) + ":1"
  }

  /// The replica with this number in the group, counted from 1.
  package static func member(_ group: GroupID, _ number: Int, servesRedis: Bool = false)
    -> ReplicaAddress
  {
    ReplicaAddress(
      id: ReplicaID(rawValue: UInt64(group.rawValue) << 16 | UInt64(number)),
      peer: address(group, number),
      redis: servesRedis && group != .none ? name(group, number) + ":2" : "")
  }

  /// The replica with this number in a group of this plan, also if it joins later.
  func member(of group: Group, _ number: Int) -> ReplicaAddress {
    group.members.indices.contains(number - 1)
      ? group.members[number - 1] : Self.member(group.id, number, servesRedis: servesRedis)
  }

  /// The identity that `init` writes into a data folder.
  /// - Parameters:
  ///   - folder: the number of folders that this replica has had before.
  ///   - isJoiner: whether the folder is for joining an existing group.
  package func identity(
    of group: Group, member: ReplicaAddress, folder: Int = 0, isJoiner: Bool = false
  ) -> ReplicaIdentity {
    ReplicaIdentity(
      cluster: cluster, group: group.id, groupIdentity: group.identity, replica: member.id,
      members: isJoiner ? [member] : group.members, layout: layout,
      incarnation: bindsFolders ? Self.incarnation(member.id, folder) : .unknown,
      isJoiner: isJoiner)
  }

  package static func incarnation(_ replica: ReplicaID, _ folder: Int) -> Incarnation {
    Incarnation(rawValue: replica.rawValue << 8 | UInt64(folder + 1))
  }
}
