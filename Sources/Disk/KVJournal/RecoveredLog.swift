import KVRaftMessages
import Raft

/// The log as far as recovery has read it.
struct RecoveredLog {
  /// The entry before the first one. Its term is unknown if the log was cut before the first kept
  /// segment.
  private(set) var baseIndex: LogIndex
  private(set) var baseTerm: Term?
  /// The entries before ``entries``, which were released from memory.
  private(set) var stored = StoredEntries()
  /// Those of them that change the membership.
  private(set) var storedMemberships: [Entry] = []
  /// The size of their records after the snapshot, in bytes. Replaced ones count, too.
  private var storedBytes: UInt64 = 0
  private(set) var entries: [Entry] = []
  /// The lowest index that a record of the latest segment has written or removed.
  var lowestIndex = LogIndex(.max)
  var hardState: HardState
  var trust: Trust
  /// Whether the entries contain their payloads. Checks for damage do not need them.
  var keepsPayloads = true

  init(_ header: SegmentHeader) {
    baseIndex = header.last.index
    baseTerm = header.last.term
    hardState = header.hardState
    trust = header.trust
  }

  /// Creates an empty log that begins after `base`.
  init(after base: EntryID) {
    baseIndex = base.index
    baseTerm = base.term
    hardState = HardState()
    trust = Trust()
  }

  /// The index before ``entries``.
  private var lastStored: LogIndex { stored.last?.index ?? baseIndex }
  var lastIndex: LogIndex { entries.last?.index ?? lastStored }
  var lastTerm: Term { entries.last?.term ?? stored.last?.term ?? baseTerm ?? .zero }
  /// All entries that change the membership.
  var memberships: [Entry] { storedMemberships + entries.filter { $0.kind == .membership } }

  /// Returns the term at `index`; `nil` if it is unknown.
  func term(at index: LogIndex) -> Term? {
    if index == baseIndex { return baseTerm }
    guard index > lastStored, index <= lastIndex else { return stored.term(at: index) }
    return entries[Int(index.rawValue - lastStored.rawValue) - 1].term
  }

  /// Returns about the size of the records after the snapshot that ends at `covered`, in bytes.
  func bytes(after covered: LogIndex) -> UInt64 {
    storedBytes + Self.bytes(of: entries[...], after: covered)
  }

  private static func bytes(of entries: ArraySlice<Entry>, after index: LogIndex) -> UInt64 {
    entries.reduce(0) {
      $0 + ($1.index > index ? UInt64(RecordHeader.recordBytes(bodyCount: $1.payload.count)) : 0)
    }
  }

  /// Appends an entry, after cutting the log there if necessary. Returns `false` if there would be
  /// a gap.
  mutating func append(_ entry: Entry) -> Bool {
    guard entry.index > .zero, entry.index <= lastIndex.next else { return false }
    if entry.index <= lastStored {
      entries = []
      stored.truncate(from: entry.index)
      storedMemberships.removeAll { $0.index >= entry.index }
      if entry.index <= baseIndex { (baseIndex, baseTerm) = (entry.index.previous, nil) }
    } else if entry.index <= lastIndex {
      entries.removeLast(Int(lastIndex.rawValue - entry.index.rawValue) + 1)
    }
    entries.append(entry)
    lowestIndex = min(lowestIndex, entry.index)
    return true
  }

  mutating func reset(to id: EntryID) {
    (stored, storedMemberships, storedBytes, entries) = (StoredEntries(), [], 0, [])
    baseIndex = id.index
    baseTerm = id.term
    lowestIndex = min(lowestIndex, id.index.next)
  }

  /// Keeps only the newest entries in memory: as many as have `bytesMax`, but at least one.
  /// - Parameter covered: the last index in the snapshot.
  mutating func release(keeping bytesMax: Int, covered: LogIndex) {
    var bytes = entries.reduce(0) { $0 + $1.weight }
    var count = 0
    for entry in entries.dropLast() where bytes > bytesMax {
      stored.append(entry.id)
      if entry.kind == .membership { storedMemberships.append(entry) }
      bytes -= entry.weight
      count += 1
    }
    storedBytes += Self.bytes(of: entries[..<count], after: covered)
    entries.removeFirst(count)
  }
}
