// Reuses the large buffers that a node needs all the time: entries, frames, batches of the journal,
// pages of keys. The allocator maps each one separately, so that it leaves no hole between keys. But
// fresh pages cost more than the work that fills them. So a program that links this target has a
// malloc and a free that keep a few such blocks, and pass everything else on.
#pragma once

#include <stddef.h>

// From now on, freed blocks of 64 KiB to 4 MiB are kept while they have at most so many bytes
// together. 0, as at the start: none are.
void shardkv_large_blocks_limit(size_t bytes);

// The bytes of the blocks that are kept.
size_t shardkv_large_blocks_kept(void);

// Frees the blocks that have not been used since the last call.
void shardkv_large_blocks_age(void);

// Frees all kept blocks.
void shardkv_large_blocks_drop(void);
