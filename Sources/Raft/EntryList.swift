import KVRaftMessages

/// Consecutive entries, in pieces of a fixed length. However many there are, appending one does not
/// move the others, and removing some copies only a few.
struct EntryList: Sendable {
  // A power of 2, because positions are computed all the time.
  private static var pieceBits: Int { 10 }
  private static var pieceCount: Int { 1 << pieceBits }

  /// All pieces except the first and the last are full.
  private var pieces: [[Entry]] = []
  /// How many entries at the beginning of the first piece were removed.
  private var start = 0
  private(set) var count = 0

  init(_ entries: [Entry]) {
    for first in stride(from: 0, to: entries.count, by: Self.pieceCount) {
      pieces.append(Array(entries[first..<min(first + Self.pieceCount, entries.count)]))
    }
    count = entries.count
  }

  var isEmpty: Bool { count == 0 }

  @inline(__always)
  private func place(of position: Int) -> (piece: Int, offset: Int) {
    let place = start + position
    let (piece, offset) = (place >> Self.pieceBits, place & (Self.pieceCount - 1))
    return (piece, piece == 0 ? offset - start : offset)
  }

  // Frequently used fields, read without copying the entry.

  func id(at position: Int) -> EntryID {
    let (piece, offset) = place(of: position)
    return pieces[piece][offset].id
  }

  func stamp(at position: Int) -> UInt64 {
    let (piece, offset) = place(of: position)
    return pieces[piece][offset].stamp
  }

  func weight(at position: Int) -> Int {
    let (piece, offset) = place(of: position)
    return pieces[piece][offset].weight
  }

  func slice(_ range: Range<Int>) -> [Entry] {
    var slice: [Entry] = []
    slice.reserveCapacity(range.count)
    while slice.count < range.count {
      let (piece, offset) = place(of: range.lowerBound + slice.count)
      let end = min(pieces[piece].count, offset + range.count - slice.count)
      slice += pieces[piece][offset..<end]
    }
    return slice
  }

  mutating func append(_ entry: Entry) {
    if start + count == pieces.count * Self.pieceCount { pieces.append([]) }
    pieces[pieces.count - 1].append(entry)
    count += 1
  }

  /// Removes all entries from `position` on.
  mutating func truncate(to position: Int) {
    while count > position, let last = pieces.indices.last {
      let surplus = min(count - position, pieces[last].count)
      pieces[last].removeLast(surplus)
      count -= surplus
      dropEmptyPiece()
    }
  }

  private mutating func dropEmptyPiece() {
    guard pieces.last?.isEmpty == true else { return }
    pieces.removeLast()
    if pieces.isEmpty { start = 0 }
  }

  /// Removes this many entries from the beginning; the list must have them.
  mutating func removeFirst(_ number: Int) {
    let cut = start + number
    let (whole, offset) = (cut >> Self.pieceBits, cut & (Self.pieceCount - 1))
    pieces.removeFirst(whole)
    if !pieces.isEmpty { pieces[0].removeFirst(offset - (whole == 0 ? start : 0)) }
    start = offset
    count -= number
    dropEmptyPiece()
  }
}
