import KVSessions
import KVShardMap

/// A group's data and state for one shard.
package struct Shard: Sendable {
  package var status = ShardStatus.settled
  /// The configuration in which the source of the migration lost the shard. This is the fence of
  /// the migration. In the state BePulling this group is the source, in Pulling and GCing it is
  /// ``source``.
  package var left = ConfigNumber.zero
  /// In the states Copying, Pulling and GCing: the group that has the data.
  package var source = GroupID.none
  /// In the state BePulling: the replicated clock when the shard was lost, which moves with the
  /// shard.
  package var leftClock: UInt64 = 0
  /// In the states Copying and Pulling: where the next chunk must begin.
  package var position = ShardPosition.start
  package var keys = Keyspace()
  package var sessions: SessionTable

  package init(limits: SessionLimits) { sessions = SessionTable(limits: limits) }

  /// Whether chunks can be added. A copy of a shard that ``source`` still serves has no fence,
  /// since no configuration has given the shard to this group; its position contains the ticket.
  package var isIncomplete: Bool { status == .copying || status == .pulling }

  /// About how many bytes the shard takes in a snapshot. Besides key and value, an entry has a tag,
  /// two lengths, and marks of up to 16 bytes.
  package var snapshotBytes: Int {
    keys.bytes + 20 * (keys.map.count + keys.runs.map.count) + 100 * sessions.count
  }

  /// Whether there is nothing that a new shard would not have.
  package var isBlank: Bool {
    status == .settled && keys.isBlank && sessions.isEmpty
  }
}
