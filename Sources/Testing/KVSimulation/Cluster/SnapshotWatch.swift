/// Checks that a leader keeps the log entries that follow a snapshot while it sends the snapshot to
/// a follower.
///
/// It cannot be required that the follower then receives entries and not another snapshot: while
/// its answers are lost, the leader can only send the newest snapshot again.
enum SnapshotWatch {
  /// The number of entries before its own newest snapshot that a leader keeps for a follower.
  private static let entriesKept: UInt64 = 64

  /// Checks what a replica shows after a turn.
  /// - Parameter last: what it showed after the previous turn; `nil` if it has just started.
  /// - Returns: a description of the violation, or `nil`.
  static func problem(of seen: NodeObservation, after last: NodeObservation?) -> String? {
    // Entries that were given up earlier, while the disk was nearly full, do not come back.
    guard let last, let sent = last.sending, seen.sending == sent,
      last.firstIndex <= sent.next, seen.firstIndex > sent.next,
      seen.snapshotIndex.rawValue - sent.rawValue <= entriesKept
    else { return nil }
    return "trimmed its log up to \(seen.firstIndex) while sending the snapshot at \(sent)"
  }
}
