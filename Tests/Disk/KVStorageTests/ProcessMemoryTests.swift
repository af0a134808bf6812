import KVBasics
import KVEventLoop
import Testing

@testable import KVStorage

/// What a process may have of memory, by files as Linux has them.
struct ProcessMemoryTests {
  @Test func theLimitOfAContainerGetsAMargin() {
    #expect(ProcessMemory.limit(given: nil, system: 500 << 20) == 400 << 20)
    #expect(ProcessMemory.limit(given: 500 << 20, system: 500 << 20) == 400 << 20)
    #expect(ProcessMemory.limit(given: nil, system: 64 << 30) == 63 << 30)
    #expect(ProcessMemory.limit(given: 450 << 20, system: 500 << 20) == 450 << 20)
    #expect(ProcessMemory.limit(given: 0, system: 500 << 20) == 0)
  }

  private static func limit(_ cgroups: String, _ files: [String: String]) -> UInt64? {
    let files = files.merging(["/proc/meminfo": "MemTotal:    1024 kB\nMemFree: 1 kB\n"]) { $1 }
    return ProcessMemory.limit(cgroups: cgroups) { files[$0] }
  }

  @Test func theLeastLimitOfAllGroupsAroundItCounts() {
    let root = "/sys/fs/cgroup"
    #expect(Self.limit("0::/\n", [:]) == 1 << 20)
    #expect(Self.limit("", [:]) == 1 << 20)
    #expect(Self.limit("0::/\n", ["\(root)/memory.max": "5000\n"]) == 5000)
    let nested = ["\(root)/a/b/memory.max": "max\n", "\(root)/a/memory.max": "7000\n"]
    #expect(Self.limit("0::/a/b\n", nested) == 7000)
    #expect(Self.limit("0::/a\n", ["\(root)/a/memory.max": "2000000\n"]) == 1 << 20)
  }

  @Test func whereAProcessIsHeldUpIsALimitToo() {
    let root = "/sys/fs/cgroup"
    let files = ["\(root)/a/memory.max": "9000\n", "\(root)/a/memory.high": "8000\n"]
    #expect(Self.limit("0::/a\n", files) == 8000)
    #expect(Self.limit("0::/a\n", ["\(root)/a/memory.high": "max\n"]) == 1 << 20)
  }

  @Test func groupsOfTheFirstVersionCountToo() {
    let root = "/sys/fs/cgroup/memory"
    let cgroups = "9:name=systemd:/x\n4:cpu,memory:/c:d/e\n1:cpu:/y\n0::/\n"
    #expect(Self.limit(cgroups, ["\(root)/c:d/e/memory.limit_in_bytes": "6000\n"]) == 6000)
    // In a container the path is that of the machine outside.
    #expect(Self.limit(cgroups, ["\(root)/memory.limit_in_bytes": "8000\n"]) == 8000)
    let none = ["\(root)/memory.limit_in_bytes": "9223372036854771712\n"]
    #expect(Self.limit(cgroups, none) == 1 << 20)
    // The limit of a parent that the container cannot see.
    let stat = "cache 5\nhierarchical_memory_limit 7000\nhierarchical_memsw_limit 1\n"
    #expect(Self.limit(cgroups, none.merging(["\(root)/memory.stat": stat]) { $1 }) == 7000)
  }

  @Test func aProcessHasSomeMemoryAndALimitThatIsGiven() throws {
    var memory = ProcessMemory(limit: 1 << 20)
    let measured = memory.measure(1)
    let measure = try #require(measured)
    #expect(measure.limit == 1 << 20 && measure.used > 100_000)
    var generous = ProcessMemory(limit: 1 << 50)
    #expect(generous.limit(1) ?? .max < 1 << 50, "the machine has less")
    var none = ProcessMemory(limit: 0)
    #expect(none.measure(1).map { $0.limit == nil } == true)
  }

  @Test func freeMemoryIsReturnedSoonerIfClientsWait() {
    var memory = ProcessMemory(limit: 0)
    let now = Loop.monotonic()
    let first = memory.measure(now)
    let pause = 10 * max(Loop.monotonic() - now, 1_000_000)
    let later = Loop.monotonic() + pause
    let others = [memory.measure(now), memory.measure(later, isAwaited: true)]
    #expect(([first] + others).map { $0?.isExact } == [true, false, true])
  }
}
