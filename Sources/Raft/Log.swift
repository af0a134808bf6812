import KVBasics
import KVRaftMessages

/// The replicated log: everything after `base`, without gaps. Only its end is in memory.
struct Log: Sendable {
  /// The entry before the first one: the last compacted one, or zero.
  private(set) var base: EntryID
  /// The entries between ``base`` and those in memory.
  private var stored: StoredEntries
  /// The entry before the first one in memory.
  private(set) var lastStored: EntryID
  /// Its stamp; `nil`: unknown, which is only possible while later entries are in memory.
  private var storedStamp: UInt64?
  private var entries: EntryList
  /// The weight of the entries in memory.
  private(set) var bytesInMemory: Int
  /// The last entry; ``base`` if there is none. Nearly everything compares with it.
  private(set) var last: EntryID

  /// - Parameter entries: those in memory; at least one if some are `stored`.
  init(
    base: EntryID = .zero, baseStamp: UInt64 = 0, stored: StoredEntries = StoredEntries(),
    entries: [Entry] = []
  ) {
    self.base = base
    self.stored = stored
    lastStored = stored.last ?? base
    storedStamp = stored.last == nil ? baseStamp : nil
    self.entries = EntryList(entries)
    bytesInMemory = entries.reduce(0) { $0 + $1.weight }
    last = entries.last?.id ?? lastStored
  }

  var lastStamp: UInt64 {
    entries.isEmpty ? storedStamp ?? 0 : entries.stamp(at: entries.count - 1)
  }

  var countInMemory: Int { entries.count }

  /// The term of the entry at `index`; `nil` before `base` and after the end of the log.
  func term(at index: LogIndex) -> Term? {
    if let position = position(of: index) { return entries.id(at: position).term }
    if index > last.index { return nil }
    return index == base.index ? base.term : stored.term(at: index)
  }

  func id(at index: LogIndex) -> EntryID? {
    term(at: index).map { EntryID(index: index, term: $0) }
  }

  /// `nil`: the entry is not in memory.
  func stamp(at index: LogIndex) -> UInt64? {
    if index == lastStored.index { return storedStamp }
    return position(of: index).map { entries.stamp(at: $0) }
  }

  func contains(_ id: EntryID) -> Bool { term(at: id.index) == id.term }

  /// A copy of the entries from `first` to `last`, both included, as far as they are in memory.
  func slice(from first: LogIndex, through last: LogIndex) -> [Entry] {
    let lower = max(first.rawValue, lastStored.index.rawValue + 1)
    let upper = min(last.rawValue, self.last.index.rawValue)
    guard lower <= upper else { return [] }
    let start = Int(lower - lastStored.index.rawValue - 1)
    return entries.slice(start..<start + Int(upper - lower) + 1)
  }

  /// A copy of the entries from `first` to `last`, up to a total weight of `bytesMax`, but at least
  /// one entry. There are none unless the first is in memory.
  func batch(
    from first: LogIndex, through last: LogIndex, bytesMax: Int
  ) -> (entries: [Entry], bytes: Int) {
    guard let start = position(of: first) else { return ([], 0) }
    var bytes = entries.weight(at: start)
    var end = start + 1
    let limit = Int(min(last, self.last.index).rawValue - lastStored.index.rawValue)
    while end < limit, case let weight = entries.weight(at: end), bytes + weight <= bytesMax {
      bytes += weight
      end += 1
    }
    return (entries.slice(start..<end), bytes)
  }

  /// The last entry at or before `index` whose term is at most `term`; `base` if there is none
  /// after it. This is a binary search, because terms never decrease along the log.
  func lastEntry(at index: LogIndex, notAbove term: Term) -> EntryID {
    var low = 0
    var high = Int(
      max(min(index, last.index), lastStored.index).rawValue - lastStored.index.rawValue)
    while low < high {
      let middle = (low + high) / 2
      if entries.id(at: middle).term <= term { low = middle + 1 } else { high = middle }
    }
    return low == 0 ? stored.last(at: index, notAbove: term) ?? base : entries.id(at: low - 1)
  }

  /// The weight of the entries after `index` that are in memory.
  func bytes(after index: LogIndex) -> Int { bytes(after: index, through: last.index) }

  func bytes(after first: LogIndex, through last: LogIndex) -> Int {
    var sum = 0
    var index = max(first, lastStored.index).next
    while index <= last, let position = position(of: index) {
      sum += entries.weight(at: position)
      index = index.next
    }
    return sum
  }

  mutating func append(_ entry: Entry) {
    invariant(
      entry.index == last.index.next, "entry \(entry.id) cannot follow \(last)"
    )
    bytesInMemory += entry.weight
    entries.append(entry)
    last = entry.id
  }

  /// Removes the entry at `index` and all later ones. Others must be appended at once.
  mutating func truncate(from index: LogIndex) {
    guard index > base.index, index <= last.index else { return }
    bytesInMemory -= bytes(after: index.previous)
    let position = position(of: index)
    entries.truncate(to: position ?? 0)
    if position == nil {
      stored.truncate(from: index)
      (lastStored, storedStamp) = (stored.last ?? base, nil)
    }
    last = entries.isEmpty ? lastStored : entries.id(at: entries.count - 1)
  }

  /// Removes the oldest entries from memory, at most up to `index`, until no more than so many
  /// entries and bytes are left.
  mutating func release(upTo index: LogIndex, entriesMax: Int = 0, bytesMax: Int = 0) {
    var count = 0
    while count < entries.count, lastStored.index < index,
      entries.count - count > entriesMax || bytesInMemory > bytesMax
    {
      lastStored = entries.id(at: count)
      stored.append(lastStored)
      bytesInMemory -= entries.weight(at: count)
      count += 1
    }
    guard count > 0 else { return }
    storedStamp = entries.stamp(at: count - 1)
    entries.removeFirst(count)
  }

  /// Removes everything up to `index`, which becomes the base.
  mutating func compact(upTo index: LogIndex) {
    guard let newBase = id(at: index) else { return }
    release(upTo: index)
    stored.remove(upTo: index)
    base = newBase
  }

  /// The position up to which to remove entries, so that at most this many entries and bytes before
  /// `index` remain, all of which are in memory.
  func cut(behind index: LogIndex, entriesMax: Int, bytesMax: Int) -> LogIndex {
    var cut = index
    var bytes = 0
    while let position = position(of: cut) {
      bytes += entries.weight(at: position)
      if index.rawValue - cut.rawValue >= UInt64(max(entriesMax, 0)) || bytes > bytesMax { break }
      cut = cut.previous
    }
    return cut
  }

  private func position(of index: LogIndex) -> Int? {
    guard index > lastStored.index, index <= last.index else { return nil }
    return Int(index.rawValue - lastStored.index.rawValue - 1)
  }
}

extension Log {
  /// The restored entries as a log that fits the snapshot.
  init(_ restored: RestoredState) {
    let base = restored.snapshot?.last ?? .zero
    let baseStamp = restored.snapshot?.stamp ?? 0
    guard let first = restored.stored.first ?? restored.entries.first?.id else {
      self.init(base: base, baseStamp: baseStamp)
      return
    }
    var next = restored.stored.last?.index.next ?? first.index
    for entry in restored.entries {
      invariant(entry.index == next, "the restored log has \(entry.id) at \(next)")
      next = next.next
    }
    invariant(
      first.index <= base.index.next, "the restored log begins at \(first) after \(base)")
    if first.index == base.index.next {
      self.init(
        base: base, baseStamp: baseStamp, stored: restored.stored, entries: restored.entries)
      return
    }
    // The log begins before the snapshot, after an entry whose term is unknown. If it does not
    // contain the snapshot's last entry, it is the old log that the snapshot has replaced.
    self.init(
      base: EntryID(index: first.index.previous, term: .zero), stored: restored.stored,
      entries: restored.entries)
    if !contains(base) {
      self = Log(base: base, baseStamp: baseStamp)
    } else if first.index > LogIndex(1) {
      compact(upTo: first.index)
    }
  }
}

extension Entry {
  /// What an entry counts against limits in bytes: its payload, and the data around it.
  package var weight: Int { payload.count + 32 }
}
