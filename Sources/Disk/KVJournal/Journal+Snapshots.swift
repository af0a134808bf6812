import KVBasics
import KVRaftMessages

extension Journal {
  /// The newest durable snapshot.
  package var newestSnapshot: StoredSnapshot? { snapshots.last?.stored }

  /// Size of the newest snapshot's file in bytes; 0 if there is none.
  package var newestSnapshotBytes: UInt64 { snapshots.last?.size ?? 0 }

  /// Begins a snapshot of this replica's state, or a received one. It covers everything appended so
  /// far except the last `unapplied` bytes.
  package func snapshotWriter(
    _ metadata: SnapshotMetadata, unapplied: Int = 0
  ) -> SnapshotWriter {
    let behind = min(UInt64(max(0, unapplied)), bytesSinceSnapshot)
    return SnapshotWriter(
      metadata, owner: owner, writtenBytes: writtenBytes + UInt64(buffer.count) - behind,
      isSynced: !settings.bugs.contains(.snapshotRenamedUnsynced))
  }

  /// Registers a snapshot whose file is durable under its final name, and buffers a marker for it.
  ///
  /// The journal keeps the two newest snapshots, the log from `retainLogFrom` on, and the log after
  /// the older snapshot, in case the newer one is damaged. All other files are removed after the
  /// marker is durable, by a later ``flush()`` or ``takeRemovals()``.
  package mutating func snapshotIsDurable(
    _ written: WrittenSnapshot, retainLogFrom: LogIndex
  ) {
    let newest = written.file
    let id = newest.metadata.last
    snapshots.removeAll { $0.metadata.last == id }
    snapshots.append(newest)
    snapshots.sort { $0.metadata.last.index < $1.metadata.last.index }
    writtenBytesAtSnapshot = written.writtenBytes
    beginBatch()
    buffer.append(
      RecordHeader(type: .snapshotMarker, index: id.index.rawValue, term: id.term.rawValue),
      body: [])
    keepSnapshots(2, retainLogFrom: retainLogFrom)
  }

  /// Removes all snapshots except the newest, and the segments that are needed neither after it nor
  /// from `retainLogFrom` on.
  ///
  /// - Returns: `false` if there was at most one snapshot.
  package mutating func dropOlderSnapshots(retainLogFrom: LogIndex) -> Bool {
    let areMore = snapshots.count > 1
    keepSnapshots(1, retainLogFrom: retainLogFrom)
    releaseRemovals()
    return areMore
  }

  /// Removes the segments that are needed neither after a kept snapshot nor from `index` on.
  package mutating func dropLog(before index: LogIndex) {
    keepSnapshots(snapshots.count, retainLogFrom: index)
    releaseRemovals()
  }

  /// If the newest snapshot's marker is already written, removals need not wait for another batch.
  /// On a full disk there may never be one.
  private mutating func releaseRemovals() {
    guard buffer.isEmpty else { return }
    removals += waitingRemovals
    waitingRemovals = []
  }

  private mutating func keepSnapshots(_ count: Int, retainLogFrom: LogIndex) {
    while snapshots.count > count {
      let old = snapshots.removeFirst()
      waitingRemovals.append(.remove(FileNames.snapshot(old.metadata.last)))
    }
    guard let newest = snapshots.last?.metadata.last.index else { return }
    var keepFrom = min(retainLogFrom, newest.next)
    let older = snapshots.count > 1 ? snapshots[0].metadata.last.index : .zero
    if count > 1, older >= resetIndex { keepFrom = min(keepFrom, older.next) }
    while segments.count > 1, segments[1].lastBefore < keepFrom {
      retire(segments.removeFirst())
    }
  }

  /// Returns the removals of files that are no longer needed. They can be performed at any time in
  /// the background, so that no batch waits for them. Call this only while no sync of the journal
  /// is active.
  package mutating func takeRemovals() -> [FileEffect] {
    func isRemoval(_ effect: FileEffect) -> Bool {
      if case .remove = effect { true } else { false }
    }
    let taken = removals.filter(isRemoval)
    removals.removeAll(where: isRemoval)
    return taken
  }

  /// Returns the position of a section in the file of a kept snapshot; `nil` if it no longer
  /// exists. Decode the bytes with ``decodeSection(_:)``.
  package func readSection(_ number: Int, of snapshot: EntryID) -> FileRead? {
    guard let file = snapshots.last(where: { $0.metadata.last == snapshot }),
      file.sections.indices.contains(number)
    else { return nil }
    let place = file.sections[number]
    return FileRead(
      name: FileNames.snapshot(snapshot), offset: place.lowerBound,
      count: Int(place.upperBound - place.lowerBound))
  }

  /// Returns the content of a section from the bytes at the position that ``readSection(_:of:)``
  /// returned.
  ///
  /// - Throws: if the checksum or the format is wrong, because the disk has changed the bytes.
  package static func decodeSection(_ fileBytes: consuming [UInt8]) throws(ByteError) -> [UInt8] {
    try SnapshotFormat.decodeSection(consume fileBytes)
  }
}
