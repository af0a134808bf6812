import CKVLinux

/// Makes the allocator keep up to 64 MiB of freed memory, for programs that allocate and free large
/// pieces all the time. Otherwise it would return them to the system, and get empty pages for the
/// next ones. Call this once, at the start.
package func keepFreedMemory() {
  mallopt(M_MMAP_THRESHOLD, 8 << 20)
  mallopt(M_TRIM_THRESHOLD, 64 << 20)
  mallopt(M_TOP_PAD, 1 << 20)
}
