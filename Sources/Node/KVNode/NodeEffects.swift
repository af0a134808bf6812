import KVBasics
import KVHTTPAPI
import KVJournal
import KVLinks
import KVPorts
import KVRaftMessages
import KVRedisCommands
import KVScripts
import KVServices
import KVShardMap
import KVWire

/// An event for a node since its last turn.
package enum NodeInput: Sendable {
  case link(LinkInput)
  /// The sync that ``NodeEffects/sync`` ordered under this number has finished.
  case synced(UInt64)
  /// The free space on the file system of the folder. Give this at least ten times a second while
  /// the node writes or ``Node/watchesCapacity`` is true, and before the requests that arrived in
  /// the meantime.
  case diskSpace(DiskSpace)
  /// The free memory of the process, as often as ``diskSpace(_:)``.
  case memorySpace(MemorySpace)
  /// The data folder was deleted, or its path leads to another one. The node wants nothing more of
  /// the folder after this.
  case folderLost
  /// Whether the disk hangs or refuses writes, after each change; `nil`: it works again.
  case diskProbed(ReplicaFault?)
  /// The result of one of ``NodeEffects/background``.
  indirect case background(BackgroundResult)
  /// The results of one of ``NodeEffects/scripts``.
  indirect case scripts(ScriptResults)
  /// The last turn has taken so many nanoseconds; only for long ones.
  case wasBusy(UInt64)
  /// Whether the loop has lately spent enough time waiting for copies to use it; after each change.
  /// At first it has not.
  case idleTime(isLeft: Bool)
  /// Connections may have more input than this turn gets.
  case inputLeft
  /// The resources that the process uses; now and then.
  indirect case measured(ProcessMeasure)
  /// The notices of the program around the node for its operator, which replace the previous ones.
  case noticed([NodeStatus.Notice])
  /// New settings. Those that only apply from the start are ignored.
  indirect case settings(NodeSettings)
  /// What the supervisor knows, if `shardkv-server start` runs this replica.
  indirect case machine(SupervisorView)
  /// This connection, which was just accepted, has come to the HTTP port of the whole machine.
  case machineClient(ConnectionID)
  /// Finish active requests, refuse new ones, transfer leadership, then ask to stop.
  case stop

  /// Whether every request causes such inputs.
  @inline(__always)
  var isRoutine: Bool {
    switch self {
    case .link(.received), .synced, .inputLeft: true
    default: false
    }
  }
}

/// What must be done after a turn, in the order of these fields. ``files`` and ``sync`` may also go
/// to another thread together, because nothing that is sent in this turn needs them.
package struct NodeEffects: Sendable {
  /// Writes to the journal and other changes of the folder, which are not synced yet. They never
  /// come without a ``sync``.
  package var files: [FileEffect] = []
  /// What can be sent now.
  package var links: [LinkEffect] = []
  /// At most one sync, whose end is reported by ``NodeInput/synced(_:)`` in the next turn.
  package var sync: NodeSync?
  /// Work for the ``BackgroundWorker``, which reports with ``NodeInput/background(_:)``.
  package var background: [BackgroundOrder] = []
  /// Work for the thread that runs scripts.
  package var scripts: [ScriptOrder] = []
  /// Log lines, in the order of the events.
  package var events: [LogEvent] = []
  /// Set when the node is done: the process must end for this reason.
  package var stop: NodeStop?
  /// The commands applied in this turn, for simulations; only if
  /// ``NodeSettings/tellsWhatIsApplied``.
  package var applied: [AppliedCommand] = []
  /// For simulations: the clients that learned the outcome of a command, each with the term in
  /// which its command was proposed and the entry whose outcome it got.
  package var answered: [(proposed: Term, entry: EntryID)] = []
  /// For simulations: the committed memberships that were applied in this turn, in order.
  package var memberships: [AppliedMembership] = []
  /// For simulations: the linearizable reads that were requested in this turn, and the index at
  /// which reads of this turn or earlier ones can be answered.
  package var readsAsked: [UInt64] = []
  package var readsConfirmed: [(context: UInt64, index: LogIndex)] = []
  /// For simulations: the rare paths that this turn took.
  package var rarePaths = CaseSet<RarePath>()

  package init() {}
}

/// A command that a replica applied, and the answers for native requesters.
package struct AppliedCommand: Sendable {
  package var entry: EntryID
  package var payload: [UInt8]
  package var replies: [Reply.Body] = []
}

/// A committed membership and its place in the log, as a replica found them.
package struct AppliedMembership: Sendable {
  package var entry: EntryID
  package var membership: Membership
}

package struct NodeSync: Sendable {
  package var number: UInt64
  /// Syncs, and renames that must follow them, in order.
  package var files: [FileEffect]

  package init(number: UInt64, files: [FileEffect]) {
    self.number = number
    self.files = files
  }
}

package enum NodeStop: Hashable, Sendable {
  /// The node has finished its work after ``NodeInput/stop``.
  case drained
  /// The group knows this replica with another folder; the text tells the operator what to do.
  case dismissed(String)
  /// The replica's data differs from its group's, as the text explains. Write nothing in this turn:
  /// carry out ``Journal/orderDiscard(_:)``, and then restart the replica.
  case rebuild(String, Journal.Discard)
  /// The node cannot continue safely.
  case failed(String)
}
