import Basics
import Clerk
import Fronts
import Links
import Raft
import RedisCommands
import Wire

/// What a service needs from its replica, for one of its own clients or for another node that
/// waits.
package enum ServiceOrder: Sendable {
  /// Append this entry. Its result goes to ``ServiceClients/deliver(_:to:_:)``. Its last commands
  /// belong to `others`, in their order.
  case propose(Requester, [UInt8], others: [CommandShare] = [])
  /// Confirm the present state, then call ``ServiceClients/confirmed(_:_:_:at:applied:)``.
  case read(Requester)
  /// Send this answer to the node that has asked.
  case reply(Requester, Reply.Body)
  /// Tell the node that has asked who leads.
  case refer(Requester)
  /// Report this node's state with ``ServiceClients/informed(_:_:_:)``. `nil`: for the service
  /// itself.
  case report(Requester?)
  /// Report how many replicas have everything up to this index, with
  /// ``ServiceClients/counted(_:replicas:)``.
  case countReplicas(Requester, upTo: LogIndex)
  /// Report the group's clock with ``ServiceClients/noteClock(_:)``.
  case readClock
  /// Run scripts on the present state, with ``ServiceClients/beginScripts(after:time:)``.
  case runScripts
  /// End the script that runs now, if it belongs to this batch.
  case stopScript(UInt64)
}

/// Clients that use another protocol than nodes, at doors of their own. The node passes the events
/// of these doors to the service, carries out its orders, and reports the results. A service
/// without such clients need not implement anything.
package protocol ServiceClients: Sendable {
  /// A result of a command in the log, in addition to an answer for another node.
  associatedtype Outcome: Sendable = Never

  /// How many clients wait in a blocking command.
  var blockedCount: Int { get }

  /// The address of a client; `nil`: unknown, or the client has left.
  func address(of connection: ConnectionID) -> String?

  /// Called once at the beginning of each turn.
  mutating func beginTurn(_ now: Moment)
  mutating func handle(_ link: LinkInput)
  /// The settings have changed; those that only apply from the start keep their values.
  mutating func change(_ settings: NodeSettings)
  /// The next order; `nil`: no more in this turn. Requests to others go through the clerk.
  mutating func next(_ replica: ReplicaState, _ clerk: inout Clerk) -> ServiceOrder?

  /// An entry has the result for this client or another node, followed by those for others.
  /// - Returns: the answer for another node.
  mutating func deliver(
    _ outcome: Outcome, to requester: Requester, _ others: [CommandShare]
  ) -> Reply.Body?
  /// The applied state is not older than the read. `time` is the present time of the group's clock
  /// on a leader, otherwise 0; `applied` is the last entry in the state.
  /// - Returns: the answer for another node; `nil`: the reader is not another node, or is answered
  ///   later.
  mutating func confirmed(
    _ requester: Requester, _ body: Request.Body?, _ form: AnswerForm, at time: UInt64,
    applied: LogIndex
  ) -> Reply.Body?
  /// An order for this client could not be carried out.
  mutating func refused(_ requester: Requester, _ refusal: Reply.Body)
  /// The result of a request to the clerk.
  mutating func answered(_ question: OperationID, _ outcome: ClerkOutcome)
  mutating func informed(_ requester: Requester?, _ report: ServerReport, _ replica: ReplicaState)
  mutating func counted(_ requester: Requester, replicas: Int)
  /// Takes the group's clock, in milliseconds since 1970.
  mutating func noteClock(_ time: UInt64)
  /// The client of another node's request has left; with `nil`, that node's connection has ended.
  mutating func withdraw(_ request: UInt64?, on connection: ConnectionID)
  /// Takes a request of another node that was admitted as ``Admission/taken``. The answer follows
  /// as ``ServiceOrder/reply(_:_:)``.
  mutating func take(_ body: Request.Body, of requester: Requester)
  /// Begins to run scripts at this time of the group's clock. `proposed` are the entries after the
  /// applied state. `refusesGrowth`: there is no space for more data.
  mutating func beginScripts(
    after proposed: [Entry], time: UInt64, refusesGrowth: Bool
  ) -> ScriptOrder?
  /// - Returns: the order for what they have written.
  mutating func finished(_ scripts: ScriptResults) -> ServiceOrder?
  /// Whether what scripts have written is still being proposed in parts.
  mutating func noteScriptWrites(areInParts: Bool)
  /// Whether scripts are running, so that writes of clients must wait.
  var isRunningScripts: Bool { get }
  /// The answer to a write that has waited for scripts, and was not carried out. Until the scripts
  /// take too long, the other node sends it again.
  func busyAnswer(to body: Request.Body) -> Reply.Body
  /// Returns what must be done on connections, and the new log lines.
  mutating func flush(into links: inout [LinkEffect], _ events: inout [LogEvent])

  /// The entry for an admitted write of another node that may bring elements for which clients of
  /// this node wait; `nil`: there are none, or they are served by the next entry.
  mutating func serveBlocked(by body: Request.Body, of requester: Requester) -> ServiceOrder?
  /// A snapshot has replaced the state, so any key may have changed.
  mutating func noteSnapshotInstalled()

  /// Whether transactions over several groups have locked keys.
  var hasLocks: Bool { get }
  /// Whether keys stay locked until a committed transaction's writes have arrived.
  var awaitsCommittedWrites: Bool { get }
  /// What a confirmed read must wait for; `nil`: nothing.
  mutating func lockWait(of requester: Requester, _ body: Request.Body?) -> LockWait?
  func isLocked(_ wait: LockWait) -> Bool
  /// For how many milliseconds a key has been locked; 0: it is not.
  func lockAge(of key: [UInt8]) -> UInt64

  /// See ``LargeRequests/lackingBytes``.
  var lackingBytes: Int { get }
  /// Whether a client waits for an answer.
  var isBusy: Bool { get }
  /// Whether other nodes are still fetching long answers that only this node has.
  var offersAnswers: Bool { get }
  /// Whether something can continue at once.
  var wantsTurn: Bool { get }
  /// Whether a tick may allow something to continue.
  var wantsTicks: Bool { get }
  /// Whether a read waits for the replicated clock.
  var awaitsClock: Bool { get }
  /// When the clients must be checked again, in monotonic nanoseconds.
  var clientDeadline: UInt64 { get }
}

extension ServiceClients {
  package var blockedCount: Int { 0 }

  package mutating func beginTurn(_ now: Moment) {}
  package mutating func handle(_ link: LinkInput) {}
  package mutating func change(_ settings: NodeSettings) {}
  package mutating func next(_ replica: ReplicaState, _ clerk: inout Clerk) -> ServiceOrder? { nil }
  package mutating func confirmed(
    _ requester: Requester, _ body: Request.Body?, _ form: AnswerForm, at time: UInt64,
    applied: LogIndex
  ) -> Reply.Body? { nil }
  package mutating func refused(_ requester: Requester, _ refusal: Reply.Body) {}
  package mutating func answered(_ question: OperationID, _ outcome: ClerkOutcome) {}
  package mutating func informed(
    _ requester: Requester?, _ report: ServerReport, _ replica: ReplicaState
  ) {}
  package mutating func counted(_ requester: Requester, replicas: Int) {}
  package mutating func flush(into links: inout [LinkEffect], _ events: inout [LogEvent]) {}
  package mutating func take(_ body: Request.Body, of requester: Requester) {}
  package mutating func beginScripts(
    after proposed: [Entry], time: UInt64, refusesGrowth: Bool
  ) -> ScriptOrder? { nil }
  package mutating func finished(_ scripts: ScriptResults) -> ServiceOrder? { nil }
  package mutating func noteScriptWrites(areInParts: Bool) {}
  package mutating func noteClock(_ time: UInt64) {}
  package mutating func withdraw(_ request: UInt64?, on connection: ConnectionID) {}
  package mutating func noteSnapshotInstalled() {}
  package var hasLocks: Bool { false }
  package var awaitsCommittedWrites: Bool { false }
  package mutating func lockWait(of requester: Requester, _ body: Request.Body?) -> LockWait? {
    nil
  }
  package func isLocked(_ wait: LockWait) -> Bool { false }
  package func lockAge(of key: [UInt8]) -> UInt64 { 0 }
  package var lackingBytes: Int { 0 }
  package var isRunningScripts: Bool { false }
  package func busyAnswer(to body: Request.Body) -> Reply.Body { .refused(.overloaded) }
  package var isBusy: Bool { false }
  package var offersAnswers: Bool { false }
  package var wantsTurn: Bool { false }
  package var wantsTicks: Bool { false }
  package var awaitsClock: Bool { false }
  package func address(of connection: ConnectionID) -> String? { nil }
  package mutating func serveBlocked(
    by body: Request.Body, of requester: Requester
  ) -> ServiceOrder? { nil }
  package var clientDeadline: UInt64 { .max }
}

extension ServiceClients where Outcome == Never {
  package mutating func deliver(
    _ outcome: Never, to requester: Requester, _ others: [CommandShare]
  ) -> Reply.Body? {}
}

/// The state of a node, with details that its status does not contain.
package struct ServerReport: Sendable {
  package var status: NodeStatus
  /// The followers as in the status, except that one that may lack data counts as having none.
  package var followers: [NodeStatus.Follower]
  package var uptimeSeconds: UInt64
  package var isWritingSnapshot: Bool
  /// If fewer bytes are free on the disk, the node refuses writes that may make the data grow.
  package var diskReserve: UInt64
  package var process: ProcessMeasure
}
