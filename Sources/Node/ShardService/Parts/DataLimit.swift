import NodeParts

/// How much data a leader keeps if it may delete keys, judged by the memory of its process.
///
/// A deleted key does not make the process smaller: its memory is kept for the next key. So the
/// limit does not follow the size of the process, which would delete everything, but only its
/// growth: what no longer fits into the freed memory must be made up for by less data.
struct DataLimit: Sendable {
  /// In bytes of memory; `nil`: not known yet.
  private(set) var bytes: Int?
  /// The data when the process had reached its usual size; `nil`: it has not.
  private var full: Int?

  /// - Parameter data: the memory that the keys and values take.
  mutating func measured(_ space: MemorySpace, data: Int) {
    let room =
      Int(clamping: space.free) - Int(clamping: space.reserve / 4 * 5)
    if room > 0 {
      full = nil
      bytes = data + room
    } else {
      let full = full ?? data
      self.full = full
      bytes = max(0, full + room)
    }
  }

  /// How much must be deleted.
  func excess(of data: Int) -> Int { bytes.map { max(0, data - $0) } ?? 0 }
}
