/* The bytes of requests and answers. */
#include "load.h"

enum {
  FIXED_ANSWER_BYTES = 8,
  KEY_BYTES_MAX = TAG_BYTES_MAX + 32,
  HEAD_BYTES_MAX = KEY_BYTES_MAX + 64, /* A command without its value. */
};

static void append(struct bytes *out, const void *data, size_t count) {
  memcpy(room(out, count), data, count);
  out->end += count;
}

static void append_value(struct bytes *out) {
  static char *value;
  if (value == NULL) {
    value = zeroed(1, options.value_bytes + 1);
    for (size_t i = 0; i < options.value_bytes; i++) value[i] = (char)('a' + (i * 7 + i / 26) % 26);
  }
  append(out, value, options.value_bytes);
}

void greet(struct bytes *out) {
  uint64_t size = options.value_bytes;
  if (options.protocol == FIXED) append(out, &size, sizeof size);
}

/* Without tags, the keys are those of `shardkv-cli bench`. */
static void encode_command(struct request request, struct bytes *out) {
  char key[KEY_BYTES_MAX], *at = room(out, HEAD_BYTES_MAX);
  const char *tag = options.tag_count > 0 ? options.tags[request.key % options.tag_count] : NULL;
  int length = tag == NULL ? sprintf(key, "bench:%u", request.key)
                           : sprintf(key, "{%s}:%08u", tag, request.key);
  if (!request.is_write) {
    out->end += (size_t)sprintf(at, "*2\r\n$3\r\nGET\r\n$%d\r\n%s\r\n", length, key);
    return;
  }
  out->end += (size_t)sprintf(at, "*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%u\r\n", length, key,
                              options.value_bytes);
  append_value(out);
  append(out, "\r\n", 2);
}

void encode(struct request request, struct bytes *out) {
  if (options.operation == TEMPLATE) {
    append(out, options.input.data, options.input.end);
    for (char *at = out->data + out->end - options.input.end; at < out->data + out->end; at++)
      if (*at == '#') *at = (char)('0' + random_number() % 10);
  } else if (options.protocol == FIXED) {
    append_value(out);
  } else {
    encode_command(request, out);
  }
}

static void note_error(struct answer *answer, const char *text, size_t count) {
  if (answer->error[0] == 0)
    snprintf(answer->error, sizeof answer->error, "%.*s", (int)count, text);
}

/* Reads one value, or the header of an array. Returns its size, or 0 if it is incomplete. */
static size_t decode_resp(const char *at, size_t count, struct answer *answer) {
  const char *end = memchr(at, '\n', count);
  if (end == NULL) return 0;
  long number = *at == '$' || *at == '*' ? atol(at + 1) : 0;
  size_t size = (size_t)(end + 1 - at) + (*at == '$' && number >= 0 ? (size_t)number + 2 : 0);
  if (size > count) return 0;
  if (*at == '*' && number > 0) answer->missing += number;
  if (*at == '-') note_error(answer, at + 1, (size_t)(end - at) - 2);
  if (number < 0 && (*at == '*' || options.operation == GET)) note_error(answer, "null", 4);
  return size;
}

/* Reads one response. Returns its size, or 0 if it is incomplete. */
static size_t decode_http(const char *at, size_t count, struct answer *answer) {
  const char *end = memmem(at, count, "\r\n\r\n", 4);
  if (end == NULL) return 0;
  const char *length = memmem(at, (size_t)(end - at), "Content-Length:", 15);
  size_t size = (size_t)(end + 4 - at) + (length == NULL ? 0 : (size_t)atol(length + 15));
  if (size > count) return 0;
  if (memcmp(at, "HTTP/1.1 200", 12) != 0) note_error(answer, at + 9, 3);
  return size;
}

bool decode(struct bytes *in, struct answer *answer) {
  if (answer->missing == 0) {
    answer->missing = options.replies;
    answer->error[0] = 0;
  }
  for (; answer->missing > 0; answer->missing--) {
    const char *at = in->data + in->first;
    size_t count = in->end - in->first, size = 0;
    switch (options.protocol) {
      case REDIS: size = decode_resp(at, count, answer); break;
      case HTTP: size = decode_http(at, count, answer); break;
      case FIXED: size = count < FIXED_ANSWER_BYTES ? 0 : FIXED_ANSWER_BYTES; break;
    }
    if (size == 0) return false;
    in->first += size;
  }
  return true;
}
