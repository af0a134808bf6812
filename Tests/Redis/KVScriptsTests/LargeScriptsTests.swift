import KVPorts
import Testing

@testable import KVNodeFixtures
@testable import KVScripts

/// Scripts with an argument of 2 MB.
struct LargeScriptsTests {
  private var large = LargeScripts()

  init() throws {
    let line = "EVAL set,k1,a1 1 b " + String(repeating: "x", count: 2_000_000)
    for number: UInt64 in 1...2 {
      large.append(ScriptJob(requester: client(number), request: try request(line)))
    }
  }

  @Test(arguments: [(128, 13), (16, 8)])
  func theyReserveSevenTimesTheirSizeButAtMostHalfTheLimit(limit: Int, mebibytes: Int) {
    guard case .bytes(_, let peak)? = large.reservation(memoryMax: limit << 20)?.need else {
      return #expect(Bool(false))
    }
    #expect(peak >> 20 == mebibytes)
  }

  @Test(arguments: [MemoryVerdict.granted, .forced])
  mutating func aVerdictReleasesOneOfThem(verdict: MemoryVerdict) throws {
    let key = try #require(large.reservation(memoryMax: 128 << 20)).key
    let released = [large.take([:]), large.take([key: verdict]), large.take([key: verdict])]
    #expect(released.map { $0?.requester } == [nil, client(1), nil] && !large.isEmpty)
  }
}
