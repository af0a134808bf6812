import KVBasics
import KVKeyspace
import KVPorts
import KVRedisCommands
import KVShardCommands
import KVShardMap

/// Consecutive commands of one client for several groups. Each has keys of one group.
struct PipelineJob: Sendable {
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

  /// The hashes of its keys.
  var claims: [UInt64] {
    commands.arguments.withMemory { bytes, places in
      var hashes: [UInt64] = []
      hashes.reserveCapacity(commands.count)
      for facts in commands.facts {
        for place in facts.keyPlaces {
          let range = places[facts.positions.lowerBound + place].range
          hashes.append(ElementOrder.hash(.init(rebasing: bytes[range])))
        }
      }
      return hashes
    }
  }
}
