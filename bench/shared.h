/* What the programs here share: time, memory, sockets, and bytes on their way. */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <error.h>
#include <inttypes.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

/* Those between first and end are there. */
struct bytes {
  char *data;
  size_t first, end, capacity;
};

/* Ends the program, with the error of the last system call. */
static inline void fail(const char *what) { error(1, errno, "%s", what); }

static inline uint64_t now_ns(void) {
  struct timespec time;
  clock_gettime(CLOCK_BOOTTIME, &time);
  return (uint64_t)time.tv_sec * 1000000000 + (uint64_t)time.tv_nsec;
}

static inline uint64_t earlier(uint64_t a, uint64_t b) { return a < b ? a : b; }

static inline struct timespec time_until(uint64_t moment) {
  uint64_t now = now_ns(), rest = moment > now ? moment - now : 0;
  return (struct timespec){(time_t)(rest / 1000000000), (long)(rest % 1000000000)};
}

static inline void *grown(void *memory, size_t bytes) {
  void *result = realloc(memory, bytes);
  if (result == NULL) fail("memory");
  return result;
}

static inline void *zeroed(size_t count, size_t size) {
  void *result = calloc(count, size);
  if (result == NULL) fail("memory");
  return result;
}

/* Room for so many more bytes behind those that are there. */
static inline char *room(struct bytes *bytes, size_t count) {
  if (bytes->first == bytes->end) bytes->first = bytes->end = 0;
  if (bytes->end + count > bytes->capacity && bytes->first > 0) {
    memmove(bytes->data, bytes->data + bytes->first, bytes->end - bytes->first);
    bytes->end -= bytes->first;
    bytes->first = 0;
  }
  if (bytes->end + count > bytes->capacity) {
    bytes->capacity = (bytes->end + count) * 2;
    bytes->data = grown(bytes->data, bytes->capacity);
  }
  return bytes->data + bytes->end;
}

/* HOST:PORT, or a port of 127.0.0.1. */
static inline struct sockaddr_in address_of(const char *text) {
  char host[INET_ADDRSTRLEN] = "127.0.0.1";
  const char *colon = strrchr(text, ':');
  if (colon != NULL) snprintf(host, sizeof host, "%.*s", (int)(colon - text), text);
  struct sockaddr_in address = {
      .sin_family = AF_INET, .sin_port = htons((uint16_t)atoi(colon == NULL ? text : colon + 1))};
  if (inet_pton(AF_INET, host, &address.sin_addr) != 1) error(1, 0, "%s is not an address", text);
  return address;
}

static inline int without_delay(int socket) {
  int yes = 1;
  setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
  return socket;
}
