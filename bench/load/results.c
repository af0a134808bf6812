/* What became of the requests: their counts and latencies, and the file of records. */
#include "load.h"

enum { BUCKETS = 58 * 128 };

static uint64_t histogram[BUCKETS], answered, errors, timeouts, longest;

/* Buckets are less than 1 % wide. */
static size_t bucket_of(uint64_t value) {
  int shift = value < 256 ? 0 : 56 - __builtin_clzll(value);
  return (size_t)shift * 128 + (value >> shift);
}

static double milliseconds_at(double part) {
  uint64_t rank = (uint64_t)(part * (double)(answered - 1)), below = 0;
  for (size_t i = 0; i < BUCKETS; i++) {
    below += histogram[i];
    if (below <= rank) continue;
    size_t shift = i < 256 ? 0 : i / 128 - 1;
    return (double)((i - shift * 128) << shift) / 1e6;
  }
  return 0;
}

void count_result(struct request request, const char *outcome, uint64_t now) {
  if (options.records != NULL)
    fprintf(options.records, "%c %" PRIu64 " %" PRIu64 " %.*s\n", request.is_write ? 'w' : 'r',
            request.due, now, (int)strcspn(outcome, " "), outcome);
  if (strcmp(outcome, "OK") == 0) {
    answered++;
    histogram[bucket_of(now - request.due)]++;
    if (now - request.due > longest) longest = now - request.due;
    return;
  }
  if (options.operation == FILL) error(1, 0, "a key was not written: %s", outcome);
  if (errors + timeouts == 0 && options.records == NULL) error(0, 0, "first error: %s", outcome);
  ++*(strcmp(outcome, "timeout") == 0 ? &timeouts : &errors);
}

int report(uint64_t nanoseconds, uint64_t sent, uint64_t unanswered) {
  if (options.records != NULL && fclose(options.records) != 0) fail("the records");
  double seconds = (double)nanoseconds / 1e9;
  printf("{\"operations\":%" PRIu64 ",\"operationsPerSecond\":%.1f,\"seconds\":%.3f,"
         "\"sent\":%" PRIu64 ",\"errors\":%" PRIu64 ",\"unknown\":%" PRIu64 ","
         "\"latencyMs\":{\"p50\":%.4f,\"p90\":%.4f,\"p99\":%.4f,\"p999\":%.4f,\"max\":%.4f}}\n",
         answered, (double)answered / seconds, seconds, sent, errors + unanswered, timeouts,
         milliseconds_at(0.5), milliseconds_at(0.9), milliseconds_at(0.99), milliseconds_at(0.999),
         (double)longest / 1e6);
  if (answered == 0) error(1, 0, "no request succeeded");
  return 0;
}
