import KVBasics

/// Stops a copy that keeps losing its connection during or soon after a snapshot. Each snapshot is
/// a fork of the source, and the next one is unlikely to fare better.
package struct SnapshotBudget: Sendable {
  private static let lossesMax: Int = 3
  /// A copy that has followed its source for so long has not wasted its snapshot.
  private static let steadyNanoseconds: UInt64 = 600_000 * nanosecondsPerMillisecond

  private var losses: Int = 0

  package init() {}

  /// Notes a lost connection. Throws a permanent error if the copy must not connect again.
  /// - Parameters:
  ///   - hadSnapshot: whether the source has begun a snapshot for this connection.
  ///   - nanoseconds: how long the copy has followed the changes on it.
  package mutating func note(
    _ loss: SourceError, hadSnapshot: Bool, followedFor nanoseconds: UInt64
  ) throws(SourceError) {
    losses = nanoseconds >= Self.steadyNanoseconds ? 0 : losses + (hadSnapshot ? 1 : 0)
    guard losses >= Self.lossesMax else { return }
    throw SourceError(
      "\(loss.message)\nThe copy was cut off during or soon after \(losses) snapshots, and stops "
        + "so that the source does not fork again. The source's log has the cause. Usually its "
        + "changes exceed the setting client-output-buffer-limit: raise it, for example with "
        + "CONFIG SET client-output-buffer-limit 'replica 4gb 0 0', and run this command again.",
      isPermanent: true)
  }
}
