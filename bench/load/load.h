/* The parts of the load generator. main.c decides when a request is due, connections.c delivers it,
 * protocol.c knows its bytes, and results.c counts what became of it. */
#include "../shared.h"

enum { TAGS_MAX = 256, TAG_BYTES_MAX = 64 };
enum protocol { REDIS, HTTP, FIXED };
enum operation { SET, GET, MIXED, FILL, TEMPLATE };

/* See the usage in main.c. Times are in nanoseconds. */
extern struct options {
  enum protocol protocol;
  enum operation operation;
  uint32_t clients, in_flight, keys, value_bytes, replies, tag_count;
  bool sends_batches, has_owners, leaves_at_once;
  uint64_t warmup, length, timeout;
  double rate;
  const char *tags[TAGS_MAX];
  FILE *records;
  struct bytes input; /* The template, or the owners. */
} options;

struct request {
  uint64_t due, retry;
  uint32_t key, client, hops;
  bool is_write;
};

/* The part of an answer that has been read. */
struct answer {
  long missing;    /* How many values are still to come; 0 before the first one. */
  char error[128]; /* The first error, or an empty string. */
};

uint64_t random_number(void);
/* Ends a request. `outcome` is "OK", "lost", "timeout", or the server's error. */
void finish(struct request request, const char *outcome, uint64_t now);

void greet(struct bytes *out);
void encode(struct request request, struct bytes *out);
/* Consumes what has arrived of one answer, and returns whether that answer is complete. */
bool decode(struct bytes *in, struct answer *answer);

void open_connections(char **addresses, size_t count);
void submit(struct request request);
/* Sends and receives, but waits no longer than until that moment. */
void exchange(uint64_t until);

void count_result(struct request request, const char *outcome, uint64_t now);
/* Prints the figures, and returns the exit code. */
int report(uint64_t nanoseconds, uint64_t sent, uint64_t unanswered);
