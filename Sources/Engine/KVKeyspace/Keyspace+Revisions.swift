/// Bounds on the revisions that clients may know after data was lost.
extension Keyspace {
  /// More changes than any shard can have had that are now lost.
  package static let lostRevisionsMax: UInt64 = 1 << 32
  /// More changes in each second than a shard can have had since 1970.
  package static let changesPerMillisecondMax: UInt64 = 128
}
