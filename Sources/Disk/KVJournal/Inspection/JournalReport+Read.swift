import KVRaftMessages
import Raft

extension JournalReport {
  /// Reads the whole folder, and checks every byte as recovery does. It changes nothing. Files that
  /// cannot be read are listed in ``unreadable``.
  ///
  /// - Throws: if the folder cannot be listed, or contains no replica.
  package init(
    _ reader: FolderReader, settings: JournalSettings = JournalSettings()
  ) throws(RecoveryError) {
    let folder = try FolderFiles(reader)
    do throws(RecoveryError) {
      outlook = .starts(Start(try Journal.recover(reader, settings: settings)))
    } catch {
      outlook = .refused(error)
      switch error {
      case .notInitialised, .initialisationInterrupted: throw error
      default: break
      }
    }
    readIdentities(folder)
    do throws(RecoveryError) { survivor = try Journal.readSurvivor(folder) } catch {
      _ = note(error)
    }
    readSegments(folder)
    readSnapshots(folder)
    nameOthers(folder, settings)
    let owners =
      identity.map { SegmentHeader.Owners($0, survivor) }
      ?? segments.lazy.compactMap(\.owner).first.map { SegmentHeader.Owners($0) }
    if let owners { readLog(folder, owners) }
    noteRefusal()
    findings = findings.sorted { ($0.file, $0.offset) < ($1.file, $1.offset) }
  }

  private mutating func readIdentities(_ folder: FolderFiles) {
    for name in [FileNames.identity, FileNames.identityCopy] {
      do throws(RecoveryError) {
        let identity = try Journal.readIdentity(folder, name)
        identities.append(IdentityFileReport(name: name, identity: identity))
      } catch {
        let reason = note(error)
        identities.append(IdentityFileReport(name: name, problem: reason))
        if let reason { find(name, 0, nil, reason, "it is written again from the other copy") }
      }
    }
    if let one = identities[0].identity, let other = identities[1].identity, one != other {
      find(FileNames.identityCopy, 0, nil, "it names another replica than the identity", "nothing")
    }
  }

  private mutating func readSegments(_ folder: FolderFiles) {
    for file in folder.files where FileNames.segmentID(file.name) != nil {
      var report = SegmentReport(file)
      do throws(RecoveryError) {
        report = try SegmentReport(folder, file)
      } catch {
        report.problem = note(error)
      }
      segments.append(report)
    }
  }

  private mutating func readSnapshots(_ folder: FolderFiles) {
    for file in folder.files where FileNames.snapshotID(file.name) != nil {
      do throws(RecoveryError) {
        let report = try SnapshotReport(folder, file)
        snapshots.append(report)
        guard let problem = report.problem else { continue }
        find(
          file.name, problem.offset, nil, problem.reason,
          "the snapshot is set aside, and an older one or the log replaces it")
      } catch {
        snapshots.append(SnapshotReport(file, unreadable: note(error) ?? "unreadable"))
      }
    }
  }

  private mutating func nameOthers(_ folder: FolderFiles, _ settings: JournalSettings) {
    let known = Set(
      identities.map(\.name) + segments.map(\.name) + snapshots.map(\.name)
        + [FileNames.lock, FileNames.birth])
    for file in folder.files where !known.contains(file.name) {
      let kind: OtherFile.Kind =
        if FileNames.spareNumber(file.name) != nil {
          Journal.isFit(size: Int(clamping: file.size), settings) ? .spare : .unfitSpare
        } else if file.name == FileNames.relocation {
          .relocation
        } else if file.name == FileNames.survivor {
          .survivor
        } else if file.name == FileNames.protections {
          .protections
        } else if file.name == FileNames.discard {
          .discard
        } else if file.name.hasSuffix(FileNames.brokenSuffix) {
          .keptAside
        } else if file.name.hasSuffix(FileNames.temporarySuffix) {
          .unfinished
        } else {
          .unknown
        }
      others.append(OtherFile(name: file.name, size: file.size, kind: kind))
    }
  }

  /// Reads the log as recovery does, and reports where recovery would cut it.
  private mutating func readLog(_ folder: FolderFiles, _ owners: SegmentHeader.Owners) {
    for segment in segments {
      if let reason = segment.problem, !unreadable.contains(where: { $0.contains(segment.name) }) {
        find(segment.name, 0, nil, reason, "the segment is set aside, if the log needs none of it")
      } else if let other = segment.owner, !owners.include(other) {
        find(segment.name, 0, nil, Self.foreign, "")
      }
    }
    for snapshot in snapshots where snapshot.metadata != nil && !owners.include(snapshot.owner) {
      find(snapshot.name, 0, nil, Self.foreign, "")
    }
    do throws(RecoveryError) {
      let snapshots = try SnapshotRecovery(folder, owners: owners)
      let covered = snapshots.valid.first?.metadata.last.index ?? .zero
      var log = try LogRecovery(folder, owners: owners, covered: covered)
      for (cut, index) in log.passed {
        find(
          cut.file, cut.offset, index, cut.reason,
          "a snapshot has the same data: set aside, and the log continues after it")
      }
      let index = log.log.lastIndex.next
      _ = Journal.chooseSnapshot(snapshots, &log)
      if let cut = log.cut { find(cut, index) }
      if let newest = log.segments.last { findMissingEnd(of: newest, log) }
    } catch {
      _ = note(error)
    }
  }

  private static let foreign = "it belongs to another replica, group or cluster"

  private mutating func find(_ cut: LogRecovery.Cut, _ index: LogIndex) {
    // List each position once, with the reason that was found first and the action of recovery.
    let isSame = { (found: Finding) in found.file == cut.file && found.offset == cut.offset }
    let reason = findings.first(where: isSame)?.reason ?? cut.reason
    findings.removeAll(where: isSame)
    let cause =
      cut.cause == .damage
      ? "acknowledged data may be missing"
      : "a crash interrupted the last write, or it was damaged later"
    find(
      cut.file, cut.offset, index, reason,
      "\(cause): the log is cut there, and the replica is in doubt until its group has sent "
        + "the data that may be missing", isTornTail: cut.cause == .tornTail)
  }

  /// Reports a segment that lost bytes after the end of the log.
  private mutating func findMissingEnd(of newest: Journal.Segment, _ log: LogRecovery) {
    guard log.cut == nil, let segment = segments.first(where: { $0.name == newest.name }),
      segment.size < segment.prewritten
    else { return }
    find(
      segment.name, segment.size, nil,
      "the file is shorter than when it was created (\(segment.prewritten) bytes)",
      "zeros are written there: nothing of the log is missing")
  }

  private mutating func find(
    _ file: String, _ offset: UInt64, _ index: LogIndex?, _ reason: String, _ consequence: String,
    isTornTail: Bool = false
  ) {
    var consequence = consequence
    if case .refused = outlook { consequence = "the replica refuses to start" }
    findings.append(
      Finding(
        file: file, offset: offset, index: index, reason: reason, consequence: consequence,
        isTornTail: isTornTail))
  }

  /// Reports the reason why recovery refuses the folder, unless that file is already reported.
  private mutating func noteRefusal() {
    guard case .refused(let error) = outlook else { return }
    switch error {
    case .unreadable: _ = note(error)
    case .corrupt(let file, let offset, let index, let reason):
      if !findings.contains(where: { $0.file == file }) { find(file, offset, index, reason, "") }
    case .foreign(let file), .newerFormat(let file, _), .olderFormat(let file, _):
      if !findings.contains(where: { $0.file == file }) {
        find(file, 0, nil, error.description, "")
      }
    case .notInitialised, .initialisationInterrupted: break
    }
  }

  /// Returns what is wrong with a file, in words. If the file could not be read, returns `nil` and
  /// adds it to ``unreadable``.
  private mutating func note(_ error: RecoveryError) -> String? {
    switch error {
    case .corrupt(_, _, _, let reason): return reason
    case .unreadable(_, _):
      if !unreadable.contains(error.description) { unreadable.append(error.description) }
      return nil
    default: return error.description
    }
  }
}

extension JournalReport.Start {
  init(_ recovery: Recovery) {
    let state = recovery.state
    last = recovery.journal.last
    entries = state.entries.count
    snapshot = state.snapshot?.last
    hardState = state.hardState
    trust = state.trust
    notes = recovery.notes
    repairs = Self.words(recovery.repairs)
  }

  /// Describes effects in words, without the syncs.
  private static func words(_ effects: [FileEffect]) -> [String] {
    var words: [String] = []
    var written: (name: String, range: Range<UInt64>)?
    func flush() {
      if let (name, range) = written {
        words.append("write \(range.count) bytes into \(name) at byte \(range.lowerBound)")
      }
      written = nil
    }
    for effect in effects {
      if case .write(let name, let offset, let bytes) = effect {
        let end = offset + UInt64(bytes.count)
        if let before = written, before.name == name, before.range.upperBound == offset {
          written = (name, before.range.lowerBound..<end)
        } else {
          flush()
          written = (name, offset..<end)
        }
        continue
      }
      flush()
      switch effect {
      case .create(let name): words.append("create \(name)")
      case .rename(let name, let other): words.append("rename \(name) to \(other)")
      case .remove(let name): words.append("remove \(name)")
      case .truncate(let name, let size): words.append("cut \(name) to \(size) bytes")
      case .write, .sync, .syncFolder: break
      }
    }
    flush()
    return words
  }
}
