/// How soon the allocator should return its free memory to the system, which takes time.
package enum MemoryTrimming: Sendable {
  case none, occasional
  /// Clients wait for it.
  case urgent
}
