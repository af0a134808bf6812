import KVRaftMessages

/// Writes the file of one snapshot, of this replica's state or received. This is a separate value,
/// so that it can be used in parallel with its journal. Until the last effect is done, the folder
/// contains only a temporary file, which recovery removes.
package struct SnapshotWriter: Hashable, Sendable {
  private var file: SnapshotFile
  private let name: String
  private let temporaryName: String
  private let header: [UInt8]
  private var sectionsChecksum: UInt32 = 0
  /// ``Journal/bytesSinceSnapshot`` counts from this value once the snapshot is durable.
  private let writtenBytes: UInt64
  /// False only with a planted bug, which omits the syncs.
  private let isSynced: Bool

  init(
    _ metadata: SnapshotMetadata, owner: SegmentHeader.Owner, writtenBytes: UInt64, isSynced: Bool
  ) {
    name = FileNames.snapshot(metadata.last)
    temporaryName = name + FileNames.temporarySuffix
    header = SnapshotFormat.header(metadata, owner: owner)
    file = SnapshotFile(metadata: metadata, sections: [], size: UInt64(header.count))
    self.writtenBytes = writtenBytes
    self.isSynced = isSynced
  }

  package var metadata: SnapshotMetadata { file.metadata }

  /// Creates the temporary file. If this fails, there is nothing to remove.
  package func create() -> FileEffect { .create(temporaryName) }

  /// Writes the header of the file.
  package func begin() -> [FileEffect] { [.write(temporaryName, offset: 0, bytes: header)] }

  /// Adds the next section with its own sync. So no sync takes long, and the journal's syncs do not
  /// wait for a backlog.
  package mutating func add(_ content: [UInt8]) -> [FileEffect] {
    let header = SnapshotFormat.sectionHeader(file.sections.count, content)
    let start = file.size
    let contentStart = start + UInt64(header.bytes.count)
    file.size = contentStart + UInt64(content.count)
    file.sections.append(start..<file.size)
    sectionsChecksum = SnapshotFormat.combine(sectionsChecksum, header.checksum)
    return [
      .write(temporaryName, offset: start, bytes: header.bytes),
      .write(temporaryName, offset: contentStart, bytes: content),
    ] + sync
  }

  /// Completes the file. When these effects are done, the snapshot is durable under its final name.
  /// Then call ``Journal/snapshotIsDurable(_:retainLogFrom:)``.
  package mutating func finish() -> [FileEffect] {
    let start = file.size
    file.size += UInt64(SnapshotFormat.footerBytes)
    let footer = SnapshotFormat.footer(
      sectionCount: file.sections.count, size: file.size, sectionsChecksum: sectionsChecksum)
    return [.write(temporaryName, offset: start, bytes: footer)] + sync
      + [.rename(temporaryName, to: name), .syncFolder]
  }

  /// Removes the temporary file.
  package func abandon() -> FileEffect { .remove(temporaryName) }

  /// The snapshot that was written, once the effects of ``finish()`` are done.
  package var written: WrittenSnapshot { WrittenSnapshot(file: file, writtenBytes: writtenBytes) }

  private var sync: [FileEffect] { isSynced ? [.sync(temporaryName)] : [] }
}

/// A snapshot that is durable under its final name, but that its journal does not know yet.
package struct WrittenSnapshot: Hashable, Sendable {
  let file: SnapshotFile
  /// The value of ``Journal/writtenBytes`` up to which the snapshot covers the log.
  let writtenBytes: UInt64

  package var metadata: SnapshotMetadata { file.metadata }
  /// The name of the file.
  package var name: String { FileNames.snapshot(file.metadata.last) }
}
