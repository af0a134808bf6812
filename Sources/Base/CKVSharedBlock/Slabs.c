#define _GNU_SOURCE
#include "Slabs.h"

#include <pthread.h>
#include <sanitizer/asan_interface.h>
#include <sys/mman.h>
#include <sys/queue.h>
#include <unistd.h>

// A region is aligned to its size, and its first slab has the descriptions of all others. So the
// address of a block leads to its slab, and the block itself need not be read.
enum { slab_shift = 16, region_shift = 26, address_bits = 48 };
enum { slab_bytes = 1 << slab_shift, region_bytes = 1 << region_shift };
enum { class_count = 129 };

typedef struct Slab {
  LIST_ENTRY(Slab) link;
  FreeBlock *free;
  // The blocks from this offset on were never taken.
  uint32_t fresh;
  // The bytes of the pages that were used since the system had them back.
  uint32_t resident;
  uint16_t size, capacity, used;
  uint8_t class;
  // Whether its blocks are being moved, so that it takes no new ones.
  bool is_draining;
} Slab;

typedef LIST_HEAD(, Slab) SlabList;

// The slabs for one size. A full slab is in no list.
typedef struct {
  SlabList partial;
  size_t size, slabs, draining, used;
} Class;

// Only the few pages of this table that describe regions take memory.
static bool is_region[1 << (address_bits - region_shift)];

static pthread_mutex_t lock = PTHREAD_ADAPTIVE_MUTEX_INITIALIZER_NP;
static Class classes[class_count];
// Slabs without blocks: those that have pages, and those that have none.
static SlabList empty, unused;
// Draining slabs that were chosen in this round, and those that were chosen in the one before.
static SlabList draining, overdue;
// The slabs of the newest region that were never used.
static Slab *next_slab, *end_slab;
static size_t page_bytes, taken, resident, empty_bytes, drained;

// Sizes up to 256 bytes are 8 apart, and above that there are 16 in each power of two.
static size_t class_of(size_t *size) {
  size_t last = *size - 1, shift = last < 256 ? 3 : (size_t)(59 - __builtin_clzl(last));
  *size = ((last >> shift) + 1) << shift;
  return (shift - 3) * 16 + (*size >> shift);
}

static Slab *slab_of(const void *block) {
  uintptr_t address = (uintptr_t)block, offset = address % region_bytes;
  size_t region = (address >> region_shift) % sizeof is_region;
  if (!__atomic_load_n(&is_region[region], __ATOMIC_RELAXED)) return NULL;
  return (Slab *)(address - offset) + offset / slab_bytes;
}

static char *start_of(const Slab *slab) {
  uintptr_t offset = (uintptr_t)slab % region_bytes;
  return (char *)slab - offset + offset / sizeof(Slab) * slab_bytes;
}

static bool add_region(void) {
  char *area = mmap(NULL, 2 * region_bytes, PROT_READ | PROT_WRITE,
                    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (area == MAP_FAILED) return false;
  size_t before = -(uintptr_t)area % region_bytes;
  char *region = area + before;
  if (before) munmap(area, before);
  munmap(region + region_bytes, region_bytes - before);
  // Otherwise the kernel may fill the slabs that it got back, to make a huge page of their area.
  madvise(region, region_bytes, MADV_NOHUGEPAGE);
  __atomic_store_n(&is_region[(uintptr_t)region >> region_shift], true, __ATOMIC_RELAXED);
  next_slab = (Slab *)region + 1;
  end_slab = (Slab *)region + region_bytes / slab_bytes;
  page_bytes = (size_t)sysconf(_SC_PAGESIZE);
  return true;
}

static Slab *pop(SlabList *list) {
  Slab *slab = LIST_FIRST(list);
  if (slab) LIST_REMOVE(slab, link);
  return slab;
}

__attribute__((noinline)) static Slab *open_slab(size_t class, size_t size) {
  Slab *slab = pop(&empty);
  if (!slab) slab = pop(&unused);
  if (!slab && (next_slab != end_slab || add_region())) slab = next_slab++;
  if (!slab) return NULL;
  empty_bytes -= slab->resident;
  *slab = (Slab){.resident = slab->resident, .size = (uint16_t)size,
                 .capacity = (uint16_t)(slab_bytes / size), .class = (uint8_t)class};
  ASAN_POISON_MEMORY_REGION(start_of(slab), slab_bytes);
  LIST_INSERT_HEAD(&classes[class].partial, slab, link);
  classes[class].size = size;
  classes[class].slabs += 1;
  return slab;
}

static void close_slab(Slab *slab) {
  classes[slab->class].slabs -= 1;
  classes[slab->class].draining -= slab->is_draining;
  drained += slab->is_draining;
  LIST_REMOVE(slab, link);
  LIST_INSERT_HEAD(&empty, slab, link);
  empty_bytes += slab->resident;
}

static void *take_from(Slab *slab) {
  FreeBlock *block = slab->free ? slab->free : (FreeBlock *)(start_of(slab) + slab->fresh);
  ASAN_UNPOISON_MEMORY_REGION(block, slab->size);
  if (slab->free) {
    slab->free = block->next;
    __builtin_prefetch(slab->free);
  } else if ((slab->fresh += slab->size) > slab->resident) {
    size_t end = (slab->fresh + page_bytes - 1) & -page_bytes;
    resident += end - slab->resident;
    slab->resident = (uint32_t)end;
  }
  if (++slab->used == slab->capacity) LIST_REMOVE(slab, link);
  classes[slab->class].used += 1;
  __atomic_store_n(&taken, taken + slab->size, __ATOMIC_RELAXED);
  return block;
}

void *shardkv_slab_take(size_t size) {
  size_t class = class_of(&size);
  pthread_mutex_lock(&lock);
  Slab *slab = LIST_FIRST(&classes[class].partial);
  if (!slab) slab = open_slab(class, size);
  void *block = slab ? take_from(slab) : NULL;
  pthread_mutex_unlock(&lock);
  return block;
}

bool shardkv_slab_put(FreeBlock *first) {
  bool has_emptied = false;
  pthread_mutex_lock(&lock);
  for (FreeBlock *block = first; block; block = first) {
    Slab *slab = slab_of(block);
    first = block->next;
    block->next = slab->free;
    slab->free = block;
    ASAN_POISON_MEMORY_REGION(block, slab->size);
    classes[slab->class].used -= 1;
    __atomic_store_n(&taken, taken - slab->size, __ATOMIC_RELAXED);
    if (slab->used == slab->capacity) LIST_INSERT_HEAD(&classes[slab->class].partial, slab, link);
    if (--slab->used > 0) continue;
    close_slab(slab);
    has_emptied = true;
  }
  pthread_mutex_unlock(&lock);
  return has_emptied;
}

size_t shardkv_slab_block_size(const void *block) {
  Slab *slab = slab_of(block);
  return slab ? slab->size : 0;
}

size_t shardkv_slabs_taken(void) { return __atomic_load_n(&taken, __ATOMIC_RELAXED); }

ShardKVBlockMemory shardkv_slabs_memory(void) {
  pthread_mutex_lock(&lock);
  ShardKVBlockMemory memory = {.used = taken, .resident = resident, .empty = empty_bytes};
  for (Class *class = classes; class < classes + class_count; class++) {
    if (class->slabs == 0) continue;
    size_t capacity = slab_bytes / class->size;
    memory.sparse += (class->slabs * capacity - class->used) / capacity * capacity * class->size;
  }
  pthread_mutex_unlock(&lock);
  return memory;
}

bool shardkv_slabs_trim(size_t kept, size_t count) {
  pthread_mutex_lock(&lock);
  for (; count > 0 && empty_bytes > kept; count--) {
    Slab *slab = pop(&empty);
    size_t bytes = slab->resident;
    empty_bytes -= bytes;
    pthread_mutex_unlock(&lock);
    madvise(start_of(slab), bytes, MADV_DONTNEED);
    pthread_mutex_lock(&lock);
    resident -= bytes;
    slab->resident = 0;
    LIST_INSERT_HEAD(&unused, slab, link);
  }
  bool has_more = empty_bytes > kept;
  pthread_mutex_unlock(&lock);
  return has_more;
}

// Chooses a slab if the others of its size have room for its blocks, and are at least as full on
// average. Emptying it then copies fewer bytes than it frees.
static bool drains(Slab *slab) {
  if (slab->is_draining) return true;
  Class *class = &classes[slab->class];
  size_t open = class->slabs - class->draining, places = open * slab->capacity;
  if (places < class->used + slab->capacity || slab->used * open > class->used) return false;
  LIST_REMOVE(slab, link);
  LIST_INSERT_HEAD(&draining, slab, link);
  class->draining += 1;
  return slab->is_draining = true;
}

uint64_t shardkv_blocks_to_move(const uintptr_t *blocks, size_t count) {
  uint64_t bits = 0;
  pthread_mutex_lock(&lock);
  for (size_t place = 0; place < count; place++) {
    Slab *slab = slab_of((void *)blocks[place]);
    if (slab && drains(slab)) bits |= (uint64_t)1 << place;
  }
  pthread_mutex_unlock(&lock);
  return bits;
}

size_t shardkv_slabs_end_round(void) {
  pthread_mutex_lock(&lock);
  for (Slab *slab; (slab = pop(&overdue));) {
    slab->is_draining = false;
    classes[slab->class].draining -= 1;
    LIST_INSERT_HEAD(&classes[slab->class].partial, slab, link);
  }
  for (Slab *slab; (slab = pop(&draining));) LIST_INSERT_HEAD(&overdue, slab, link);
  size_t count = drained;
  drained = 0;
  pthread_mutex_unlock(&lock);
  return count;
}
