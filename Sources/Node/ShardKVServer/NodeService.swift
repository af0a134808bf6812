import Basics
import Clerk
import Journal
import Metrics
import Raft
import ShardKV
import ShardMap
import Wire

/// What a ``Node`` replicates: the state machine of the controllers or of a shard group, and what
/// its leader must do in addition. A pure value.
package protocol NodeService: ServiceClients {
  associatedtype Machine: Sendable
  associatedtype Capture: SnapshotCapture
  associatedtype Pieces: DigestCapture
  associatedtype Restorer: SnapshotRestorer where Restorer.Machine == Machine

  init(identity: ReplicaIdentity, settings: NodeSettings)
  /// Adds the values that only the service knows.
  mutating func complete(_ reading: inout NodeReading)

  /// The replicated state.
  var machine: Machine { get set }
  /// The feature level of the group: nothing from a higher level may be proposed. The node sets it
  /// when it changes.
  var level: FeatureLevel { get set }

  /// Applies a committed command. The result is the answer to the client that waits for it, if
  /// there is one.
  mutating func apply(_ entry: Entry) -> Applied<Outcome>
  /// Advances the replicated clock for an entry without a command.
  mutating func advanceClock(to stamp: UInt64)

  /// Decides what to do with a client's request; only a leader calls this.
  mutating func admit(_ body: Request.Body, nonce: UInt64) -> Admission
  /// The answer to a request that was admitted as ``Admission/read``, from the present state.
  func read(_ body: Request.Body) -> Reply.Body
  /// Whether any replica may answer, after it has asked its leader for the index that it must have
  /// applied.
  func isForAnyReplica(_ body: Request.Body) -> Bool
  /// The answer that any replica can give from its own state; `nil`: the request needs a decision,
  /// or a read.
  mutating func answerAnywhere(_ body: Request.Body) -> Reply.Body?
  /// The answer from the applied state while there is no leader, for a client that takes an older
  /// state; `nil`: this is another request.
  mutating func answerWithoutLeader(_ body: Request.Body, applied: LogIndex) -> Reply.Body?

  /// The requests that the leader must now make to others. The node calls this when entries were
  /// applied, when a background request has ended, and at ``nextBackgroundRequests``. It ignores
  /// requests that are already active.
  mutating func backgroundRequests(_ leader: LeaderContext) -> [BackgroundRequest]
  /// When time alone may cause new background requests, in monotonic nanoseconds; 0: an entry was
  /// applied whose next step must not wait.
  var nextBackgroundRequests: UInt64 { get }
  /// A background request has ended: returns the commands to propose. `now` is in monotonic
  /// nanoseconds. `clock` is the present time of the group's clock, which is ahead of the applied
  /// entries.
  mutating func finished(
    _ request: BackgroundRequest, _ outcome: ClerkOutcome, now: UInt64, clock: UInt64
  ) -> [[UInt8]]
  /// Another group has reached this configuration, and waits for a shard that it takes from here.
  mutating func hurry(to number: ConfigNumber)

  /// The commands that the leader now proposes by itself. The node calls this together with
  /// ``backgroundRequests(_:)``, once the previous proposals are applied.
  mutating func initiatives(_ leader: LeaderContext) -> [[UInt8]]

  /// Whether the group was recovered from this replica, which must still find out what the group
  /// did after its last entry; clients wait for that. Set at the start; the service ends it.
  var isBehind: Bool { get set }
  /// This leader's group may have forgotten configurations and moves, and asks for them before it
  /// serves clients. Sets ``isBehind``.
  /// - Parameters:
  ///   - isCertain: whether the group continues from copies. Otherwise it may only have restarted,
  ///     and does not wait long for an answer.
  ///   - now: monotonic nanoseconds.
  mutating func catchUp(isCertain: Bool, now: UInt64)
  /// Whether these controllers were created to replace lost ones, so that they learn the
  /// configurations from the groups. Set at the start; has no meaning for a shard group.
  var isRebuilt: Bool { get set }
  /// Everything that the service has found out since the last call.
  mutating func takeFindings() -> [GroupFinding]

  /// Whether the leader can delete keys when memory runs out.
  var evicts: Bool { get }
  /// A measurement of the process's memory. `spare`: see ``MemoryRoom/spareBytes``.
  mutating func measured(_ space: MemorySpace, spare: Int)
  /// The memory of the process has become low, or is sufficient again.
  mutating func memoryChanged(isShort: Bool)
  /// Parts of the state that are no longer used and take long to free. Whatever is not taken is
  /// freed by the next command.
  mutating func takeDiscarded() -> [any Sendable]

  /// About how many bytes a snapshot of the present state would have; `nil`: as many as the last.
  var snapshotBytes: UInt64? { get }
  /// Captures the present state in O(1).
  func capture() -> Capture
  func makeRestorer() -> Restorer
  /// Captures the present state for hashing in O(1). Pieces of different formats cannot be
  /// compared.
  func pieces() -> Pieces
  static var piecesFormat: Int { get }
  /// The name of a part of the state.
  static func name(ofPart part: Int) -> String
  /// The replicated clock: the highest stamp that was applied, in milliseconds since 1970.
  var clock: UInt64 { get }
  /// A hash that is equal on all replicas that have applied the same entries.
  func stateHash() -> UInt64

  /// Flips a bit of the state, as bad memory does: in a shard group in the value of this key; false
  /// if there is none. For simulations.
  mutating func flipBit(_ bit: Int, ofValueOf key: [UInt8]) -> Bool

  /// The configuration in force; for the controllers the newest one.
  var configuration: Configuration { get }
  var configurationNumber: ConfigNumber { get }
  func shardReports() -> [ShardSummary]
  /// Adds the fields to a leader's status that only the service knows.
  func complete(_ status: inout NodeStatus)

  /// What the entries since the last call have changed, in words, if it is worth a log line.
  mutating func takeChange() -> String?

  /// This replica begins to lead, or no longer leads. `seed` is for its random choices.
  mutating func beginLeading(now: UInt64, seed: UInt64)
  mutating func endLeading()
  /// Counts a client's request for the metrics of load. It was proposed (`nil`), or read from the
  /// state with this answer.
  mutating func count(_ body: Request.Body, answer: Reply.Body?)

  /// How many shards of this group have not arrived yet.
  var awaitedShards: Int { get }
  /// Whether the client's shard is one of them, or the client writes a locked key.
  mutating func awaits(_ body: Request.Body) -> Bool
  /// Whether whole shards of other groups are being copied here.
  var isCopyingShards: Bool { get }
  /// When the replicated clock alone next changes the state, by that clock; `nil`: never.
  var nextExpiry: UInt64? { get }
}

/// The result of applying a command.
package enum Applied<Outcome: Sendable>: Sendable {
  case reply(Reply.Body)
  /// The result for a client of the service itself, which formulates its own answer, and the number
  /// of commands.
  case outcome(Outcome, commands: Int)
  /// The state has changed since the command was decided: decide and propose it again.
  case again
  /// This program does not know the command. Nothing was changed, and no later entry can be
  /// applied. The text has the reason.
  case unreadable(String)

  /// The number of commands in the entry.
  var commandCount: Int {
    if case .outcome(_, let count) = self { count } else { 1 }
  }
}

/// What to do with a request.
package enum Admission: Sendable {
  /// Propose this command; `grows`: it may make the data grow.
  case propose([UInt8], grows: Bool = false)
  /// Confirm leadership, then call ``NodeService/read(_:)``.
  case read
  case reply(Reply.Body)
  /// Pass the request to ``ServiceClients/take(_:of:)``, which answers later.
  case taken
}

/// The facts on which a leader's background requests depend.
package struct LeaderContext: Sendable {
  package var now: Moment
  package var term: Term
  /// The record of this group for the controllers; `nil`: none at the moment.
  package var record: GroupRecord?
  /// A new unique number for each call.
  package var nonce: UInt64
  /// The largest shard for which there is enough disk and memory, in bytes; `nil`: unknown.
  package var shardRoom: Int?
  /// The lanes in which this leader is proposing a command in parts.
  package var busyLanes: [CommandParts.Lane] = []

  package init(
    now: Moment, term: Term, record: GroupRecord?, nonce: UInt64 = 0, shardRoom: Int? = nil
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
  }

  package var key: Key
  package var operation: ClerkOperation
  /// The leader's term in which the request was started.
  package var term: Term

  package init(key: Key, operation: ClerkOperation, term: Term) {
    self.key = key
    self.operation = operation
    self.term = term
  }
}
