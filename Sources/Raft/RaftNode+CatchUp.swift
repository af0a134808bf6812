import KVRaftMessages

/// Followers on their way from a snapshot to the end of the log. The leader's next snapshot would
/// replace the one that they are receiving, or remove the entries that they need after it.
extension RaftNode {
  /// Whether a follower makes progress with a snapshot or with the log after it. Only a leader has
  /// such followers.
  package var hasFollowerCatchingUp: Bool {
    leadership.peers.contains { $0.catchUpEnd ?? 0 > ticks }
  }

  /// The follower has come closer, or is about to: it gets the whole patience again.
  mutating func extendCatchUp(of position: Int) {
    leadership.peers[position].catchUpEnd = ticks + UInt64(settings.catchUpPatienceTicks)
  }

  /// See ``FollowerBacklog/noteProgress(to:patientUntil:)``.
  @inline(__always)
  mutating func noteProgress(of position: Int) {
    let (match, patience) = (leadership.peers[position].match, settings.catchUpPatienceTicks)
    leadership.peers[position].backlog.noteProgress(
      to: match, patientUntil: ticks + UInt64(patience))
  }

  /// There is a snapshot for the follower to begin with. One that is down delays nothing.
  mutating func beginCatchUp(of position: Int) {
    if hears(leadership.peers[position].id) { extendCatchUp(of: position) }
  }

  /// A follower that is catching up has acknowledged more entries. It has caught up when a snapshot
  /// of everything that is committed would leave it the entries that it lacks.
  mutating func advanceCatchUp(of position: Int) {
    let cut = log.cut(
      behind: commitIndex, entriesMax: settings.retainedEntries,
      bytesMax: settings.retainedBytesMax)
    guard leadership.peers[position].match >= cut else { return extendCatchUp(of: position) }
    leadership.peers[position].catchUpEnd = nil
  }
}
