import KVAccess
import KVBasics
import KVClerk
import KVDiscovery
import KVLinks
import KVPorts
import KVRaftMessages
import KVScripts
import KVShardMap
import KVStoreRequests
import KVWire

/// A fact that a node tells its service. Large and rare ones are indirect, so that the frequent
/// ones are cheap to pass.
package enum ServiceEvent: Sendable {
  /// An event on the connection of a Redis client.
  case link(LinkInput)
  /// The same at the port for Sentinel.
  case sentinelLink(LinkInput)
  /// Nothing from a higher feature level may be proposed.
  case levelChanged(FeatureLevel)
  /// Settings that only apply from the start keep their values.
  indirect case settingsChanged(NodeSettings)
  /// Another port of the node has refused a request of the client at this address.
  indirect case denied(Denial, from: String)
  /// `seed` is for the leader's random choices.
  case beganLeading(seed: UInt64)
  case endedLeading
  /// This leader's group may have forgotten configurations and moves, and must ask for them before
  /// it serves clients. `isCertain`: it continues from copies. Otherwise it may only have
  /// restarted, and does not wait long for an answer.
  case mustCatchUp(isCertain: Bool)
  /// These controllers were created to replace lost ones, so they learn the configurations from the
  /// groups.
  case replacesLostControllers
  /// All replicas in the membership in force, committed or not, and those of them that do not vote.
  indirect case membersChanged([ReplicaAddress], learners: [ReplicaID])
  /// The addresses of the other data replicas that share the machine's ports.
  case siblingsChanged([String])
  /// Another replica of this group has connected. `url` is that of its HTTP port; empty: none.
  indirect case greeted(by: ReplicaID, url: String)
  indirect case memoryMeasured(MemoryAllowance)
  /// What has come of ``ServiceDemand/reservations``.
  case memoryDecided(MemoryVerdicts)
  /// The memory of the process has become low, or is sufficient again.
  case memoryChanged(isShort: Bool)
  /// The client of another node's request has left; with `nil`, that node's connection has ended.
  case withdrawn(request: UInt64?, on: ConnectionID)

  // Results of actions.

  /// An action for a requester that is not native has no result, for this reason.
  indirect case refused(Requester, Reply.Body)
  /// The outcome of an operation of the clerk.
  indirect case answered(OperationOwner, OperationID, ClerkOutcome)
  indirect case reported(Requester?, ServerReport, ReplicaState)
  indirect case replicasCounted(Requester, Int)
  /// The group's clock, in milliseconds since 1970.
  case clockRead(UInt64)
  /// Scripts may run at this time of the group's clock. `proposed` are the entries after the
  /// applied state. `refusesGrowth`: there is no space for more data. `room`: the bytes by
  /// which the engine can grow; negative if a copy of the state has no room for `proposed`.
  case scriptsMayRun(proposed: [Entry], time: UInt64, refusesGrowth: Bool, room: Int)
  indirect case scriptsFinished(ScriptResults)
  /// Whether what scripts have written is still being proposed in parts.
  case scriptWrites(areInParts: Bool)
  /// Whether the node has time left that moves and backups may use.
  case idleTimeChanged(isLeft: Bool)
  /// Connections may have more input than this turn gets.
  case inputLeft
  /// The turn at this monotonic time has taken long; both in nanoseconds.
  indirect case wasBusy(since: UInt64, duration: UInt64)
  /// For so many nanoseconds until now, this replica knew no leader or did not run.
  indirect case outageEnded(duration: UInt64)
  /// A native write has waited for scripts or memory for too long, and needs an answer.
  indirect case writeTimedOut(Requester, ServiceRequest, sender: FeatureLevel)
}

/// What a service needs from its node.
package enum ServiceAction: Sendable {
  /// Append this entry. Its requesters are named when it is applied.
  case propose(ProposedWrite)
  /// Confirm the present state, then call ``NodeService/read(_:of:_:)``.
  case read(Requester)
  /// The same at a follower. If it cannot answer at once, the requester is refused as not ready,
  /// and must ask the leader.
  case readAsFollower(Requester)
  /// Send this answer to a native requester.
  indirect case reply(Requester, Reply.Body)
  /// Tell a native requester who leads.
  case redirect(Requester)
  /// Report this node's state with ``ServiceEvent/reported(_:_:_:)``. `nil`: for the service
  /// itself.
  case report(Requester?)
  /// Report how many replicas have everything up to this index, with
  /// ``ServiceEvent/replicasCounted(_:_:)``.
  case countReplicas(Requester, upTo: LogIndex)
  /// Report the group's clock with ``ServiceEvent/clockRead(_:)``.
  case readClock
  /// Report what scripts need with
  /// ``ServiceEvent/scriptsMayRun(proposed:time:refusesGrowth:room:)``.
  case prepareScripts
  /// Pass this to the thread for scripts.
  indirect case scripts(ScriptOrder)
}

/// What a service needs from the next turns.
package struct ServiceDemand: Sendable {
  /// When it has work, in monotonic nanoseconds; 0: at once. Other times are rounded up to a tick.
  package var nextWork = UInt64.max
  /// The work that waits for memory.
  package var reservations: [Reservation] = []
  /// See ``ClockDemand/isAwaited``.
  package var awaitsClock = false
  /// Whether the leader must commit nothing from the end of this turn on.
  package var pausesCommits = false
  /// Whether clients wait for changes of keys.
  package var hasListeners = false

  package init() {}
}

/// Why the leader must advance the replicated clock even if nobody writes.
package struct ClockDemand: Sendable {
  /// Whether a read waits for the clock.
  package var isAwaited = false
  /// When the clock alone next changes the state, by that clock; `nil`: never, or not now.
  package var nextExpiry: UInt64?
  /// About how many small keys could be removed in the time of the latest entry's expiry.
  package var expiryWork = 0

  package init() {}
}

/// The data and clients of a service.
package struct ServiceUsage: Sendable {
  package var shards: [ShardSummary] = []
  /// About how many bytes a snapshot of the present state would have; `nil`: as many as the last.
  package var snapshotBytes: UInt64?
  /// Whether whole shards of other groups are being copied here.
  package var isCopyingShards = false
  /// About how many bytes of memory the keys and values take, and the requests of its clients.
  package var dataBytes = 0
  package var requestBytes = 0
  /// The bytes of the commands whose parts have begun to arrive in the state.
  package var partBytes = 0
  /// Whether a script, backup or long answer keeps a copy of the state.
  package var retainsState = false
  /// Whether the leader can delete keys when memory runs out.
  package var evicts = false
  /// Whether keys stay locked until a committed transaction's writes have arrived.
  package var awaitsCommittedWrites = false
  /// Whether a node that stops still has writes of its own Redis clients under way.
  package var hasLastWrites = false
  /// Whether a transaction or pipeline has locked keys.
  package var hasLocks = false
  /// How many clients wait in a blocking command.
  package var blockedClients = 0
  /// Whether other nodes are still fetching streamed replies that only this node has.
  package var offersStreams = false
  /// For the operator, whether or not this replica leads.
  package var notices: [NodeStatus.Notice] = []

  package init() {}
}

extension ServiceAction {
  /// What the node does for a step of the scripts.
  package init(_ step: ScriptScheduler.Step) {
    switch step {
    case .propose(let write): self = .propose(write)
    case .confirm(let requester): self = .read(requester)
    case .order(let order): self = .scripts(order)
    }
  }
}
