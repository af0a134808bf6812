import KVSimulation
import Testing

struct HostClockTests {
  @Test(arguments: [-100_000, -1, 100_000] as [Int64])
  func aDriftingClockNeverGoesBack(driftPPM: Int64) {
    var clock = HostClock()
    clock.drift(driftPPM, since: 500)
    let times = stride(from: UInt64(0), to: 3_000_000, by: 100).map {
      clock.moment(at: $0).monotonic
    }
    #expect(zip(times, times.dropFirst()).allSatisfy { $0 <= $1 })
    #expect(Int64(clock.moment(at: 1_000_000_500).monotonic) == 1_000_000_500 + 1_000 * driftPPM)
  }
}
