import KVAdmin
import Testing

struct LatencyHistogramTests {
  /// Each bucket's end belongs to it, and a nanosecond more to the next.
  @Test func boundsBelongToTheirBuckets() {
    #expect(LatencyHistogram.bound(0) == 100_000)
    #expect((10_000_000_000...20_000_000_000).contains(LatencyHistogram.bound(17)))
    for bucket in 0..<LatencyHistogram.boundCount {
      var histogram = LatencyHistogram()
      histogram.record(nanoseconds: LatencyHistogram.bound(bucket))
      histogram.record(nanoseconds: LatencyHistogram.bound(bucket) + 1)
      let counts = histogram.cumulativeCounts
      #expect(counts.prefix(bucket).allSatisfy { $0 == 0 })
      #expect(counts[bucket] == 1 && counts[bucket + 1] == 2)
    }
  }

  @Test func theExtremesAreCounted() {
    var histogram = LatencyHistogram()
    histogram.record(nanoseconds: 0)
    histogram.record(nanoseconds: .max)
    #expect(histogram.cumulativeCounts.first == 1)
    #expect(histogram.cumulativeCounts.dropLast().last == 1)
    #expect(histogram.cumulativeCounts.last == 2)
  }

  @Test func whatIsAddedIsAsIfRecordedHere() {
    var (whole, first, second) = (LatencyHistogram(), LatencyHistogram(), LatencyHistogram())
    for step in 0..<40 {
      let time = UInt64(1) << UInt64(step) + UInt64(step)
      whole.record(nanoseconds: time)
      if step % 3 == 0 { first.record(nanoseconds: time) } else { second.record(nanoseconds: time) }
    }
    first.add(second)
    #expect(first.cumulativeCounts == whole.cumulativeCounts && first.sum == whole.sum)
    #expect(whole.cumulativeCounts.last == 40)
  }
}
