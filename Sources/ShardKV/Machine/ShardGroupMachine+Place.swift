import KVDataCommands
import KVRESP
import KVRedisCommands
import KVShardCommands
import KVShardMap

/// Where the keys of a command are, from the view of this group.
extension ShardGroupMachine {
  func standing(of shard: ShardID) -> Standing {
    canServe(shard) ? .served : awaitsData(shard) ? .awaited : .elsewhere
  }

  /// The location of a command's keys.
  enum Place {
    /// This group serves them all, in this shard; `nil`: in several.
    case served(Int?)
    /// The keys are in several shards, and must not be.
    case crossing
    /// Other groups have some of them, so they need a transaction over several groups.
    case shared
    case awaited, elsewhere

    /// The result if the group does not serve the keys together.
    var outcome: CommandOutcome {
      switch self {
      case .served, .crossing: .reply(.error(CommandError.crossShard.text))
      case .shared: .later
      case .awaited: .notReady
      case .elsewhere: .wrongGroup
      }
    }

    /// The result of a transaction if the group does not serve its keys together.
    var transactionOutcome: TransactionOutcome {
      switch self {
      case .served, .crossing: .result(.failed(CommandError.crossShard))
      case .awaited: .notReady
      case .shared, .elsewhere: .wrongGroup
      }
    }
  }

  @inline(__always)
  func place(
    of facts: CommandFacts, _ arguments: CallArguments, spansShards: Bool
  ) -> Place {
    if layout.mapping == .slots, case .one(let slot) = facts.slots {
      return place(of: layout.shard(ofSlot: slot))
    }
    return place(
      of: facts.keyPlaces.lazy.map { [layout] in layout.shard(of: arguments[$0]) },
      spansShards: spansShards)
  }

  func place(of keys: [[UInt8]], spansShards: Bool) -> Place {
    place(of: keys.lazy.map { [layout] in layout.shard(of: $0) }, spansShards: spansShards)
  }

  /// Below feature level 5, only a group that owns all shards of the cluster may combine several:
  /// what works must not depend on where shards are at the moment.
  private func place(of keys: some Sequence<ShardID>, spansShards: Bool) -> Place {
    var home: ShardID?
    for shard in keys where shard != home {
      guard home != nil else {
        home = shard
        continue
      }
      guard spansShards, ownsAll || rules.allowsCrossGroupTransactions else { return .crossing }
      if !ownsAll, !keys.allSatisfy(owns) {
        return keys.contains(where: owns) ? .shared : .elsewhere
      }
      return arriving.isEmpty || keys.allSatisfy(canServe) ? .served(nil) : .awaited
    }
    return home.map { place(of: $0) } ?? .served(0)
  }

  private func place(of shard: ShardID) -> Place {
    switch standing(of: shard) {
    case .served: .served(shard.index)
    case .awaited: .awaited
    case .elsewhere: .elsewhere
    }
  }
}

extension ShardGroupMachine {
  /// Whether this group owns some of the keys, but not all.
  @inline(__always)
  package func isShared(_ keys: some Sequence<[UInt8]>) -> Bool {
    var found = (own: false, other: false)
    for key in keys {
      if owns(layout.shard(of: key)) { found.own = true } else { found.other = true }
      if found.own, found.other { return true }
    }
    return false
  }
}
