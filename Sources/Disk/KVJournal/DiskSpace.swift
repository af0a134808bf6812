/// The space on the file system that contains a replica's folder.
package struct DiskSpace: Hashable, Sendable {
  /// Bytes that this process can still use.
  package var free: UInt64
  /// Size of the whole file system in bytes.
  package var total: UInt64

  package init(free: UInt64, total: UInt64) {
    self.free = free
    self.total = total
  }
}
