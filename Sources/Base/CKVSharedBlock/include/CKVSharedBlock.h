// Blocks of memory that are shared by counting references. The count takes the first four bytes of
// a block; the rest, of which there are at least twelve more, is its owners'. Blocks of up to 16 KiB
// are in slabs and aligned to 8 bytes, and larger ones come from the C library.
#pragma once
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

// A block of at least `size` bytes, of which the count is a part, with one reference; NULL if there
// is no memory.
void *_Nullable shardkv_block_make(size_t size);

// A block with the same content and one reference; NULL if there is no memory.
void *_Nullable shardkv_block_copy(void *_Nonnull block);

// All bytes that may be used, the count among them.
size_t shardkv_block_size(void *_Nonnull block);

// Frees a block without references.
void shardkv_block_free(void *_Nonnull block);

static inline void shardkv_block_retain(void *_Nonnull block) {
  __atomic_fetch_add((uint32_t *)block, 1, __ATOMIC_RELAXED);
}

// Gives up a reference, and says whether it was the last one. The caller must then free the block,
// and what others did with it before they gave theirs up has happened.
static inline bool shardkv_block_release(void *_Nonnull block) {
  return __atomic_fetch_sub((uint32_t *)block, 1, __ATOMIC_ACQ_REL) == 1;
}

// There is one reference, so the caller's: what others did with the block has happened.
static inline bool shardkv_block_is_unique(void *_Nonnull block) {
  return __atomic_load_n((uint32_t *)block, __ATOMIC_ACQUIRE) == 1;
}

// From now on, the blocks that other threads release wait for this one, the keeper, to free them.
// Those threads have a low priority and release millions at a time, so the keeper would often wait
// for their lock. The keeper must also call shardkv_slabs_trim. Call this once in a process.
void shardkv_blocks_keep(void);

// In the keeper: frees waiting blocks for at most about 2 ms, and says whether more are waiting.
bool shardkv_blocks_free(void);

// The bytes of the blocks that somebody has a reference to.
size_t shardkv_blocks_used(void);

// The memory of all blocks, in bytes.
typedef struct {
  // The same as shardkv_blocks_used.
  size_t used;
  // All that they take from the system, which includes the other figures.
  size_t resident;
  // The blocks that wait for the keeper.
  size_t waiting;
  // The slabs without blocks.
  size_t empty;
  // The slabs that would be empty if the blocks were close together.
  size_t sparse;
} ShardKVBlockMemory;

ShardKVBlockMemory shardkv_blocks_memory(void);

// Returns up to `count` empty slabs to the system while they have more than `kept` bytes, and says
// whether they still have.
bool shardkv_slabs_trim(size_t kept, size_t count);

// Has a bit for each of up to 64 blocks that is in a sparse slab, and should be replaced by a copy.
// Such a slab takes no new blocks until it is empty, or the next round has ended. The blocks are
// not read, so any address within them will do.
uint64_t shardkv_blocks_to_move(const uintptr_t *_Nonnull blocks, size_t count);

// Call this when all blocks have been asked about. Returns how many of the chosen slabs have become
// empty since the last call.
size_t shardkv_slabs_end_round(void);

// The smallest memory for which huge pages are worth a system call.
#define SHARDKV_HUGE_BYTES_MIN (4 << 20)

// Asks for huge pages for the part of this memory that was not written yet. It is only advice: the
// contents stay the same, and the system may ignore it.
void shardkv_prefer_huge_pages(const void *_Nullable memory, size_t size);

// Starts to load the beginning of a block into the processor's cache.
static inline void shardkv_block_prefetch(const void *_Nonnull block) {
  __builtin_prefetch(block);
}

// How many nodes and entries of maps this thread has visited. Tests compare it at two sizes of the
// data. With this model of access, counting takes one or two instructions.
extern _Thread_local uint64_t shardkv_visits __attribute__((tls_model("initial-exec")));

static inline void shardkv_count_visit(void) { shardkv_visits += 1; }

static inline uint64_t shardkv_visit_count(void) { return shardkv_visits; }
