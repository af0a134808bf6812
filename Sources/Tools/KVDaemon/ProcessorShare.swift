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
      guard numbers.count == 2, let time = numbers[0], let period = numbers[1], period > 0 else {
        continue
      }
      // Part of a processor counts as a whole one.
      count = min(count, time / period + (time % period > 0 ? 1 : 0))
    }
    return max(1, count)
  }

  /// The files with the quotas of a process, from its control group up to the root.
  ///
  /// - Parameter groups: the text of `/proc/self/cgroup`, whose line `0::PATH` is of version 2.
  package static func quotaFiles(groups: String) -> [String] {
    let mark = "0::/"
    guard let line = groups.split(separator: "\n").first(where: { $0.hasPrefix(mark) }) else {
      return []
    }
    var folder = "/sys/fs/cgroup"
    var files = ["\(folder)/cpu.max"]
    for part in line.dropFirst(mark.count).split(separator: "/") {
      folder += "/\(part)"
      files.append("\(folder)/cpu.max")
    }
    return files
  }
}
