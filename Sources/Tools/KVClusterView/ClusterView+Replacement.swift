import KVBasics
import KVMachines
import KVShardMap
import KVWire

extension ClusterView {
  /// A replica that has been silent for so many milliseconds may be lost for good.
  private static let silenceMin: UInt64 = 60_000

  /// The commands that replace the replicas of a group that have been silent for a minute.
  func replacements(in view: GroupView) -> [String] {
    guard let leader = view.leader, let layout = configuration?.layout else { return [] }
    return leader.followers.compactMap { follower in
      guard follower.silentMilliseconds >= Self.silenceMin,
        leader.voters.contains(follower.replica),
        let lost = leader.replicas.first(where: { $0.id == follower.replica }), !isSupervised(lost)
      else { return nil }
      let address = lost.peer + (Endpoint(lost.redis).map { "+\($0.port)" } ?? "")
      let identity = configuration?.record(of: view.group)?.identity
      let new = identity == nil ? "NEW" : "\(successor(of: lost.id, leader))"
      let ids =
        identity.map {
          "--cluster-id \(leader.cluster) --group \(view.group) --group-id \($0) "
            + "--replica-id \(new)"
        } ?? "--cluster NAME --group \(view.group)"
      let isDefault = layout.shardCount == ShardLayout.shardCountDefault
      let shards = isDefault ? "" : " --shards \(layout.shardCount)"
      let mapping = layout.mapping == .slots ? "" : " --mapping \(layout.mapping.name)"
      let told = identity == nil ? ", which prints the id NEW" : ""
      let silence = lasting(seconds: Int(follower.silentMilliseconds / 1_000))
      return "\(lost.peer) has been silent for \(silence). If its folder is lost for good, create "
        + "another one with 'shardkv-server init --data DIR \(ids)\(shards)\(mapping) "
        + "--join \(address)'\(told), start it, and run 'shardkv-cli group replace \(view.group) "
        + "\(lost.id) \(new)=\(address)'."
    }
  }

  /// Whether the controllers replace it, and say what that waits for.
  private func isSupervised(_ replica: ReplicaAddress) -> Bool {
    guard let machines, machines.isManaged else { return false }
    return machines.machines.flatMap(\.replicas).contains { $0.address == replica.peer }
  }

  /// An id for a new replica, which stays the same until the group has another membership.
  private func successor(of lost: ReplicaID, _ leader: NodeStatus) -> ReplicaID {
    var hash = StableHash()
    hash.add(lost.rawValue)
    hash.add(leader.membershipIndex.rawValue)
    return ReplicaID(rawValue: max(1, hash.value))
  }
}
