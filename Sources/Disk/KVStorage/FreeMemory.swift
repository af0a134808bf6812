import CKVLinux

// Settings of the C library's allocator, which provides all memory except that of small entries
// and of the maps' nodes.

/// Returns freed memory to the system. This blocks all allocations for milliseconds per 100 MiB.
package func giveFreeMemoryBack() { malloc_trim(0) }

/// Allocates large blocks, such as those of long log entries, with mmap. Otherwise they would come
/// from the heap between lasting blocks and leave holes that fit nothing else. The limit must be
/// less than a client sends at once. Call this once, at the start.
package func keepLargeBlocksApart() {
  mallopt(M_MMAP_THRESHOLD, 64 << 10)
  // Checked before mmap: free space at the end of the heap.
  mallopt(M_TOP_PAD, 64 << 10)
  mallopt(M_TRIM_THRESHOLD, 64 << 10)
}
