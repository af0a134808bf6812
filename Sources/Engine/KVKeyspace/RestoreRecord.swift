import KVRedisCommands

/// What a shard knows of an unfinished restore or import. It is a row among the shard's runs, so
/// snapshots and moves carry it and no command can name it. It is lost together with the keys that
/// it counts, which is how the client learns of a flush.
package struct RestoreRecord: Sendable {
  /// A collection whose parts are arriving. Clients do not see it before the last one.
  package struct Staged: Sendable {
    /// The hash of its key.
    package let key: UInt64
    package let kind: UInt8
    /// The elements so far, as ``ShardDigest`` counts them.
    package var elements: Int
    /// The value that the key will get; empty if the key is skipped.
    package var head: [UInt8]

    package init(key: UInt64, kind: UInt8, elements: Int, head: [UInt8]) {
      self.key = key
      self.kind = kind
      self.elements = elements
      self.head = head
    }
  }

  /// No collection has a number that begins with this byte.
  package static let mark: UInt8 = 0xFE
  /// The most records of a shard.
  static let countMax = 1_024
  /// How long an unused record and its staged collection are kept, in milliseconds.
  private static let life: (record: UInt64, staged: UInt64) = (30 * 86_400_000, 3_600_000)

  /// The replicated clock at its last entry.
  package var usedAt: UInt64 = 0
  package var tally = RestoreTally()
  /// For a restore that overwrites: the shard's change number when it began, else 0. It is also the
  /// number of the runs that mark revisions which only the expiry of fields has caused since.
  package var since: UInt64 = 0
  package var staged: Staged?

  /// When the staged collection is dropped or, without one, the record.
  var deadline: UInt64 { usedAt &+ (staged == nil ? Self.life.record : Self.life.staged) }

  package static func row(_ id: UInt64) -> [UInt8] { [mark] + RunStore.key(id) }

  init() {}

  init(_ row: UnsafeRawBufferPointer) {
    let bytes = row.after(Run.headBytes)
    usedAt = keyWord(bytes, at: 0)
    tally = RestoreTally(keys: keyWord(bytes, at: 8), databases: keyWord(bytes, at: 16))
    since = keyWord(bytes, at: 24)
    guard bytes.count > 48 else { return }
    staged = Staged(
      key: keyWord(bytes, at: 32), kind: bytes[48], elements: Int(bytes.number(at: 40)),
      head: Array(bytes.after(49)))
  }

  /// As a run with one element, like the rows of namespaces.
  var run: Run {
    var bytes: [UInt8] = [0, 1, 0]
    for number in [usedAt, tally.keys, tally.databases, since] { bytes += RunStore.key(number) }
    if let staged {
      bytes += RunStore.key(staged.key) + Int64(staged.elements).orderedBytes
      bytes += [staged.kind] + staged.head
    }
    return Run(bytes, hasValues: false)
  }
}

extension Keyspace {
  package var hasRestores: Bool { firstRestoreDeadline != .max }

  package func restoreRecord(_ id: UInt64) -> RestoreRecord? {
    runs.map.withElement(of: RestoreRecord.row(id)) { RestoreRecord($0.value) }
  }

  /// A new record. At the limit it replaces the one that has been unused for the longest time.
  package mutating func beginRestore(isOverwriting: Bool) -> RestoreRecord {
    if case let all = restoreRecords, all.count >= RestoreRecord.countMax {
      let oldest = all.min { $0.record.usedAt < $1.record.usedAt }?.row
      endRestores { row, _ in row == oldest }
    }
    for (row, var other) in restoreRecords where other.since > 0 && !other.tally.isSuperseded {
      other.tally.databases |= RestoreTally.supersededFlag
      changeRuns { $0.put(row, other.run) }
    }
    var record = RestoreRecord()
    if isOverwriting {
      changes += 1
      record.since = changes
    }
    return record
  }

  /// Whether no client has written a key with this revision since an overwriting restore began.
  package func isUnwritten(_ revision: UInt64, since: UInt64) -> Bool {
    since > 0
      && (revision <= since
        || runs.map.withElement(of: RunStore.key(since) + RunStore.key(revision)) { _ in } != nil)
  }

  /// Call this after the expiry of fields has changed the revision of a hash.
  /// - Parameter new: `nil`: the hash is gone.
  mutating func noteExpiry(from old: UInt64, to new: UInt64?) {
    for since in restoreRecords.map(\.record.since) where isUnwritten(old, since: since) {
      changeRuns { store in
        store.remove(RunStore.key(since) + RunStore.key(old))
        guard let new else { return }
        store.put(RunStore.key(since) + RunStore.key(new), Run([0, 1, 0], hasValues: false))
      }
    }
  }

  private var restoreRecords: [(row: [UInt8], record: RestoreRecord)] {
    var found: [([UInt8], RestoreRecord)] = []
    let rows = NameRange(start: [RestoreRecord.mark], end: [RestoreRecord.mark + 1])
    _ = runs.map.forEach(in: rows, after: nil) {
      found.append((Array($0.key), RestoreRecord($0.value)))
      return true
    }
    return found
  }

  package mutating func save(_ record: RestoreRecord, at row: [UInt8]) {
    changeRuns { $0.put(row, record.run) }
    noteRestores()
  }

  /// Call this after the row of a record was stored or removed.
  package mutating func noteRestores() {
    firstRestoreDeadline = restoreRecords.reduce(.max) { min($0, $1.record.deadline) }
  }

  /// Removes records with their staged collections.
  package mutating func endRestores(where isOver: (_ row: [UInt8], RestoreRecord) -> Bool) {
    guard hasRestores else { return }
    for (row, record) in restoreRecords where isOver(row, record) {
      discard(record.staged)
      changeRuns { $0.remove(row) }
      guard record.since > 0 else { continue }
      changeRuns { $0.discard(record.since) }
      hasWaste = true
    }
    noteRestores()
  }

  /// Frees what abandoned restores have left.
  mutating func expireRestores(now: UInt64) {
    for (row, var record) in restoreRecords where record.deadline < now && record.staged != nil {
      discard(record.staged.take())
      save(record, at: row)
    }
    endRestores { $1.deadline < now }
  }

  package mutating func discard(_ staged: RestoreRecord.Staged?) {
    guard let number = staged?.head.withUnsafeBytes({ CollectionValue.number(ofLarge: $0) }) else {
      return
    }
    changeRuns { $0.discard(number) }
    hasWaste = true
  }
}

/// What a shard has received of one restore or import, and not lost since.
package struct RestoreTally: Hashable, Sendable {
  /// The keys that it has stored, kept, or skipped as expired.
  package var keys: UInt64
  /// A bit for each of their databases, and the flags below; 0: the shard has no record.
  package var databases: UInt64

  /// Set in all entries of a restore that overwrites keys. Its first one has no keys.
  package static let overwritingFlag: UInt64 = 1 << 32
  static let supersededFlag: UInt64 = 1 << 33

  /// Whether it overwrites keys, and another restore or import has begun after it.
  package var isSuperseded: Bool { databases & Self.supersededFlag != 0 }

  package init(keys: UInt64 = 0, databases: UInt64 = 0) {
    (self.keys, self.databases) = (keys, databases)
  }

  /// The bit in ``databases`` for a key with this stored name.
  package static func bit(ofDatabaseOf key: [UInt8]) -> UInt64 {
    key.first == 0 ? 1 << UInt64(DatabaseNames.split(key).database) : 1
  }

  package func contains(database: Int) -> Bool { databases >> UInt64(database) & 1 == 1 }
}
