import Glibc

/// The number of processors that this process may use.
package func usableProcessors() -> Int {
  ProcessorShare.count(
    online: Int(sysconf(Int32(_SC_NPROCESSORS_ONLN))), status: text(of: "/proc/self/status"),
    quotas: ProcessorShare.quotaFiles(groups: text(of: "/proc/self/cgroup")).map {
      $0.map(text(of:)).joined(separator: " ")
    })
}

/// The content of a small system file; empty if it does not exist.
private func text(of path: String) -> String {
  let descriptor = open(path, O_RDONLY | O_CLOEXEC)
  guard descriptor >= 0 else { return "" }
  defer { close(descriptor) }
  let bytes = [UInt8](unsafeUninitializedCapacity: 16 << 10) { room, count in
    count = max(0, read(descriptor, room.baseAddress, room.count))
  }
  return String(decoding: bytes, as: UTF8.self)
}
