import Testing

@testable import KVBalancing

struct LoadMeterTests {
  private static let second: UInt64 = 1_000_000_000

  /// Feeds 100 reads and 50 writes of 10 bytes a second to shard 3, in ten turns a second.
  private func run(_ meter: inout LoadMeter, from start: UInt64, seconds: UInt64) {
    for tenth in 0..<seconds * 10 {
      meter.advance(to: start + tenth * Self.second / 10)
      for _ in 0..<10 { meter.countRead(shard: 3, bytes: 10) }
      for _ in 0..<5 { meter.countWrite(shard: 3, bytes: 10) }
    }
    meter.advance(to: start + seconds * Self.second)
  }

  private func isNear(_ value: UInt64, _ expected: UInt64) -> Bool {
    (expected - expected / 10...expected + expected / 10).contains(value)
  }

  /// From the first seconds on, not only after some half-lives.
  @Test(arguments: [2, 10, 60] as [UInt64])
  func aSteadyLoadIsItsRate(seconds: UInt64) throws {
    var meter = LoadMeter(shards: 8, now: 5 * Self.second)
    run(&meter, from: 5 * Self.second, seconds: seconds)
    let load = try #require(meter.loads.first)
    #expect(meter.loads.count == 1)
    #expect(load.shard == 3)
    #expect(isNear(load.reads, 100), "\(load)")
    #expect(isNear(load.writes, 50), "\(load)")
    #expect(isNear(load.bytes, 1_500), "\(load)")
  }

  /// After 512 half-lives, here 20 seconds after the load begins, all sums are scaled down.
  @Test func theLoadIsTheSameAfterHours() throws {
    var meter = LoadMeter(shards: 8, now: 0)
    run(&meter, from: 5_100 * Self.second, seconds: 60)
    let load = try #require(meter.loads.first)
    #expect(isNear(load.reads, 100) && isNear(load.bytes, 1_500), "\(load)")
  }

  @Test func aLoadThatEndedHalves() throws {
    var meter = LoadMeter(shards: 4, halfLife: 20 * Self.second, now: 0)
    run(&meter, from: 0, seconds: 100)
    meter.advance(to: 120 * Self.second)
    #expect(isNear(try #require(meter.loads.first).reads, 50))
    meter.advance(to: 160 * Self.second)
    #expect(isNear(try #require(meter.loads.first).bytes, 187))
  }

  /// The first moment is not taken for an hour.
  @Test func aBurstAtTheBeginningIsNoLoad() throws {
    var meter = LoadMeter(shards: 1, now: 0)
    for _ in 0..<100 { meter.countRead(shard: 0, bytes: 0) }
    #expect(try #require(meter.loads.first).reads < 200)
  }

  @Test func whatIsLongAgoOrForgottenIsGone() {
    var meter = LoadMeter(shards: 4, now: 0)
    run(&meter, from: 0, seconds: 10)
    var later = meter
    later.advance(to: .max / 2)
    #expect(later.loads == [])
    run(&later, from: .max / 2, seconds: 60)
    #expect(later.loads.count == 1)
    meter.forget(shard: 3)
    meter.forget(shard: 4)
    #expect(meter.loads == [])
  }

  @Test func aShardThatThereIsNotIsNotCounted() {
    var meter = LoadMeter(shards: 2, now: 0)
    for shard in [-1, 2, .max] {
      meter.countRead(shard: shard, bytes: 1)
      meter.countWrite(shard: shard, bytes: 1)
    }
    #expect(meter.loads == [])
  }
}
