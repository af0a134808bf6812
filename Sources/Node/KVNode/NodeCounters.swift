import KVRedisCommands
import KVWire

/// Counters since the process started, for the status.
package struct NodeCounters: Hashable, Sendable {
  package var elections: UInt64 = 0
  package var leaderships: UInt64 = 0
  package var syncs: UInt64 = 0
  package var messagesSent: UInt64 = 0
  /// Sent messages that are not replies; the labs call each of them an RPC.
  package var callsSent: UInt64 = 0
  package var messagesReceived: UInt64 = 0
  package var requests: UInt64 = 0
  /// Reads that a leader answered under its lease, without a round of messages.
  package var leaseReads: UInt64 = 0
  /// Linearizable reads for which this replica asked its leader.
  package var followerReads: UInt64 = 0
  /// Requests of clients for the newest configuration.
  package var configurationFetches: UInt64 = 0
  package var snapshotsMade: UInt64 = 0
  package var snapshotsReceived: UInt64 = 0
  /// Snapshots that were abandoned because the disk was full.
  package var snapshotsWithoutRoom: UInt64 = 0
  /// Passes in which all files were read back, and files that were damaged.
  package var scrubs: UInt64 = 0
  package var damagedFiles: UInt64 = 0
  /// How often the state was equal to that of a quorum, and how often it differed, including the
  /// time that caused this start.
  package var statesAgreed: UInt64 = 0
  package var statesDiffered: UInt64 = 0
  /// How often the group continued without entries that this replica knew to be committed, which
  /// caused this start.
  package var contradictions: UInt64 = 0
  /// The resources that the process used at the latest measurement.
  package var process = ProcessMeasure()
  /// Notices of the program around the node for its operator.
  package var notices: [NodeStatus.Notice] = []
}
