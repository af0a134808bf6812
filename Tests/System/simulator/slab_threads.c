// Several threads make, share, move and release blocks, for a run under a sanitizer. With an
// argument, a block is read after its release, which the address sanitizer must report.
#include <assert.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "CKVLargeBlocks.h"
#include "CKVSharedBlock.h"

enum { thread_count = 3, place_count = 20000, step_count = 150000 };

// Each place owns a reference. Threads take each other's blocks from here.
static unsigned char *places[place_count];

static void release(unsigned char *block) {
  if (!block) return;
  assert(block[8] == block[shardkv_block_size(block) - 1]);
  if (shardkv_block_release(block)) shardkv_block_free(block);
}

static unsigned char *swap(size_t place, unsigned char *block) {
  return __atomic_exchange_n(&places[place % place_count], block, __ATOMIC_ACQ_REL);
}

static void compact(size_t place) {
  unsigned char *block = swap(place, NULL), *moved = block;
  uintptr_t address = (uintptr_t)block;
  if (block && shardkv_blocks_to_move(&address, 1)) {
    moved = shardkv_block_copy(block);
    release(block);
  }
  release(swap(place, moved));
}

static void *work(void *number) {
  unsigned seed = (unsigned)(uintptr_t)number;
  for (size_t step = 0; step < step_count; step++) {
    // The sizes change, so that the slabs of the earlier ones become sparse.
    size_t size = step % 500 == 0 ? 16 + rand_r(&seed) % 100000 : 100 + step / 10000 * 50;
    unsigned char *block = shardkv_block_make(size);
    memset(block + 4, (int)step, shardkv_block_size(block) - 4);
    if (step % 3 == 0) {
      shardkv_block_retain(block);
      release(swap(rand_r(&seed), block));
    }
    release(swap(rand_r(&seed), block));
    if (number) continue;
    compact(step);
    if (step % place_count == 0) shardkv_slabs_end_round();
    if (step == step_count / 2) shardkv_blocks_keep();
    if (step > step_count / 2 && step % 100 == 0) shardkv_blocks_free();
    if (step % 1000 == 0) shardkv_slabs_trim(0, 10);
  }
  return NULL;
}

int main(int count, char **words) {
  (void)words;
  if (count > 1) {
    unsigned char *block = shardkv_block_make(100);
    shardkv_block_free(block);
    return block[50];
  }
  shardkv_large_blocks_limit(1 << 20);
  pthread_t threads[thread_count];
  for (uintptr_t number = 0; number < thread_count; number++) {
    pthread_create(&threads[number], NULL, work, (void *)(number + 1));
  }
  work(NULL);
  for (size_t number = 0; number < thread_count; number++) pthread_join(threads[number], NULL);
  for (size_t place = 0; place < place_count; place++) release(swap(place, NULL));
  while (shardkv_blocks_free()) continue;
  shardkv_slabs_trim(0, SIZE_MAX);
  return shardkv_blocks_used() != 0 || shardkv_blocks_memory().resident != 0;
}
