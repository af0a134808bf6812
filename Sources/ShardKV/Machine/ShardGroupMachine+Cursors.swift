import KVKeyspace
import KVStoreRequests

/// The cursors of SCAN, for clients and scripts alike.
extension ShardGroupMachine {
  /// Where a cursor continues; `nil` if its key is neither remembered nor found. A shard that is
  /// not served here has no keys to search, and is skipped.
  package func place(ofCursor cursor: UInt64, _ cursors: ScanCursors) -> ScanPlace? {
    let shard = ScanCursors.shard(of: cursor)
    var place = ScanPlace(shard: shard)
    if ScanCursors.isBeginning(cursor) || !areServed(shard..<shard + 1) { return place }
    let found =
      cursors.key(of: cursor)
      ?? key(behind: place, looks: ScanCursors.searchMax) {
        cursors.cursor(shard: shard, key: $0) == cursor
      }
    guard let found else { return nil }
    (place.after, place.isIncluded) = (found, true)
    return place
  }

  /// The cursor that continues behind a place, which is remembered; `nil`: no shard before `end`
  /// is left.
  package func cursor(behind place: ScanPlace, before end: Int, _ cursors: inout ScanCursors)
    -> UInt64?
  {
    guard let key = key(behind: place) else {
      return place.shard + 1 < end ? ScanCursors.beginning(of: place.shard + 1) : nil
    }
    let cursor = cursors.cursor(shard: place.shard, key: key)
    cursors.remember(key, of: cursor)
    return cursor
  }
}
