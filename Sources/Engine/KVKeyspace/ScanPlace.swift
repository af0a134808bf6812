/// The position of a SCAN.
package struct ScanPlace: Hashable, Sendable {
  /// The number of a shard; all shards before it are done.
  package var shard: Int
  /// The key in that shard after which the scan continues; `nil`: at its beginning.
  package var after: [UInt8]?
  /// Whether the scan must still return this key itself, if it exists.
  package var isIncluded: Bool

  package init(shard: Int = 0, after: [UInt8]? = nil, isIncluded: Bool = false) {
    self.shard = shard
    self.after = after
    self.isIncluded = isIncluded
  }
}
