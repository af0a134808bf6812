import KVBasics
import KVClerk
import KVKeyspace
import KVShardCommands
import KVShardMap
import KVWire
import ShardKV

/// What a group does not know that was recovered from one replica or continues from copies of its
/// folders: configurations, and steps of migrations that only the lost data contained. Times are
/// monotonic nanoseconds.
package struct RecoveryState: Sendable {
  typealias Command = ShardCommand

  /// Why the replica must first find out what the group did after its last entry.
  enum Cause: Hashable, Sendable {
    /// The group was recovered from this replica.
    case recovery
    /// The group continues from copies of its folders.
    case copies
    /// The group has restarted. Its disks may have been restored as a whole, which leaves no trace.
    /// It waits until this time; `hasAnswer`: it knows that there are later configurations.
    case restart(until: UInt64, hasAnswer: Bool)
  }

  /// The time between two searches for shards that no other group may ever ask for again.
  private static let pause = 1_000 * nanosecondsPerMillisecond
  /// How long this group may keep a shard for its new owner before the first search. The owner
  /// usually asks for the deletion long before.
  private static let frozenPause = 10_000 * nanosecondsPerMillisecond
  /// How long a group that has only restarted waits for the controllers before it serves clients,
  /// and how long for shards of other groups, if it cannot adopt later configurations before.
  private static let restartTimeout = 3_000 * nanosecondsPerMillisecond
  private static let followingTimeout = 5_000 * nanosecondsPerMillisecond

  /// `nil`: the group may serve clients.
  var cause: Cause?
  /// Reports about shards that nobody has any more, until the group has committed to go on without
  /// them.
  private var lostShards: [ShardID: GroupFinding] = [:]
  /// The shards that the group serves without their lost keys, each with the configuration in which
  /// it left its source.
  private var incomplete: [ShardID: ConfigNumber] = [:]
  /// What this group had of each shard, in case the source has no data any more.
  private var kept: [ShardID: KeptShard] = [:]
  /// The revision above which those of this group continue; `nil`: not chosen yet.
  private var leastRevision: UInt64?
  /// When to search again.
  private var nextSearch: UInt64 = 0

  /// Whether the group is catching up after a certain loss of data.
  var hasLostData: Bool { cause == .recovery || cause == .copies }

  /// What a leader's status tells the operator.
  var notices: [NodeStatus.Notice] {
    guard cause == .copies else { return [] }
    let text =
      "This group continues from copies of its folders. It serves clients when the controllers "
      + "and the other groups have told it which shards it has given away since then."
    return [NodeStatus.Notice("copies", text)]
  }

  /// What the recovered replica tells the operator, also when another one leads by then.
  package func lossNotices(_ machine: ShardGroupMachine) -> [NodeStatus.Notice] {
    let shards = incomplete.filter { machine.configuration.shards[$0.index].left == $1 }
    if shards.isEmpty { return [] }
    let list = ranges(shards.keys.map(\.index)).split(separator: " ").joined(separator: ",")
    let text =
      "Shards moved to group \(machine.group) after the data from which it was recovered, so their "
      + "keys are missing or outdated. 'shardkv-cli restore DIR --only-shards \(list)' adds the "
      + "missing ones from a backup, and with --overwrite also replaces the others. This notice "
      + "ends when the replica restarts."
    return [NodeStatus.Notice("lost", text)]
  }

  // Catching up.

  /// Begins to catch up, unless the group already does.
  /// - Returns: whether it has begun.
  mutating func begin(isCertain: Bool, now: UInt64) -> Bool {
    guard cause == nil else { return false }
    cause = isCertain ? .copies : .restart(until: now + Self.restartTimeout, hasAnswer: false)
    return true
  }

  /// The controllers may be down, too, and a group that has only restarted does not depend on them.
  mutating func expire(_ machine: ShardGroupMachine, now: UInt64) {
    if case .restart(let until, _) = cause, now >= until { end(machine) }
  }

  private mutating func end(_ machine: ShardGroupMachine) {
    cause = nil
    kept = kept.filter { machine.awaitsData($0.key) }
  }

  /// Takes an answer of the controllers.
  /// - Parameters:
  ///   - isNewest: whether the group has their newest configuration.
  ///   - hasConfiguration: whether they have sent one.
  /// - Returns: commands to propose before anything else; `nil`: there are none.
  mutating func catchUp(
    isNewest: Bool, hasConfiguration: Bool, _ machine: ShardGroupMachine, level: FeatureLevel,
    now: UInt64
  ) -> [Command]? {
    guard let cause else { return nil }
    if case .restart(_, let hasAnswer) = cause {
      if isNewest {
        end(machine)
      } else if !hasAnswer, hasConfiguration {
        self.cause = .restart(until: now + Self.followingTimeout, hasAnswer: true)
      }
      return nil
    }
    // The group that copies a shard may have changes that are missing here. It would then skip new
    // changes that get the same numbers.
    let lent = machine.lent
    if !lent.isEmpty { return lent.map { .endLending($0.shard, ticket: $0.ticket) } }
    if isNewest {
      if level.hasUniqueRevisions, let command = raiseRevisions(machine) { return [command] }
      end(machine)
    }
    return nil
  }

  /// Lets revisions continue above those that clients may have seen, and which are lost.
  /// - Returns: `nil` when they do.
  private mutating func raiseRevisions(_ machine: ShardGroupMachine) -> Command? {
    let least = leastRevision ?? machine.highestRevision + Keyspace.lostRevisionsMax
    leastRevision = least
    guard !machine.givesRevisions(above: least) else { return nil }
    return .raiseRevisions(0..<machine.layout.shardCount, above: least)
  }

  // Forgotten steps of migrations.

  /// Asks the owners of the shards that this group still keeps for them whether they have all data.
  /// They may have asked for the deletion before, and do not repeat that.
  mutating func leftovers(_ machine: ShardGroupMachine, _ leader: LeaderContext)
    -> [BackgroundRequest]
  {
    let frozen = machine.frozen
    guard !frozen.isEmpty else {
      nextSearch = leader.now.monotonic + Self.frozenPause
      return []
    }
    guard cause != nil || leader.now.monotonic >= nextSearch else { return [] }
    nextSearch = leader.now.monotonic + Self.pause
    let configuration = machine.configuration
    return frozen.compactMap { shard, left in
      let owner = configuration.owner(of: shard)
      guard let record = configuration.groups[owner], owner != machine.group else { return nil }
      return BackgroundRequest(
        key: .leftover(shard, left: left), operation: .toGroup(owner, record, .openSession(shard)),
        term: leader.term)
    }
  }

  /// The new owner has all of a shard that this group still keeps.
  mutating func giveUp(_ shard: ShardID, left: ConfigNumber, _ machine: ShardGroupMachine)
    -> Command
  {
    // Unless it is known that the shard did not come back.
    if cause != nil { kept[shard] = machine.keep(shard) }
    return .deleteShard(shard, left: left)
  }

  /// The source has deleted the shard, because this group had all of it before it lost data.
  mutating func arrive(
    _ shard: ShardID, left: ConfigNumber, without source: GroupID, _ machine: ShardGroupMachine,
    bytesMax: Int
  ) -> Command {
    guard let rest = kept[shard] ?? machine.keep(shard) else {
      fatalError("invariant broken: shard \(shard) is awaited, but the layout does not contain it")
    }
    kept[shard] = rest
    lostShards[shard] = .warning(
      "shard \(shard) had arrived from group \(source) before this group was recovered or "
        + "restored from copies, and group \(source) has deleted it since. \(rest.keys) of its "
        + "keys are still here; the others are lost")
    return .installChunk(
      shard, left: left, bytes: machine.chunk(of: shard, left: left, from: rest, bytesMax: bytesMax)
    )
  }

  /// The shards that the group has committed to serve without their lost data. A leader that was
  /// replaced without knowing it may be wrong about them, but can commit nothing.
  mutating func takeLostShards(_ machine: ShardGroupMachine) -> [GroupFinding] {
    let settled = lostShards.keys.sorted().filter { !machine.awaitsData($0) }
    for shard in settled {
      (kept[shard], incomplete[shard]) = (nil, machine.configuration.shards[shard.index].left)
    }
    return settled.compactMap { lostShards.removeValue(forKey: $0) }
  }

  mutating func endLeading() { lostShards = [:] }
}
