import KVBasics
import KVDataCommands
import KVKeyspace
import KVSessions
import KVShardMap

extension ShardGroupMachine {
  /// The configuration to request from the controllers; `nil`: the newest.
  package var wantedConfiguration: ConfigNumber? {
    bugs.contains(.configurationsSkipped) ? nil : configuration.number.next
  }

  private func isNext(_ number: ConfigNumber) -> Bool {
    bugs.contains(.configurationsSkipped)
      ? number > configuration.number : number == configuration.number.next
  }

  /// How a configuration affects one shard of this group.
  private enum Change {
    case none
    /// The shard moves from this group to another, or to none.
    case leaves
    /// The shard moves to this group, and no group has data for it.
    case startsEmpty
    /// The shard moves to this group, which was its last owner and still has the data.
    case comesBack
    /// The shard moves to this group, and another group has the data.
    case arrives
    /// The configuration contradicts the state here, and data could be lost.
    case refused
  }

  private func change(
    of shard: ShardID, in next: Configuration, keeping kept: [ShardID]
  ) -> Change {
    let before = owns(shard)
    let after = isOwner(of: shard, in: next)
    let assignment = next.shards[shard.index]
    let state = shards[shard.index]
    guard before != after else { return .none }
    if before {
      let isSource = assignment.source == group && assignment.left == next.number
      return isSource && state.status == .settled ? .leaves : .refused
    }
    if state.status == .bePulling, kept.contains(shard) { return .comesBack }
    // A copy of another group's shard is deleted, or becomes the arriving shard.
    let isVacant = state.status == .settled || state.status == .copying
    if assignment.source == .none { return isVacant ? .startsEmpty : .refused }
    if assignment.source == group, next.record(of: group)?.identity == identity {
      let isKept = state.status == .bePulling && state.left == assignment.left
      return isKept ? .comesBack : .refused
    }
    return isVacant && next.record(of: assignment.source) != nil ? .arrives : .refused
  }

  /// Whether `configuration` is the next one and can be adopted now.
  ///
  /// A migration delays only a configuration that would move the same shard to or from this group.
  /// If the configuration uses this group's number for another group, it counts as one without this
  /// group.
  ///
  /// - Parameter kept: see ``keptShards(returningIn:givenUp:)``.
  package func canAdopt(_ configuration: Configuration, keeping kept: [ShardID] = []) -> Bool {
    guard isNext(configuration.number),
      configuration.layout == layout, configuration.shards.count == shards.count
    else { return false }
    if bugs.contains(.waitsForAllShards), shards.contains(where: { $0.status != .settled }) {
      return false
    }
    for index in shards.indices {
      if case .refused = change(of: ShardID(index), in: configuration, keeping: kept) {
        return false
      }
    }
    return true
  }

  mutating func adopt(_ next: Configuration, keeping kept: [ShardID] = []) {
    guard canAdopt(next, keeping: kept) else { return }
    for index in shards.indices {
      let shard = ShardID(index)
      let assignment = next.shards[index]
      switch change(of: shard, in: next, keeping: kept) {
      case .none, .refused: break
      case .leaves:
        shards[index].status = .bePulling
        shards[index].left = next.number
        shards[index].leftClock = clock
      case .startsEmpty: clear(index)
      case .comesBack:
        discarded += shards[index].keys.endLending()
        settle(index)
      case .arrives:
        if shards[index].status != .copying || shards[index].source != assignment.source {
          clear(index)
        }
        shards[index].status = .pulling
        shards[index].left = assignment.left
        shards[index].source = assignment.source
        arriving.append(shard)
      }
    }
    arriving.sort()
    configuration = next
    findDeadlines()
  }

  /// The steps that the leader must take for migrations, by shard.
  package func duties() -> [Duty] {
    var duties: [Duty] = []
    for shard in arriving {
      let state = shards[shard.index]
      guard let record = configuration.record(of: state.source) else { continue }
      if state.status == .pulling {
        duties.append(
          .pull(
            shard, left: state.left, group: state.source, from: record,
            cursor: state.position.cursor))
      }
      if state.status == .gcing || bugs.contains(.sourceDeletedEarly) {
        duties.append(
          .requestDeletion(shard, left: state.left, group: state.source, from: record))
      }
    }
    return duties
  }

  /// The part of a shard after `cursor` (empty: from the beginning), with about `bytesMax` bytes.
  ///
  /// In the state BePulling a shard without locks does not change, so every replica that answers
  /// returns the same bytes, and the next chunk can come from another one.
  /// - Parameter level: the feature level of the group.
  package func shardChunk(
    _ shard: ShardID, left: ConfigNumber, cursor: [UInt8], bytesMax: Int,
    level: FeatureLevel
  ) -> ChunkAnswer {
    guard shard.index < shards.count else { return .gone }
    guard configuration.number >= left else { return .notReady }
    let state = shards[shard.index]
    if bugs.contains(.swapsDeadlock), !arriving.isEmpty { return .notReady }
    guard state.status == .bePulling, state.left == left else {
      guard bugs.contains(.sourceDeletedEarly), state.status == .settled else { return .gone }
      return .chunk(
        ShardChunk.encode(
          Shard(limits: limits.sessions), shard: shard, left: left,
          from: ShardPosition(cursor: cursor) ?? .start,
          clock: clock, bugs: [], sizes: (bytesMax, limits.pieceBytesMin)
        ).bytes)
    }
    if keepsForTransactions(shard.index) { return .notReady }
    guard let position = ShardPosition(cursor: cursor), position != .end else { return .gone }
    return .chunk(
      ShardChunk.encode(
        state, shard: shard, left: left, from: position, clock: state.leftClock, bugs: bugs,
        sizes: (bytesMax, limits.pieceBytesMin), undividedMax: limits.undividedBytesMax(at: level)
      ).bytes)
  }

  /// What to do when the new owner reports that it has committed the whole shard.
  package func deletion(_ shard: ShardID, left: ConfigNumber) -> DeletionAnswer {
    guard shard.index < shards.count else { return .alreadyDone }
    guard configuration.number >= left else { return .notReady }
    let state = shards[shard.index]
    return state.status == .bePulling && state.left == left ? .propose : .alreadyDone
  }

  mutating func install(_ shard: ShardID, left: ConfigNumber, chunk bytes: [UInt8]) {
    guard shard.index < shards.count, shards[shard.index].isIncomplete,
      shards[shard.index].left == left,
      !ShardChunk.continueValue(bytes, shard: shard, left: left, of: &shards[shard.index]),
      let chunk = try? ShardChunk(
        bytes, shard: shard, left: left, onto: shards[shard.index], bugs: bugs)
    else { return }
    if chunk.result.position == .start { discarded += shards[shard.index].keys.removeAll() }
    shards[shard.index] = chunk.result
    guard chunk.result.position == .end else { return }
    // Keys that have expired by this clock are removed with the next entry.
    clock = max(clock, chunk.clock)
    // Scripts at the source may have got any microsecond of its last millisecond.
    scriptTimeOfSources = max(scriptTimeOfSources, ScriptClock.microseconds(chunk.clock) + 999)
    shards[shard.index].status = .gcing
    findDeadlines()
  }

  mutating func delete(_ shard: ShardID, left: ConfigNumber) {
    guard shard.index < shards.count, shards[shard.index].status == .bePulling,
      shards[shard.index].left == left
    else { return }
    noteFinishedMove(shard)
    clear(shard.index)
  }

  /// Deletes this group's data of a shard.
  mutating func clear(_ index: Int) {
    discarded += shards[index].keys.removeAll()
    shards[index] = Shard(limits: limits.sessions)
  }

  mutating func confirmDeletion(_ shard: ShardID, left: ConfigNumber) {
    guard shard.index < shards.count, shards[shard.index].status == .gcing,
      shards[shard.index].left == left
    else { return }
    settle(shard.index)
    arriving.removeAll { $0 == shard }
  }

  private mutating func settle(_ index: Int) {
    shards[index].status = .settled
    shards[index].left = .zero
    shards[index].source = .none
    shards[index].leftClock = 0
    shards[index].position = .start
  }
}
