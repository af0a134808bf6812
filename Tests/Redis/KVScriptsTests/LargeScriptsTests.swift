import KVPorts
import Testing

@testable import KVNodeFixtures
@testable import KVScripts

/// Scripts with an argument of 2 MB at a node with 128 MiB.
struct LargeScriptsTests {
  private var large = LargeScripts()
  private let job: ScriptScheduler.Job

  init() throws {
    let line = "EVAL set,k1,a1 1 b " + String(repeating: "x", count: 2_000_000)
    job = ScriptScheduler.Job(requester: client(1), request: try request(line))
  }

  /// Whether a job runs after this measurement.
  private mutating func runs(
    spare: Int, isFreeing: Bool = false, isBehindOther: Bool = false, at seconds: UInt64 = 0
  ) -> Bool {
    var memory = MemoryAllowance()
    (memory.limit, memory.requests.spare) = (128 << 20, spare << 20)
    memory.requests.isFreeing = isFreeing
    return large.measured(memory, isBehindOther: isBehindOther, now: seconds * second) != nil
  }

  private mutating func holds() -> Bool { large.holds(job, isBehindOther: false, now: 0) }

  @Test mutating func theyWaitForMemoryAndForEachOther() {
    #expect(job.isLarge && !runs(spare: 14) && !holds())
    #expect(!runs(spare: 10) && holds() && holds() && large.lackingBytes > 3 << 20)
    #expect(runs(spare: 14) && !runs(spare: 0, isBehindOther: true) && large.lackingBytes == 0)
    #expect(runs(spare: 14) && large.isEmpty)
  }

  @Test mutating func theyRunAnywayWhenNothingIsFreed() {
    #expect(!runs(spare: 0) && holds() && !runs(spare: 1, isFreeing: true, at: 3))
    #expect(!runs(spare: 1, at: 6) && runs(spare: 1, at: 7))
  }
}
