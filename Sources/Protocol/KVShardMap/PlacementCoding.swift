import KVBasics

private enum CauseTag: UInt8 {
  case created = 0
  case join = 1
  case leave = 2
  case forcedLeave = 3
  case move = 4
  case weight = 5
  case policy = 6
  case drain = 7
  case undrain = 8
  case rebalance = 9
}

/// The binary form of the controllers' decisions about placement.
extension ByteWriter {
  /// Writes all parts of a configuration except its number, its layout and its shards.
  package mutating func members(of configuration: Configuration) {
    groupRecords(configuration.groups)
    groupRecords(configuration.departed)
    u8(configuration.policy.rawValue)
    groupShares(configuration.shares)
    cause(configuration.cause)
    varint(configuration.madeAt)
  }

  /// Writes the shares by group, in ascending order.
  package mutating func groupShares(_ shares: [GroupID: GroupShare]) {
    varint(shares.count)
    for (group, share) in shares.sorted(by: { $0.key < $1.key }) {
      groupID(group)
      varint(UInt64(share.weight) << 1 | (share.isDrained ? 1 : 0))
    }
  }

  /// Writes the eviction policies by database, in ascending order.
  package mutating func evictionPolicies(_ policies: EvictionPolicies) {
    varint(policies.count)
    for (database, policy) in policies.sorted(by: { $0.key < $1.key }) {
      eviction(database, policy)
    }
  }

  /// Writes the eviction policy of one database; `nil`: it keeps all keys.
  package mutating func eviction(_ database: Int, _ policy: EvictionPolicy?) {
    varint(database)
    u8(policy?.rawValue ?? 0)
  }

  package mutating func cause(_ cause: ConfigurationCause) {
    switch cause {
    case .created: u8(CauseTag.created.rawValue)
    case .join(let groups): groupIDs(groups, after: .join)
    case .leave(let groups, let forced): groupIDs(groups, after: forced ? .forcedLeave : .leave)
    case .move(let shard, let group):
      u8(CauseTag.move.rawValue)
      shardID(shard)
      groupID(group)
    case .weight(let group, let weight):
      u8(CauseTag.weight.rawValue)
      groupID(group)
      varint(UInt64(weight))
    case .policy(let policy):
      u8(CauseTag.policy.rawValue)
      u8(policy.rawValue)
    case .drain(let groups): groupIDs(groups, after: .drain)
    case .undrain(let groups): groupIDs(groups, after: .undrain)
    case .rebalance: u8(CauseTag.rebalance.rawValue)
    }
  }

  private mutating func groupIDs(_ groups: [GroupID], after tag: CauseTag) {
    u8(tag.rawValue)
    varint(groups.count)
    for group in groups { groupID(group) }
  }
}

/// Reads what the writer's functions with the same names wrote. Throws if no writer can have
/// written it.
extension ByteReader {
  package mutating func evictionPolicies() throws(ByteError) -> EvictionPolicies {
    var policies: EvictionPolicies = [:]
    for _ in 0..<(try count("number of policies", limit: remaining)) {
      let (database, policy) = try eviction()
      guard let policy else { throw .malformed(field: "eviction policy", offset: offset) }
      policies[database] = policy
    }
    return policies
  }

  package mutating func eviction() throws(ByteError) -> (database: Int, policy: EvictionPolicy?) {
    let database = try count("database", limit: Int(UInt8.max))
    let number = try u8("eviction policy")
    let policy = EvictionPolicy(rawValue: number)
    guard policy != nil || number == 0 else {
      throw .malformed(field: "eviction policy", offset: offset)
    }
    return (database, policy)
  }

  package mutating func members(
    _ number: ConfigNumber, _ layout: ShardLayout, _ shards: [ShardAssignment]
  ) throws(ByteError) -> Configuration {
    var configuration = Configuration(
      number: number, layout: layout, shards: shards, groups: try groupRecords("groups"),
      departed: try groupRecords("departed groups"), policy: try policy())
    try groupShares(of: &configuration)
    configuration.cause = try cause()
    configuration.madeAt = try varint("time of a configuration")
    guard configuration.madeAt <= UInt64(Int64.max) else {
      throw .malformed(field: "time of a configuration", offset: offset)
    }
    return configuration
  }

  package mutating func policy() throws(ByteError) -> PlacementPolicy {
    guard let policy = PlacementPolicy(rawValue: try u8("policy")) else {
      throw .malformed(field: "policy", offset: offset)
    }
    return policy
  }

  /// Replaces the shares. Refuses shares of groups that are not members, and default shares.
  package mutating func groupShares(of configuration: inout Configuration) throws(ByteError) {
    for group in configuration.shares.keys.sorted() {
      configuration.setShare(GroupShare(), of: group)
    }
    let count = try count("number of shares", limit: configuration.groups.count)
    var last = GroupID.none
    for place in 0..<count {
      let group = try groupID("group of a share")
      let number = try varint("share of a group")
      let share = GroupShare(
        weight: UInt32(truncatingIfNeeded: number >> 1), isDrained: number & 1 == 1)
      guard place == 0 || group > last, configuration.groups[group] != nil,
        number >> 1 <= UInt64(Limits.groupWeightMax), share != GroupShare()
      else { throw .malformed(field: "share of a group", offset: offset) }
      configuration.setShare(share, of: group)
      last = group
    }
  }

  package mutating func cause() throws(ByteError) -> ConfigurationCause {
    guard let tag = CauseTag(rawValue: try u8("cause")) else {
      throw .malformed(field: "cause", offset: offset)
    }
    switch tag {
    case .created: return .created
    case .join: return .join(try causeGroups())
    case .leave: return .leave(try causeGroups(), forced: false)
    case .forcedLeave: return .leave(try causeGroups(), forced: true)
    case .move: return .move(try shardID("moved shard"), to: try groupID("group"))
    case .weight:
      let group = try groupID("group")
      let weight = try varint("weight")
      guard weight <= UInt64(Limits.groupWeightMax) else {
        throw .malformed(field: "weight", offset: offset)
      }
      return .weight(group, UInt32(weight))
    case .policy: return .policy(try policy())
    case .drain: return .drain(try causeGroups())
    case .undrain: return .undrain(try causeGroups())
    case .rebalance: return .rebalance
    }
  }

  private mutating func causeGroups() throws(ByteError) -> [GroupID] {
    let groupCount = try count("number of groups", limit: remaining)
    var groups: [GroupID] = []
    for _ in 0..<groupCount { groups.append(try groupID("group")) }
    return groups
  }
}
