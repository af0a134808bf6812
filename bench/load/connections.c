/* Each client has a connection to each address that it uses. One that ends is opened again for the
 * next request. */
#include "load.h"

#include <sys/epoll.h>

enum {
  ADDRESSES_MAX = 64,
  EVENTS_MAX = 1024,
  READ_BYTES = 1 << 14,
  HOPS_AT_ONCE = 4, /* So many redirections are followed without a pause. */
};
static const uint64_t RETRY_PAUSE = 5000000, TIMEOUT_CHECK_INTERVAL = 50000000;

/* First in, first out. The capacity is a power of two. */
struct queue {
  struct request *items;
  size_t first, count, capacity;
};

struct connection {
  int socket; /* 0 if there is none. */
  size_t address;
  bool is_open, is_unflushed;
  uint32_t events; /* Those that the poller watches. */
  struct connection *next_unflushed;
  struct queue sent;
  struct answer answer;
  struct bytes out, in;
};

static struct sockaddr_in addresses[ADDRESSES_MAX];
static size_t address_count, given_count;
static struct connection *connections[ADDRESSES_MAX], *unflushed;
static size_t targets[TAGS_MAX]; /* The address for the keys of each tag. */
static struct queue retries;
static int poller;

static void push(struct queue *queue, struct request request) {
  if (queue->count == queue->capacity) {
    size_t capacity = queue->capacity > 0 ? queue->capacity * 2 : 1;
    struct request *items = zeroed(capacity, sizeof *items);
    for (size_t i = 0; i < queue->count; i++)
      items[i] = queue->items[(queue->first + i) & (queue->capacity - 1)];
    free(queue->items);
    *queue = (struct queue){items, 0, queue->count, capacity};
  }
  queue->items[(queue->first + queue->count++) & (queue->capacity - 1)] = request;
}

static struct request pop(struct queue *queue) {
  struct request request = queue->items[queue->first];
  queue->first = (queue->first + 1) & (queue->capacity - 1);
  queue->count--;
  return request;
}

static size_t index_of(const char *text) {
  struct sockaddr_in found = address_of(text);
  for (size_t i = 0; i < address_count; i++)
    if (memcmp(&addresses[i], &found, sizeof found) == 0) return i;
  if (address_count == ADDRESSES_MAX) error(1, 0, "there are too many addresses");
  addresses[address_count] = found;
  connections[address_count] = zeroed(options.clients, sizeof(struct connection));
  for (size_t i = 0; i < options.clients; i++)
    connections[address_count][i].address = address_count;
  return address_count++;
}

static void watch(struct connection *connection, uint32_t events) {
  if (events == connection->events) return;
  struct epoll_event event = {.events = events, .data.ptr = connection};
  int operation = connection->events == 0 ? EPOLL_CTL_ADD : EPOLL_CTL_MOD;
  if (epoll_ctl(poller, operation, connection->socket, &event) != 0) fail("epoll");
  connection->events = events;
}

static void open_connection(struct connection *connection, bool waits) {
  connection->socket = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | (waits ? 0 : SOCK_NONBLOCK), 0);
  if (connection->socket < 0) fail("socket");
  struct sockaddr *address = (struct sockaddr *)&addresses[connection->address];
  connection->is_open = connect(without_delay(connection->socket), address, sizeof *addresses) == 0;
  if (!connection->is_open && errno != EINPROGRESS) fail("connect");
  greet(&connection->out);
  watch(connection, connection->is_open ? EPOLLIN : EPOLLOUT);
}

/* Connects the clients before the clock starts, if it is known whom they will ask. */
void open_connections(char **given, size_t count) {
  poller = epoll_create1(EPOLL_CLOEXEC);
  for (size_t i = 0; i < count; i++) index_of(given[i]);
  given_count = address_count;
  for (size_t client = 0; client < options.clients && options.tag_count == 0; client++)
    for (size_t address = 0; address < given_count; address++)
      if (options.has_owners || address == client % given_count)
        open_connection(&connections[address][client], true);
}

void submit(struct request request) {
  size_t address = request.client % given_count;
  if (options.tag_count > 0) address = targets[request.key % options.tag_count];
  if (options.has_owners) address = (unsigned char)options.input.data[request.key];
  if (address >= address_count) error(64, 0, "the owner of a key is not among the addresses");
  struct connection *connection = &connections[address][request.client];
  if (connection->socket == 0) open_connection(connection, false);
  encode(request, &connection->out);
  push(&connection->sent, request);
  if (connection->is_unflushed) return;
  connection->is_unflushed = true;
  connection->next_unflushed = unflushed;
  unflushed = connection;
}

static void retry(struct request request, uint64_t now) {
  request.retry = now + RETRY_PAUSE;
  push(&retries, request);
}

/* Nothing was sent on a connection that never opened, so a cluster client asks another node. */
static void hang_up(struct connection *connection, const char *outcome) {
  uint64_t now = now_ns();
  for (size_t i = 0; i < options.tag_count; i++)
    if (targets[i] == connection->address) targets[i] = (targets[i] + 1) % given_count;
  while (connection->sent.count > 0) {
    if (connection->is_open || options.tag_count == 0) finish(pop(&connection->sent), outcome, now);
    else retry(pop(&connection->sent), now);
  }
  close(connection->socket);
  connection->socket = 0;
  connection->events = 0;
  connection->is_open = false;
  connection->answer.missing = 0;
  connection->out.first = connection->out.end = connection->in.first = connection->in.end = 0;
}

static void flush(struct connection *connection) {
  struct bytes *out = &connection->out;
  if (!connection->is_open) return;
  while (out->first < out->end) {
    ssize_t count = send(connection->socket, out->data + out->first, out->end - out->first,
                         MSG_NOSIGNAL | MSG_DONTWAIT);
    if (count < 0 && errno == EAGAIN) break;
    if (count < 0) return hang_up(connection, "lost");
    out->first += (size_t)count;
  }
  watch(connection, EPOLLIN | (out->first < out->end ? EPOLLOUT : 0));
}

static bool has_timed_out(struct request request, uint64_t now) {
  return options.timeout > 0 && now > request.due + options.timeout;
}

static void take_answer(struct request request, const char *problem, uint64_t now) {
  if (options.tag_count == 0 || strncmp(problem, "MOVED ", 6) != 0 || has_timed_out(request, now))
    return finish(request, *problem == 0 ? "OK" : problem, now);
  targets[request.key % options.tag_count] = index_of(strrchr(problem, ' ') + 1);
  if (++request.hops % HOPS_AT_ONCE == 0) retry(request, now);
  else submit(request);
}

static void receive(struct connection *connection) {
  struct bytes *in = &connection->in;
  char *at = room(in, READ_BYTES);
  ssize_t count = recv(connection->socket, at, in->capacity - in->end, MSG_DONTWAIT);
  if (count < 0 && errno == EAGAIN) return;
  if (count <= 0) return hang_up(connection, "lost");
  in->end += (size_t)count;
  uint64_t now = now_ns();
  /* A server that refuses a connection may say so before it is asked. */
  while (connection->sent.count > 0 && decode(in, &connection->answer))
    take_answer(pop(&connection->sent), connection->answer.error, now);
}

static void handle(struct connection *connection, uint32_t events) {
  if (!connection->is_open && (events & (EPOLLERR | EPOLLHUP))) return hang_up(connection, "lost");
  connection->is_open = true;
  if (events & ~(uint32_t)EPOLLOUT) receive(connection);
  if (events & EPOLLOUT) flush(connection);
}

/* Returns whether a connection was given up. */
static bool check_timeouts(uint64_t now) {
  bool has_found = false;
  for (size_t address = 0; address < address_count; address++) {
    for (size_t client = 0; client < options.clients; client++) {
      struct queue *sent = &connections[address][client].sent;
      if (sent->count == 0 || !has_timed_out(sent->items[sent->first], now)) continue;
      hang_up(&connections[address][client], "timeout");
      has_found = true;
    }
  }
  return has_found;
}

void exchange(uint64_t until) {
  static uint64_t next_check;
  uint64_t now = now_ns();
  while (retries.count > 0 && retries.items[retries.first].retry <= now) {
    struct request request = pop(&retries);
    if (has_timed_out(request, now)) finish(request, "timeout", now);
    else submit(request);
  }
  if (retries.count > 0) until = earlier(until, retries.items[retries.first].retry);
  for (; unflushed != NULL; unflushed = unflushed->next_unflushed) {
    unflushed->is_unflushed = false;
    flush(unflushed);
    /* The clients of a connection that has just ended send their next requests at once. */
    if (unflushed->socket == 0) until = now;
  }
  if (now >= next_check) {
    next_check = now + TIMEOUT_CHECK_INTERVAL;
    if (options.timeout > 0 && check_timeouts(now)) until = now;
  }
  struct epoll_event events[EVENTS_MAX];
  struct timespec time = time_until(earlier(until, next_check));
  int count = epoll_pwait2(poller, events, EVENTS_MAX, &time, NULL);
  for (int i = 0; i < count; i++) handle(events[i].data.ptr, events[i].events);
}
