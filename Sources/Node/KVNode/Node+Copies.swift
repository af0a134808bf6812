import KVBasics
import KVJournal
import KVPorts
import KVRaftMessages
import KVServices

/// Log lines about folders that were restored from copies.
extension Node {
  /// This replica has learned something about its own folder.
  mutating func noteDoubt(_ trust: Trust) {
    guard trust.cause != nil else { return }
    effects.rarePaths.insert(.toldOfDoubt)
    effects.events.append(
      LogEvent(
        .warning,
        "the leader remembers that this replica had more data than it has now: its folder was "
          + "restored from a copy. The replica neither votes nor counts for majorities until it "
          + "has that data again (doubt \(trust.doubts))"))
  }

  /// The group continued from older folders, without entries that this replica knows to be
  /// committed. The two histories cannot be merged, and the group has moved on. So this replica
  /// keeps its own data aside, reports it, and gets everything again.
  mutating func giveUpContradicted(at index: LogIndex) {
    guard effects.stop == nil else { return }
    let stamp = UniversalTime(milliseconds: raft.stamp).text
    let reason =
      "the group has another entry at index \(index) than this replica, which knows its own "
      + "entries up to \(raft.commitIndex) to be committed. So most replicas were restored from "
      + "older copies, and the group has lost everything acknowledged since then, up to "
      + "\(stamp). This replica keeps its log and snapshots as *\(Journal.asideSuffix), which "
      + "later starts may delete: copy the folder if you need them. Then it gets all data again"
    effects.rarePaths.insert(.contradicted)
    effects.stop = .rebuild(reason, .contradicted)
    effects.events.append(LogEvent(.error, reason))
  }

  /// A leader was elected by restored folders, and no replica knew of anything newer.
  mutating func tellOfCopies() {
    guard let copied = raft.copied else { return }
    effects.rarePaths.insert(.beganFromCopies)
    effects.events.append(
      LogEvent(
        .error,
        "the group continues from copies of its folders. The newest copy ends at "
          + "\(UniversalTime(milliseconds: copied.upTo).text): everything acknowledged later is "
          + "lost"
      ))
  }

  /// Whether clients must wait because the group may have forgotten something that other groups or
  /// the controllers know.
  package var isBehind: Bool { service.isBehind || raft.isResuming }

  /// This replica begins to lead a group that may have forgotten what it did last. It asks before
  /// it serves anything.
  mutating func beginResumption() {
    guard raft.isResuming else { return }
    effects.rarePaths.insert(.askedWhatToServe)
    roster.copyCheck.isCatchingUp = true
    tell(.mustCatchUp(isCertain: raft.copied != nil))
  }

  /// The group serves clients once the service has found out what happened in the meantime. Another
  /// leader asks again.
  mutating func endResumption() {
    guard roster.copyCheck.isCatchingUp, !service.isBehind || !raft.isResuming else { return }
    roster.copyCheck.isCatchingUp = false
    if !raft.isResuming { service.isBehind = roster.survivor?.stage == .behind }
    raft.endResumption()
  }

  /// The last time that the group continued from copies, as far as known here.
  var copied: CopiedGroup? { raft.copied ?? roster.copied }

  /// Writes this into the membership entry of every member, so that it is remembered while any of
  /// them exists.
  func recordCopies(in contexts: inout [ReplicaID: [UInt8]]) {
    guard let copied = raft.copied, level.marksResumedGroups else { return }
    for member in roster.members where member.copied != copied {
      let replica = member.address.id
      var noted = contexts[replica].flatMap { Member(replica, encoded: $0) } ?? member
      noted.copied = copied
      contexts[replica] = noted.encoded()
    }
  }
}
