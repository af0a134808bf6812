import KVArguments
import KVBasics
import KVEventLoop
import KVJournal
import KVShardMap

/// A cluster whose ids are derived from its name, so that the same command line creates the folders
/// on all machines.
struct NamedCluster {
  private let name: String
  private let group: Int

  /// - Parameter name: as the user typed it.
  init(_ name: String, group: Int) throws(UsageError) {
    self.name = trimmed(name)
    self.group = group
    if self.name.isEmpty { throw UsageError("--cluster is empty: give the cluster a name") }
  }

  var cluster: ClusterID { ClusterID(rawValue: Self.number("cluster", name)) }
  var groupIdentity: GroupIdentity {
    GroupIdentity(rawValue: Self.number("group", name, "\(group)"))
  }

  private func replica(at peer: String) -> ReplicaID {
    ReplicaID(rawValue: Self.number("replica", name, "\(group)", peer.lowercased()))
  }

  /// Parses `--members` without ids.
  func members(of text: String) throws(UsageError) -> [ReplicaAddress] {
    try ReplicaIdentity.members(of: text) { part throws(UsageError) in
      guard !part.contains("=") else {
        throw UsageError(
          "'\(part)' in --members has an id, but --cluster derives ids: write "
            + "HOST:PORT[+REDISPORT]")
      }
      var member = try address(part)
      member.id = replica(at: member.peer)
      return member
    }
  }

  /// This machine's member: the one with the given name, or the only one with an address of this
  /// machine.
  func own(of members: [ReplicaAddress], named: String?) throws(UsageError) -> ReplicaID {
    if let named {
      let peer = try address(named).peer
      if let own = members.first(where: { $0.peer == peer }) { return own.id }
      throw UsageError("--members must include this replica, \(peer)")
    }
    let own = members.filter { isOwnHost(Endpoint($0.peer)?.host ?? "") }
    if own.count == 1 { return own[0].id }
    throw UsageError(
      (own.isEmpty
        ? "none of --members is an address of this machine"
        : "\(own.count) of --members are addresses of this machine")
        + ": name the address of this replica with --self HOST:PORT")
  }

  /// An address without an id.
  private func address(_ text: String) throws(UsageError) -> ReplicaAddress {
    try ReplicaIdentity.address(ReplicaID(rawValue: 1), text, "members")
  }

  /// Zero is not a valid id.
  private static func number(_ parts: String...) -> UInt64 {
    var hash = StableHash()
    for part in parts { hash.add(Array(part.utf8) + [0]) }
    return max(1, hash.value)
  }
}
