import KVBasics
import Testing

@testable import KVBalancing

struct HotKeysTests {
  private static let second: UInt64 = 1_000_000_000

  /// Twenty seconds of 20,000 operations each.
  private func run(_ hot: inout HotKeys, key: (Int) -> String) {
    for turn in 0..<2_000 {
      hot.advance(to: UInt64(turn) * Self.second / 100)
      for operation in 0..<200 {
        let key = Array(key(turn * 200 + operation).utf8)
        hot.count(key, shard: key.count % 4)
      }
    }
    hot.advance(to: 20 * Self.second)
  }

  private func text(_ key: HotKeys.Key) -> String { String(decoding: key.bytes, as: UTF8.self) }

  @Test(arguments: 1...5 as ClosedRange<UInt64>)
  func findsTheFewAmongMany(seed: UInt64) throws {
    var generator = SeededGenerator(seed: seed)
    var hot = HotKeys(now: 0, seed: seed)
    run(&hot) { _ in
      switch generator.next(in: 0..<100) {
      case 0..<30: "first"
      case 30..<40: "second"
      default: "other \(generator.next(in: 0..<1_000_000))"
      }
    }
    let found = hot.hottest(10)
    #expect(found.map(text) == ["first", "second"])
    let first = try #require(found.first)
    #expect((5_000...7_500).contains(first.operations), "\(first.operations) of 6000")
    #expect(first.shard == 5 % 4)
  }

  @Test func whereAllAreAlikeNoneIsHot() {
    var generator = SeededGenerator(seed: 7)
    var hot = HotKeys(now: 0, seed: 7)
    run(&hot) { _ in "key \(generator.next(in: 0..<100_000))" }
    #expect(hot.hottest(10) == [])
  }

  /// With a fixed gap of 16 one of them would be all that is seen.
  @Test func clientsInStepWithTheSamplesDoNotDeceive() {
    var hot = HotKeys(now: 0, seed: 3)
    run(&hot) { "key \($0 % 16)" }
    let found = hot.hottest(100)
    #expect(found.count == 16)
    #expect(found.allSatisfy { (900...1_600).contains($0.operations) }, "\(found)")
  }

  @Test func whatWasHotCoolsDown() throws {
    var hot = HotKeys(now: 0, seed: 1)
    run(&hot) { _ in "key" }
    let before = try #require(hot.hottest(1).first).operations
    hot.advance(to: 30 * Self.second)
    let after = try #require(hot.hottest(1).first).operations
    #expect((before * 2 / 5...before * 3 / 5).contains(after))
    hot.advance(to: 3_600 * Self.second)
    #expect(hot.hottest(1) == [])
    hot.advance(to: 36_000 * Self.second)
    #expect(hot.hottest(1) == [])
  }

  @Test func longKeysAreCut() throws {
    var hot = HotKeys(interval: 1, now: 0, seed: 1)
    for length in [60_000, 60_001, 512] {
      for _ in 0..<10 { hot.count(Array(repeating: 65, count: length), shard: 0) }
    }
    let found = hot.hottest(10)
    #expect(found.map(\.length).sorted() == [512, 60_000, 60_001])
    #expect(found.allSatisfy { $0.bytes.count == HotKeys.keyBytesMax })
  }

  @Test func forgetsTheKeysOfAShard() {
    var hot = HotKeys(interval: 1, now: 0, seed: 1)
    for shard in 0..<3 {
      for _ in 0..<10 { hot.count([65], shard: shard) }
    }
    hot.forget(shard: 1)
    #expect(hot.hottest(10).map(\.shard).sorted() == [0, 2])
  }
}
