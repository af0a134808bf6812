/* The load generator for Redis' protocol, for HTTP, and for bench/limit. */
#include "load.h"

#include <signal.h>
#include <sys/prctl.h>

static const char USAGE[] =
    "Usage: load [OPTION...] [HOST:]PORT...\n"
    "In a closed loop, each client always has its requests in flight. With a rate, requests are\n"
    "due at fixed times, and their latency counts from then, even if no client is free. The\n"
    "output is a JSON document with the fields of `shardkv-cli bench --json`.\n\n"
    "  -p redis|http|fixed  the protocol; `fixed` is that of bench/limit\n"
    "  -o set|get|mixed     the operation; `mixed` alternates, and `get` needs all keys to exist\n"
    "  -o fill              write each key once\n"
    "  -o template          send the standard input, with a random digit for each #\n"
    "  -n N                 replies to the template (1)\n"
    "  -r N                 keys (1000)\n"
    "  -d BYTES             size of a value (256)\n"
    "  -t TAG,...           give the keys these hash tags in turn, and act as a cluster client:\n"
    "                       follow MOVED, and try the next address if one cannot be reached\n"
    "  -O                   the standard input has a byte for each key: the index of its address\n"
    "  -c N                 clients (50), which are spread over the addresses unless -t or -O\n"
    "  -P N                 requests in flight of each client (1)\n"
    "  -b                   send them as a batch, when all earlier ones are answered\n"
    "  -R N                 requests a second (0: a closed loop)\n"
    "  -w SECONDS           load before the measurement (0)\n"
    "  -z SECONDS           length of the measurement (3; 0: until SIGTERM)\n"
    "  -q                   leave at the end without waiting for answers\n"
    "  -T SECONDS           give up a request and its connection after this time (0: never)\n"
    "  -l FILE              write a line for each request: r or w, when it was due, when it ended\n"
    "                       (nanoseconds of CLOCK_BOOTTIME), and OK or the error's first word\n";

/* A request that is unanswered so long after the end is an error. */
static const uint64_t PATIENCE = 10000000000, NEVER = UINT64_MAX / 2;

struct options options = {
    .clients = 50, .in_flight = 1, .keys = 1000, .value_bytes = 256, .replies = 1,
    .length = 3000000000,
};

/* A ring that has each client once for each further request that it may send. */
static uint32_t *idle;
static size_t idle_first, idle_count, slots;
static uint32_t *unanswered; /* For each client. */
static uint64_t begin, start, stop, issued, last_end;
static volatile sig_atomic_t is_ending;

static void end_soon(int number) { is_ending = number; }

uint64_t random_number(void) {
  static uint64_t state = 88172645463325252;
  state ^= state << 13;
  state ^= state >> 7;
  return state ^= state << 17;
}

void finish(struct request request, const char *outcome, uint64_t now) {
  uint32_t left = --unanswered[request.client];
  uint32_t freed = !options.sends_batches ? 1 : left == 0 ? options.in_flight : 0;
  while (freed-- > 0) idle[(idle_first + idle_count++) % slots] = request.client;
  /* A closed loop counts what ends within the measurement, and an open one what is due in it. */
  uint64_t moment = options.rate > 0 ? request.due : now;
  if (moment < start || moment > stop) return;
  last_end = now;
  count_result(request, outcome, now);
}

/* Gives the requests that are due to idle clients. Returns when the next one is due, or NEVER. */
static uint64_t issue(uint64_t now) {
  enum operation operation = options.operation;
  while (idle_count > 0) {
    uint64_t due = options.rate > 0 ? begin + (uint64_t)((double)issued * 1e9 / options.rate) : now;
    if (operation == FILL ? issued == options.keys : due >= stop) return NEVER;
    if (due > now) return due;
    struct request request = {
        .due = due,
        .client = idle[idle_first],
        .key = (uint32_t)(operation == FILL ? issued : random_number() % options.keys),
        .is_write = operation == MIXED ? issued % 2 == 1 : operation != GET,
    };
    idle_first = (idle_first + 1) % slots;
    idle_count--;
    unanswered[request.client]++;
    issued++;
    submit(request);
  }
  return NEVER;
}

static int run(void) {
  bool fills = options.operation == FILL;
  slots = (size_t)options.clients * options.in_flight;
  idle = zeroed(slots, sizeof *idle);
  unanswered = zeroed(options.clients, sizeof *unanswered);
  for (; idle_count < slots; idle_count++) idle[idle_count] = idle_count % options.clients;
  begin = now_ns();
  start = begin + options.warmup;
  stop = fills || options.length == 0 ? NEVER : start + options.length;
  if (!fills && options.length == 0) signal(SIGTERM, end_soon);
  for (;;) {
    uint64_t now = now_ns();
    if (is_ending && now < stop) stop = now;
    uint64_t next = issue(now);
    bool is_over = fills ? issued == options.keys : now >= stop;
    if (is_over && (idle_count == slots || options.leaves_at_once || now > stop + PATIENCE)) break;
    exchange(now < stop ? earlier(next, stop) : stop + PATIENCE);
  }
  uint64_t end = fills || last_end > stop ? last_end : stop, left = 0;
  for (uint32_t i = 0; i < options.clients && !options.leaves_at_once; i++) left += unanswered[i];
  return report(end - start, issued, left);
}

static void refuse_arguments(void) {
  fputs(USAGE, stderr);
  exit(64);
}

/* The position of the option's argument in a list that ends with NULL. */
static int choice(const char *const *names) {
  int index = 0;
  while (names[index] != NULL && strcmp(names[index], optarg) != 0) index++;
  if (names[index] == NULL) refuse_arguments();
  return index;
}

static void read_option(int option) {
  static const char *const protocols[] = {"redis", "http", "fixed", NULL};
  static const char *const operations[] = {"set", "get", "mixed", "fill", "template", NULL};
  double number = optarg == NULL ? 0 : atof(optarg);
  switch (option) {
    case 'p': options.protocol = choice(protocols); break;
    case 'o': options.operation = choice(operations); break;
    case 'n': options.replies = (uint32_t)number; break;
    case 'r': options.keys = (uint32_t)number; break;
    case 'd': options.value_bytes = (uint32_t)number; break;
    case 'O': options.has_owners = true; break;
    case 'c': options.clients = (uint32_t)number; break;
    case 'P': options.in_flight = (uint32_t)number; break;
    case 'b': options.sends_batches = true; break;
    case 'R': options.rate = number; break;
    case 'w': options.warmup = (uint64_t)(number * 1e9); break;
    case 'z': options.length = (uint64_t)(number * 1e9); break;
    case 'q': options.leaves_at_once = true; break;
    case 'T': options.timeout = (uint64_t)(number * 1e9); break;
    case 'l':
      if ((options.records = fopen(optarg, "we")) == NULL) fail(optarg);
      setvbuf(options.records, NULL, _IOFBF, 1 << 16);
      break;
    case 't':
      for (char *tag = strtok(optarg, ","); tag != NULL; tag = strtok(NULL, ",")) {
        if (options.tag_count == TAGS_MAX || strlen(tag) > TAG_BYTES_MAX)
          error(64, 0, "there are too many tags, or one is too long");
        options.tags[options.tag_count++] = tag;
      }
      break;
    default: refuse_arguments();
  }
}

int main(int count, char **arguments) {
  for (int option; (option = getopt(count, arguments, "p:o:n:r:d:t:Oc:P:bR:w:z:qT:l:")) != -1;)
    read_option(option);
  if (optind == count || options.clients == 0 || options.in_flight == 0 || options.keys == 0)
    refuse_arguments();
  struct bytes *input = &options.input;
  for (size_t got = options.has_owners || options.operation == TEMPLATE; got > 0; input->end += got)
    got = fread(room(input, BUFSIZ), 1, BUFSIZ, stdin);
  if (options.has_owners && input->end < options.keys) error(64, 0, "some keys have no owner");
  /* Requests are sent when they are due, not 50 microseconds later. */
  prctl(PR_SET_TIMERSLACK, 1000);
  open_connections(arguments + optind, (size_t)(count - optind));
  return run();
}
