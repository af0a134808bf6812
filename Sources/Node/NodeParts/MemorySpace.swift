/// How much memory a process uses, and how much it may use, in bytes.
package struct MemorySpace: Hashable, Sendable {
  /// Memory of the process itself, without cached files that the system can drop.
  package var used: UInt64
  /// The system kills the process if it uses more.
  package var limit: UInt64

  package init(used: UInt64, limit: UInt64) {
    self.used = used
    self.limit = limit
  }

  package var free: UInt64 { limit - min(used, limit) }

  /// What data must leave free: an eighth of the limit, but at least 32 MiB, or a quarter of the
  /// limit if that is less.
  package var reserve: UInt64 { min(limit / 4, max(32 << 20, limit / 8)) }
}
