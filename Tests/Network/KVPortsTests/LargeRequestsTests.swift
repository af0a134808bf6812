import KVBasics
import KVLinks
import Testing

@testable import KVPorts

struct LargeRequestsTests {
  private var large = LargeRequests()

  private static func client(_ number: UInt64) -> ConnectionID {
    ConnectionID(PortKind(rawValue: 1), number)
  }

  /// The clients that change: negative if they are no longer read.
  private mutating func changes(second: UInt64 = 0) -> [Int] {
    large.takeChanges(now: second * 1_000_000_000).map { connection, isHeld in
      (1...9).first { Self.client(UInt64($0)) == connection }.map { isHeld ? -$0 : $0 } ?? 0
    }
  }

  @Test mutating func theOldestIsReadWhenTheOthersHaveUsedTheBudget() {
    for number: UInt64 in 1...3 { large.note(31 << 20, of: Self.client(number)) }
    #expect(changes() == [])
    large.note(34 << 20, of: Self.client(3))
    #expect(changes() == [-2, -3])
    large.note(0, of: Self.client(1))
    #expect(changes() == [2, 3])
  }

  /// Otherwise three values that fit one after the other would wait for each other.
  @Test mutating func theOldestNeedsNoMemoryForCopiesOfTheOthers() {
    large.measured(spare: 100 << 20, copies: 2)
    for number: UInt64 in 1...3 { large.note(12 << 20, of: Self.client(number)) }
    #expect(changes() == [-2, -3])
    large.note(16 << 20, of: Self.client(1))
    #expect(changes() == [])
  }

  /// Otherwise a cache would go on evicting until the request is answered.
  @Test mutating func aRequestThatHasArrivedLacksNothing() {
    large.measured(spare: 0)
    large.note(12 << 20, of: Self.client(1), isComplete: true)
    #expect(changes() == [-1] && large.lackingBytes == 0)
    #expect(large.reservations.isEmpty)
  }

  @Test mutating func theOthersAskForMemoryIfTheOldestClientIsSlow() {
    large.measured(spare: 8 << 20)
    for number: UInt64 in 1...3 { large.note(3 << 20, of: Self.client(number)) }
    #expect(changes() == [-2, -3] && large.lackingBytes == 0)
    #expect(changes(second: 1) == [] && large.lackingBytes >> 20 == 10)
    large.measured(spare: 10 << 20)
    #expect(changes(second: 2) == [2, 3] && large.lackingBytes == 0)
  }

  /// Otherwise a slow link would get all uploads but one refused, however much memory is free.
  @Test mutating func theOthersWaitWhileTheOldestArrivesUnlessItTrickles() {
    for (number, size) in [2, 40, 40].enumerated() {
      large.note(size << 20, of: Self.client(UInt64(number + 1)))
    }
    #expect(changes() == [-2, -3])
    large.note(2 << 20 + 1_000, of: Self.client(1))
    large.note(41 << 20, of: Self.client(2))
    #expect(large.reservations.map(\.progress) == [0, 0])
    large.note(2 << 20 + 256 << 10, of: Self.client(1))
    #expect(large.reservations.map(\.progress) == [1, 1])
    large.note(42 << 20, of: Self.client(2), isComplete: true)
    large.note(0, of: Self.client(2))
    #expect(large.reservations.map(\.progress) == [2])
  }

  @Test mutating func aRequestThatEndsIsProgressForTheOthers() {
    large.measured(spare: 8 << 20)
    for number: UInt64 in 1...3 { large.note(3 << 20, of: Self.client(number)) }
    #expect(changes() == [-2, -3] && large.reservations.map(\.progress) == [0, 0])
    large.note(0, of: Self.client(1))
    #expect(changes(second: 3) == [2] && large.reservations.map(\.progress) == [1])
    large.note(5 << 20, of: Self.client(2))
    #expect(
      changes(second: 6) == [-2]
        && large.reservations.map(\.need) == [.more(5 << 20), .more(5 << 20)])
    large.take([large.reservations[1].key: .refused])
    #expect(large.starved == [Self.client(3)])
  }
}
