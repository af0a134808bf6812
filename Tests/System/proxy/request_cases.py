"""What the proxy asks of requests."""

import functools

from proxies import Settings
from stage import Stage, case, equal
from wires import OK, chunked, request, response

POST = "POST / HTTP/1.1"
CHUNKED = "Transfer-Encoding: chunked"
FIELDS_MANY = tuple(f"A{number}: b" for number in range(201))
FIELDS_LONG = tuple(f"A{number}: {'b' * 4000}" for number in range(9))


def raw(*lines: str) -> bytes:
  return "\r\n".join([*lines, "", ""]).encode("latin-1")


# Row of the rules, name, what is sent, the statuses that are right, whether nginx keeps it.
REFUSED: list[tuple[str, str, bytes, tuple[int, ...], bool]] = [
  ("Host", "no Host", raw("GET / HTTP/1.1"), (400,), True),
  ("Host", "two Hosts", request("GET / HTTP/1.1", "Host: a", "Host: b"), (400,), True),
  ("Host", "the same Host twice", request("GET / HTTP/1.1", "Host: a", "Host: a"), (400,), True),
  ("Host", "a Host with a blank", request("GET / HTTP/1.1", "Host: a b"), (400,), True),
  ("Host", "a Host with a path", request("GET / HTTP/1.1", "Host: a/b"), (400,), True),
  ("Host", "a Host with a user", request("GET / HTTP/1.1", "Host: a@b"), (400,), False),
  ("Content-Length and Transfer-Encoding", "length and coding",
   request(POST, "Content-Length: 5", CHUNKED, body=chunked(b"a")), (400,), True),
  ("Content-Length and Transfer-Encoding", "coding and length",
   request(POST, CHUNKED, "Content-Length: 5", body=chunked(b"a")), (400,), True),
  *(("Content-Length not only digits", f"a length of {value!r}",
     request(POST, f"Content-Length: {value}", body=b"hello"), (400,), True)
    for value in ("5x", "+5", "-5", "0x5", "5 5", "", "5.0", "99999999999999999999999")),
  ("Content-Length not only digits", "lengths that differ in two lines",
   request(POST, "Content-Length: 5", "Content-Length: 6", body=b"hello!"), (400,), True),
  ("Content-Length not only digits", "lengths that differ in one line",
   request(POST, "Content-Length: 5, 6", body=b"hello!"), (400,), True),
  ("Last coding", "a coding that is not chunked",
   request(POST, "Transfer-Encoding: gzip", body=b"hello"), (400,), False),
  ("Last coding", "chunked, and then another",
   request(POST, "Transfer-Encoding: chunked, gzip", body=chunked(b"a")), (400,), False),
  ("Last coding", "another, and then chunked",
   request(POST, "Transfer-Encoding: gzip, chunked", body=chunked(b"a")), (501,), True),
  ("Last coding", "another, and then chunked, in two lines",
   request(POST, "Transfer-Encoding: gzip", CHUNKED, body=chunked(b"a")), (501,), False),
  ("Last coding", "chunked twice",
   request(POST, CHUNKED, CHUNKED, body=chunked(b"a")), (400, 501), True),
  ("Last coding", "a coding with a vertical tab",
   request(POST, "Transfer-Encoding: \x0bchunked", body=chunked(b"a")), (400,), False),
  ("Transfer-Encoding in 1.0", "a coding in 1.0",
   request("POST / HTTP/1.0", CHUNKED, body=chunked(b"a")), (400,), True),
  ("Space before the colon", "a blank before the colon",
   request("GET / HTTP/1.1", "A : b"), (400,), True),
  ("Space before the colon", "a folded line",
   request("GET / HTTP/1.1", "A: b", " c"), (400,), True),
  ("Space before the colon", "a first field that begins with a blank",
   raw("GET / HTTP/1.1", " A: b", "Host: a"), (400,), True),
  ("Space before the colon", "a zero byte in a value",
   request("GET / HTTP/1.1", "A: b\0c"), (400,), True),
  ("Space before the colon", "a zero byte in a name",
   request("GET / HTTP/1.1", "A\0B: c"), (400,), True),
  ("Space before the colon", "a zero byte in the target",
   request("GET /a\0b HTTP/1.1"), (400,), True),
  ("Space before the colon", "a carriage return in a value",
   request("GET / HTTP/1.1", "A: b\rB: c"), (400,), True),
  ("Space before the colon", "a carriage return in the first line",
   request("GET /a\rb HTTP/1.1"), (400,), True),
  ("Space before the colon", "a fragment", request("GET /a#b HTTP/1.1"), (400,), False),
  ("Space before the colon", "a field without a colon",
   request("GET / HTTP/1.1", "nothing"), (400,), False),
  ("Space before the colon", "a field without a name",
   request("GET / HTTP/1.1", ": a"), (400,), True),
  ("Line > 8 KiB", "a long target", request(f"GET /{'a' * 9000} HTTP/1.1"), (414,), True),
  ("Line > 8 KiB", "many fields", request("GET / HTTP/1.1", *FIELDS_MANY), (431,), False),
  ("Line > 8 KiB", "long fields", request("GET / HTTP/1.1", *FIELDS_LONG), (431,), False),
  ("Line > 8 KiB", "one endless field",
   request("GET / HTTP/1.1", f"A: {'b' * 40_000}"), (431,), False),
  ("Version 2.0", "version 2.0", request("GET / HTTP/2.0"), (505,), True),
  ("Version 2.0", "no version at all", request("GET / HTTP"), (400,), True),
  ("Version 2.0", "CONNECT", request("CONNECT example.org:443 HTTP/1.1"), (501,), False),
  ("Version 2.0", "TRACE", request("TRACE / HTTP/1.1"), (405,), True),
  ("First line", "no HTTP at all", b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\r\n\r\n",
   (400,), True),
  ("First line", "a relative target", request("GET a HTTP/1.1"), (400,), True),
  ("First line", "a blank in the target", request("GET /a b HTTP/1.1"), (400,), True),
]


def refuse(stage: Stage, sent: bytes, statuses: tuple[int, ...]) -> None:
  stage.refuse(sent, *statuses)


for row, name, sent, statuses, is_kept in REFUSED:
  case(row, name, nginx=is_kept)(functools.partial(refuse, sent=sent, statuses=statuses))


@case("Content-Length not only digits", "equal lengths become one", nginx=False)
def equal_lengths(stage: Stage) -> None:
  seen, _ = stage.exchange(request(POST, "Content-Length: 5", "Content-Length: 5", body=b"hello"))
  equal((seen.values("Content-Length"), seen.body), (["5"], b"hello"), "length and body")


@case("One empty line before the request", "an empty line before the request")
def empty_line(stage: Stage) -> None:
  seen, got = stage.exchange(b"\r\n" + request("GET /a HTTP/1.1"))
  equal((seen.line, got.status), ("GET /a HTTP/1.1", 200), "request and status")


@case("One empty line before the request", "lines that end in LF alone")
def line_feeds(stage: Stage) -> None:
  seen, got = stage.exchange(b"GET /a HTTP/1.1\nHost: example.org\nA: b\n\n")
  equal((seen.line, seen.values("A"), got.status), ("GET /a HTTP/1.1", ["b"], 200), "the request")


@case("Line > 8 KiB", "a body over the limit by its length", Settings(body_bytes_max=1000))
def long_body(stage: Stage) -> None:
  stage.refuse(request(POST, "Content-Length: 1001", body=b"a" * 1001), 413)


@case("Line > 8 KiB", "a body over the limit by its chunks", Settings(body_bytes_max=1000))
def long_chunks(stage: Stage) -> None:
  client = stage.client()
  client.offer(request(POST, CHUNKED, body=chunked(b"a" * 600, b"a" * 600)))
  equal(stage.response(client).status, 413, "status")
  client.expect_end()


@case("Line > 8 KiB", "a body at the limit", Settings(body_bytes_max=1000))
def body_at_limit(stage: Stage) -> None:
  seen, got = stage.exchange(request(POST, "Content-Length: 1000", body=b"a" * 1000))
  equal((len(seen.body), got.status), (1000, 200), "length and status")


@case("First line", "a chunked body that is none")
def broken_chunks(stage: Stage) -> None:
  for body in (b"x\r\na\r\n0\r\n\r\n", b"-1\r\na\r\n0\r\n\r\n", b"0x1\r\na\r\n0\r\n\r\n",
               b"\r\na\r\n0\r\n\r\n", b"1\r\nab\r\n0\r\n\r\n", b"fffffffffffffffff\r\na"):
    client = stage.client()
    client.offer(request(POST, CHUNKED, body=body))
    equal(stage.response(client).status, 400, f"status of {body!r}")
    client.expect_end()
    # Its head may have been forwarded; the end never is.
    if wire := stage.next_backend(0.01):
      equal(wire.all().endswith(b"0\r\n\r\n"), False, "the backend sees an end")


@case("Line > 8 KiB", "a line of 8,000 bytes and fields of 30,000 are allowed",
      nginx=False)
def long_head(stage: Stage) -> None:
  target = f"/{'a' * 7900}"
  fields = [f"A{number}: {'b' * 5000}" for number in range(6)]
  seen, got = stage.exchange(request(f"GET {target} HTTP/1.1", *fields))
  equal((seen.target, len(seen.values("A5")), got.status), (target, 1, 200), "what arrives")


@case("Line > 8 KiB", "one field of 20,000 bytes is allowed", nginx=False)
def long_field(stage: Stage) -> None:
  seen, got = stage.exchange(request("GET / HTTP/1.1", f"Cookie: {'a' * 20_000}"))
  equal((len(seen.value("Cookie") or ""), got.status), (20_000, 200), "what arrives")


@case("After each refusal", "the answer reaches who goes on sending", in_pieces=False)
def lingering_close(stage: Stage) -> None:
  client = stage.client()
  client.offer(request(POST, "Content-Length: 5x"))
  client.offer(b"a" * 3_000_000)
  equal(stage.response(client).status, 400, "status")


@case("Absolute form", "its authority replaces Host", nginx=False)
def absolute_form(stage: Stage) -> None:
  sent = request("GET http://one.example:81/a?b HTTP/1.1", "Host: two.example")
  seen, _ = stage.exchange(sent)
  equal((seen.target, seen.values("Host")), ("/a?b", ["one.example:81"]), "target and Host")


@case("Absolute form", "without a path it is the root", nginx=False)
def absolute_root(stage: Stage) -> None:
  seen, _ = stage.exchange(request("GET http://one.example?b HTTP/1.1"))
  equal((seen.target, seen.values("Host")), ("/?b", ["one.example"]), "target and Host")


@case("Path and query", "they are forwarded byte by byte")
def target_bytes(stage: Stage) -> None:
  for target in ("/a%2Fb/%2e%2E/c//d/./e?x=%20&y=+&&=#"[:-1], "/%C3%A4?%zz", "/a?b?c=/../d",
                 "/a;b=1,2/(c)'!*~$@:", "/?", "//a"):
    seen, _ = stage.exchange(request(f"GET {target} HTTP/1.1"))
    equal(seen.line, f"GET {target} HTTP/1.1", "first line")


@case("Path and query", "OPTIONS of the whole server", nginx=False)
def whole_server(stage: Stage) -> None:
  seen, _ = stage.exchange(request("OPTIONS * HTTP/1.1"))
  equal(seen.line, "OPTIONS * HTTP/1.1", "first line")


@case("Path and query", "routes compare the decoded path without dot segments",
      Settings(routes=(("/", 0), ("/admin", 1))), backends=2)
def routes(stage: Stage) -> None:
  for target, number in (
    ("/a", 0), ("/admin", 1), ("/%61dmin/x", 1), ("/a/../admin", 1), ("/a/%2e%2E/admin/", 1),
    ("/./admin?a", 1), ("/admin/../a", 0), ("/a?/admin", 0),
  ):
    client = stage.send(request(f"GET {target} HTTP/1.1"))
    wire, seen = stage.request()
    equal((wire.number, seen.target), (number, target), f"backend and target of {target}")
    wire.send(OK)
    stage.response(client)


@case("Pipelining", "answers come in the order of requests")
def pipeline(stage: Stage) -> None:
  client = stage.send(
    request("GET /1 HTTP/1.1") + request("POST /2 HTTP/1.1", "Content-Length: 2", body=b"hi")
    + request("HEAD /3 HTTP/1.1") + request("GET /4 HTTP/1.1"))
  methods = ("GET", "POST", "HEAD", "GET")
  for number, method in enumerate(methods, 1):
    wire, seen = stage.request()
    equal(seen.line, f"{method} /{number} HTTP/1.1", "request")
    stage.expect_no_request(0.01)
    body = b"" if method == "HEAD" else b"%d" % number
    wire.send(response("Content-Length: 1", body=body))
  for number, method in enumerate(methods, 1):
    equal(stage.response(client, method).body, b"" if method == "HEAD" else b"%d" % number, "body")


@case("Pipelining", "more than fits in a buffer")
def long_pipeline(stage: Stage) -> None:
  client, count = stage.client(), 300
  body = b"a" * 100_000
  client.send(
    b"".join(request(f"GET /{number} HTTP/1.1", f"A: {'b' * 100}") for number in range(count))
    + request("PUT /last HTTP/1.1", f"Content-Length: {len(body)}", body=body))
  for number in range(count):
    wire, seen = stage.request()
    equal(seen.target, f"/{number}", "target")
    wire.socket.sendall(response("Content-Length: 3", body=b"%03d" % number))
    equal(stage.response(client).body, b"%03d" % number, "body")
  wire, seen = stage.request()
  equal((seen.target, seen.body), ("/last", body), "the last request")


@case("Pipelining", "a refusal behind an answer")
def pipeline_refused(stage: Stage) -> None:
  client, wire = stage.ask(request("GET /1 HTTP/1.1") + request("GET /2 HTTP/1.1", "Host: a b"))
  wire.send(OK)
  equal([stage.response(client).status for _ in range(2)], [200, 400], "statuses")
  client.expect_end()


@case("Client half-closes", "it gets its slow answer", nginx=False)
def half_close(stage: Stage) -> None:
  client = stage.send(request())
  client.end()
  wire, _ = stage.request()
  equal(wire.is_silent(0.1), True, "the backend's connection goes on")
  wire.send(response("Content-Length: 4", body=b"ab"))
  equal(client.until(b"\r\n\r\n")[:12], b"HTTP/1.1 200", "status line")
  equal(client.exactly(2), b"ab", "what is there")
  wire.send(b"cd")
  equal(client.all(), b"cd", "the rest, and then the end")


@case("Client half-closes", "it closes within a request")
def broken_request(stage: Stage) -> None:
  client = stage.send(request(POST, "Content-Length: 10", body=b"hello"))
  client.close()
  if wire := stage.next_backend(0.3):
    wire.until(b"\r\n\r\n")
    equal(b"hello".startswith(wire.all()), True, "the backend gets no more before the end")
  seen, _ = stage.exchange(request())
  equal(seen.line, "GET / HTTP/1.1", "the next request")
