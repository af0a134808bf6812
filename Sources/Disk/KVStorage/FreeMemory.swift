import CKVLinux
import CKVSharedBlock

// Settings of the C library's allocator, which provides all memory of the process.

/// Returns freed memory to the system. This blocks all allocations for milliseconds per 100 MiB.
package func giveFreeMemoryBack() { malloc_trim(0) }

/// Bytes in use, without freed memory that the allocator keeps. The time for this grows with the
/// number of free blocks.
func allocatedBytes() -> UInt64 {
  let heap = mallinfo2()
  return UInt64(heap.uordblks) + UInt64(heap.hblkhd)
}

/// Allocates large blocks, such as those of long log entries, with mmap. Otherwise they would come
/// from the heap between the keys and leave holes that fit nothing else. The limit must be less
/// than a client sends at once: with twice this limit, a million keys that are overwritten in
/// pipelines of 160 kB take 30 bytes more each. Call this once, at the start.
package func keepLargeBlocksApart() {
  mallopt(M_MMAP_THRESHOLD, 64 << 10)
  // Checked before mmap: free space at the end of the heap.
  mallopt(M_TOP_PAD, 64 << 10)
  mallopt(M_TRIM_THRESHOLD, 64 << 10)
}

/// From now on, this thread frees the keys that other threads release, in ``freeKeys()``. The
/// allocator has a lock: while another thread frees 100,000 keys after a snapshot, this one would
/// wait for it up to hundreds of times per turn. It also keeps some blocks for new keys of the same
/// size. Call this once.
package func freeKeysInThisThread() { shardkv_blocks_keep(true) }

/// Frees released keys for about 0.1 ms; `true`: there are more, for another turn. If more keys are
/// waiting than a usual snapshot leaves, the other threads free them themselves.
package func freeKeys() -> Bool { shardkv_blocks_free(1_024) }
