import Glibc

/// Resources that this process uses; 0: unknown.
package enum ProcessUse {
  package static var resources: rusage {
    var usage = rusage()
    getrusage(__rusage_who_t(RUSAGE_SELF.rawValue), &usage)
    return usage
  }

  package static func seconds(_ time: timeval) -> Double {
    Double(time.tv_sec) + Double(time.tv_usec) / 1_000_000
  }

  /// The second number of /proc/self/statm, in pages.
  package static var residentBytes: UInt64 {
    let fields = Files.text("/proc/self/statm", max: 256)?.split(separator: " ") ?? []
    let pages = fields.count > 1 ? UInt64(fields[1]) ?? 0 : 0
    return pages * UInt64(max(1, sysconf(Int32(_SC_PAGESIZE))))
  }

  /// Since Linux 6.2 this is the size of the folder; before, its entries must be counted.
  package static var openFiles: Int {
    var status = stat()
    if stat("/proc/self/fd", &status) == 0, status.st_size > 0 { return status.st_size }
    // Without the descriptor of the folder itself.
    return max(0, (Files.names(in: "/proc/self/fd")?.count ?? 0) - 1)
  }

  package static var openFilesMax: Int {
    var limit = rlimit()
    guard getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 else { return 0 }
    return Int(clamping: limit.rlim_cur)
  }
}
