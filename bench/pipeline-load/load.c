/* Redis clients that send a pipeline on random keys, and the next when they have all its answers.
 * Prints how many commands were answered. An error or a missing key ends it with 1.
 *
 *   load SET|GET CLIENTS DEPTH KEYS SECONDS PORT... <OWNERS
 *
 * OWNERS has one byte for each key: the position of its port. If it is empty, each client has one
 * connection, and the clients are spread over the ports.
 */
#include "../shared.h"

#include <sys/epoll.h>

enum { VALUE_BYTES = 256, COMMAND_BYTES = 512, READ_BYTES = 1 << 14, EVENTS_MAX = 256 };
enum { LINKS_MAX = 8192, KEYS_MAX = 1 << 20, PATIENCE_MS = 30000 };

static struct link {
  int socket, client;
  struct bytes out;
} links[LINKS_MAX];
static int awaited[LINKS_MAX]; /* lines of answers, for each client */
static unsigned char owners[KEYS_MAX];
static char value[VALUE_BYTES + 1];
static int depth, keys, width;
static bool sets;

static void send_pipeline(int client) {
  struct link *own = &links[client * width];
  for (int i = 0; i < depth; i++) {
    int key = (int)(random() % keys);
    struct bytes *out = &own[owners[key]].out;
    char *at = room(out, COMMAND_BYTES);
    int length = sprintf(at, "*%s\r\n$11\r\nkey:%07d\r\n",
                         sets ? "3\r\n$3\r\nSET" : "2\r\n$3\r\nGET", key);
    if (sets) length += sprintf(at + length, "$%d\r\n%s\r\n", VALUE_BYTES, value);
    out->end += (size_t)length;
  }
  awaited[client] = sets ? depth : 2 * depth;
  for (struct link *link = own; link < own + width; link++) {
    size_t count = link->out.end;
    if (count > 0 && send(link->socket, link->out.data, count, MSG_NOSIGNAL) != (ssize_t)count)
      fail("send");
    link->out.end = 0;
  }
}

/* Whether the client has all its answers now. */
static bool receive(const struct link *link) {
  char text[READ_BYTES];
  ssize_t count = recv(link->socket, text, sizeof text, 0);
  if (count <= 0) fail("the server hung up");
  const char *end = text + count, *error = memchr(text, '-', (size_t)count);
  if (error != NULL) {
    fprintf(stderr, "load: answer %.*s\n", (int)(end - error), error);
    exit(1);
  }
  for (const char *at = text; (at = memchr(at, '\n', (size_t)(end - at))) != NULL; at++)
    awaited[link->client]--;
  return awaited[link->client] == 0;
}

int main(int count, char **arguments) {
  if (count < 7) return 64;
  int clients = atoi(arguments[2]), ports = count - 6, poller = epoll_create1(EPOLL_CLOEXEC);
  sets = strcmp(arguments[1], "SET") == 0;
  depth = atoi(arguments[3]);
  keys = atoi(arguments[4]);
  width = fread(owners, 1, KEYS_MAX, stdin) > 0 ? ports : 1;
  if (keys < 1 || keys > KEYS_MAX || clients * width > LINKS_MAX) return 64;
  memset(value, 'x', VALUE_BYTES);
  for (int i = 0; i < clients * width; i++) {
    struct sockaddr_in address = address_of(arguments[6 + i % ports]);
    int opened = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (connect(opened, (struct sockaddr *)&address, sizeof address) != 0) fail("connect");
    without_delay(opened);
    links[i] = (struct link){.socket = opened, .client = i / width};
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = &links[i]};
    if (epoll_ctl(poller, EPOLL_CTL_ADD, opened, &event) != 0) fail("epoll");
  }
  uint64_t stop = now_ns() + (uint64_t)(atof(arguments[5]) * 1e9);
  long answered = 0;
  for (int i = 0; i < clients; i++) send_pipeline(i);
  while (clients > 0) {
    struct epoll_event events[EVENTS_MAX];
    int ready = epoll_wait(poller, events, EVENTS_MAX, PATIENCE_MS);
    if (ready == 0) fail("no answer");
    for (int i = 0; i < ready; i++) {
      const struct link *link = events[i].data.ptr;
      if (!receive(link)) continue;
      answered += depth;
      if (now_ns() < stop) send_pipeline(link->client);
      else clients--;
    }
  }
  printf("%ld\n", answered);
}
