import KVBasics
import KVKeyspace
import KVPorts
import KVRedisCommands
import KVShardCommands
import KVShardMap

/// Consecutive commands of one client for several groups. Each has keys of one group.
struct PipelineJob: BacklogJob {
  let requester: Requester
  let commands: KeyedCommands
  let arrival: Moment
  /// The group of each command.
  let owners: [GroupID]
  /// How often other transactions have had its keys.
  var conflicts = 0

  init(
    _ commands: KeyedCommands, of requester: Requester, _ configuration: Configuration, now: Moment
  ) {
    (self.requester, self.commands, arrival) = (requester, commands, now)
    owners = commands.indices.map { configuration.owner(ofCommand: $0, in: commands) ?? .none }
  }

  var arrivedAt: UInt64 { arrival.monotonic }

  /// Whether the client's node has given it up. It would overwrite the client's later writes.
  func isStale(_ withdrawals: Withdrawals) -> Bool {
    requester.origin == .native && withdrawals.contains(requester)
  }

  /// The hashes of its keys.
  var claims: [KeyHash] {
    var hashes: [KeyHash] = []
    hashes.reserveCapacity(commands.count)
    commands.forEachKey { hashes.append(KeyHash($1)) }
    return hashes
  }
}
