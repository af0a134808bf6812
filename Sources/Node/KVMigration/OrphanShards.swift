import KVBasics
import KVClerk
import KVShardCommands
import KVShardMap
import KVWire
import ShardKV

/// Shards that this group owns, but whose source was given up, because all its replicas are lost.
///
/// They start empty, unless the source was lost before it had fetched them itself: then the group
/// before it still has everything. This value belongs to a leader; the next one begins again.
struct OrphanShards: Sendable {
  /// How far the search for the data of a shard has come.
  private enum Search {
    /// The group that lost the shard in this configuration has no data.
    case before(ConfigNumber)
    /// This group may still have the data that it had in the configuration `since`.
    case at(GroupID, GroupRecord, since: ConfigNumber)
  }

  /// A group that is no longer a member may have been stopped, which is allowed once its shards
  /// have arrived at others. So it has no data if it does not answer so often.
  private static let silencesMax = 5

  /// The groups whose data was given up.
  var givenUp: Set<GroupIdentity> = []
  private var searches: [ShardID: Search] = [:]
  private var silences: [ShardID: Int] = [:]

  mutating func begin() { (searches, silences) = ([:], [:]) }

  func isGivenUp(_ record: GroupRecord) -> Bool { givenUp.contains(record.identity) }

  /// Ends migrations whose source was given up after everything had arrived.
  func endedMigrations(_ machine: ShardGroupMachine) -> [ShardCommand] {
    if givenUp.isEmpty { return [] }
    return machine.duties().compactMap { duty in
      guard case .requestDeletion(let shard, let left, _, let record) = duty, isGivenUp(record)
      else { return nil }
      return .confirmDeleted(shard, left: left)
    }
  }

  /// Asks the controllers from which group the lost source had the shard, and then that group.
  func question(_ shard: ShardID, left: ConfigNumber) -> ClerkOperation {
    switch searches[shard] ?? .before(left) {
    case .before(let number): .query(ConfigNumber(max(number.rawValue, 1) - 1))
    case .at(let group, let record, let since):
      .toGroup(group, record, .shardData(shard, left: since, cursor: []))
    }
  }

  /// - Returns: the command that ends the search; `nil`: it continues.
  mutating func answered(
    _ shard: ShardID, left: ConfigNumber, _ outcome: ClerkOutcome, _ machine: ShardGroupMachine
  ) -> ShardCommand? {
    let search = searches[shard] ?? .before(left)
    var next: Search?
    var command: ShardCommand? = .startEmpty(shard, left: left)
    switch (search, outcome) {
    case (.before(let number), .reply(.configuration(let old, _, _))):
      // An older one is no longer kept, so this migration ended long ago.
      if old.number.next == number { next = self.next(shard, old, machine) }
    case (.at(let group, _, let since), .reply(.shardChunk)):
      command = .reroute(shard, left: left, to: group, since: since)
    case (.at, .reply(.refused(.invalid))): break
    case (.at(let group, _, _), .failed) where machine.configuration.groups[group] == nil:
      silences[shard, default: 0] += 1
      if silences[shard, default: 0] < Self.silencesMax { next = search }
    default: next = search
    }
    searches[shard] = next
    if next == nil { silences[shard] = nil }
    return next == nil ? command : nil
  }

  /// Where to continue if the owner of the shard in this configuration has no data; `nil`: no group
  /// can have any.
  private func next(
    _ shard: ShardID, _ old: Configuration, _ machine: ShardGroupMachine
  ) -> Search? {
    guard shard.index < old.shards.count else { return nil }
    let assignment = old.shards[shard.index]
    guard let record = old.record(of: assignment.source), record.identity != machine.identity else {
      return nil
    }
    if isGivenUp(record) { return .before(assignment.left) }
    let isKnown =
      machine.configuration.record(of: assignment.source)?.identity == record.identity
    return isKnown ? .at(assignment.source, record, since: assignment.left) : nil
  }
}
