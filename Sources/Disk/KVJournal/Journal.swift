import KVBasics
import KVRaftMessages
import KVShardMap
import Raft

/// The data of a replica on its disk: the write-ahead log with its entries, terms and votes, and
/// the snapshots.
///
/// The journal turns appends into ``FileEffect``s. It reads nothing itself while the replica runs.
/// Perform the effects in order, and the syncs of one ``flush()`` before the writes of the next:
/// the existence of a batch proves that the batch before it was durable.
/// docs/internals/storage-format.md describes the formats.
package struct Journal: Sendable {
  struct Segment: Hashable, Sendable {
    let id: UInt64
    let name: String
    /// The last index of the log before this segment.
    var lastBefore: LogIndex
    /// Entries from this index on are in this segment or a later one. It is not after `lastBefore`
    /// if the log was cut here.
    var lowestIndex: LogIndex
    /// Bytes of the header and the batches.
    var used: Int
    /// Size of the file in bytes.
    var size: Int

    init(id: UInt64, lastBefore: LogIndex, used: Int, size: Int) {
      self.id = id
      name = FileNames.segment(id)
      self.lastBefore = lastBefore
      lowestIndex = lastBefore.next
      self.used = used
      self.size = size
    }
  }

  let settings: JournalSettings
  private let anchor = Anchor()
  let owner: SegmentHeader.Owner
  /// Oldest first. Batches are written to the last one.
  var segments: [Segment]
  var buffer: RecordBuffer
  /// The last entry of the log, including buffered entries.
  package internal(set) var last: EntryID
  /// The last index of the log before the buffered batch.
  var flushedLast: LogIndex
  /// A received snapshot replaced the log up to this index.
  var resetIndex: LogIndex
  var hardState: HardState
  package internal(set) var trust: Trust
  /// Files that can become segments without new disk space; at most ``sparesMax``.
  var spares: [String] = []
  /// The number of the last spare file that was created in advance. Numbers are not reused, because
  /// an earlier file may still wait to become a segment.
  var lastSpareMade: UInt64 = 0
  /// Whether the next batch begins a new segment, even if this one has room.
  var leavesSegment = false
  /// Creates the segment for the buffered batch, and seals the segment before.
  var rotation: [FileEffect] = []
  /// Removals that wait for the marker in the buffer, and removals whose marker is durable.
  var waitingRemovals: [FileEffect] = []
  var removals: [FileEffect] = []
  /// The kept snapshots, oldest first.
  var snapshots: [SnapshotFile] = []
  /// Bytes of all batches that this value has written, and how many of them the newest snapshot
  /// covers.
  var writtenBytes: UInt64 = 0
  var writtenBytesAtSnapshot: UInt64 = 0

  /// The limit for the number of spare files.
  static let sparesMax = 2

  /// Buffers a new term or vote, then consecutive entries, then a change of trust. If the first
  /// entry is not after the last one of the journal, the journal is cut there first. A gap ends the
  /// process.
  package mutating func append(
    hardState newHardState: HardState?, entries: [Entry], trust newTrust: Trust? = nil
  ) {
    append(newHardState)
    append(entries)
    guard let newTrust, newTrust != trust else { return }
    beginBatch()
    buffer.append(
      RecordHeader(type: .trust, kind: newTrust.cause?.rawValue ?? 0, index: newTrust.doubts),
      body: [])
    trust = newTrust
  }

  private mutating func append(_ newHardState: HardState?) {
    if let newHardState, newHardState != hardState {
      beginBatch()
      buffer.append(
        RecordHeader(
          type: .hardState, kind: newHardState.vote == nil ? 0 : 1,
          term: newHardState.term.rawValue, stamp: newHardState.vote?.rawValue ?? 0),
        body: [])
      hardState = newHardState
    }
  }

  private mutating func append(_ entries: [Entry]) {
    guard let first = entries.first else { return }
    invariant(
      first.index > .zero && first.index <= last.index.next,
      "entry \(first.id) would leave a gap after \(last)")
    var next = first.index
    for entry in entries {
      invariant(entry.index == next, "entry \(entry.id) does not stand at \(next)")
      beginBatch(bytes: RecordHeader.recordBytes(bodyCount: entry.payload.count))
      buffer.append(
        RecordHeader(
          type: .entry, kind: entry.kind.rawValue, index: entry.index.rawValue,
          term: entry.term.rawValue, stamp: entry.stamp),
        body: entry.payload)
      if entry.index <= last.index { noteCut(at: entry.index) }
      last = entry.id
      next = next.next
    }
  }

  /// Buffers a record which says that a received snapshot has replaced the whole log. The snapshot
  /// must already be durable.
  package mutating func resetLog(to newLast: EntryID) {
    beginBatch()
    buffer.append(
      RecordHeader(
        type: .logReset, index: newLast.index.rawValue, term: newLast.term.rawValue),
      body: [])
    noteCut(at: newLast.index.next)
    last = newLast
    resetIndex = newLast.index
  }

  private mutating func noteCut(at index: LogIndex) {
    segments[segments.count - 1].lowestIndex = min(segments[segments.count - 1].lowestIndex, index)
  }

  /// Whether ``flush()`` would return any effects.
  package var needsFlush: Bool { !buffer.isEmpty || !removals.isEmpty }

  /// Returns everything buffered, as one batch unless a part of it belongs to a new segment. The
  /// syncs make the writes durable. Both lists are empty if nothing was buffered.
  package mutating func flush() -> (writes: [FileEffect], syncs: [FileEffect]) {
    var writes = removals
    let syncs: [FileEffect] = removals.isEmpty ? [] : [.syncFolder]
    for case .rename(_, to: let spare) in removals { add(spare: spare) }
    removals = []
    guard !buffer.isEmpty else { return (writes, syncs) }
    if !rotation.isEmpty {
      writes += rotation
      rotation = []
    }
    removals = waitingRemovals
    waitingRemovals = []
    let name = segments[segments.count - 1].name
    writes.append(writeBatch(name))
    return (writes, syncs.isEmpty ? [.sync(name)] : [.sync(name)] + syncs)
  }

  /// Bytes of headers and records in the kept segments.
  package var journalBytes: UInt64 { segments.reduce(0) { $0 + UInt64($1.used) } }

  /// Size of the segment files and spare files in bytes: ``journalBytes`` and the space reserved in
  /// advance.
  package var journalFileBytes: UInt64 {
    segments.reduce(0) { $0 + UInt64($1.size) }
      + UInt64(spares.count * Self.prewrittenBytes(settings))
  }

  /// Bytes of segment and spare files that are reserved in advance, or contain records from before
  /// the newest snapshot. The log can grow by about as much without new disk space.
  package var unusedFileBytes: UInt64 {
    journalFileBytes - min(journalFileBytes, bytesSinceSnapshot)
  }

  /// Bytes of entries that the next batch can contain without new disk space.
  package var roomBytes: Int {
    let newest = segments[segments.count - 1]
    let rest = newest.size - newest.used - buffer.count - Self.batchOverhead
    if spares.isEmpty { return max(0, rest) }
    return max(rest, Self.prewrittenBytes(settings) - SegmentHeader.size - Self.batchOverhead)
  }

  /// Space for everything in a batch besides entries (hard state, trust, snapshot marker, commit
  /// record, end mark), and for the seal of the segment.
  private static let batchOverhead = 512

  /// Size of the kept snapshots in bytes.
  package var snapshotBytes: UInt64 { snapshots.reduce(0) { $0 + $1.size } }

  /// Bytes of records that the newest durable snapshot does not cover.
  package var bytesSinceSnapshot: UInt64 {
    writtenBytes + UInt64(buffer.count) - writtenBytesAtSnapshot
  }

  /// Prepares for records of this size. Begins a new segment if the current one is full, or if the
  /// records would enlarge its file but fit into a new one. Records that are already buffered,
  /// because the disk is busy with earlier ones, then become a separate batch.
  mutating func beginBatch(bytes: Int = 0) {
    let full = segments[segments.count - 1]
    let capacity = Self.prewrittenBytes(settings) - SegmentHeader.size - Self.batchOverhead
    let end = full.used + buffer.count
    let isFull = buffer.isEmpty && (full.used >= settings.segmentBytes || leavesSegment)
    let grows = end + bytes + Self.batchOverhead > full.size && bytes <= capacity
    guard isFull || grows && end > SegmentHeader.size else { return }
    leavesSegment = false
    if !buffer.isEmpty {
      rotation.append(writeBatch(full.name))
      rotation.append(.sync(full.name))
    }
    let header = SegmentHeader(
      owner: owner, segment: full.id + 1, previous: full.id, last: last, hardState: hardState,
      prewritten: UInt64(Self.prewrittenBytes(settings)), chain: buffer.chain, trust: trust)
    let made = Self.makeSegment(header, from: spares.isEmpty ? nil : spares.removeFirst())
    // Recovery relies on this order: the new segment is durable before the old one names it, and
    // the old one is sealed before the new one contains any records.
    rotation += made.effects
    buffer.append(RecordHeader(type: .seal, index: header.segment), body: [])
    rotation.append(writeBatch(full.name))
    rotation.append(.sync(full.name))
    segments.append(
      Segment(
        id: header.segment, lastBefore: last.index, used: SegmentHeader.size,
        size: Self.prewrittenBytes(settings)))
    buffer.begin(salt: made.salt)
  }

  /// Returns the write that adds the buffer as a batch to the last segment.
  private mutating func writeBatch(_ name: String) -> FileEffect {
    let position = segments.count - 1
    let offset = segments[position].used
    let batch = buffer.commit(watermark: flushedLast.rawValue)
    flushedLast = last.index
    // The end mark is not part of the batch. The next batch overwrites it.
    segments[position].used += batch.count - RecordHeader.size
    segments[position].size = max(segments[position].size, offset + batch.count)
    writtenBytes += UInt64(batch.count)
    return .write(name, offset: UInt64(offset), bytes: batch)
  }

  static func prewrittenBytes(_ settings: JournalSettings) -> Int {
    (max(settings.segmentBytes, SegmentHeader.size + RecordHeader.size) + 7) & ~7
  }

  /// Returns the effects that create a durable segment without records, from a spare file or from
  /// zeros, and the value from which the checksums of its records continue. The file gets its final
  /// name last, so a segment with that name is complete.
  static func makeSegment(
    _ header: SegmentHeader, from spare: String? = nil
  ) -> (effects: [FileEffect], salt: UInt32) {
    let name = FileNames.segment(header.segment)
    let start = header.encode()
    var reader = ByteReader(start, in: 12..<16)
    let salt = (try? reader.u32("checksum")) ?? 0
    let bytes = start + RecordBuffer.endMark(salt: salt)
    if let spare {
      return (
        [
          .write(spare, offset: 0, bytes: bytes), .sync(spare), .rename(spare, to: name),
          .syncFolder,
        ],
        salt
      )
    }
    let temporary = name + FileNames.temporarySuffix
    // Zeros from the start, so that no piece of them has to be cut.
    return (
      [.create(temporary)] + zeros(temporary, 0..<Int(header.prewritten))
        + [
          .write(temporary, offset: 0, bytes: bytes), .sync(temporary),
          .rename(temporary, to: name), .syncFolder,
        ],
      salt
    )
  }
}
