import KVRaftMessages
import KVShardMap
import Raft

extension LogRecovery {
  /// Removes segments that are no longer valid, or sets them aside if their data may still be
  /// useful.
  fileprivate var farewells: [FileEffect] {
    superfluous.map { .remove($0) } + dead.map { .rename($0, to: $0 + FileNames.brokenSuffix) }
  }
}

extension Journal {
  /// The limit for the number of files that recovery has set aside.
  private static let brokenFilesMax = 8

  /// Recovers a folder that ``format(_:settings:rebuild:)`` created, after any crash or damage,
  /// and checks every byte. If acknowledged data may be missing, the log is cut there, and
  /// ``RestoredState/trust`` says that the replica is in doubt.
  ///
  /// - Throws: if the folder cannot be used. This includes damage to acknowledged data if the
  ///   replica is its whole group, because no other replica can restore the data.
  package static func recover(
    _ reader: FolderReader, settings: JournalSettings
  ) throws(RecoveryError) -> Recovery {
    let folder = try FolderFiles(reader)
    var (identity, identityRepairs, identityNote) = try readIdentity(folder)
    var survivor = try readSurvivor(folder)
    if let survivor { identity.take(survivor) }
    let relocation = try readRelocation(folder, survivor)
    if let relocation { identity.incarnation = relocation.incarnation }
    let owners = SegmentHeader.Owners(identity, survivor)
    var snapshots = try SnapshotRecovery(folder, owners: owners)
    let covered = snapshots.valid.first?.metadata.last.index ?? .zero
    var found = try LogRecovery(
      folder, owners: owners, covered: covered, bytesMax: settings.recoveredBytesMax)
    let discarded = Discard(in: folder)
    if let discarded { try discard(for: discarded, &snapshots, &found, identity) }
    let snapshot = chooseSnapshot(snapshots, &found)
    noteLoss(snapshots, snapshot, &found)
    if let cut = found.cut, cut.cause == .damage, discarded == nil, survivor?.stage != .decided {
      try refuseIfAlone(identity, snapshot, found, cut)
    }

    var log = found.log
    var journal = Journal(found, snapshots, owner: owners.present, settings)
    var repairs = identityRepairs + found.repairs
    var notes = [identityNote].compactMap(\.self) + found.notes
    journal.spares = spares(folder, settings, &repairs)
    journal.lastSpareMade = folder.files.compactMap { FileNames.spareMade($0.name) }.max() ?? 0
    let copySeenAt = settings.bugs.contains(.copiedFolderVotes) ? nil : reader.copySeenAt
    let newest = folder.files.compactMap { FileNames.segmentNumber($0.name) }.max() ?? 0
    if let (cause, doubts) = newDoubt(found, relocation, discarded, copySeenAt: copySeenAt) {
      journal.trust.doubts = doubts - 1
      repairs += journal.beginInDoubt(cause, termSeen: found.termSeen, segment: newest + 1)
      log.hardState = journal.hardState
      notes += reasons(for: found.cut, isCopy: copySeenAt != nil, journal)
    }
    repairs += found.farewells
    repairs += setAside(snapshots, snapshot, &notes)
    repairs += leftovers(folder, adding: repairs)
    if !repairs.isEmpty { repairs.append(.syncFolder) }
    if discarded != nil { repairs += endDiscard }

    // Collect these before anything is appended, because an append may add a segment that does not
    // exist yet.
    var syncs =
      [found.cut == nil ? found.lastBatch : nil].compactMap(\.self)
      + journal.segments.map { .sync($0.name) }
      + journal.snapshots.map { .sync(FileNames.snapshot($0.metadata.last)) } + [.syncFolder]
    if let last = snapshot?.metadata.last, !isInside(last, log) {
      // Either the process crashed after the received snapshot became durable and before the log
      // was reset, or the snapshot contains more than what is left of the log.
      notes.append("the snapshot at \(last) replaced a log that ended at \(log.lastIndex)")
      journal.resetLog(to: last)
      log.reset(to: last)
    }
    let stamp = max(log.entries.last?.stamp ?? 0, snapshot?.metadata.stamp ?? 0)
    // A new doubt may already have created segment `newest + 1`.
    syncs += journal.begin(&survivor, &log, stamp: stamp, segment: newest + 2)
    journal.writtenBytes = log.bytes(after: snapshot?.metadata.last.index ?? .zero)
    var state = RestoredState(
      hardState: log.hardState, snapshot: snapshot?.metadata, entries: log.entries,
      trust: journal.trust)
    (state.stored, state.storedMemberships) = (log.stored, log.storedMemberships)
    return Recovery(
      identity: identity, relocation: relocation, survivor: survivor,
      rebuild: try Rebuild.read(folder), journal: journal, repairs: repairs, syncs: syncs,
      state: state, snapshot: snapshot?.stored, discarded: discarded, notes: notes)
  }

  /// The journal that continues the log as it was found.
  private init(
    _ found: LogRecovery, _ snapshots: SnapshotRecovery, owner: SegmentHeader.Owner,
    _ settings: JournalSettings
  ) {
    let log = found.log
    self.init(
      settings: settings, owner: owner, segments: found.segments,
      buffer: RecordBuffer(salt: found.salt, chain: found.chain),
      last: EntryID(index: log.lastIndex, term: log.lastTerm), flushedLast: log.lastIndex,
      resetIndex: log.baseIndex, hardState: log.hardState, trust: log.trust)
    self.snapshots = Array(snapshots.valid.prefix(2).reversed())
  }

  /// Discards the log and the snapshots as requested. The repairs first create a new segment. As
  /// soon as it has its final name, everything before it is invalid.
  private static func discard(
    for reason: Discard, _ snapshots: inout SnapshotRecovery, _ found: inout LogRecovery,
    _ identity: ReplicaIdentity
  ) throws(RecoveryError) {
    if !found.isGivenUp(for: reason) {
      let cut = LogRecovery.discarded(reason)
      try refuseIfAlone(identity, snapshots.valid.first, found, cut)
      found.giveUp(for: cut, after: .zero)
    }
    snapshots.discard()
  }

  /// Returns the cause and the number of a new doubt; `nil` if the replica is not in doubt, or has
  /// been since an earlier start.
  private static func newDoubt(
    _ found: LogRecovery, _ relocation: Relocation?, _ discarded: Discard?, copySeenAt: UInt64?
  ) -> (cause: Trust.Cause, doubts: UInt64)? {
    let known = max(found.doubtsSeen, found.log.trust.doubts)
    // A majority of the group may have to discard logs that the others contradict. Treat this like
    // a restored copy, not like damage: if a majority had damage, no leader could be elected.
    if found.cut != nil, discarded == .contradicted {
      return (.tornTail, DoubtNumber.ofCopy(after: known, at: copySeenAt ?? 0))
    }
    if let copySeenAt {
      // Whatever a copy lacks, it is just older than the original, so its replica may campaign.
      // Only a replica with an empty log knows too little about its group for that.
      let isLeft = found.log.lastIndex > .zero
      return (
        isLeft ? .tornTail : found.cut?.cause ?? .tornTail,
        DoubtNumber.ofCopy(after: max(known, relocation?.doubts ?? 0), at: copySeenAt)
      )
    }
    if let cut = found.cut { return (cut.cause, known + 1) }
    guard let relocation, relocation.doubts > known else { return nil }
    return (.tornTail, relocation.doubts)
  }

  /// Returns messages that explain the doubt to operators.
  private static func reasons(
    for cut: LogRecovery.Cut?, isCopy: Bool, _ journal: Journal
  ) -> [String] {
    let known = (isCopy ? [copied(journal)] : []) + (cut.map { [note($0, journal)] } ?? [])
    return known.isEmpty ? [relocated(journal)] : known
  }

  private static func copied(_ journal: Journal) -> String {
    "this folder was restored from a copy, or copied to another place, since its replica last "
      + "started, and its log ends at index \(journal.last.index). Newer data may be missing: this "
      + "replica neither votes nor counts until its group has sent the data (doubt "
      + "\(journal.trust.doubts))"
  }

  private static func relocated(_ journal: Journal) -> String {
    "this folder has moved to another address: its replica neither votes nor counts until its "
      + "group knows the address (doubt \(journal.trust.doubts))"
  }

  private static func note(_ cut: LogRecovery.Cut, _ journal: Journal) -> String {
    if cut.file == FileNames.discard {
      return "\(cut.reason): its log and snapshots were set aside, and it neither votes nor counts "
        + "until its group has sent all data again (doubt \(journal.trust.doubts))"
    }
    let what =
      cut.cause == .tornTail
      ? "a crash interrupted the last write, or it was damaged later"
      : "acknowledged data is damaged or missing"
    return "\(cut.file), byte \(cut.offset), log index \(journal.last.index.next): \(cut.reason). "
      + "So \(what): this replica neither votes nor counts until its group has sent the data that "
      + "may be missing (doubt \(journal.trust.doubts))"
  }

  /// Throws if the replica is its whole group, because no other replica can restore the lost data.
  private static func refuseIfAlone(
    _ identity: ReplicaIdentity, _ snapshot: SnapshotFile?, _ found: LogRecovery,
    _ cut: LogRecovery.Cut
  ) throws(RecoveryError) {
    var membership = snapshot?.metadata.membership
    for entry in found.log.memberships {
      if let change = try? Membership(encoded: entry.payload) { membership = change }
    }
    let voters =
      membership?.voters ?? (identity.isJoiner ? [] : identity.members.map(\.id))
    guard voters == [identity.replica] else { return }
    throw .corrupt(
      file: cut.file, offset: cut.offset, index: found.log.lastIndex.next, reason: cut.reason)
  }

  /// Returns the usable spare files. The others are removed.
  private static func spares(
    _ folder: FolderFiles, _ settings: JournalSettings, _ repairs: inout [FileEffect]
  ) -> [String] {
    var spares: [String] = []
    for file in folder.files where FileNames.spareNumber(file.name) != nil {
      if isFit(size: Int(clamping: file.size), settings), spares.count < sparesMax {
        spares.append(file.name)
      } else {
        repairs.append(.remove(file.name))
      }
    }
    return spares
  }

  private static func setAside(
    _ snapshots: SnapshotRecovery, _ used: SnapshotFile?, _ notes: inout [String]
  ) -> [FileEffect] {
    var repairs: [FileEffect] = snapshots.valid.dropFirst(2).map {
      .remove(FileNames.snapshot($0.metadata.last))
    }
    repairs += snapshots.discarded.map { .rename($0, to: $0 + FileNames.brokenSuffix) }
    for damage in snapshots.damaged {
      repairs.append(.rename(damage.name, to: damage.name + FileNames.brokenSuffix))
      notes.append(
        "\(damage.name) is damaged at byte \(damage.offset): \(damage.reason); continued from "
          + (used.map { "the snapshot at \($0.metadata.last)" } ?? "the log alone"))
    }
    return repairs
  }

  /// Returns the identity, from its copy if the file is damaged, and the repairs that restore a
  /// damaged file.
  static func readIdentity(
    _ folder: FolderFiles
  ) throws(RecoveryError) -> (identity: ReplicaIdentity, repairs: [FileEffect], note: String?) {
    guard folder.size(FileNames.identity) != nil else { throw try withoutIdentity(folder) }
    let temporary: [FileEffect] =
      folder.size(FileNames.identityTemporary) == nil ? [] : [.remove(FileNames.identityTemporary)]
    let other = Result { () throws(RecoveryError) in
      try readIdentity(folder, FileNames.identityCopy)
    }
    do throws(RecoveryError) {
      let identity = try readIdentity(folder, FileNames.identity)
      switch other {
      case .success(identity): return (identity, temporary, nil)
      case .failure(.corrupt):
        let bytes = IdentityFile.encode(identity)
        return (
          identity, temporary + writeIdentity(bytes, to: FileNames.identityCopy),
          "\(FileNames.identityCopy) was damaged or missing: written again"
        )
      case .failure(let error): throw error
      case .success: throw .foreign(file: FileNames.identityCopy)
      }
    } catch {
      guard case .corrupt(_, _, _, let reason) = error, case .success(let identity) = other else {
        throw error
      }
      let bytes = IdentityFile.encode(identity)
      return (
        identity, temporary + writeIdentity(bytes, to: FileNames.identity),
        "\(FileNames.identity) was damaged (\(reason)): written again from its copy"
      )
    }
  }

  static func readIdentity(
    _ folder: FolderFiles, _ name: String
  ) throws(RecoveryError) -> ReplicaIdentity {
    guard let size = folder.size(name) else {
      throw .corrupt(file: name, offset: 0, index: nil, reason: "the file is missing")
    }
    guard size <= UInt64(Envelope.prefixBytes + Envelope.bodyBytesMax) else {
      throw .corrupt(file: name, offset: 0, index: nil, reason: "the file is too large")
    }
    do {
      return try IdentityFile.decode(folder.read(name, at: 0, count: Int(size)))
    } catch let error as RecoveryError {
      throw error
    } catch let problem as Envelope.Problem {
      throw RecoveryError(problem, name)
    } catch {
      throw .unreadable(file: name, reason: "\(error)")
    }
  }

  /// Returns the error for a folder without an identity.
  private static func withoutIdentity(
    _ folder: FolderFiles
  ) throws(RecoveryError) -> RecoveryError {
    let ours = folder.files.filter {
      FileNames.segmentNumber($0.name) != nil || FileNames.snapshotID($0.name) != nil
        || $0.name == FileNames.identityTemporary || $0.name == FileNames.identityCopy
    }
    guard !ours.isEmpty else { return .notInitialised }
    for file in ours
    where !file.name.hasSuffix(FileNames.temporarySuffix) && file.name != FileNames.identityCopy {
      guard file.name == FileNames.segment(1), try LogRecovery.isBlank(folder, file) else {
        return .corrupt(
          file: FileNames.identity, offset: 0, index: nil,
          reason: "the file is missing, and \(file.name) holds data")
      }
    }
    return .initialisationInterrupted
  }

  /// Returns the newest undamaged snapshot; `nil` if there is none. Discards the log if it neither
  /// continues from this snapshot nor begins with the first entry.
  static func chooseSnapshot(
    _ snapshots: SnapshotRecovery, _ found: inout LogRecovery
  ) -> SnapshotFile? {
    let newest = snapshots.valid.first
    let base = found.log.baseIndex
    if base == .zero { return newest }
    if let newest, newest.metadata.last.index >= base { return newest }
    var cut = LogRecovery.Cut(
      cause: .damage, file: found.segments.first?.name ?? FileNames.segment(1), offset: 0,
      reason: "the log before this segment is missing, and no snapshot reaches index \(base)")
    if let damage = snapshots.damaged.first {
      cut = LogRecovery.Cut(
        cause: .damage, file: damage.name, offset: damage.offset,
        reason: "\(damage.reason), and the log begins after index \(base)")
    }
    found.giveUp(for: cut, after: newest?.metadata.last ?? .zero)
    return newest
  }

  /// Detects lost data that the log does not show. A snapshot from a leader is used from the first
  /// start after it became durable, even if the log was not yet reset to it. If it is damaged at a
  /// later start, the log ends where it always did, but acknowledged data is missing.
  private static func noteLoss(
    _ snapshots: SnapshotRecovery, _ used: SnapshotFile?, _ found: inout LogRecovery
  ) {
    guard let damage = snapshots.damaged.first,
      damage.id.index > max(found.log.lastIndex, used?.metadata.last.index ?? .zero)
    else { return }
    found.end(
      for: LogRecovery.Cut(
        cause: .damage, file: damage.name, offset: damage.offset,
        reason: "\(damage.reason), and the log ends at index \(found.log.lastIndex)"),
      termSeen: damage.id.term)
  }

  /// Whether the log contains the last entry of the snapshot, so that later entries remain valid.
  private static func isInside(_ last: EntryID, _ log: RecoveredLog) -> Bool {
    if last.index == log.baseIndex { return log.baseTerm == nil || log.baseTerm == last.term }
    return log.term(at: last.index) == last.term
  }

  /// Removes unfinished files, and the excess of files that earlier starts have set aside.
  private static func leftovers(
    _ folder: FolderFiles, adding repairs: [FileEffect]
  ) -> [FileEffect] {
    let names = folder.files.map(\.name)
    let temporary = names.filter {
      $0.hasSuffix(FileNames.temporarySuffix)
        && ($0.hasPrefix("snap-") || $0.hasPrefix("wal-") || $0.hasPrefix("spare-"))
    }
    let broken = names.filter { $0.hasSuffix(FileNames.brokenSuffix) }
    let added = repairs.count {
      if case .rename(_, let name) = $0 { name.hasSuffix(FileNames.brokenSuffix) } else { false }
    }
    let excess = max(0, broken.count + added - brokenFilesMax)
    return (temporary + broken.prefix(excess)).map { .remove($0) }
  }
}
