import KVRaftMessages

/// Consecutive entries that are only on the disk. Their terms are enough to compare logs, and take
/// memory only where the term changes.
package struct StoredEntries: Hashable, Sendable {
  /// The first of these entries in each term, in ascending order.
  private var termStarts: [EntryID] = []
  private var lastIndex = LogIndex.zero

  package init() {}

  package var first: EntryID? { termStarts.first }
  package var last: EntryID? { termStarts.last.map { EntryID(index: lastIndex, term: $0.term) } }

  /// `nil`: the entry is not one of these.
  package func term(at index: LogIndex) -> Term? {
    index <= lastIndex ? termStarts.last { $0.index <= index }?.term : nil
  }

  /// The last entry at or before `index` whose term is at most `term`; `nil`: there is none.
  func last(at index: LogIndex, notAbove term: Term) -> EntryID? {
    guard let place = termStarts.lastIndex(where: { $0.index <= index && $0.term <= term }) else {
      return nil
    }
    let end = place + 1 < termStarts.count ? termStarts[place + 1].index.previous : lastIndex
    return EntryID(index: min(index, end), term: termStarts[place].term)
  }

  /// Adds the entry that follows ``last``.
  package mutating func append(_ id: EntryID) {
    if termStarts.last?.term != id.term { termStarts.append(id) }
    lastIndex = id.index
  }

  /// Removes the entry at `index` and all later ones.
  package mutating func truncate(from index: LogIndex) {
    while let start = termStarts.last, start.index >= index { termStarts.removeLast() }
    lastIndex = min(lastIndex, index.previous)
  }

  /// Removes the entry at `index` and all earlier ones.
  mutating func remove(upTo index: LogIndex) {
    guard let first, first.index <= index else { return }
    let kept = term(at: index.next).map { EntryID(index: index.next, term: $0) }
    termStarts.removeAll { $0.index <= index.next }
    if let kept { termStarts.insert(kept, at: 0) }
  }
}
