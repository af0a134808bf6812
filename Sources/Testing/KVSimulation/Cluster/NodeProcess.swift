import KVBasics
import KVJournal
import KVNode
import KVRaftMessages
import KVSavedShards
import KVServices
import KVShardMap
import KVShardService
import KVWire

/// A node of a shard group or of the controllers, as the simulation sees it.
package protocol SimulatedNode: SimulatedProcess {
  /// The node's state after its last turn.
  var observation: NodeObservation { get }
  /// The replicated clock of its state, in milliseconds since 1970.
  var appliedClock: UInt64 { get }
  func stateHash() -> UInt64
  func shardReports() -> [ShardSummary]
  /// Whether the state has parts of a long command.
  var hasParts: Bool { get }
  /// Whether the state has locks or decisions of transactions over several groups.
  var hasTransactions: Bool { get }
  /// Flips a bit of the state, in a shard group in the value of the given key. Returns false if
  /// that value does not exist.
  func flipBit(_ bit: Int, ofValueOf key: [UInt8]) -> Bool
  func status() -> NodeStatus
  /// The membership in force for the node, committed or not.
  var membership: Membership { get }
  /// The node's state and its view of the group, for reports.
  var summary: String { get }
  /// The node's counters since it started.
  var counters: NodeCounters { get }
  /// The size of the log after the newest snapshot, and the size of that snapshot, in bytes.
  var logBytes: UInt64 { get }
  var snapshotBytes: UInt64 { get }
  /// The number of messages sent to other replicas since the node started, without replies.
  var callsSent: Int { get }
}

/// A ``Node`` of either kind on a simulated host.
///
/// The values that are needed after each turn are stored during the turn, because reading them from
/// the node later would copy it.
package final class NodeProcess: SimulatedNode {
  @exclusivity(unchecked) private(set) var node: Node
  @exclusivity(unchecked) package private(set) var nextDeadline: UInt64?
  @exclusivity(unchecked) package private(set) var observation: NodeObservation
  /// What the first turn gets besides its inputs.
  @exclusivity(unchecked) private var firstInput: NodeInput?

  /// Starts a node from the host's disk, after the necessary repairs.
  package init(
    _ host: SimulatedHost, as kind: any NodeService.Type, _ settings: NodeSettings, seed: UInt64,
    now: Moment,
    note: (String) -> Void
  ) throws {
    let start = try Node.recover(
      host.disk.reader, as: kind, settings: settings, seed: seed, now: now)
    for effect in start.repairs { try host.disk.execute(effect) }
    host.disk.copySeenAt = nil
    for text in start.notes { note(text) }
    nextDeadline = start.node.nextDeadline
    var recovered = start.node
    observation = NodeObservation(&recovered)
    node = start.repaired()
    // Simulated turns take no time, so the seed decides whether a node has any left.
    firstInput = seed.isMultiple(of: 2) ? .idleTime(isLeft: true) : nil
  }

  package func turn(_ now: Moment, _ inputs: [NodeInput]) -> NodeEffects {
    let inputs = if let first = firstInput.take() { [first] + inputs } else { inputs }
    return Self.turn(&node, now, inputs, &nextDeadline, &observation)
  }

  package var simulatedNode: (any SimulatedNode)? { self }

  private static func turn(
    _ node: inout Node, _ now: Moment, _ inputs: [NodeInput],
    _ nextDeadline: inout UInt64?, _ observation: inout NodeObservation
  ) -> NodeEffects {
    let effects = node.turn(now, inputs)
    nextDeadline = node.nextDeadline
    observation = NodeObservation(&node)
    return effects
  }

  package var appliedClock: UInt64 { node.service.clock }

  package func stateHash() -> UInt64 { node.service.stateHash() }

  package func shardReports() -> [ShardSummary] { node.service.usage.shards }

  package var hasParts: Bool { (node.service as? ShardGroupService)?.machine.parts.bytes ?? 0 > 0 }
  package var hasTransactions: Bool {
    guard let locks = (node.service as? ShardGroupService)?.machine.locks else { return false }
    return !locks.isEmpty || !locks.decisions.isEmpty
  }

  /// The shard as a backup would get it; `nil`: it is not served here.
  func hold(_ shard: ShardID) -> HeldShard? {
    (node.service as? ShardGroupService)?.machine.hold(shard)
  }

  package func flipBit(_ bit: Int, ofValueOf key: [UInt8]) -> Bool {
    node.flipBit(bit, ofValueOf: key)
  }

  package func status() -> NodeStatus { node.status() }

  package var membership: Membership { node.raft.membership }

  package var summary: String {
    let raft = node.raft
    let peers = raft.progress.map { "\($0)" }.joined(separator: "; ")
    return "\(raft.role) term \(raft.term) log \(raft.firstIndex)...\(raft.lastID) commit "
      + "\(raft.commitIndex) applied \(node.applied) \(raft.membership.text) at "
      + "\(raft.membershipIndex) \(peers)"
  }

  package var counters: NodeCounters { node.counters }

  package var logBytes: UInt64 { node.journalBytesSinceSnapshot }

  package var callsSent: Int { Int(clamping: node.counters.callsSent) }

  package var snapshotBytes: UInt64 { node.newestSnapshotBytes }
}
