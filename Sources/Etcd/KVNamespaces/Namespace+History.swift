import KVEtcdMessages
import KVKeyspace

/// The history of a namespace: its events, and their compaction.
extension Namespace {
  /// An answer with events ends with the revision in which it reaches this size, or in which so
  /// many changes were looked at.
  private static let eventBytes: Int = 128 << 10
  private static let looksMax: Int = 10_000

  /// A revision that may be divided is divided after so many bytes.
  private static let fragmentBytes = 1 << 20
  /// From so many changes on, a search begins with the history of its own keys. It gives that up if
  /// they have more rows, or more changes since.
  private static let byKey: (changesMin: Int, rowsMax: Int, foundMax: Int) = (64, 65_536, 1_024)

  /// The events for a read. A quiet range costs little, however many other keys have changed.
  func search(_ request: HistoryRequest, mayDivide: Bool) -> NamespaceResult.Outcome {
    let (span, start): (KeySpan, Int64) = (
      KeySpan(request.key, request.rangeEnd), max(0, request.start)
    )
    var later: [Int64]?
    if span.end != nil || span.start != [0], request.skipped == 0, start <= revision,
      case let count = changeCount(from: start), count >= Self.byKey.changesMin
    {
      later = revisions(
        changing: span, after: start, countMax: Self.byKey.foundMax,
        rowsMax: min(count, Self.byKey.rowsMax))
    }
    // The first revision may be the oldest, which has no rows in `past`.
    return events(request, only: later.map { [start] + $0 }, mayDivide: mayDivide)
  }

  /// - Parameter only: all revisions that may have some, in their order; `nil`: any may.
  func events(_ request: HistoryRequest, only: [Int64]? = nil, mayDivide: Bool = false)
    -> NamespaceResult.Outcome
  {
    guard request.start >= head.compacted || bugs.contains(.compactionUnnoticed) else {
      return .compacted(head.compacted)
    }
    // Only a namespace that was lost can be behind its watchers.
    guard request.start <= revision &+ 1 else { return .compacted(revision) }
    let span: KeySpan = KeySpan(request.key, request.rangeEnd)
    var response: WatchResponse = WatchResponse()
    var (bytes, looks, last): (Int, Int, Int64) = (0, 0, 0)
    // The first change that is left out.
    var rest: (revision: Int64, number: Int64)?
    func visit(_ place: UnsafeRawBufferPointer, _ key: UnsafeRawBufferPointer) -> Bool {
      let changed: Int64 = place.number(at: 0)
      if changed != last,
        bytes >= Self.eventBytes || looks >= Self.looksMax || request.skipped != 0 && looks > 0
      {
        rest = (changed, 0)
        return false
      }
      (last, looks) = (changed, looks + 1)
      guard span.contains(stored: key) else { return true }
      if mayDivide, bytes >= Self.fragmentBytes {
        rest = (changed, place.number(at: 8) >> 32)
        return false
      }
      let event: WatchEvent = event(of: key, at: changed, withPrevious: request.wantsPrevious)
      response.events.append(event)
      bytes += 2 * (key.count + 32) + (event.current?.value.count ?? 0)
      bytes += event.previous?.value.count ?? 0
      return bytes <= EtcdLimits.answerBytesMax
    }
    for start in only ?? [max(0, request.start)]
    where rest == nil && bytes <= EtcdLimits.answerBytesMax {
      let end: [UInt8] = only == nil ? end(of: .changes) : changeRow(at: start &+ 1, number: 0)
      forEachRow(from: changeRow(at: start, number: request.skipped), below: end, visit)
    }
    if let rest, rest.number > 0 {
      return .fragment(response.protobuf, next: rest.revision, skipped: rest.number)
    }
    guard bytes > EtcdLimits.answerBytesMax else {
      return .events(response.protobuf, next: rest?.revision ?? revision &+ 1)
    }
    // Watchers that take only whole revisions must list their keys again.
    response.events.removeAll { $0.current?.modified == last }
    return response.events.isEmpty ? .compacted(last &+ 1) : .events(response.protobuf, next: last)
  }

  /// The key of each change from a revision on; `nil`: some are compacted, or there are more than
  /// `count`.
  package func changedKeys(from start: Int64, max count: Int) -> [[UInt8]]? {
    guard start >= head.compacted else { return nil }
    var keys: [[UInt8]] = []
    let first: [UInt8] = row(.changes, Swift.max(0, start).orderedBytes)
    forEachRow(from: first, below: end(of: .changes)) { _, key in
      keys.append(Array(key))
      return keys.count <= count
    }
    return keys.count <= count ? keys : nil
  }

  private func event(of key: UnsafeRawBufferPointer, at revision: Int64, withPrevious: Bool)
    -> WatchEvent
  {
    let record: KeyRecord =
      record(of: key, beforeChangeAfter: revision)
      ?? KeyRecord(key: key, content: content(of: row(.keys, key)) ?? KeyRecord.missing)
    var event: WatchEvent = WatchEvent()
    (event.kind, event.current) = (record.exists ? .put : .delete, record.message())
    event.current?.modified = revision
    if withPrevious, revision > head.compacted,
      let old = content(of: pastRow(of: key, at: revision)), !old.isEmpty
    {
      event.previous = KeyRecord(key: key, content: old).message()
    }
    return event
  }

  mutating func compact(to oldest: Int64) throws(EtcdError) {
    if oldest <= head.compacted { throw .compacted }
    if oldest > revision { throw .futureRevision }
    head.compacted = oldest
  }

  /// Whether rows of compacted revisions are left to remove.
  package var hasCompactedRows: Bool { !compactedChanges(max: 1).isEmpty }

  /// The oldest changes that are not needed as they are. Those of the oldest revision can still be
  /// watched, but what was before them is gone. So a deletion and a compaction free the memory.
  private func compactedChanges(max count: Int) -> [(place: [UInt8], key: [UInt8])] {
    guard head.compacted > 0 else { return [] }
    var found: [(place: [UInt8], key: [UInt8])] = []
    let ranges: [([UInt8], [UInt8])] = [
      (row(.changes), changeRow(at: head.compacted, number: 0)),
      (
        changeRow(at: head.compacted, number: head.trimmedChanges),
        changeRow(at: head.compacted &+ 1, number: 0)
      ),
    ]
    for (start, end) in ranges where found.count < count {
      forEachRow(from: start, below: end) {
        found.append((Array($0), Array($1)))
        return found.count < count
      }
    }
    return found
  }

  /// Removes up to `count` compacted changes. If none are left and the history is still longer than
  /// `bytesMax`, its older half is compacted.
  package mutating func trimHistory(removing count: Int, bytesMax: Int64) {
    let changes: [(place: [UInt8], key: [UInt8])] = compactedChanges(max: count)
    for (place, key) in changes {
      let changed: Int64 = place.withUnsafeBytes { $0.number(at: 0) }
      remove(pastRow(of: key, at: changed))
      if changed == head.compacted {
        head.trimmedChanges &+= 1
      } else {
        remove(row(.changes, place))
      }
    }
    guard changes.count < count, head.historyBytes > bytesMax, head.compacted < revision,
      let middle = row(at: (position(of: row(.changes)) + position(of: end(of: .changes))) / 2)
    else { return }
    let oldest: Int64 = middle.withUnsafeBytes { $0.number(at: row(.changes).count) }
    // The older half may be within one revision.
    head.compacted = min(revision, max(oldest, head.compacted &+ 1))
  }
}
