/// How often something took how long, in buckets of which each reaches twice as far as the one
/// before. To record is some arithmetic and two additions, without memory from the system.
package struct LatencyHistogram: Sendable {
  /// How far the first bucket reaches, nanoseconds.
  private static let unit: UInt64 = 100_000
  /// Buckets with an end: the last one reaches to 13.1 seconds.
  package static let boundCount = 18

  /// One place for each bucket, and the last one for all that took longer.
  private var counts = InlineArray<19, UInt64>(repeating: 0)
  /// Nanoseconds of all together.
  package private(set) var sum: UInt64 = 0

  package init() {}

  /// How far a bucket reaches, what takes just as long included; nanoseconds.
  package static func bound(_ bucket: Int) -> UInt64 { unit << UInt64(bucket) }

  package mutating func record(nanoseconds: UInt64) {
    let units = (max(nanoseconds, 1) - 1) / Self.unit
    counts[min(64 - units.leadingZeroBitCount, Self.boundCount)] &+= 1
    sum &+= nanoseconds
  }

  /// Adds all that another one has recorded.
  package mutating func add(_ other: LatencyHistogram) {
    for bucket in counts.indices { counts[bucket] &+= other.counts[bucket] }
    sum &+= other.sum
  }

  /// How long this share of all took at most, in microseconds, estimated within a bucket; 0 if
  /// nothing was recorded.
  package func microseconds(reaching share: Double) -> UInt32 {
    let counts = cumulativeCounts
    guard let total = counts.last, total > 0 else { return 0 }
    let rank = max(1, (Double(total) * share).rounded(.up))
    let bucket = counts.firstIndex { Double($0) >= rank } ?? Self.boundCount
    let (low, before) = bucket == 0 ? (0, 0) : (Self.bound(bucket - 1), counts[bucket - 1])
    let part = (rank - Double(before)) / Double(max(1, counts[bucket] - before))
    let nanoseconds = Double(low) + Double(Self.bound(bucket) - low) * min(1, part)
    return UInt32(clamping: UInt64(nanoseconds / 1_000))
  }

  /// How often something took no longer than each bucket reaches, the longest last: that is how
  /// often anything was recorded.
  package var cumulativeCounts: [UInt64] {
    var total: UInt64 = 0
    return counts.indices.map { bucket in
      total &+= counts[bucket]
      return total
    }
  }
}
