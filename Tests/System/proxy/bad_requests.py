"""Requests that the HTTP proxy and the HTTP port of a node refuse."""

from wires import chunked, request

POST = "POST / HTTP/1.1"
CHUNKED = "Transfer-Encoding: chunked"
FIELDS_MANY = tuple(f"A{number}: b" for number in range(201))
FIELDS_LONG = tuple(f"A{number}: {'b' * 4000}" for number in range(9))


def raw(*lines: str) -> bytes:
  return "\r\n".join([*lines, "", ""]).encode("latin-1")


# The name, what is sent, the statuses that are right, whether nginx keeps it.
REFUSED = [
  ("no Host", raw("GET / HTTP/1.1"), (400,), True),
  ("two Hosts", request("GET / HTTP/1.1", "Host: a", "Host: b"), (400,), True),
  ("the same Host twice", request("GET / HTTP/1.1", "Host: a", "Host: a"), (400,), True),
  ("a Host with a blank", request("GET / HTTP/1.1", "Host: a b"), (400,), True),
  ("a Host with a path", request("GET / HTTP/1.1", "Host: a/b"), (400,), True),
  ("a Host with a user", request("GET / HTTP/1.1", "Host: a@b"), (400,), False),
  ("length and coding",
   request(POST, "Content-Length: 5", CHUNKED, body=chunked(b"a")), (400,), True),
  ("coding and length",
   request(POST, CHUNKED, "Content-Length: 5", body=chunked(b"a")), (400,), True),
  *((f"a length of {value!r}",
     request(POST, f"Content-Length: {value}", body=b"hello"), (400,), True)
    for value in ("5x", "+5", "-5", "0x5", "5 5", "", "5.0", "99999999999999999999999")),
  ("lengths that differ in two lines",
   request(POST, "Content-Length: 5", "Content-Length: 6", body=b"hello!"), (400,), True),
  ("lengths that differ in one line",
   request(POST, "Content-Length: 5, 6", body=b"hello!"), (400,), True),
  ("a coding that is not chunked",
   request(POST, "Transfer-Encoding: gzip", body=b"hello"), (400,), False),
  ("chunked, and then another",
   request(POST, "Transfer-Encoding: chunked, gzip", body=chunked(b"a")), (400,), False),
  ("another, and then chunked",
   request(POST, "Transfer-Encoding: gzip, chunked", body=chunked(b"a")), (501,), True),
  ("another, and then chunked, in two lines",
   request(POST, "Transfer-Encoding: gzip", CHUNKED, body=chunked(b"a")), (501,), False),
  ("chunked twice", request(POST, CHUNKED, CHUNKED, body=chunked(b"a")), (400, 501), True),
  ("a coding with a vertical tab",
   request(POST, "Transfer-Encoding: \x0bchunked", body=chunked(b"a")), (400,), False),
  ("a coding in 1.0", request("POST / HTTP/1.0", CHUNKED, body=chunked(b"a")), (400,), True),
  ("a blank before the colon", request("GET / HTTP/1.1", "A : b"), (400,), True),
  ("a folded line", request("GET / HTTP/1.1", "A: b", " c"), (400,), True),
  ("a first field that begins with a blank",
   raw("GET / HTTP/1.1", " A: b", "Host: a"), (400,), True),
  ("a zero byte in a value", request("GET / HTTP/1.1", "A: b\0c"), (400,), True),
  ("a zero byte in a name", request("GET / HTTP/1.1", "A\0B: c"), (400,), True),
  ("a zero byte in the target", request("GET /a\0b HTTP/1.1"), (400,), True),
  ("a carriage return in a value", request("GET / HTTP/1.1", "A: b\rB: c"), (400,), True),
  ("a carriage return in the first line", request("GET /a\rb HTTP/1.1"), (400,), True),
  ("a fragment", request("GET /a#b HTTP/1.1"), (400,), False),
  ("a field without a colon", request("GET / HTTP/1.1", "nothing"), (400,), False),
  ("a field without a name", request("GET / HTTP/1.1", ": a"), (400,), True),
  ("a long target", request(f"GET /{'a' * 9000} HTTP/1.1"), (414,), True),
  ("many fields", request("GET / HTTP/1.1", *FIELDS_MANY), (431,), False),
  ("long fields", request("GET / HTTP/1.1", *FIELDS_LONG), (431,), False),
  ("one endless field", request("GET / HTTP/1.1", f"A: {'b' * 40_000}"), (431,), False),
  ("version 2.0", request("GET / HTTP/2.0"), (505,), True),
  ("no version at all", request("GET / HTTP"), (400,), True),
  ("CONNECT", request("CONNECT example.org:443 HTTP/1.1"), (501,), False),
  ("TRACE", request("TRACE / HTTP/1.1"), (405,), True),
  ("no HTTP at all", b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\r\n\r\n", (400,), True),
  ("a relative target", request("GET a HTTP/1.1"), (400,), True),
  ("a blank in the target", request("GET /a b HTTP/1.1"), (400,), True),
]
