import KVRaftMessages

/// A position at which a file differs from what was written and synced.
package struct FileDamage: Hashable, Sendable {
  package var file: String
  package var offset: UInt64
  package var reason: String

  package init(file: String, offset: UInt64, reason: String) {
    self.file = file
    self.offset = offset
    self.reason = reason
  }
}

/// Reads the journal's files back and checks every byte, so that damage is found while the damaged
/// data is still in memory.
///
/// The value requests one piece after the other. Files may be removed or reused in the meantime, so
/// check each finding with ``Journal/needs(file:)``.
package struct Scrub: Sendable {
  private enum File: Sendable {
    /// A segment, and its size up to the end of the last durable batch.
    case segment(name: String, used: Int)
    case snapshot(SnapshotFile)
  }

  /// How many bytes of a segment are read at a time. Snapshots are read section by section.
  private static let pieceBytes = 256 << 10

  private var files: [File]
  /// What was read so far of the first file, if it is a segment. Sections are not kept.
  private var bytes: [UInt8] = []
  /// The next section of the first file, if it is a snapshot; -1 is the header.
  private var section = -1
  private var sectionsChecksum: UInt32 = 0

  /// - Parameter segments: names, and the number of durable bytes including the header.
  fileprivate init(segments: [(name: String, used: Int)], snapshots: [SnapshotFile]) {
    files = snapshots.map { .snapshot($0) }
    files += segments.map { .segment(name: $0.name, used: $0.used) }
  }

  /// The next piece to read; `nil` after the last one.
  package var next: FileRead? {
    switch files.first {
    case nil: nil
    case .segment(let name, let used)?:
      FileRead(
        name: name, offset: UInt64(bytes.count), count: min(used - bytes.count, Self.pieceBytes))
    case .snapshot(let file)?:
      FileRead(
        name: FileNames.snapshot(file.metadata.last), offset: range(of: file).lowerBound,
        count: Int(range(of: file).upperBound - range(of: file).lowerBound))
    }
  }

  private func range(of file: SnapshotFile) -> Range<UInt64> {
    if section < 0 { return 0..<(file.sections.first?.lowerBound ?? footer(of: file)) }
    if section < file.sections.count { return file.sections[section] }
    return footer(of: file)..<file.size
  }

  private func footer(of file: SnapshotFile) -> UInt64 {
    file.size - UInt64(SnapshotFormat.footerBytes)
  }

  /// Checks the bytes of ``next``, and returns any damage in them. Pass `nil` if the file no longer
  /// exists.
  package mutating func take(_ piece: [UInt8]?) -> FileDamage? {
    guard let read = next, let file = files.first else { return nil }
    guard let piece else {
      nextFile()
      return nil
    }
    let damage = find(in: piece, of: file, at: read)
    if damage != nil || isDone(file) { nextFile() }
    return damage
  }

  /// Whether the first file was read completely.
  private func isDone(_ file: File) -> Bool {
    switch file {
    case .segment(_, let used): bytes.count >= used
    case .snapshot(let snapshot): section > snapshot.sections.count
    }
  }

  private mutating func nextFile() {
    files.removeFirst()
    bytes = []
    section = -1
    sectionsChecksum = 0
  }

  private mutating func find(
    in piece: [UInt8], of file: File, at read: FileRead
  ) -> FileDamage? {
    guard piece.count == read.count else {
      return FileDamage(
        file: read.name, offset: read.offset + UInt64(piece.count), reason: "the file ends there")
    }
    switch file {
    case .segment(_, let used):
      bytes += piece
      guard bytes.count >= used else { return nil }
      return Self.check(segment: bytes).map {
        FileDamage(file: read.name, offset: $0.offset, reason: $0.reason)
      }
    case .snapshot(let snapshot):
      return check(piece, of: snapshot).map {
        FileDamage(file: read.name, offset: read.offset, reason: $0)
      }
    }
  }

  private static func check(segment bytes: [UInt8]) -> (offset: UInt64, reason: String)? {
    let start = Array(bytes.prefix(SegmentHeader.size))
    guard let (header, salt) = try? SegmentHeader.decode(start) else {
      return (0, "the header is damaged")
    }
    return bytes.withUnsafeBytes { all in
      var log = RecoveredLog(header)
      log.keepsPayloads = false
      let end = SegmentScan(bytes: all, salt: salt).walk(&log)
      if let bad = end.bad { return (UInt64(bad.offset), bad.reason) }
      return end.offset == all.count ? nil : (UInt64(end.offset), "no valid record")
    }
  }

  private mutating func check(_ piece: [UInt8], of file: SnapshotFile) -> String? {
    let number = section
    section += 1
    if number < 0 {
      guard let header = try? SnapshotFormat.decodeHeader(piece), header.metadata == file.metadata
      else { return "the header is damaged" }
      return nil
    }
    guard number < file.sections.count else {
      let footer = SnapshotFormat.footer(
        sectionCount: file.sections.count, size: file.size, sectionsChecksum: sectionsChecksum)
      return piece == footer ? nil : "the footer does not match"
    }
    do {
      let found = try SnapshotFormat.checkSection(piece)
      guard found.number == number else { return "a section is out of order" }
      sectionsChecksum = SnapshotFormat.combine(sectionsChecksum, found.checksum)
      return nil
    } catch {
      return "a section \(error)"
    }
  }
}

extension Journal {
  /// Returns a check of all durable data; `nil` while a segment is about to be sealed. Call this
  /// only while no sync is active.
  package func scrub() -> Scrub? {
    guard rotation.isEmpty else { return nil }
    return Scrub(segments: segments.map { ($0.name, $0.used) }, snapshots: snapshots)
  }

  /// Whether recovery would read the file with this name.
  package func needs(file name: String) -> Bool {
    segments.contains { $0.name == name }
      || snapshots.contains { FileNames.snapshot($0.metadata.last) == name }
  }

  /// The files without which a start would lack data: the newest snapshot, and the log after it.
  package var indispensableFiles: [String] {
    let last = snapshots.last?.metadata.last
    let covered = segments.dropFirst().prefix { $0.lastBefore <= last?.index ?? .zero }.count
    return segments.dropFirst(covered).map(\.name) + (last.map { [FileNames.snapshot($0)] } ?? [])
  }

  /// Whether the file is a snapshot, but not the newest one.
  package func isOlderSnapshot(file name: String) -> Bool {
    snapshots.dropLast().contains { FileNames.snapshot($0.metadata.last) == name }
  }

  /// Begins a new segment with the next batch, so that the current one can be removed later.
  package mutating func leaveSegment() { leavesSegment = true }
}
