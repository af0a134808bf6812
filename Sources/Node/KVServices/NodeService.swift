import KVBasics
import KVClerk
import KVJournal
import KVLinks
import KVMetrics
import KVMigration
import KVPorts
import KVRaftMessages
import KVShardMap
import KVStoreRequests
import KVWire

/// What a node replicates: the state machine of the controllers or of a shard group, and what its
/// leader must do in addition. A pure value.
///
/// A new feature needs no new requirement: facts come as a ``ServiceEvent``, and wishes leave as a
/// ``ServiceAction``.
package protocol NodeService: Sendable {
  init(identity: ReplicaIdentity, settings: NodeSettings)

  /// Takes a fact. The node executes the action that is returned before anything else.
  mutating func handle(_ event: ServiceEvent) -> ServiceAction?

  // The replicated state.

  /// Applies a committed command. `requester` waits here for its result, and `others` for those of
  /// its last commands.
  mutating func apply(_ entry: Entry, for requester: Requester?, _ others: [CommandShare])
    -> Applied
  /// Advances the replicated clock for an entry without a command.
  mutating func advanceClock(to stamp: UInt64)
  /// The replicated clock: the highest stamp that was applied, in milliseconds since 1970.
  var clock: UInt64 { get }
  /// The configuration in force; for the controllers the newest one.
  var configuration: Configuration { get }
  var configurationNumber: ConfigNumber { get }

  /// Captures the present state in O(1).
  func capture() -> any SnapshotCapture
  func makeRestorer() -> any SnapshotRestorer
  /// Replaces the state by what a restorer has made, and returns the old one.
  mutating func install(_ restored: any Sendable) -> any Sendable
  /// Captures the present state for hashing in O(1). Pieces of different formats cannot be
  /// compared.
  func pieces() -> (format: Int, any DigestCapture)
  /// The same for about `bytesMax` bytes of memory from a ``DigestCapture/rest`` on; `nil` if the
  /// state has no such range.
  func pieces(from cursor: [UInt8], bytesMax: Int) -> (format: Int, any DigestCapture)?
  /// The name of a part of the state.
  func name(ofPart part: Int) -> String
  /// A hash that is equal on all replicas that have applied the same entries.
  func stateHash() -> UInt64
  /// Flips a bit of the state, as bad memory does: in a shard group in the value of this key; false
  /// if there is none. For simulations.
  mutating func flipBit(_ bit: Int, ofValueOf key: [UInt8]) -> Bool

  // Requests.

  /// Decides what to do with a request; only a leader calls this.
  mutating func admit(
    _ request: ServiceRequest, of requester: Requester, _ context: AdmissionContext,
    _ random: inout SeededGenerator
  ) -> Admission
  /// Answers a read from the applied state, which is not older than the read. Without `request`,
  /// the service has asked for it by ``ServiceAction/read(_:)``.
  mutating func read(_ request: ServiceRequest?, of requester: Requester, _ context: ReadContext)
    -> ReadResult

  // The leader's own work.

  /// When time alone may cause new background requests, in monotonic nanoseconds; 0: an entry was
  /// applied whose next step must not wait.
  var nextBackgroundRequests: UInt64 { get }
  /// The requests that the leader must now make to others. The node calls this when entries were
  /// applied, when a background request has ended, and at ``nextBackgroundRequests``. It ignores
  /// requests that are already active.
  mutating func backgroundRequests(_ leader: LeaderContext) -> [BackgroundRequest]
  /// A background request has ended: returns the commands to propose. `now` is in monotonic
  /// nanoseconds. `clock` is the present time of the group's clock, which is ahead of the applied
  /// entries.
  mutating func finished(
    _ request: BackgroundRequest, _ outcome: ClerkOutcome, now: UInt64, clock: UInt64
  ) -> [[UInt8]]
  /// The commands that the leader now proposes by itself. The node calls this together with
  /// ``backgroundRequests(_:)``, once the previous proposals are applied.
  mutating func leaderProposals(_ leader: LeaderContext) -> [[UInt8]]

  /// Whether the group was recovered from this replica, which must still find out what the group
  /// did after its last entry; clients wait for that. Set at the start; the service ends it.
  var isBehind: Bool { get set }
  /// Everything that the service has found out since the last call.
  mutating func takeFindings() -> [GroupFinding]
  /// Adds the fields to a leader's status that only the service knows.
  func report(to status: inout NodeStatus)

  // The rest is for a service with data and clients of its own. By default it does nothing.

  /// Called once at the beginning of each turn.
  mutating func beginTurn(_ now: Moment)
  /// Decides about a request that needs no leader: ``Admission/reply(_:)`` or
  /// ``Admission/wait(_:)``. `nil`: this is another request.
  mutating func admitAnywhere(_ request: ServiceRequest, _ context: LocalContext) -> Admission?
  /// Whether a request must go on waiting.
  mutating func isBlocked(_ wait: Wait) -> Bool
  /// A request at the leader has waited in vain, and will probably be sent again.
  /// - Returns: whether it only waits for other requests that advance.
  @discardableResult
  mutating func noteTimeout(of wait: Wait) -> Bool
  /// The next action; `nil`: no more in this turn. Requests to others go through the clerk.
  mutating func next(_ replica: ReplicaState, _ clerk: inout Clerk) -> ServiceAction?
  /// Returns what must be done on connections, and the new log lines.
  mutating func flush(into links: inout [LinkEffect], _ events: inout [LogEvent])
  /// Parts of the state that are no longer used and take long to free. Whatever is not taken is
  /// freed by the next command.
  mutating func takeDiscarded() -> [any Sendable]
  /// Moves some keys out of sparse memory. The state stays the same.
  mutating func compact(_ cursor: inout CompactionCursor) -> CompactionCursor.Step
  var demand: ServiceDemand { get }
  var clockDemand: ClockDemand { get }
  /// Takes time in proportion to the shards and clients.
  var usage: ServiceUsage { get }
  /// The address of a Redis client; `nil`: it has left.
  func address(of connection: ConnectionID) -> String?
  /// Whether a client waits for an answer. This looks at all clients.
  var isBusy: Bool { get }
  /// Whether a Redis client has left, or no longer waits for its answer.
  func hasGivenUp(_ client: ConnectionID) -> Bool

  /// Adds the metrics that only the service knows.
  mutating func report(to reading: inout NodeReading)
}

extension NodeService {
  package mutating func beginTurn(_ now: Moment) {}
  package mutating func admitAnywhere(_: ServiceRequest, _: LocalContext) -> Admission? { nil }
  package mutating func isBlocked(_ wait: Wait) -> Bool { false }
  package mutating func noteTimeout(of wait: Wait) -> Bool { false }
  package mutating func next(_: ReplicaState, _: inout Clerk) -> ServiceAction? { nil }
  package mutating func flush(into links: inout [LinkEffect], _ events: inout [LogEvent]) {}
  package mutating func takeDiscarded() -> [any Sendable] { [] }
  package mutating func compact(_: inout CompactionCursor) -> CompactionCursor.Step { .ended }
  package var demand: ServiceDemand { ServiceDemand() }
  package var clockDemand: ClockDemand { ClockDemand() }
  package var usage: ServiceUsage { ServiceUsage() }
  package func address(of connection: ConnectionID) -> String? { nil }
  package var isBusy: Bool { false }
  package func hasGivenUp(_ client: ConnectionID) -> Bool { false }
  package mutating func report(to reading: inout NodeReading) {}
}

/// What an entry has changed that is worth a line in the leader's log.
package struct AppliedChange: Sendable {
  package let sentences: [String]
  /// Whether it belongs in the audit log even if no client has asked for it.
  package let isAudited: Bool

  package init(_ sentences: [String], isAudited: Bool = false) {
    (self.sentences, self.isAudited) = (sentences, isAudited)
  }
}

/// The result of applying a command.
package enum Applied: Sendable {
  /// The answer for whoever waits.
  case reply(Reply.Body, change: AppliedChange? = nil)
  /// The answers for native requesters that share the entry, in their order.
  case replies([Reply.Body])
  /// The service has completed its own clients. `reply` is for a native requester.
  case delivered(commands: Int, reply: Reply.Body?)
  /// The state has changed since the command was decided: decide and propose it again.
  case again
  /// This program does not know the command. Nothing was changed, and no later entry can be
  /// applied. The text has the reason.
  case unreadable(String)

  /// The number of commands in the entry.
  package var commandCount: Int {
    switch self {
    case .delivered(let count, _): count
    case .replies(let replies): replies.count
    case .reply, .again, .unreadable: 1
    }
  }
}
