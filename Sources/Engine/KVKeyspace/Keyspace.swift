import KVBasics
import KVRedisCommands

/// The keys of one shard with their deadlines.
///
/// Every change goes through the functions of this type, so that maps and counters agree. A
/// key exists up to the millisecond of its deadline. After that, all methods with a time `now`
/// treat it as missing, whether or not it was removed already. Times are milliseconds of the
/// replicated clock since 1970.
package struct Keyspace: Sendable {
  package var map = ByteMap()
  /// The elements of large collections.
  package var runs = RunStore()
  /// Whether ``runs`` has some of collections that are gone.
  package var hasWaste = false
  /// The number of keys with a deadline. It is derived from `map`, and is not in snapshots.
  package private(set) var deadlineCount = 0
  /// The hashes with fields that expire. It is derived from `map`, too.
  package private(set) var fields: FieldDeadlines = FieldDeadlines()
  /// The numbers of keys in each database and slot. They are derived from `map`, too.
  package private(set) var counters = KeyCounters()
  /// Whether keys and fields outlive their deadlines for writes, and are not removed or evicted.
  /// That is so during a live copy, whose source decides what expires.
  package var isExpirySuspended: Bool = false {
    didSet { if isExpirySuspended { level = max(level, .suspendedExpiry) } }
  }
  /// The number of all changes in this shard, at any group. The last changed key is marked with it.
  /// It does not decrease when keys are removed.
  package var changes: UInt64 = 0
  /// The earliest deadline; `UInt64.max`: there is none.
  var firstDeadline: UInt64 { map.firstDeadline }
  /// The earliest ``RestoreRecord/deadline``; `UInt64.max`: there is none. Derived from `runs`.
  var firstRestoreDeadline = UInt64.max
  /// The feature level that a program needs to read the keys.
  package private(set) var level = FeatureLevel.zero
  /// The highest revision that a key had when this process removed it. Not part of the state.
  package private(set) var newestRemoved: UInt64 = 0
  /// The changes since another group began to copy the shard.
  package var lending: Lending?

  /// Whether there is nothing that a new shard would not have.
  var isBlank: Bool {
    map.isEmpty && runs.map.isEmpty && changes == 0 && lending == nil && !isExpirySuspended
  }

  /// The size of all keys and values in bytes.
  package var bytes: Int { map.bytes + runs.map.bytes }

  /// About how many bytes of memory all of this takes: each key, and each part of a large
  /// collection, has a share in the nodes of its map, and room that its allocation does not use.
  package var memoryBytes: Int {
    let count = map.count + runs.map.count + fields.map.count
    return bytes + fields.map.bytes + count * Self.entryBytes + deadlineCount * Self.deadlineBytes
  }

  /// The part of ``memoryBytes`` that one key takes.
  package func memoryBytes(of entry: KeyEntry) -> Int {
    entry.key.count + Self.entryBytes + weight(of: entry).bytes
      + (entry.marks.deadline == 0 ? 0 : Self.deadlineBytes)
  }

  private static let entryBytes = 54
  private static let deadlineBytes = 8

  /// When ``removeExpired(now:max:except:)`` has something to do; `UInt64.max`: it has nothing.
  package var firstDuty: UInt64 { hasWaste ? 0 : min(firstExpiry, firstRestoreDeadline) }

  /// When the next key or field expires; `UInt64.max`: none does.
  package var firstExpiry: UInt64 { isExpirySuspended ? .max : min(firstDeadline, fields.first) }

  /// See ``ByteMap/isTemporary``.
  package mutating func makeTemporary() {
    map.isTemporary = true
    runs.makeTemporary()
    fields.makeTemporary()
  }

  /// Takes one step of compaction. The maps of a lending are left out, because they soon go.
  package mutating func compact(_ cursor: inout CompactionCursor) -> CompactionCursor.Step {
    let step =
      switch cursor.map {
      case 0: map.compact(at: &cursor.key)
      case 1: runs.compact(at: &cursor.key)
      default: fields.compact(at: &cursor.key)
      }
    guard step == .ended else { return step }
    (cursor.map, cursor.key) = ((cursor.map + 1) % 3, [])
    return cursor.map == 0 ? .ended : .advanced
  }

  // Reading.

  /// Reads a key that exists at `now`, whatever it contains.
  package func read<Result>(
    _ key: UnsafeRawBufferPointer, now: UInt64, _ body: (ByteMap.Element) -> Result
  ) -> Result? {
    map.withElement(of: key) { $0.marks.isAlive(at: now) ? body($0) : nil } ?? nil
  }

  /// The marks of a key that exists at `now`.
  package func marks(of key: [UInt8], now: UInt64) -> EntryMarks? {
    key.withUnsafeBytes { read($0, now: now) { $0.marks } }
  }

  /// The value and the marks of a key that exists at `now`.
  package func value(of key: [UInt8], now: UInt64) -> (value: [UInt8], marks: EntryMarks)? {
    key.withUnsafeBytes { read($0, now: now) { (Array($0.value), $0.marks) } }
  }

  // Changing. Each change gets its own number, and ``note(_:of:)`` tells everything that depends on
  // keys.

  /// Sets a value, whatever the key contained before.
  /// - Parameter deadline: 0: none; `nil`: unchanged.
  /// - Returns: the key's version.
  @discardableResult
  package mutating func put(
    _ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, deadline: UInt64? = 0,
    kind: ValueKind = .string, now: UInt64
  ) -> UInt64 {
    discardRuns(of: key)
    return putHead(key, value, deadline: deadline, kind: kind, now: now)
  }

  /// Sets a value that has the same runs as before.
  @discardableResult
  package mutating func putHead(
    _ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, deadline: UInt64?,
    kind: ValueKind, version: UInt64? = nil, now: UInt64
  ) -> UInt64 {
    changes += 1
    let changed = map.put(
      key, value,
      ByteMap.Update(
        version: version, modified: changes, deadline: deadline, kind: kind, now: now))
    note(changed, of: key)
    if kind == .hash { noteFields(of: Array(key), in: value) }
    return changed.marks.version
  }

  /// Sets a string. Returns the key's version.
  @discardableResult
  package mutating func put(
    _ key: [UInt8], _ value: [UInt8], deadline: UInt64? = 0, now: UInt64
  ) -> UInt64 {
    key.withUnsafeBytes { key in
      value.withUnsafeBytes { put(key, $0, deadline: deadline, now: now) }
    }
  }

  /// Appends bytes to a value, or creates a string without a deadline. Returns the key's version.
  @discardableResult
  package mutating func append(
    _ key: UnsafeRawBufferPointer, _ suffix: UnsafeRawBufferPointer, now: UInt64
  ) -> UInt64 {
    changes += 1
    let update = ByteMap.Update(modified: changes, deadline: nil, kind: nil, now: now)
    let changed = map.append(key, suffix, update)
    note(changed, of: key)
    return changed.marks.version
  }

  /// Changes a value where it is, after it was extended with zeros to at least `countMin` bytes. A
  /// missing key becomes a string without a deadline.
  /// - Parameter deadline: 0: none; `nil`: unchanged.
  package mutating func edit<Result>(
    _ key: UnsafeRawBufferPointer, countMin: Int = 0, deadline: UInt64? = nil, now: UInt64,
    _ body: (UnsafeMutableRawBufferPointer) -> Result
  ) -> Result {
    changes += 1
    let update = ByteMap.Update(modified: changes, deadline: deadline, kind: nil, now: now)
    let (changed, result) = map.edit(key, countMin: countMin, update, body)
    note(changed, of: key)
    return result
  }

  /// Removes a key; `false`: it does not exist at `now`.
  @discardableResult
  package mutating func remove(_ key: UnsafeRawBufferPointer, now: UInt64) -> Bool {
    guard read(key, now: now, { _ in true }) != nil else { return false }
    remove(Array(key))
    return true
  }

  /// The result of restoring a key from a backup.
  package enum Restored {
    case stored
    /// The key exists, and has changed since the given change.
    case kept
    /// The key has expired, and was skipped.
    case expired
  }

  /// Why a key of a backup is skipped; `nil`: it can be stored.
  package func obstacle(
    toRestoring key: UnsafeRawBufferPointer, deadline: UInt64, replacing last: UInt64, now: UInt64
  ) -> Restored? {
    if deadline != 0, deadline < now { return .expired }
    return read(key, now: now) { $0.marks.modified > last } == true ? .kept : nil
  }

  /// Sets a key with the version, kind and deadline from a backup; deadline 0: none.
  /// - Parameter last: the newest change of an existing key that may be overwritten.
  package mutating func restore(
    _ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, version: UInt64,
    deadline: UInt64, kind: ValueKind = .string, replacing last: UInt64, now: UInt64
  ) -> Restored {
    if let obstacle = obstacle(toRestoring: key, deadline: deadline, replacing: last, now: now) {
      return obstacle
    }
    discardRuns(of: key)
    changes += 1
    if kind == .stream {
      // Its runs follow under a number of this shard.
      let head = CollectionValue.head(Array(value), withNumber: changes)
      let update = ByteMap.Update(
        version: version, modified: changes, deadline: deadline, kind: kind, now: now)
      head.withUnsafeBytes { note(map.put(key, $0, update), of: key) }
      return .stored
    }
    let update = ByteMap.Update(
      version: version, modified: changes, deadline: deadline, kind: kind, now: now)
    note(map.put(key, value, update), of: key)
    return .stored
  }

  /// Removes up to `max` expired keys, in the order of their deadlines and then of the keys, and
  /// returns them.
  package mutating func removeExpired(
    now: UInt64, max: Int, except isKept: ([UInt8]) -> Bool = { _ in false }
  ) -> [[UInt8]] {
    if firstRestoreDeadline < now { expireRestores(now: now) }
    if hasWaste { removeWaste(max: max) }
    guard firstDeadline < now, max > 0, !isExpirySuspended else { return [] }
    var keys: [[UInt8]] = []
    map.forEachByDeadline(before: now) { entry in
      let key = Array(entry.key)
      if !isKept(key) { keys.append(key) }
      return keys.count < max
    }
    for key in keys { remove(key) }
    return keys
  }

  /// The `count` keys of a database that expire first; fewer if too many of other databases expire
  /// before them. Valid while the keys are not changed.
  package func firstToExpire(of database: Int, _ count: Int) -> [KeyEntry] {
    var found: [KeyEntry] = []
    var looksLeft = 64 + 8 * count
    map.forEachByDeadline { entry in
      if DatabaseNames.split(Array(entry.key)).database == database { found.append(entry) }
      looksLeft -= 1
      return found.count < count && looksLeft > 0
    }
    return found
  }

  /// Removes all keys and returns the maps that contained them, because freeing these takes long.
  /// This ends a lending, since it is better to start the copy again.
  package mutating func removeAll() -> [ByteMap] {
    defer {
      map = ByteMap()
      (fields, counters) = (FieldDeadlines(), KeyCounters())
      runs = RunStore()
      hasWaste = false
      (deadlineCount, firstRestoreDeadline) = (0, .max)
      (lending, newestRemoved) = (nil, changes)
    }
    return [map, fields.map, runs.map].filter { !$0.isEmpty } + (lending?.maps ?? [])
  }

  /// Records all changes from now on. A lending with another ticket ends.
  package mutating func lend(ticket: UInt64, now: UInt64) {
    if lending?.ticket != ticket {
      lending = Lending(ticket: ticket, since: changes, began: now)
    }
  }

  /// Ends a lending, and returns the maps that it used.
  package mutating func endLending() -> [ByteMap] {
    defer { lending = nil }
    return lending?.maps ?? []
  }

  /// Removes a key that exists, even if it has expired.
  package mutating func remove(_ key: [UInt8]) {
    key.withUnsafeBytes { discardRuns(of: $0) }
    removeEntry(key)
  }

  /// Removes a key whose runs are gone, or belong to another one now.
  mutating func removeEntry(_ key: [UInt8]) {
    guard let old = map.remove(key) else { return }
    changes += 1
    key.withUnsafeBytes { noteRemoval(of: $0, changes, after: old) }
  }

  /// - Parameter old: the marks of the entry that has left the map; `nil`: there was none.
  mutating func noteRemoval(
    of key: UnsafeRawBufferPointer, _ number: UInt64, after old: EntryMarks?
  ) {
    let modified = old?.modified ?? 0
    newestRemoved = max(newestRemoved, modified)
    note(ByteMap.Changed(oldDeadline: old?.deadline ?? 0, countAdded: old == nil ? 0 : -1), of: key)
    lending?.note(Array(key), number, after: modified, isRemoval: true)
  }

  /// Updates the counters and the lending after a change of a key.
  mutating func note(_ changed: ByteMap.Changed, of key: UnsafeRawBufferPointer) {
    if changed.marks.kind != .string { level = max(level, .collections) }
    if changed.countAdded != 0 { counters.add(changed.countAdded, keysLike: key) }
    if !fields.map.isEmpty { reviseFields(of: Array(key)) }
    if changed.marks.modified > 0, lending != nil {
      lending?.note(
        Array(key), changed.marks.modified, after: changed.oldModified, isRemoval: false)
    }
    let added = (changed.marks.deadline == 0 ? 0 : 1) - (changed.oldDeadline == 0 ? 0 : 1)
    guard added != 0 else { return }
    deadlineCount += added
    counters.add(KeyCounters.Database(withDeadline: added), of: key)
  }

  /// Call this after a row of a namespace was stored.
  package mutating func noteNamespace() { level = max(level, .namespaces) }

  /// Call this after a hash has got this value.
  package mutating func noteFields(
    of key: @autoclosure () -> [UInt8], in value: UnsafeRawBufferPointer
  ) {
    let first: UInt64 = CollectionValue.firstDeadline(ofHash: value)
    guard first != .max else { return }
    setFirstField(of: key(), to: first)
    level = max(level, .newerRedis)
  }

  /// A key that has changed may have other fields with deadlines now, or none.
  @inline(never)
  private mutating func reviseFields(of key: [UInt8]) {
    guard fields.deadline(of: key) != .max else { return }
    let first: UInt64? = map.withElement(of: key) { element in
      element.marks.kind == .hash ? CollectionValue.firstDeadline(ofHash: element.value) : .max
    }
    setFirstField(of: key, to: first ?? .max)
  }

  private mutating func setFirstField(of key: [UInt8], to deadline: UInt64) {
    let before = fields.count
    fields.set(key, to: deadline)
    let added = KeyCounters.Database(withFieldDeadlines: fields.count - before)
    key.withUnsafeBytes { counters.add(added, of: $0) }
  }

  /// The earliest deadline, without those before `now` whose keys are kept.
  package func firstDeadline(now: UInt64, except isKept: ([UInt8]) -> Bool) -> UInt64 {
    guard firstDeadline < now else { return firstDeadline }
    var least = UInt64.max
    map.forEachByDeadline { entry in
      if entry.expiry < now, isKept(Array(entry.key)) { return true }
      least = entry.expiry
      return false
    }
    return least
  }
}
