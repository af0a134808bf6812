#define _GNU_SOURCE
#include "CKVLargeBlocks.h"

#include <dlfcn.h>
#include <malloc.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

enum { bytes_min = 64 << 10, bytes_max = 4 << 20, count_max = 32 };

// All of them come from the next allocator, so realloc and the others need no replacement. The
// oldest is first, and the first `aged` were there at the last call of shardkv_large_blocks_age.
static struct {
  void *memory;
  size_t size;
} blocks[count_max];
static size_t count, aged, kept, limit;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

// The functions that these replace, as dlsym(3) describes it for RTLD_NEXT. The first calls come
// before any constructor.
static void *first_malloc(size_t size);
static void first_free(void *memory);
static void *(*next_malloc)(size_t) = first_malloc;
static void (*next_free)(void *) = first_free;

static void find_next(void) {
  next_malloc = (void *(*)(size_t))dlsym(RTLD_NEXT, "malloc");
  next_free = (void (*)(void *))dlsym(RTLD_NEXT, "free");
}

static void *first_malloc(size_t size) {
  find_next();
  return next_malloc(size);
}

static void first_free(void *memory) {
  find_next();
  next_free(memory);
}

// The caller has the lock.
static void *take(size_t place) {
  void *memory = blocks[place].memory;
  kept -= blocks[place].size;
  if (place < aged) aged -= 1;
  count -= 1;
  memmove(&blocks[place], &blocks[place + 1], (count - place) * sizeof blocks[0]);
  return memory;
}

// Not under the sanitizers, which must see every free, and call malloc before they are ready.
#if !__has_feature(address_sanitizer) && !__has_feature(thread_sanitizer)

// Takes the smallest block that fits, unless a third of it would be wasted.
__attribute__((noinline)) static void *reuse(size_t size) {
  pthread_mutex_lock(&lock);
  size_t best = count, most = size + size / 2;
  for (size_t place = 0; place < count; place++) {
    if (blocks[place].size < size || blocks[place].size > most) continue;
    best = place;
    most = blocks[place].size;
  }
  void *memory = best < count ? take(best) : NULL;
  pthread_mutex_unlock(&lock);
  return memory ? memory : next_malloc(size);
}

__attribute__((noinline)) static void keep(void *memory) {
  size_t size = malloc_usable_size(memory);
  if (size < bytes_min || size > bytes_max) return next_free(memory);
  pthread_mutex_lock(&lock);
  if (size <= limit / 2) {
    while (count == count_max || kept + size > limit) next_free(take(0));
    blocks[count].memory = memory;
    blocks[count++].size = size;
    kept += size;
    memory = NULL;
  }
  pthread_mutex_unlock(&lock);
  next_free(memory);
}

void *malloc(size_t size) {
  return size >= bytes_min && size <= bytes_max ? reuse(size) : next_malloc(size);
}

// A mapped block of the GNU allocator begins 16 bytes into a page. Others cost nothing to allocate
// again, so few blocks need a look at their size.
void free(void *memory) { (uintptr_t)memory % 4096 == 16 ? keep(memory) : next_free(memory); }

#endif

void shardkv_large_blocks_limit(size_t bytes) {
  pthread_mutex_lock(&lock);
  limit = bytes;
  while (kept > limit) next_free(take(0));
  pthread_mutex_unlock(&lock);
}

size_t shardkv_large_blocks_kept(void) {
  pthread_mutex_lock(&lock);
  size_t bytes = kept;
  pthread_mutex_unlock(&lock);
  return bytes;
}

void shardkv_large_blocks_age(void) {
  pthread_mutex_lock(&lock);
  while (aged > 0) next_free(take(0));
  aged = count;
  pthread_mutex_unlock(&lock);
}

void shardkv_large_blocks_drop(void) {
  pthread_mutex_lock(&lock);
  while (count > 0) next_free(take(0));
  pthread_mutex_unlock(&lock);
}
