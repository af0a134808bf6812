import KVBasics
import KVJournal
import KVPorts
import KVRaftMessages
import KVServices
import KVShardMap
import KVWire

/// The states of a group's replicas are compared at fixed indexes: at each entry whose stamp is the
/// first after a multiple of ``NodeSettings/comparisonMilliseconds``. So the log alone determines
/// these entries. At each of them the state is captured in O(1) and hashed in the background, and
/// the hashes are sent to all members. Each replica judges only itself.
///
/// A state above ``NodeSettings/comparisonBytes`` is not captured there. Instead the leader
/// proposes a clock entry that names one range of it, and the replicas capture that.
extension Node {
  private var period: UInt64 { settings.comparisonMilliseconds }

  /// A single replica has nothing to compare with.
  private var compares: Bool { period > 0 && roster.members.count > 1 }

  // The fixed indexes.

  /// Called after an entry was applied, with the clock before and after it. Captures the state if
  /// the entry's stamp passed a multiple of the period, and skips this comparison while the last
  /// state is still being hashed.
  mutating func captureForComparison(passing clock: UInt64, to later: UInt64) {
    guard compares, later / period > clock / period, comparison.hashing == nil else {
      return
    }
    beginComparison()
  }

  @inline(never)
  private mutating func beginComparison() {
    guard level.comparesStatesInRanges, service.usage.dataBytes > settings.comparisonBytes else {
      return hash(service.pieces())
    }
    // A new leader may still apply the entries of many past periods.
    guard raft.role == .leader, raft.isReadyToServe, !refusesWrites,
      raft.clock / period == service.clock / period
    else { return }
    var range = ByteWriter()
    range.varint(settings.comparisonBytes)
    range.raw(comparison.cursor)
    _ = raft.propose(range.bytes, kind: .clock)
  }

  /// Called after a clock entry with this payload was applied. Captures the range that it names,
  /// unless the last one is still being hashed.
  /// - Returns: whether the payload could be read.
  @inline(never)
  mutating func captureRange(_ payload: [UInt8]) -> Bool {
    var range = ByteReader(payload)
    guard let bytesMax = try? range.count("size of the range"),
      let cursor = try? range.raw(count: range.remaining, "cursor"),
      let pieces = service.pieces(from: cursor, bytesMax: bytesMax)
    else { return false }
    if compares, comparison.hashing == nil { hash(pieces) }
    return true
  }

  private mutating func hash(_ pieces: (format: Int, any DigestCapture)) {
    comparison.hashing = applied
    effects.background.append(.digest(applied, format: pieces.format, pieces.1))
    noteRetaining()
  }

  /// On a leader: finds out whether such an entry is due, because without writes no other entry
  /// passes the time. It asks for the clocks only when that is possible.
  mutating func lookForComparison() {
    comparison.isDue = false
    guard compares, raft.isLeader else {
      comparison.nextLook = 0
      return
    }
    guard now.monotonic >= comparison.nextLook else { return }
    let clock = raft.clock
    if clock / period > raft.lastStamp / period {
      comparison.isDue = true
    } else {
      comparison.nextLook = now.monotonic + (period - clock % period) * nanosecondsPerMillisecond
    }
  }

  /// When to check next, in monotonic nanoseconds.
  var comparisonDeadline: UInt64 {
    guard compares, raft.isReadyToServe, !refusesWrites else { return .max }
    return comparison.nextLook
  }

  // The digests.

  /// The captured state was hashed.
  mutating func digested(_ digest: StateDigest, rest: [UInt8]) {
    guard comparison.hashing == digest.index else { return }
    comparison.hashing = nil
    comparison.add(own: digest, rest: rest)
    tell(of: digest)
    compare()
  }

  private mutating func tell(of digest: StateDigest) {
    let report = StateReport(digest: digest, isInDoubt: raft.isInDoubt)
    for connection in peers.connections(to: roster.membership) {
      counters.messagesSent += 1
      counters.callsSent += 1
      outbox.send(.state(report), on: connection)
    }
  }

  /// Another replica reports the hashes of its state.
  mutating func heard(_ report: StateReport, from replica: ReplicaID) {
    guard period > 0, roster.membership.includes(replica) else { return }
    comparison.add(report, of: replica, in: roster.membership)
    compare()
  }

  private mutating func compare() {
    let findings = comparison.judge(
      identity.replica, isInDoubt: raft.isInDoubt, in: roster.membership)
    for finding in findings { act(on: finding) }
  }

  private mutating func act(on finding: StateComparison.Finding) {
    switch finding {
    case .agreed:
      counters.statesAgreed += 1
      effects.rarePaths.insert(.statesAgreed)
    case .differs(let replica, let index, let parts):
      effects.rarePaths.insert(.statesDiffered)
      effects.events.append(
        LogEvent(
          .warning,
          "replica \(replica) differs from its group at index \(index) in \(names(of: parts)): it "
            + "will restart and get all data again"))
    case .split(let index, let others, let parts):
      effects.rarePaths.insert(.statesDiffered)
      effects.events.append(
        LogEvent(
          .error,
          "this replica and \(names(of: others)) differ at index \(index) in \(names(of: parts)), "
            + "and no quorum tells which is right, so nothing is rebuilt. Compare the data that "
            + "they serve, and replace the wrong one ('shardkv-cli group replace')"))
    case .wrong(let index, let others, let parts):
      effects.rarePaths.insert(.statesDiffered)
      counters.statesDiffered += 1
      rebuild(
        "the state of this replica differs from its group at index \(index) in "
          + "\(names(of: parts)), where \(names(of: others)) agree with each other. It stops "
          + "serving, and restarts to get all data again from its group")
    }
  }

  private mutating func rebuild(_ reason: String) {
    guard effects.stop == nil else { return }
    effects.stop = .rebuild(reason, .wrongState)
    effects.events.append(LogEvent(.error, reason))
  }

  private func names(of parts: [Int]) -> String {
    Self.list(parts.map { service.name(ofPart: $0) })
  }

  private func names(of replicas: [ReplicaID]) -> String {
    Self.list(replicas.map { "\($0)" })
  }

  /// The first few names, and the number of the others.
  private static func list(_ names: [String]) -> String {
    let few = names.prefix(8).joined(separator: ", ")
    return names.count > 8 ? "\(few) and \(names.count - 8) more" : few
  }

  /// Everything else in this turn came from the wrong state. So only the report is sent, also to
  /// the other replicas.
  mutating func endForRebuild() -> NodeEffects {
    outbox = Outbox()
    // The group continued from copies, so reports about earlier states mean nothing now.
    if case .rebuild(_, .wrongState)? = effects.stop, let digest = comparison.newest {
      tell(of: digest)
    }
    var result = NodeEffects()
    outbox.flush(into: &result.links)
    result.events = effects.events
    result.rarePaths = effects.rarePaths
    result.stop = effects.stop
    effects = NodeEffects()
    return result
  }

  /// Flips a bit of the state, as bad memory does; false if there is none. For simulations.
  package mutating func flipBit(_ bit: Int, ofValueOf key: [UInt8]) -> Bool {
    service.flipBit(bit, ofValueOf: key)
  }

  // The status.

  var agreementReport: NodeStatus.Agreement? {
    guard comparison.last != nil || counters.statesDiffered > 0 else { return nil }
    return NodeStatus.Agreement(
      index: comparison.last?.index ?? .zero, agreeing: comparison.last?.agreeing ?? 0,
      differed: counters.statesDiffered, isSplit: comparison.last?.isSplit ?? false)
  }
}
