import KVShardMap

extension Configuration {
  /// The group with all keys of a command; `nil`: there are several, or it has no keys.
  @inline(__always)
  package func owner(ofCommand place: Int, in commands: KeyedCommands) -> GroupID? {
    guard layout.mapping == .slots, case .one(let slot) = commands.facts[place].slots else {
      return onlyOwner(of: commands[place].keys)
    }
    return owner(of: layout.shard(ofSlot: slot))
  }

  /// The group with all these keys; `nil`: there are several, or no keys.
  package func onlyOwner(of keys: CommandKeys) -> GroupID? {
    let owners = keys.indices.lazy.map { owner(of: layout.shard(ofKey: $0, in: keys)) }
    let first = owners.first
    return owners.dropFirst().allSatisfy { $0 == first } ? first : nil
  }

  /// Whether one group has all keys of this command.
  package func hasOneOwner(_ command: KeyedCommand) -> Bool {
    command.facts.keyPlaces.count == 1 || onlyOwner(of: command.keys) != nil
  }

  /// Whether that is true of each command, and none is a script, which may use other keys.
  package func canSplit(_ commands: KeyedCommands) -> Bool {
    !commands.runsScript
      && commands.indices.allSatisfy { owner(ofCommand: $0, in: commands) != nil }
  }
}

extension KeyspaceCommand {
  /// The shard with all keys that it concerns in a database; `nil`: there is no such shard.
  package func onlyShard(inDatabase database: Int, _ layout: ShardLayout) -> ShardID? {
    switch self {
    case .matching, .scan, .count, .anyKey: layout.shard(ofDatabase: database)
    case .flush(let isAll): isAll ? nil : layout.shard(ofDatabase: database)
    case .swap, .countInSlot, .inSlot, .statistics, .scripts, .functionCounts, .notify: nil
    }
  }
}
