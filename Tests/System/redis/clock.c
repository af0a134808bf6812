// The wall clock of a redis-server is a number in a file that the test writes. While that is 0, it
// is the machine's.
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <time.h>

static volatile uint64_t *microseconds;

__attribute__((constructor)) static void attach(void) {
  int file = open(getenv("SHARDKV_CLOCK_FILE"), O_RDONLY);
  void *page = mmap(0, 8, PROT_READ, MAP_SHARED, file, 0);
  if (page == MAP_FAILED) abort();
  microseconds = page;
}

int gettimeofday(struct timeval *restrict now, void *restrict zone) {
  (void)zone;
  now->tv_sec = *microseconds ? *microseconds / 1000000 : time(NULL);
  now->tv_usec = *microseconds % 1000000;
  return 0;
}
