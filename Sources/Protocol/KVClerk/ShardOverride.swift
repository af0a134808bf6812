import KVBasics
import KVShardMap
import KVWire

/// The owner of a shard as its previous owner reported it. Newer than the clerk's configuration,
/// and dropped when that catches up.
struct ShardOverride: Sendable {
  /// The reporting group's configuration.
  var number: ConfigNumber
  var owner: ShardOwner
}

extension Clerk {
  /// The newest configuration with a known owner of the shard.
  func knownNumber(of shard: ShardID) -> ConfigNumber? {
    guard let configuration else { return nil }
    return max(configuration.number, hearsay.owners[shard]?.number ?? .zero)
  }

  /// The owner of a shard, or ``GroupID/none``, with its addresses.
  func knownOwner(of shard: ShardID) -> (group: GroupID, record: GroupRecord?)? {
    guard let configuration else { return nil }
    guard let override = hearsay.owners[shard], override.number > configuration.number else {
      let group = configuration.owner(of: shard)
      return (group, configuration.groups[group])
    }
    let owner = override.owner
    return (owner.group, newest(owner.record, of: owner.group))
  }

  /// A group does not serve the shard of an operation. If its configuration is newer, it names the
  /// owner, which saves a request to the controllers. If it is older, the group will catch up.
  mutating func wrongGroup(
    _ id: OperationID, _ pending: Pending, _ attempt: Attempt, _ number: ConfigNumber,
    _ owner: ShardOwner?
  ) {
    let address = endpoints[attempt.endpoint].address
    let problem = "\(address), in configuration \(number), does not serve the key's shard"
    operations[id]?.lastProblem = Reason(problem)
    guard let shard = pending.shard, let known = knownNumber(of: shard) else {
      waitForConfiguration(id, problem)
      return
    }
    if number > known || settings.bugs.contains(.redirectsUnbounded),
      let owner, !owner.record.peerAddresses.isEmpty
    {
      hearsay.owners[shard] = ShardOverride(number: number, owner: owner)
      routes.removeAll()
      return goOn(id, pending)
    }
    if let (group, record) = knownOwner(of: shard), let record,
      attempt.party != .group(group, record.identity)
    {
      // Another operation has already learned a newer owner.
      return goOn(id, pending)
    }
    if number < known {
      if pending.work.isForAnyReplica { return askAnother(id, attempt) }
      // The group may also be disconnected and never catch up.
      if pending.pauses % 32 != 31 { return pause(id) }
    }
    waitForConfiguration(id, problem)
  }

  /// Another replica of the group may answer the read.
  mutating func askAnother(_ id: OperationID, _ attempt: Attempt) {
    operations[id]?.tried.append(endpoints[attempt.endpoint].backend)
    enter(.ready, id)
  }

  /// Continues at once, but pauses if groups keep naming each other.
  private mutating func goOn(_ id: OperationID, _ pending: Pending) {
    guard pending.hops < 3 || settings.bugs.contains(.redirectsUnbounded) else { return pause(id) }
    operations[id]?.hops = pending.hops + 1
    enter(.ready, id)
  }
}
