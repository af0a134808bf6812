import KVBasics
import KVRaftMessages
import KVShardMap
import Raft

/// The file `survivor`: the majority of the group was lost for good, and the group continues with
/// this replica alone.
///
/// The replica has had a new id since then. The replicas that were given up know the group by the
/// former ids, so their messages reach no replica of the recovered group.
package struct Survivor: Hashable, Sendable {
  /// The new id of this replica, and its addresses at the time of the recovery.
  package var address: ReplicaAddress
  package var incarnation: Incarnation
  /// The former ids of this replica, newest first.
  package var former: [ReplicaID]
  /// The replicas that were given up in the latest recovery.
  package var lost: [ReplicaAddress]
  /// The last entry of the log at the time of the recovery, and that time by the wall clock, in
  /// milliseconds since 1970.
  package var last: EntryID
  package var madeAt: UInt64
  /// The term of the entry that makes this replica the only voter.
  package var term: Term
  /// The membership in that entry.
  package var membership: Membership
  package var stage: Stage

  package enum Stage: UInt8, Sendable {
    /// The log does not contain the entry yet. The next start adds it.
    case decided = 0
    /// The replica does not know yet what the group did after its last entry. Until then it serves
    /// no clients.
    case behind = 1
    case serving = 2
  }

  package init(
    address: ReplicaAddress, incarnation: Incarnation, former: [ReplicaID], lost: [ReplicaAddress],
    last: EntryID,
    madeAt: UInt64, term: Term, membership: Membership, stage: Stage = .decided
  ) {
    self.address = address
    self.incarnation = incarnation
    self.former = former
    self.lost = lost
    self.last = last
    self.madeAt = madeAt
    self.term = term
    self.membership = membership
    self.stage = stage
  }

  /// The limit for the number of former ids. Each recovery adds one.
  package static let formerMax = 64

  /// Creates or replaces the file atomically.
  package var effects: [FileEffect] { Journal.writeIdentity(encoded(), to: FileNames.survivor) }

  /// Whether the replica belonged to the group before a recovery. This includes the former ids of
  /// this replica.
  package func gaveUp(_ replica: ReplicaID) -> Bool {
    former.contains(replica) || lost.contains { $0.id == replica }
  }

  func encoded() -> [UInt8] {
    var writer = ByteWriter()
    writer.replicaAddress(address)
    writer.u64(incarnation.rawValue)
    writer.varint(former.count)
    for id in former { writer.u64(id.rawValue) }
    writer.varint(lost.count)
    for replica in lost { writer.replicaAddress(replica) }
    writer.u64(last.index.rawValue)
    writer.u64(last.term.rawValue)
    writer.u64(madeAt)
    writer.u64(term.rawValue)
    writer.blob(membership.encoded())
    writer.u8(stage.rawValue)
    return Envelope.encode(.survivor, writer.bytes)
  }

  static func decode(_ bytes: [UInt8]) throws(Envelope.Problem) -> Survivor {
    let (body, _) = try Envelope.decode(bytes, .survivor)
    guard bytes.count == Envelope.prefixBytes + body.count else {
      throw .damaged("bytes after the end")
    }
    do throws(ByteError) {
      return try decodeBody(body)
    } catch {
      throw .damaged("\(error)")
    }
  }

  private static func decodeBody(_ body: [UInt8]) throws(ByteError) -> Survivor {
    var reader = ByteReader(body)
    let address = try reader.replicaAddress()
    let incarnation = Incarnation(rawValue: try reader.u64("incarnation"))
    var former: [ReplicaID] = []
    for _ in 0..<(try reader.count("former ids", limit: formerMax)) {
      former.append(ReplicaID(rawValue: try reader.u64("former id")))
    }
    var lost: [ReplicaAddress] = []
    for _ in 0..<(try reader.count("lost replicas", limit: Membership.replicasMax)) {
      lost.append(try reader.replicaAddress())
    }
    let last = EntryID(
      index: LogIndex(try reader.u64("last index")), term: Term(try reader.u64("last term")))
    let madeAt = try reader.u64("time")
    let term = Term(try reader.u64("term"))
    guard max(last.index.rawValue, last.term.rawValue, term.rawValue) <= FileNames.numberMax,
      last.term < term
    else { throw .malformed(field: "term", offset: reader.offset) }
    let membership = try Membership(encoded: try reader.blob("membership"))
    guard let stage = Stage(rawValue: try reader.u8("stage")), membership.voters == [address.id]
    else {
      throw .malformed(field: "membership", offset: reader.offset)
    }
    try reader.finish("survivor")
    return Survivor(
      address: address, incarnation: incarnation, former: former, lost: lost, last: last,
      madeAt: madeAt, term: term,
      membership: membership, stage: stage)
  }
}

extension ReplicaIdentity {
  /// Changes the identity to that after the recovery.
  mutating func take(_ survivor: Survivor) {
    replica = survivor.address.id
    members = [survivor.address]
    incarnation = survivor.incarnation
    isJoiner = false
  }
}

extension Journal {
  /// Reads the file. Returns `nil` if the group was never recovered from this replica.
  static func readSurvivor(_ folder: FolderFiles) throws(RecoveryError) -> Survivor? {
    guard let size = folder.size(FileNames.survivor) else { return nil }
    guard size <= UInt64(Envelope.prefixBytes + Envelope.bodyBytesMax) else {
      throw .corrupt(
        file: FileNames.survivor, offset: 0, index: nil, reason: "the file is too large")
    }
    let bytes = try folder.read(FileNames.survivor, at: 0, count: Int(size))
    do throws(Envelope.Problem) {
      return try Survivor.decode(bytes)
    } catch {
      throw RecoveryError(error, FileNames.survivor)
    }
  }

  /// Carries out a recovery that was decided but not done yet: creates a new segment with the entry
  /// that makes this replica the whole group. The replica is not in doubt, because any data that
  /// its log lacks was given up with the other replicas.
  ///
  /// - Returns: the effects to perform after all other repairs, in order. Until the last one is
  ///   done, the next start repeats them.
  mutating func begin(
    _ decided: inout Survivor?, _ log: inout RecoveredLog, stamp: UInt64, segment: UInt64
  ) -> [FileEffect] {
    guard var survivor = decided, survivor.stage == .decided else { return [] }
    survivor.stage = .behind
    decided = survivor
    guard log.lastTerm < survivor.term else { return survivor.effects }
    // If a received snapshot has replaced the log, the reset is still buffered.
    let (reset, resetSyncs) = flush()
    trust = Trust(doubts: trust.doubts + 1)
    hardState = HardState(term: survivor.term, vote: survivor.address.id)
    let made = beginSegment(segment)
    let entry = Entry(
      id: EntryID(index: last.index.next, term: survivor.term), kind: .membership, stamp: stamp,
      payload: survivor.membership.encoded())
    append(hardState: nil, entries: [entry])
    let (batch, syncs) = flush()
    log.hardState = hardState
    log.trust = trust
    _ = log.append(entry)
    return reset + resetSyncs + made + batch + syncs + survivor.effects
  }
}
