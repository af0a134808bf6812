/* Clients that each send a request, and the next one when they have its answers. One that has waited
 * for TIMEOUT seconds (0: no limit) closes its connection, and tries again on a new one.
 * Prints the requests a second that succeeded after WARMUP, and how many failed or timed out.
 *
 *   crowd CLIENTS TIMEOUT WARMUP SECONDS REPLIES PORT... <REQUEST
 *
 * Each # in the request becomes a random digit. It has REPLIES answers in RESP; with 0 it has one
 * in HTTP.
 */
#include "../shared.h"

#include <sys/epoll.h>

enum { REQUEST_BYTES = 1 << 14, READ_BYTES = 1 << 12, EVENTS_MAX = 512, LOOK_NS = 50000000 };

struct client {
  int socket, missing;
  bool failed, connecting;
  const char *port;
  uint64_t sent_at;
  struct bytes in;
};

static char request[REQUEST_BYTES];
static size_t request_bytes;
static int poller, replies;
static long succeeded, errors, timeouts;

static void watch(struct client *client, int operation, uint32_t events) {
  struct epoll_event event = {.events = events, .data.ptr = client};
  if (epoll_ctl(poller, operation, client->socket, &event) != 0) fail("epoll");
}

static void open_connection(struct client *client) {
  struct sockaddr_in address = address_of(client->port);
  client->socket = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (connect(client->socket, (struct sockaddr *)&address, sizeof address) != 0 &&
      errno != EINPROGRESS)
    fail("connect");
  without_delay(client->socket);
  client->connecting = true;
  client->sent_at = now_ns();
  client->in.first = client->in.end = 0;
  watch(client, EPOLL_CTL_ADD, EPOLLOUT);
}

static void reconnect(struct client *client, long *count) {
  ++*count;
  close(client->socket);
  open_connection(client);
}

static void ask(struct client *client) {
  char text[REQUEST_BYTES];
  for (size_t i = 0; i < request_bytes; i++)
    text[i] = request[i] == '#' ? (char)('0' + random() % 10) : request[i];
  client->missing = replies > 0 ? replies : 1;
  client->failed = false;
  client->sent_at = now_ns();
  if (send(client->socket, text, request_bytes, MSG_NOSIGNAL) != (ssize_t)request_bytes)
    reconnect(client, &errors);
}

/* Takes the next value or header of RESP, and returns its size; 0: it is incomplete. */
static size_t take_resp(struct client *client, const char *at, size_t count) {
  const char *end = memchr(at, '\n', count);
  if (end == NULL) return 0;
  long number = atol(at + 1);
  size_t size = (size_t)(end + 1 - at) + (*at == '$' && number >= 0 ? (size_t)number + 2 : 0);
  if (size > count) return 0;
  client->missing += (*at == '*' && number > 0 ? (int)number : 0) - 1;
  if (*at == '-' || (*at == '*' && number < 0)) client->failed = true;
  return size;
}

static size_t take_http(struct client *client, const char *at, size_t count) {
  const char *end = memmem(at, count, "\r\n\r\n", 4);
  if (end == NULL) return 0;
  const char *length = memmem(at, (size_t)(end - at), "Content-Length:", 15);
  size_t size = (size_t)(end + 4 - at) + (length == NULL ? 0 : (size_t)atol(length + 15));
  if (size > count) return 0;
  client->missing = 0;
  client->failed = memcmp(at, "HTTP/1.1 200", 12) != 0;
  return size;
}

static void receive(struct client *client) {
  struct bytes *in = &client->in;
  ssize_t count = recv(client->socket, room(in, READ_BYTES), READ_BYTES, 0);
  if (count < 0 && errno == EAGAIN) return;
  if (count <= 0) return reconnect(client, &errors);
  in->end += (size_t)count;
  for (size_t size = 1; size > 0 && client->missing > 0; in->first += size)
    size = (replies > 0 ? take_resp : take_http)(client, in->data + in->first, in->end - in->first);
  if (client->missing > 0) return;
  ++*(client->failed ? &errors : &succeeded);
  ask(client);
}

static void serve(struct client *client) {
  if (!client->connecting) return receive(client);
  client->connecting = false;
  watch(client, EPOLL_CTL_MOD, EPOLLIN);
  ask(client);
}

int main(int count, char **arguments) {
  if (count < 7) return 64;
  int total = atoi(arguments[1]);
  uint64_t timeout = (uint64_t)(atof(arguments[2]) * 1e9);
  double seconds = atof(arguments[4]);
  replies = atoi(arguments[5]);
  request_bytes = fread(request, 1, sizeof request, stdin);
  poller = epoll_create1(EPOLL_CLOEXEC);
  struct client *clients = calloc((size_t)total, sizeof *clients);
  if (clients == NULL) fail("memory");
  for (int i = 0; i < total; i++) {
    clients[i].port = arguments[6 + i % (count - 6)];
    open_connection(&clients[i]);
  }
  uint64_t start = now_ns() + (uint64_t)(atof(arguments[3]) * 1e9), next_look = 0;
  uint64_t stop = start + (uint64_t)(seconds * 1e9);
  for (uint64_t now = now_ns(); now < stop; now = now_ns()) {
    if (now < start) succeeded = errors = timeouts = 0;
    struct epoll_event events[EVENTS_MAX];
    int ready = epoll_wait(poller, events, EVENTS_MAX, LOOK_NS / 1000000);
    for (int i = 0; i < ready; i++) serve(events[i].data.ptr);
    if (timeout == 0 || now < next_look) continue;
    next_look = now + LOOK_NS;
    for (int i = 0; i < total; i++)
      if (clients[i].sent_at + timeout < now) reconnect(&clients[i], &timeouts);
  }
  printf("{\"operationsPerSecond\": %.1f, \"errors\": %ld, \"unknown\": %ld}\n",
         (double)succeeded / seconds, errors, timeouts);
}
