import KVBasics
import KVClerk
import KVRaftMessages
import KVShardCommands
import KVShardMap

/// The facts on which a leader's background requests depend.
package struct LeaderContext: Sendable {
  package var now: Moment
  package var term: Term
  /// The record of this group for the controllers; `nil`: none at the moment.
  package var record: GroupRecord?
  /// A new unique number for each call.
  package var nonce: UInt64
  package var shardRoom: ShardRoom
  /// The lanes in which this leader is proposing a command in parts.
  package var busyLanes: [CommandParts.Lane] = []
  /// The state of the group's members, about once a second; otherwise `nil`.
  package var health: GroupHealth?

  package init(
    now: Moment, term: Term, record: GroupRecord?, nonce: UInt64 = 0,
    shardRoom: ShardRoom = ShardRoom()
  ) {
    self.now = now
    self.term = term
    self.record = record
    self.nonce = nonce
    self.shardRoom = shardRoom
  }
}

/// A request to another group or the controllers that no client asked for.
package struct BackgroundRequest: Sendable {
  /// Identifies a background request, so that it is not started twice.
  package enum Key: Hashable, Sendable {
    case configuration
    case registration
    case pull(ShardID, left: ConfigNumber)
    case deletion(ShardID, left: ConfigNumber)
    case copy(ShardID)
    /// Asks the owner of a shard whether it has the data that this group still keeps for it.
    case leftover(ShardID, left: ConfigNumber)
    /// Looks for the data of a shard whose source was given up.
    case orphan(ShardID, left: ConfigNumber)
    /// Asks a group for the newest configuration that it knows.
    case newest(GroupID)
    /// Fetches the shared state from the source of arriving shards.
    case sharedState(from: GroupID, left: ConfigNumber)
    /// Asks another group for changes of the shared state that this one has missed.
    case sharedComparison
    /// An order of the controllers about a group's members.
    case order(GroupID)
    /// A change of the configuration that the controllers ask of themselves.
    case control
  }

  package var key: Key
  package var operation: ClerkOperation
  /// The leader's term in which the request was started.
  package var term: Term
  /// When it was started, in monotonic nanoseconds.
  package var begunAt: UInt64 = 0

  package init(key: Key, operation: ClerkOperation, term: Term) {
    self.key = key
    self.operation = operation
    self.term = term
  }
}

extension BackgroundRequest {
  /// Whether this answer is the newest configuration. That is certain only if the request was for
  /// one that does not exist yet.
  func getsNewest(_ answer: Configuration) -> Bool {
    switch operation {
    case .query(let asked), .report(let asked, _): asked.map { answer.number < $0 } ?? true
    default: false
    }
  }
}
