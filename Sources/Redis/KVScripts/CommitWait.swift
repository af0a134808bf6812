/// Lets the next batch of scripts wait until the entry of the last one is applied, while the node
/// has no time to spare. A batch that begins earlier applies that entry to its copy of the state,
/// and the leader must then copy all that the entry changes.
package struct CommitWait: Sendable {
  /// The latest batch with an entry, until that is applied or refused.
  private var openBatch: UInt64?
  package var hasIdleTime = false

  var isWaiting: Bool { openBatch != nil && !hasIdleTime }

  mutating func proposed(_ batch: UInt64) { openBatch = batch }

  /// The entry of a batch was applied or refused.
  mutating func completed(_ batch: UInt64) { if openBatch == batch { openBatch = nil } }

  /// The replica no longer leads.
  mutating func abandon() { openBatch = nil }
}
