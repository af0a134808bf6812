import KVArguments
import KVBasics
import KVJournal
import KVShardMap

extension ReplicaIdentity {
  /// Parses the flags of `init`. Throws with the flag that is wrong.
  init(_ command: ParsedCommand) throws {
    _ = try command.required("group")
    let group = try command.integer("group", in: 0...Int(UInt32.max)) ?? 0
    let cluster: ClusterID
    let groupIdentity: GroupIdentity
    let replica: ReplicaID
    let members: [ReplicaAddress]
    if let name = command["cluster"] {
      if let flag = ["cluster-id", "group-id", "replica-id"].first(where: { command[$0] != nil }) {
        throw UsageError("--cluster derives all ids from the name: remove --\(flag)")
      }
      let named = try NamedCluster(name, group: group)
      (cluster, groupIdentity) = (named.cluster, named.groupIdentity)
      if command["join"] != nil {
        // Random, because a replica that lost its folder must not return with its old id.
        replica = ReplicaID(rawValue: .random(in: 1 ... .max))
        members = try Self.members(command, replica)
      } else {
        members = try named.members(of: try command.required("members"))
        replica = try named.own(of: members, named: command["self"])
      }
    } else {
      cluster = try Self.identity("cluster-id", command)
      groupIdentity = try Self.identity("group-id", command)
      replica = try Self.identity("replica-id", command)
      members = try Self.members(command, replica)
    }
    let mapping = try command.choice("mapping", of: ShardLayout.Mapping.allCases.map(\.name))
    let shards = try command.integer("shards", in: 1...ShardLayout.shardCountMax)
    guard
      let layout = ShardLayout(
        mapping: mapping.flatMap(ShardLayout.Mapping.init(name:)) ?? .slots,
        shardCount: shards ?? ShardLayout.shardCountDefault)
    else { throw UsageError("--shards is out of range") }
    self.init(
      cluster: cluster, group: GroupID(UInt32(group)), groupIdentity: groupIdentity,
      replica: replica, members: members, layout: layout,
      incarnation: Incarnation(rawValue: .random(in: 1 ... .max)),
      isJoiner: command["join"] != nil)
  }

  /// The first replicas of the group; for a joining replica only itself.
  private static func members(
    _ command: ParsedCommand, _ replica: ReplicaID
  ) throws(UsageError) -> [ReplicaAddress] {
    if let own = command["join"] {
      if command["members"] != nil {
        throw UsageError("use --join for an existing group or --members for a new one, not both")
      }
      return [try address(replica, trimmed(own), "join")]
    }
    let members = try members(of: try command.required("members"))
    guard members.contains(where: { $0.id == replica }) else {
      throw UsageError("--members must include this replica, \(replica)")
    }
    return members
  }

  private static func identity<Identity: RandomIdentity>(
    _ flag: String, _ command: ParsedCommand
  ) throws(UsageError) -> Identity {
    let text = trimmed(try command.required(flag))
    guard let identity = Identity(hexadecimal: text) else {
      throw UsageError(
        "'\(text)' of --\(flag) is not an id: 'shardkv-server id' prints one (16 hexadecimal "
          + "digits)")
    }
    return identity
  }

  /// Parses `--members` with ids.
  static func members(of text: String) throws(UsageError) -> [ReplicaAddress] {
    try members(of: text) { part throws(UsageError) in
      let sides = part.split(separator: "=", maxSplits: 1).map(String.init)
      guard sides.count == 2, let id = ReplicaID(hexadecimal: sides[0]) else {
        throw UsageError(
          "'\(part)' in --members is not HEX16=HOST:PORT or HEX16=HOST:PORT+REDISPORT")
      }
      return try address(id, sides[1], "members")
    }
  }

  /// - Parameter member: parses one item.
  static func members(
    of text: String, _ member: (String) throws(UsageError) -> ReplicaAddress
  ) throws(UsageError) -> [ReplicaAddress] {
    var members: [ReplicaAddress] = []
    for part in Endpoint.items(typed: text) {
      let new = try member(part)
      if members.contains(where: { $0.id == new.id || $0.peer == new.peer }) {
        throw UsageError("'\(part)' in --members repeats an id or an address")
      }
      members.append(new)
    }
    if members.isEmpty { throw UsageError("--members contains no address") }
    return members
  }

  /// - Parameter flag: the flag's name for errors.
  static func address(
    _ id: ReplicaID, _ text: String, _ flag: String
  ) throws(UsageError) -> ReplicaAddress {
    do {
      return try ReplicaAddress(id, typed: text)
    } catch {
      throw UsageError("--\(flag): \(error)")
    }
  }
}
