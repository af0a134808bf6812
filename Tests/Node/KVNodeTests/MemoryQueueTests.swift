import KVBasics
import KVPorts
import Testing

@testable import KVNode

struct MemoryQueueTests {
  private var queue = MemoryQueue()

  private static func work(_ owner: Reservation.Owner, _ bytes: Int, progress: UInt64 = 0)
    -> Reservation
  {
    Reservation(Reservation.Key(owner), .bytes(lasting: bytes, peak: bytes), progress: progress)
  }

  private mutating func serve(
    _ wanted: [Reservation], free: Int, at milliseconds: UInt64,
    _ relief: MemoryQueue.Relief = .init()
  ) -> [MemoryVerdict?] {
    queue.serve(wanted, relief, now: milliseconds * 1_000_000) { _, _, peak in peak - free }
    return wanted.map { queue.verdicts[$0.key] }
  }

  @Test mutating func workThatFitsYieldsToAHigherPriorityForHalfASecond() {
    let wanted = [Self.work(.largeScript, 5), Self.work(.longCommand, 20)]
    #expect(serve(wanted, free: 10, at: 0) == [nil, nil] && queue.lackingBytes == 10)
    #expect(serve(wanted, free: 10, at: 500) == [.granted, nil])
    #expect(serve(wanted, free: 22, at: 600) == [nil, .granted] && queue.lackingBytes == 3)
  }

  @Test(
    arguments: [
      (Reservation.Owner.logReads, 1_000, MemoryVerdict.forced), (.transaction, 800, .refused),
      (.scriptBatch, 4_000, .forced),
      (.longCommand, 4_000, .refused), (.largeScript, 4_000, .forced),
      (.largeRequest, 4_000, .refused), (.writes, 4_000, .refused),
    ] as [(Reservation.Owner, UInt64, MemoryVerdict)])
  mutating func eachWaitEnds(owner: Reservation.Owner, timeout: UInt64, verdict: MemoryVerdict) {
    let verdicts = [0, timeout - 1, timeout].flatMap {
      serve([Self.work(owner, 20)], free: 10, at: $0)
    }
    #expect(verdicts == [nil, nil, verdict])
  }

  @Test mutating func progressAndEvictionsRestartTheTimeout() {
    _ = serve([Self.work(.longCommand, 20)], free: 0, at: 0)
    let wanted = [Self.work(.longCommand, 20, progress: 1)]
    #expect(serve(wanted, free: 0, at: 4_000) == [nil])
    #expect(serve(wanted, free: 0, at: 8_000, .init(isEvicting: true)) == [nil])
    #expect(
      serve(wanted, free: 0, at: 11_999) == [nil]
        && serve(wanted, free: 0, at: 12_000) == [.refused])
  }

  @Test mutating func readsOfTheLogWaitForTheEndOfASnapshot() {
    let wanted = [Self.work(.logReads, 20)]
    for time in [0, 4_000] as [UInt64] {
      #expect(serve(wanted, free: 0, at: time, .init(retentionTimeout: 1)) == [nil])
    }
    #expect(serve(wanted, free: 0, at: 5_000) == [.forced] && queue.lackingBytes == 0)
  }

  /// The model keeps the whole history of each reservation, and derives the rules from it.
  @Test(arguments: 1...20 as ClosedRange<UInt64>)
  mutating func itAgreesWithAModel(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    var history: [(wanted: Reservation, times: [(at: UInt64, isProgress: Bool)])] = []
    var now: UInt64 = 0
    for number in 0..<400 as Range<UInt64> {
      now += UInt64(random.next(in: 0...300)) * 1_000_000
      history.removeAll { _ in random.chance(0.03) }
      if random.chance(0.3) {
        let (owner, bytes) = (
          Reservation.Owner.allCases[random.next(in: 0...7)], random.next(in: 1...60)
        )
        history.append((Reservation(.init(owner, number), .bytes(lasting: bytes, peak: bytes)), []))
      }
      let (free, relief) = (
        random.next(in: 0...40), MemoryQueue.Relief(isEvicting: random.chance(0.02))
      )
      queue.serve(history.map(\.wanted), relief, now: now) { _, _, peak in peak - free }
      var (left, promised) = (free, 0)
      for place in history.indices.sorted(by: {
        history[$0].wanted.key.owner < history[$1].wanted.key.owner
      }) {
        let (wanted, owner) = (history[place].wanted, history[place].wanted.key.owner)
        guard case .bytes(_, let bytes) = wanted.need else { continue }
        let yields = now - (history[place].times.first?.at ?? now) < MemoryQueue.yieldTime
        let fits = bytes <= left - (yields ? promised : 0)
        history[place].times.append(
          (now, history[place].times.isEmpty || fits || owner.isHelped(by: relief)))
        let stalled = now - (history[place].times.last { $0.isProgress }?.at ?? now)
        let isOver = owner.timeout(relief).map { stalled >= $0 } ?? false
        #expect(
          queue.verdicts[wanted.key] == (fits ? .granted : isOver ? owner.verdictAtTimeout : nil))
        if fits { left -= bytes } else if !isOver { promised += bytes }
      }
      #expect(left >= 0 && queue.isEmpty == history.isEmpty)
    }
  }
}
