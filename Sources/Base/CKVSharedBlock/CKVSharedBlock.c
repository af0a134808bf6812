#include "Slabs.h"

#include <malloc.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

_Thread_local uint64_t shardkv_visits;

// Set while one thread is to free what the others release.
static bool is_kept;
static _Thread_local bool is_keeper;
// What the others have released since the keeper looked last, and what it has taken of that.
static FreeBlock *released, *accepted;
// The bytes of both lists.
static size_t waiting;
// The bytes of the blocks that are too large for slabs.
static size_t large;

// The bytes of empty slabs that a process without a keeper has for its next blocks.
enum { empty_bytes_max = 4 << 20 };

void shardkv_prefer_huge_pages(const void *memory, size_t size) {
  // madvise takes only whole pages, and these are whole whatever size pages have.
  const uintptr_t mask = (2 << 20) - 1;
  uintptr_t start = ((uintptr_t)memory + mask) & ~mask, end = ((uintptr_t)memory + size) & ~mask;
  if (memory && start < end) madvise((void *)start, end - start, MADV_HUGEPAGE);
}

__attribute__((noinline)) static void *make_large(size_t size) {
  void *block;
  // Not by malloc, which may give a buffer that is half as large again.
  if (posix_memalign(&block, 16, size)) return NULL;
  if (size >= SHARDKV_HUGE_BYTES_MIN) shardkv_prefer_huge_pages(block, size);
  __atomic_fetch_add(&large, malloc_usable_size(block), __ATOMIC_RELAXED);
  return block;
}

// The C library keeps the pages of a block in its heap until malloc_trim, which would then have
// gigabytes to return at once. A block that it has mapped by itself begins 16 bytes into a page.
__attribute__((noinline)) static void free_large(void *block) {
  size_t size = malloc_usable_size(block), page = (size_t)sysconf(_SC_PAGESIZE);
  uintptr_t address = (uintptr_t)block, start = (address + page) & -page;
  uintptr_t end = (address + size) & -page;
  if (start < end && (size < 64 << 10 || address % page != 16)) {
    madvise((void *)start, end - start, MADV_DONTNEED);
  }
  __atomic_fetch_sub(&large, size, __ATOMIC_RELAXED);
  free(block);
}

void *shardkv_block_make(size_t size) {
  if (size < sizeof(FreeBlock)) size = sizeof(FreeBlock);
  uint32_t *block = size <= slab_block_max ? shardkv_slab_take(size) : make_large(size);
  if (block) *block = 1;
  return block;
}

void *shardkv_block_copy(void *block) {
  size_t size = shardkv_block_size(block), offset = sizeof(uint32_t);
  char *copy = shardkv_block_make(size);
  if (copy) memcpy(copy + offset, (char *)block + offset, size - offset);
  return copy;
}

size_t shardkv_block_size(void *block) {
  size_t size = shardkv_slab_block_size(block);
  return size ? size : malloc_usable_size(block);
}

void shardkv_block_free(void *memory) {
  FreeBlock *block = memory;
  size_t size = shardkv_slab_block_size(block);
  if (size == 0) {
    free_large(block);
  } else if (is_keeper || !__atomic_load_n(&is_kept, __ATOMIC_RELAXED)) {
    block->next = NULL;
    if (shardkv_slab_put(block) && !is_keeper) shardkv_slabs_trim(empty_bytes_max, 1);
  } else {
    __atomic_fetch_add(&waiting, size, __ATOMIC_RELAXED);
    block->next = __atomic_load_n(&released, __ATOMIC_RELAXED);
    while (!__atomic_compare_exchange_n(
      &released, &block->next, block, true, __ATOMIC_RELEASE, __ATOMIC_RELAXED)) {
    }
  }
}

void shardkv_blocks_keep(void) {
  is_keeper = true;
  __atomic_store_n(&is_kept, true, __ATOMIC_RELAXED);
}

bool shardkv_blocks_free(void) {
  size_t backlog = __atomic_load_n(&waiting, __ATOMIC_RELAXED);
  if (backlog == 0) return false;
  if (!accepted) accepted = __atomic_exchange_n(&released, NULL, __ATOMIC_ACQUIRE);
  // More with a longer backlog, so that no thread releases blocks faster than this frees them.
  size_t count = 1024 + (backlog < 32 << 20 ? backlog : 32 << 20) / 2048, bytes = 0;
  FreeBlock *first = accepted, *last = NULL;
  for (; accepted && count > 0; accepted = accepted->next, count--) {
    bytes += shardkv_slab_block_size(last = accepted);
  }
  if (last) last->next = NULL;
  size_t left = __atomic_sub_fetch(&waiting, bytes, __ATOMIC_RELAXED);
  shardkv_slab_put(first);
  return last && left > 0;
}

size_t shardkv_blocks_used(void) {
  size_t unused = __atomic_load_n(&waiting, __ATOMIC_RELAXED);
  return shardkv_slabs_taken() + __atomic_load_n(&large, __ATOMIC_RELAXED) - unused;
}

ShardKVBlockMemory shardkv_blocks_memory(void) {
  size_t unused = __atomic_load_n(&waiting, __ATOMIC_RELAXED);
  size_t others = __atomic_load_n(&large, __ATOMIC_RELAXED);
  ShardKVBlockMemory memory = shardkv_slabs_memory();
  memory.used += others - unused;
  memory.resident += others;
  memory.waiting = unused;
  return memory;
}
