import KVEtcdMessages
import KVKeyspace

/// Ranges at earlier revisions. The table `past` has the keys of each length in their order, so a
/// range is one stretch of rows for each length.
extension Namespace {
  /// After so many rows of one key that are not needed, a search is quicker than going on.
  private static var stepsMax: Int { 16 }
  /// Looking a change up takes about as long as going through so many rows.
  private static var rowsPerLookup: Int { 16 }

  /// The rows that are left of the keys of one length in a range.
  struct Stretch {
    /// `nil`: none.
    var start: [UInt8]?
    let end: [UInt8]
  }

  /// The stretches of `past` for a range.
  func stretches(of span: KeySpan) -> [Stretch] {
    if span.isSingle {
      guard span.start.count <= EtcdLimits.keyBytesMax else { return [] }
      return [
        Stretch(start: pastRow(of: span.start, at: 0), end: pastRow(of: span.start, at: .max))
      ]
    }
    /// The place between the keys of a length that are below `key`, and the others.
    func border(_ length: Int, _ key: [UInt8]) -> [UInt8] {
      var place: [UInt8] = row(.past, [UInt8(length >> 8), UInt8(length & 0xFF)])
      place += key.prefix(length)
      if key.count > length { place.append(0xFF) }
      return place
    }
    var (found, least): ([Stretch], Int) = ([], 0)
    let last: [UInt8] = end(of: .past)
    while true {
      var length = -1
      forEachRow(from: border(least, span.start), below: last) { place, _ in
        length = Int(keyWord(place, at: 0) >> 48)
        return false
      }
      guard least <= length, length <= EtcdLimits.keyBytesMax else { return found }
      let end: [UInt8] = span.end.map { border(length, $0) } ?? border(length + 1, [])
      found.append(Stretch(start: border(length, span.start), end: end))
      least = length + 1
    }
  }

  /// Visits rows of a stretch until `body` returns `false`, and leaves the rest in it. Of each key
  /// these are at least the first row, and the first one after `revision`.
  /// - Parameter body: gets what the key was at the revision if this row has it, and otherwise a
  ///   record that does not exist.
  private func walk(_ stretch: inout Stretch, at revision: Int64, _ body: (KeyRecord) -> Bool) {
    var goesOn = true
    while goesOn, let start = stretch.start.take() {
      var (last, steps): (UnsafeRawBufferPointer, Int) = (KeyRecord.missing, 0)
      var rest: [UInt8]?
      forEachRow(from: start, below: stretch.end) { place, content in
        let key = UnsafeRawBufferPointer(rebasing: place.after(2).dropLast(8))
        let isLater: Bool = place.number(at: 2 + key.count) > revision
        let old = KeyRecord(key: key, content: content)
        (last, steps) = (key, steps > 0 && compareKeys(key, last, from: 0) == 0 ? steps + 1 : 1)
        if isLater, old.exists, old.modified <= revision {
          goesOn = body(old)
        } else if steps == 1 {
          goesOn = body(KeyRecord(key: key, content: KeyRecord.missing))
        }
        if goesOn, steps < Self.stepsMax { return true }
        rest = row(.past, place.dropLast(8)) + (isLater ? Int64.max : revision &+ 1).orderedBytes
        return false
      }
      // Only a damaged row could lead back.
      stretch.start = rest.flatMap { start.lexicographicallyPrecedes($0) ? $0 : nil }
    }
  }

  /// Keys in their order, from `keys` or from `past`. Those whose state at the revision is
  /// elsewhere stand there without content, so that no source is read far ahead of the others.
  private struct Source {
    var stretch: Stretch
    let isPresent: Bool
    var records: [KeyRecord] = []
    var next = 0
  }

  /// Reads the next keys, more each time; `false`: there are none.
  private func refill(_ source: inout Source, at revision: Int64) -> Bool {
    let count: Int = min(2 * source.records.count + 8, 128)
    var records: [KeyRecord] = []
    records.reserveCapacity(count)
    if !source.isPresent {
      walk(&source.stretch, at: revision) { record in
        // A key's placeholder is not needed beside its record.
        if record.exists, records.last?.exists == false { records.removeLast() }
        records.append(record)
        return records.count < count
      }
    } else if let start = source.stretch.start.take() {
      forEachRow(from: start, below: source.stretch.end) { key, content in
        let isOld: Bool = KeyRecord(key: key, content: content).modified <= revision
        records.append(KeyRecord(key: key, content: isOld ? content : KeyRecord.missing))
        return records.count < count
      }
      if records.count == count { source.stretch.start = row(.keys, records[count - 1].key) + [0] }
    }
    (source.records, source.next) = (records, 0)
    return !records.isEmpty
  }

  /// Merges the keys that have not changed since a revision with what the others were then.
  func forEachEarlierKey(in span: KeySpan, at revision: Int64, _ body: (KeyRecord) -> Bool) {
    let (start, end): ([UInt8], [UInt8]) = bounds(of: span)
    var sources: [Source] = stretches(of: span).map { Source(stretch: $0, isPresent: false) }
    sources.append(Source(stretch: Stretch(start: start, end: end), isPresent: true))
    // The next key of each source, the lowest last.
    var heads: [(record: KeyRecord, source: Int)] = []
    func advance(_ source: Int) {
      guard
        sources[source].next < sources[source].records.count
          || refill(&sources[source], at: revision)
      else { return }
      var next: Int = sources[source].next
      while next + 1 < sources[source].records.count, !sources[source].records[next].exists {
        next += 1
      }
      let record: KeyRecord = sources[source].records[next]
      sources[source].next = next + 1
      var (low, high): (Int, Int) = (0, heads.count)
      while low < high {
        let middle: Int = (low + high) / 2
        if compareKeys(heads[middle].record.key, record.key, from: 0) > 0 {
          low = middle + 1
        } else {
          high = middle
        }
      }
      heads.insert((record, source), at: low)
    }
    for source in sources.indices { advance(source) }
    while let (record, source) = heads.popLast(), !record.exists || body(record) { advance(source) }
  }

  /// Goes through the changes since the revision or through the range, whichever is shorter.
  func keyCount(in span: KeySpan, at revision: Int64) -> Int {
    var count: Int = keyCount(in: span)
    if changeCount(from: revision &+ 1) * Self.rowsPerLookup < count {
      forEachRow(from: changeRow(at: revision &+ 1, number: 0), below: end(of: .changes)) {
        place, key in
        guard span.contains(stored: key) else { return true }
        let changed: Int64 = place.number(at: 0)
        func modified(_ row: [UInt8]) -> Int64? {
          content(of: row).flatMap { $0.isEmpty ? nil : KeyRecord(key: key, content: $0).modified }
        }
        if modified(pastRow(of: key, at: changed)) ?? .max <= revision { count += 1 }
        if modified(row(.keys, key)) == changed { count -= 1 }
        return true
      }
      return count
    }
    let (start, end): ([UInt8], [UInt8]) = bounds(of: span)
    let rowsMax: Int = Self.stepsMax * count
    count = recordCount(in: position(of: start), position(of: end), at: revision, arePast: false)
    for var stretch in stretches(of: span) {
      let (first, end): (Int, Int) = (
        position(of: stretch.start ?? stretch.end), position(of: stretch.end)
      )
      if end - first <= rowsMax {
        count += recordCount(in: first, end, at: revision, arePast: true)
        continue
      }
      walk(&stretch, at: revision) { record in
        if record.exists { count += 1 }
        return true
      }
    }
    return count
  }

  /// How many rows between two positions have what their key was at a revision. It compares no
  /// keys, which would take most of the time.
  private func recordCount(in first: Int, _ end: Int, at revision: Int64, arePast: Bool) -> Int {
    guard first < end else { return 0 }
    var (count, rowsLeft): (Int, Int) = (0, end - first)
    let offset: Int = Run.headBytes + 8
    rows.map.forEach(after: first > 0 ? row(at: first - 1) : nil) { row in
      let (key, value): (UnsafeRawBufferPointer, UnsafeRawBufferPointer) = (row.key, row.value)
      if value.count >= offset + 8, !arePast || key.count >= 8,
        value.loadUnaligned(fromByteOffset: offset, as: Int64.self).bigEndian <= revision,
        !arePast
          || key.loadUnaligned(fromByteOffset: key.count - 8, as: Int64.self).bigEndian > revision
      {
        count += 1
      }
      rowsLeft -= 1
      return rowsLeft > 0
    }
    return count
  }

  /// The revisions after `revision` that have changed a range, in their order; `nil`: these are
  /// more than `countMax` changes, or the history of the range has more than `rowsMax` rows.
  func revisions(changing span: KeySpan, after revision: Int64, countMax: Int, rowsMax: Int)
    -> [Int64]?
  {
    var all: [Stretch] = stretches(of: span)
    if span.isSingle, !all.isEmpty { all[0].start = pastRow(of: span.start, at: revision &+ 1) }
    var (found, rowsLeft): ([Int64], Int) = ([], rowsMax)
    for stretch in all {
      guard let start = stretch.start else { continue }
      rowsLeft -= max(0, position(of: stretch.end) - position(of: start))
      guard rowsLeft >= 0 else { return nil }
      forEachRow(from: start, below: stretch.end) { place, _ in
        let changed: Int64 = place.number(at: max(0, place.count - 8))
        if changed > revision { found.append(changed) }
        return found.count <= countMax
      }
      guard found.count <= countMax else { return nil }
    }
    return Set(found).sorted()
  }
}

extension KeySpan {
  /// The same as `contains(_:)`, several times as fast.
  func contains(stored key: UnsafeRawBufferPointer) -> Bool {
    start.withUnsafeBytes { compareKeys(key, $0, from: 0) >= 0 }
      && end?.withUnsafeBytes { compareKeys(key, $0, from: 0) < 0 } ?? true
  }
}
