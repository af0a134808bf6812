import KVDaemon
import Testing

/// How many threads serve where nobody says it.
struct ProcessorShareTests {
  @Test(arguments: [
    ("Cpus_allowed:\tf", [], 4),
    ("Cpus_allowed:\t00000000,00000005\nCpus_allowed_list:\t0,2", [], 2),
    ("", [], 8), ("Cpus_allowed:\tffffffff", [], 8),
    ("Cpus_allowed:\tf", ["max 100000\n"], 4), ("Cpus_allowed:\tf", ["150000 100000\n"], 2),
    ("Cpus_allowed:\tf", ["max 100000", "20000 100000", "300000 100000"], 1),
    ("Cpus_allowed:\tf", ["", "nonsense", "1 0"], 4),
    ("Cpus_allowed:\tf", ["-1\n 100000\n"], 4), ("Cpus_allowed:\tf", ["200000\n 100000\n"], 2),
  ])
  func itIsWhatTheProcessMayUse(_ status: String, _ quotas: [String], _ count: Int) {
    #expect(ProcessorShare.count(online: 8, status: status, quotas: quotas) == count)
  }

  @Test func theQuotasOfAllGroupsAroundItCount() {
    #expect(
      ProcessorShare.quotaFiles(groups: "12:cpuset:/a\n0::/system.slice/proxy.service\n") == [
        ["/sys/fs/cgroup/cpu.max"], ["/sys/fs/cgroup/system.slice/cpu.max"],
        ["/sys/fs/cgroup/system.slice/proxy.service/cpu.max"],
      ])
    #expect(ProcessorShare.quotaFiles(groups: "0::/\n") == [["/sys/fs/cgroup/cpu.max"]])
    #expect(
      ProcessorShare.quotaFiles(groups: "4:cpu,cpuacct:/a\n") == [
        ["/sys/fs/cgroup/cpu/cpu.cfs_quota_us", "/sys/fs/cgroup/cpu/cpu.cfs_period_us"],
        ["/sys/fs/cgroup/cpu/a/cpu.cfs_quota_us", "/sys/fs/cgroup/cpu/a/cpu.cfs_period_us"],
      ])
    #expect(ProcessorShare.quotaFiles(groups: "").isEmpty)
  }
}
