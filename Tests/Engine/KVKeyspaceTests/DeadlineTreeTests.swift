import KVBasics
import Testing

@testable import KVKeyspace
@testable import KVKeyspaceFixtures

/// The deadlines in trees of several levels, while their nodes split, merge and are copied.
struct DeadlineTreeTests {
  private static func key(_ number: Int) -> [UInt8] { Array("key:\(number)".utf8) }

  /// A narrow range of deadlines makes many of them equal.
  @Test(arguments: [1, 5, 100_000], [0.01, 0.9])
  func keysExpireByDeadlineAndThenByKey(range: Int, share: Double) {
    var random = SeededGenerator(seed: UInt64(range))
    var (keys, copies) = (Keyspace(), [Keyspace]())
    for round in 0..<12 {
      for _ in 0..<3_000 {
        let key = Self.key(random.next(in: 0..<12_000))
        let deadline = random.chance(share) ? UInt64(random.next(in: 10..<10 + range)) : 0
        if random.chance(round % 6 < 4 ? 0.1 : 0.95) {
          keys.remove(key)
        } else {
          keys.put(key, [1], deadline: deadline, now: 0)
        }
      }
      copies.append(keys)
      if round == 5 { keys.makeTemporary() }
      var room = round % 4 == 3 ? 2_000 : 0
      _ = keys.removeKeys(of: 0, room: &room) { _ in 1 }
      _ = keys.removeExpired(now: UInt64(11 + range / 2), max: 200) { $0.last == UInt8(ascii: "7") }
    }
    for copy in copies + [keys] { copy.checkAgreement() }
    _ = keys.removeExpired(now: .max, max: .max)
    #expect(keys.deadlineCount == 0 && keys.firstDeadline == .max)
  }

  @Test func theFirstDeadlineSkipsKeptKeysThatHaveExpired() {
    var keys = Keyspace()
    for number in 1...5_000 { keys.put(Self.key(number), [], deadline: UInt64(number), now: 0) }
    let kept = Set((1...300).map(Self.key))
    #expect(keys.firstDeadline(now: 1_000, except: kept.contains) == 301)
    #expect(keys.firstDeadline(now: 200, except: kept.contains) == 200)
  }

  @Test func expiryVisitsNoMoreWithMoreKeys() {
    let visits = [10_000, 1_000_000].map { count in
      var keys = Keyspace()
      for number in 0..<count {
        keys.put(Self.key(number), [], deadline: number % (count / 100) == 0 ? 5 : 9, now: 0)
      }
      let before = ByteMap.visitCount
      #expect(keys.removeExpired(now: 6, max: 256).count == 100)
      return ByteMap.visitCount - before
    }
    #expect(visits[1] < 2 * visits[0])
  }
}
