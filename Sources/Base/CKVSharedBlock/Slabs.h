// Slabs have 64 KiB, and each holds blocks of one size. All threads share them under one lock.
#pragma once
#include "CKVSharedBlock.h"

// The largest block in a slab, in bytes.
enum { slab_block_max = 16 << 10 };

// A block without references, which can be part of a list. No block is smaller than this.
typedef struct FreeBlock {
  uint32_t count;
  struct FreeBlock *next;
} FreeBlock;

// NULL if the system has no memory.
void *shardkv_slab_take(size_t size);

// Puts a list of blocks back into their slabs, and says whether one of these is empty now.
bool shardkv_slab_put(FreeBlock *first);

// 0 if the block is in no slab.
size_t shardkv_slab_block_size(const void *block);

// The bytes of the blocks that were taken and not put back.
size_t shardkv_slabs_taken(void);

// Counts only what is in slabs.
ShardKVBlockMemory shardkv_slabs_memory(void);
