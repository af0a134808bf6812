/// How many processors a process may use, according to Linux.
package enum ProcessorShare {
  /// - Parameters:
  ///   - online: processors of the machine.
  ///   - status: the text of `/proc/self/status`, whose `Cpus_allowed` has a bit for each.
  ///   - quotas: the texts of `cpu.max` of its control groups, `max 100000` or `150000 100000`:
  ///     microseconds of a processor in a period.
  package static func count(online: Int, status: String, quotas: [String]) -> Int {
    var count = online
    for line in status.split(separator: "\n") where line.hasPrefix("Cpus_allowed:") {
      let digits = line.drop { $0 != ":" }.compactMap(\.hexDigitValue)
      let allowed = digits.reduce(0) { $0 + $1.nonzeroBitCount }
      if allowed > 0 { count = min(count, allowed) }
    }
    for quota in quotas {
      let numbers = quota.split(whereSeparator: \.isWhitespace).map { Int($0) }
      guard numbers.count == 2, let time = numbers[0], let period = numbers[1], time > 0, period > 0
      else {
        continue
      }
      // Part of a processor counts as a whole one.
      count = min(count, time / period + (time % period > 0 ? 1 : 0))
    }
    return max(1, count)
  }

  /// The files with the quotas of a process, from the root down to its control group. The texts of
  /// the files in one list make up one quota.
  ///
  /// - Parameter groups: the text of `/proc/self/cgroup`. Its line `0::PATH` is of version 2, and
  ///   one such as `4:cpu,cpuacct:PATH` of version 1, where a quota of -1 is none.
  package static func quotaFiles(groups: String) -> [[String]] {
    groups.split(separator: "\n").flatMap { line -> [[String]] in
      let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
      guard fields.count == 3 else { return [] }
      let isUnified = fields[0] == "0" && fields[1].isEmpty
      guard isUnified || fields[1].split(separator: ",").contains("cpu") else { return [] }
      // A container sees its own group at the root, although the path may name more.
      var folders = [isUnified ? "/sys/fs/cgroup" : "/sys/fs/cgroup/cpu"]
      for part in fields[2].split(separator: "/") {
        folders += folders.suffix(1).map { "\($0)/\(part)" }
      }
      let names = isUnified ? ["cpu.max"] : ["cpu.cfs_quota_us", "cpu.cfs_period_us"]
      return folders.map { folder in names.map { "\(folder)/\($0)" } }
    }
  }
}
