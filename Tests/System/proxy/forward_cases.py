"""What becomes of messages on their way through the proxy."""

import re
import select
import time

from processes import resident_bytes
from proxies import Settings
from stage import Stage, case, equal
from wires import OK, Failed, Message, Wire, chunked, request, response

POST = "POST / HTTP/1.1"
CHUNKED = "Transfer-Encoding: chunked"
UPGRADE = ("Connection: Upgrade", "Upgrade: websocket")
SWITCHING = response(*UPGRADE, status="101 Switching Protocols")
DATE = "Sun, 06 Nov 1994 08:49:37 GMT"


def still_serves(stage: Stage, client: Wire) -> None:
  """The client's connection is good for another request."""
  client.send(request("GET /again HTTP/1.1"))
  wire, seen = stage.request()
  equal(seen.line, "GET /again HTTP/1.1", "the next request")
  wire.send(response("Content-Length: 5", body=b"again"))
  equal(stage.response(client).body, b"again", "the next answer")


def answer(stage: Stage, sent: bytes, *answers: bytes, to: str = "GET") -> tuple[Wire, Message]:
  """One request and its answer, and the client's connection."""
  client, wire = stage.ask(sent)
  wire.send(b"".join(answers))
  return client, stage.response(client, to)


@case("Both ways remove", "what concerns the client's connection alone", nginx=False)
def request_hops(stage: Stage) -> None:
  seen, _ = stage.exchange(request(
    "GET / HTTP/1.1", "Connection: X-One, keep-alive,x-two", "X-One: 1", "X-TWO: 2", "X-Three: 3",
    "Keep-Alive: timeout=5", "Proxy-Connection: keep-alive", "Upgrade: websocket",
    "TE: trailers, gzip"))
  for name in ("X-One", "X-Two", "Keep-Alive", "Proxy-Connection", "Upgrade"):
    equal(seen.values(name), [], name)
  equal((seen.values("X-Three"), seen.values("TE")), (["3"], ["trailers"]), "X-Three and TE")


@case("Both ways remove", "what concerns the backend's connection alone", nginx=False)
def response_hops(stage: Stage) -> None:
  client, got = answer(stage, request(), response(
    "Connection: X-One, close", "X-One: 1", "X-Three: 3", "Keep-Alive: timeout=5",
    "Proxy-Connection: close", "Content-Length: 0"))
  for name in ("X-One", "Keep-Alive", "Proxy-Connection"):
    equal(got.values(name), [], name)
  equal(got.values("X-Three"), ["3"], "X-Three")
  still_serves(stage, client)


@case("Both ways remove", "not what a message cannot do without")
def abused_connection(stage: Stage) -> None:
  seen, _ = stage.exchange(request(
    POST, "Connection: Host, Content-Length, X-Forwarded-For, Via", "Content-Length: 5",
    body=b"hello"))
  equal((seen.values("Host"), seen.body), (["example.org"], b"hello"), "Host and body")
  equal(seen.values("X-Forwarded-For"), ["127.0.0.1"], "X-Forwarded-For")


@case("Both ways remove", "all other fields pass as they came")
def fields_pass(stage: Stage) -> None:
  """Names, order, empty values, bytes of other alphabets, and what looks like a field that goes."""
  fields = [
    ("X-cASE", "1"), ("Accept", ""), ("X-Bytes", "\xe4\xf6 \xc3\xa4\tb"), ("X-Case", "2,  3 ;"),
    ("Connection-Id", "4"), ("Keep-Alive-X", "5"), ("TEA", "6"), ("Upgrade-Insecure-Requests", "1"),
    ("X", ":a: b"), ("Hosts", "7"), ("Via-X", "8"), ("Dates", "9"), ("X-Forwarded", "10")]
  lines = [f"{name}:{value} \t" for name, value in fields]
  for sent in (lines, [*lines[:5], "Connection: a, b , ,c,,", *lines[5:]]):
    for message in stage.exchange(
      request("GET / HTTP/1.1", "Host: example.org", *sent),
      response(*sent, "Content-Length: 0")):
      names = {name for name, _ in fields}
      equal([one for one in message.fields if one[0] in names], fields, "fields")


@case("Both ways remove", "Connection: close is the client's alone")
def client_closes(stage: Stage) -> None:
  client, wire = stage.ask(request("GET / HTTP/1.1", "Connection: close"))
  wire.send(OK)
  equal((stage.response(client).value("Connection") or "").lower(), "close", "Connection")
  client.expect_end()
  equal(wire.is_silent(0.02), True, "the backend's connection goes on")


@case("Host", "it is forwarded unchanged")
def host_unchanged(stage: Stage) -> None:
  seen, _ = stage.exchange(request("GET / HTTP/1.1", "Host: Example.ORG:8080"))
  equal(seen.values("Host"), ["Example.ORG:8080"], "Host")


@case("Host", "the backend's name if that is set", Settings(sends_backend_as_host=True),
      nginx=False)
def host_of_backend(stage: Stage) -> None:
  seen, _ = stage.exchange(request())
  equal(seen.values("Host"), [f"127.0.0.1:{stage.ports[0]}"], "Host")


CLAIMS = ("X-Forwarded-For: 192.0.2.1", "X-Forwarded-Proto: https",
          "X-Forwarded-Host: other.example", "Forwarded: for=192.0.2.1;proto=https")


@case("X-Forwarded-For", "what strangers claim is dropped")
def claims_dropped(stage: Stage) -> None:
  seen, _ = stage.exchange(request("GET / HTTP/1.1", *CLAIMS, CLAIMS[0]))
  equal(seen.values("X-Forwarded-For"), ["127.0.0.1"], "X-Forwarded-For")
  equal(seen.values("X-Forwarded-Proto"), ["http"], "X-Forwarded-Proto")
  equal(seen.values("X-Forwarded-Host"), ["example.org"], "X-Forwarded-Host")
  equal("192.0.2.1" in (seen.value("Forwarded") or ""), False, "the claim is in Forwarded")


@case("X-Forwarded-For", "what trusted proxies say is kept", Settings(trusts=True), nginx=False)
def claims_kept(stage: Stage) -> None:
  seen, _ = stage.exchange(request("GET / HTTP/1.1", *CLAIMS, "X-Forwarded-For: 192.0.2.2"))
  equal(seen.value("X-Forwarded-For"), "192.0.2.1, 192.0.2.2, 127.0.0.1", "X-Forwarded-For")
  equal(seen.value("X-Forwarded-Proto"), "https", "X-Forwarded-Proto")
  equal(seen.value("X-Forwarded-Host"), "other.example", "X-Forwarded-Host")
  first, _, rest = (seen.value("Forwarded") or "").partition(",")
  equal((first, "for=127.0.0.1" in rest.lower().replace('"', "")),
        ("for=192.0.2.1;proto=https", True), "Forwarded, and that it was appended to")


@case("Via", "requests get it behind those of others", nginx=False)
def via(stage: Stage) -> None:
  seen, _ = stage.exchange(request("GET / HTTP/1.1", "Via: 1.0 fred"))
  equal(seen.value("Via"), "1.0 fred, 1.1 shardkv-proxy", "Via")


@case("Via", "it can be switched off", Settings(sends_via=False))
def no_via(stage: Stage) -> None:
  seen, _ = stage.exchange(request())
  equal(seen.values("Via"), [], "Via")


@case("Body with length", "a length stays a length")
def length_stays(stage: Stage) -> None:
  body = bytes(range(256)) * 1000
  seen, got = stage.exchange(
    request(POST, f"Content-Length: {len(body)}", body=body),
    response(f"Content-Length: {len(body)}", body=body))
  for message in (seen, got):
    equal((message.body, message.is_chunked), (body, False), "body, and whether it is chunked")


@case("Body with length", "chunks stay chunks without their extensions", nginx=False)
def chunks_stay(stage: Stage) -> None:
  body = b'5;a=b\r\nhello\r\n6 ; c="d;\\"e"\r\n world\r\n00\r\n\r\n'
  seen, got = stage.exchange(request(POST, CHUNKED, body=body), response(CHUNKED, body=body))
  for message in (seen, got):
    equal((message.body, message.is_chunked), (b"hello world", True), "body, and if it is chunked")


@case("Body with length", "trailers are kept", nginx=False)
def trailers_kept(stage: Stage) -> None:
  body = chunked(b"hello", end=b"0\r\nX-Sum: 1\r\nX-More: 2\r\n\r\n")
  seen, got = stage.exchange(
    request(POST, CHUNKED, "TE: trailers", "Trailer: X-Sum", body=body),
    response(CHUNKED, "Trailer: X-Sum", body=body))
  for message in (seen, got):
    equal(message.trailers, [("X-Sum", "1"), ("X-More", "2")], "trailers")


@case("Body with length", "pieces pass as they come")
def streams(stage: Stage) -> None:
  client = stage.send(request(POST, CHUNKED, body=b"5\r\nhello\r\n"))
  wire = stage.backend()
  read_piece(wire, b"hello")
  client.send(b"0\r\n\r\n")
  wire.until(b"0\r\n\r\n")
  wire.send(response(CHUNKED, body=b"5\r\nworld\r\n"))
  read_piece(client, b"world")
  wire.send(b"0\r\n\r\n")
  client.until(b"0\r\n\r\n")
  still_serves(stage, client)


def read_piece(wire: Wire, expected: bytes) -> None:
  message = wire.head()
  while len(message.body) < len(expected) and wire.chunk(message):
    pass
  equal(message.body, expected, "the first piece")


@case("Expect", "the backend alone says whether to go on", nginx=False)
def expect(stage: Stage) -> None:
  client = stage.send(request(POST, "Expect: 100-continue", "Content-Length: 5"))
  wire = stage.backend()
  equal(wire.head().value("Expect"), "100-continue", "Expect")
  equal(client.is_silent(0.05), True, "the client hears nothing yet")
  wire.send(response(status="100 Continue"))
  equal(stage.response(client).status, 100, "first status")
  client.send(b"hello")
  equal(wire.exactly(5), b"hello", "body")
  wire.send(OK)
  equal(stage.response(client).status, 200, "last status")
  still_serves(stage, client)


@case("Expect", "the backend refuses before the body", nginx=False)
def expect_refused(stage: Stage) -> None:
  client = stage.send(request(POST, "Expect: 100-continue", "Content-Length: 5"))
  wire = stage.backend()
  wire.head()
  wire.send(response("Content-Length: 0", status="417 Expectation Failed"))
  equal(stage.response(client).status, 417, "status")


@case("Other 1xx", "they are forwarded", nginx=False)
def early_hints(stage: Stage) -> None:
  client, wire = stage.ask(request())
  wire.send(response("Link: </a.css>; rel=preload", status="103 Early Hints"))
  first = stage.response(client)
  equal((first.status, first.value("Link")), (103, "</a.css>; rel=preload"), "status and Link")
  wire.send(response(status="102 Processing") + OK)
  equal([stage.response(client).status for _ in range(2)], [102, 200], "the others")
  still_serves(stage, client)


@case("Other 1xx", "not to clients of 1.0", nginx=False)
def early_hints_for_old(stage: Stage) -> None:
  _, got = answer(stage, request("GET / HTTP/1.0"), response(status="103 Early Hints"), OK)
  equal(got.status, 200, "first status")


@case("Answers to HEAD", "HEAD has no body, though there is a length")
def head(stage: Stage) -> None:
  client, got = answer(stage, request("HEAD / HTTP/1.1"), response("Content-Length: 5"), to="HEAD")
  equal(got.value("Content-Length"), "5", "Content-Length")
  still_serves(stage, client)


@case("Answers to HEAD", "HEAD of a chunked answer")
def head_chunked(stage: Stage) -> None:
  client, got = answer(stage, request("HEAD / HTTP/1.1"), response(CHUNKED), to="HEAD")
  equal(got.status, 200, "status")
  still_serves(stage, client)


@case("Answers to HEAD", "204 and 304 have no body, though there is a length")
def no_content(stage: Stage) -> None:
  for status in ("204 No Content", "304 Not Modified"):
    client, got = answer(stage, request(), response("Content-Length: 5", status=status))
    equal(got.status, int(status[:3]), "status")
    still_serves(stage, client)


@case("Client is 1.0", "it gets no chunks")
def old_client(stage: Stage) -> None:
  client, got = answer(stage, request("GET / HTTP/1.0"),
                       response(CHUNKED, body=chunked(b"hello", b" world")))
  equal((got.is_chunked, got.body), (False, b"hello world"), "whether there are chunks, and body")
  client.expect_end()


@case("Client is 1.0", "without Host, and backends get one all the same", nginx=False)
def old_without_host(stage: Stage) -> None:
  seen, _ = stage.exchange(b"GET / HTTP/1.0\r\n\r\n")
  equal((seen.line, len(seen.values("Host"))), ("GET / HTTP/1.1", 1), "first line, and Hosts")


@case("Client is 1.0", "it may keep its connection")
def old_keeps(stage: Stage) -> None:
  client, got = answer(stage, request("GET / HTTP/1.0", "Connection: keep-alive"), OK)
  equal((got.value("Connection") or "").lower(), "keep-alive", "Connection")
  still_serves(stage, client)


@case("Answer until close", "chunks to 1.1")
def until_close(stage: Stage) -> None:
  client, _ = stage.fail(request(), response(body=b"hello"))
  got = stage.response(client)
  equal((got.is_chunked, got.body), (True, b"hello"), "whether there are chunks, and body")
  still_serves(stage, client)


@case("Answer with length and coding", "chunks win", nginx=False)
def length_and_chunks(stage: Stage) -> None:
  client, got = answer(stage, request(), response(
    "Content-Length: 3", CHUNKED, body=chunked(b"hello")))
  equal((got.values("Content-Length"), got.body), ([], b"hello"), "length and body")
  client.send(request())
  equal(stage.request()[1].line, "GET / HTTP/1.1", "the next request")


@case("Head of an answer", "it gets a Date if it has none")
def date(stage: Stage) -> None:
  _, got = stage.exchange(request())
  pattern = r"(Mon|Tue|Wed|Thu|Fri|Sat|Sun), \d\d [A-Z][a-z]{2} \d{4} \d\d:\d\d:\d\d GMT"
  equal(bool(re.fullmatch(pattern, got.value("Date") or "")), True, f"{got.value('Date')} is one")


@case("Head of an answer", "its own Date stays", nginx=False)
def own_date(stage: Stage) -> None:
  _, got = stage.exchange(request(), response(f"Date: {DATE}", "Content-Length: 0"))
  equal(got.values("Date"), [DATE], "Date")


@case("Head of an answer", "a folded line becomes a blank", nginx=False)
def folded(stage: Stage) -> None:
  _, got = stage.exchange(request(), response("A: b", "\t c", "Content-Length: 0"))
  equal(re.sub(" +", " ", got.value("A") or ""), "b c", "the field")


@case("Head of an answer", "blanks before a colon are removed", nginx=False)
def blank_before_colon(stage: Stage) -> None:
  _, got = stage.exchange(request(), response("A : b", "Content-Length : 2", body=b"ok"))
  equal((got.values("A"), got.body), (["b"], b"ok"), "the field and the body")


@case("Head of an answer", "equal fields stay apart and in order")
def cookies(stage: Stage) -> None:
  _, got = stage.exchange(request(), response(
    "Set-Cookie: a=1, b", "X: 1", "Set-Cookie: c=2", "Content-Length: 0"))
  equal(got.values("Set-Cookie"), ["a=1, b", "c=2"], "Set-Cookie")


@case("Head of an answer", "the words after the status, and what is odd in a value, stay")
def words_stay(stage: Stage) -> None:
  _, got = stage.exchange(
    request(), response("A: b\x01c", "Content-Length: 0", status="400 No such customer"))
  equal((got.line, got.value("A")), ("HTTP/1.1 400 No such customer", "b\x01c"), "line and field")


@case("Head of an answer", "426 says what to speak instead", nginx=False)
def upgrade_required(stage: Stage) -> None:
  _, got = stage.exchange(request(), response(
    "Upgrade: HTTP/3.0", "Connection: Upgrade", "Content-Length: 0", status="426 Upgrade Required"))
  equal((got.value("Upgrade"), (got.value("Connection") or "").lower()), ("HTTP/3.0", "upgrade"),
        "Upgrade and Connection")


BAD_ANSWERS: list[tuple[str, bytes, bool]] = [
  ("a length that is no number", response("Content-Length: 5x", body=b"hello"), False),
  ("a negative length", response("Content-Length: -5", body=b"hello"), False),
  ("lengths that differ",
   response("Content-Length: 5", "Content-Length: 6", body=b"hello!"), False),
  ("no status line", b"hello\r\n\r\n", False),
  ("a status of two digits", b"HTTP/1.1 20 OK\r\n\r\n", False),
  ("a head without an end", b"HTTP/1.1 200 OK\r\n" + b"A: b\r\n" * 50_000, True),
  ("an upgrade that nobody asked for", SWITCHING, False),
]


for name, bytes_sent, is_kept in BAD_ANSWERS:
  def play(stage: Stage, sent: bytes = bytes_sent) -> None:
    client, wire = stage.ask(request(POST, "Content-Length: 0"))
    wire.offer(sent)
    equal(stage.response(client).status, 502, "status")

  case("Head of an answer", f"502 for {name}", nginx=is_kept)(play)


@case("Head of an answer", "a carriage return does not reach the client")
def answer_with_return(stage: Stage) -> None:
  client, wire = stage.ask(request())
  wire.offer(response("A: b\rSet-Cookie: c=d", "Content-Length: 0"))
  got = stage.response(client)
  equal(any("\r" in value for _, value in got.fields), False, "there is one in a field")


@case("Answer breaks off", "a length is not reached")
def broken_length(stage: Stage) -> None:
  client, _ = stage.fail(request(), response("Content-Length: 10", body=b"hello"))
  equal(client.broken_body(client.head()), b"hello", "what is there")


@case("Answer breaks off", "the last chunk is missing")
def broken_chunks(stage: Stage) -> None:
  for rest in (b"", b"5\r\nwor"):
    client, _ = stage.fail(request(), response(CHUNKED, body=b"5\r\nhello\r\n" + rest))
    equal(client.broken_body(client.head())[:5], b"hello", "what is there")


@case("Answer breaks off", "to 1.0, which knows no other end, as an error", nginx=False)
def broken_for_old(stage: Stage) -> None:
  client, wire = stage.ask(request("GET / HTTP/1.0"))
  wire.send(response(CHUNKED, body=b"5\r\nhello\r\n"))
  client.until(b"hello")
  wire.close()
  try:
    got = client.all()
  except Failed as error:
    equal(str(error), "the connection was reset", "the end")
    return
  raise Failed(f"a regular end after {got!r}")


@case("Answer breaks off", "a chunk that is none")
def malformed_chunk(stage: Stage) -> None:
  client, wire = stage.ask(request())
  wire.offer(response(CHUNKED, body=b"5\r\nhello\r\nzz\r\n0\r\n\r\n"))
  equal(client.all().endswith(b"0\r\n\r\n"), False, "there is an end")


@case("Final answer before", "it is forwarded at once, and nothing comes behind it")
def early_answer(stage: Stage) -> None:
  client = stage.send(request(POST, "Content-Length: 300000", body=b"a" * 1000))
  wire = stage.backend()
  wire.head()
  wire.send(response("Content-Length: 4", status="413 Content Too Large", body=b"long"))
  got = stage.response(client)
  equal((got.status, got.body), (413, b"long"), "status and body")
  client.offer(b"a" * 299_000 + request("GET /hidden HTTP/1.1"))
  client.expect_end()
  equal(b"hidden" in wire.all(), False, "the backend sees the next request")
  seen, _ = stage.exchange(request("GET /next HTTP/1.1"))
  equal(seen.target, "/next", "what comes by another connection")


def upgraded(stage: Stage, early: bytes = b"") -> tuple[Wire, Wire]:
  client = stage.send(request("GET /chat HTTP/1.1", *UPGRADE, "Sec-WebSocket-Key: a") + early)
  wire = stage.backend()
  seen = wire.head()
  fields = [(seen.value(name) or "").lower() for name in ("Connection", "Upgrade")]
  equal(("upgrade" in fields[0], fields[1]), (True, "websocket"), "Connection and Upgrade")
  wire.send(SWITCHING + b"hello")
  got = client.head()
  equal((got.status, got.value("Upgrade"), client.exactly(5)), (101, "websocket", b"hello"),
        "status, Upgrade and what came with it")
  return client, wire


@case("Upgrade", "after 101 all bytes pass")
def upgrade(stage: Stage) -> None:
  client, wire = upgraded(stage)
  data = bytes(range(256)) * 400
  for _ in range(3):
    client.send(data)
    equal(wire.exactly(len(data)), data, "what the backend gets")
    wire.send(data)
    equal(client.exactly(len(data)), data, "what the client gets")
  wire.close()
  client.expect_end()


@case("Upgrade", "the client ends its half first", nginx=False)
def upgrade_client_ends(stage: Stage) -> None:
  client, wire = upgraded(stage)
  client.send(b"bye")
  client.end()
  equal(wire.all(), b"bye", "what the backend gets until the end")
  equal(client.is_silent(0.02), True, "the client's connection goes on")
  wire.send(b"late")
  wire.end()
  equal(client.all(), b"late", "what the client gets until the end")


@case("Upgrade", "the backend ends its half first", nginx=False)
def upgrade_backend_ends(stage: Stage) -> None:
  client, wire = upgraded(stage)
  wire.end()
  client.expect_end()
  client.send(b"late")
  client.end()
  equal(wire.all(), b"late", "what the backend gets until the end")


@case("Upgrade", "bytes that came before 101")
def upgrade_early(stage: Stage) -> None:
  for early in (b"early", b"a" * 40_000):
    client, wire = upgraded(stage, early)
    client.send(b"late")
    equal(wire.exactly(len(early) + 4), early + b"late", "what the backend gets")


@case("Upgrade", "1.0 cannot ask for it", nginx=False)
def upgrade_of_old(stage: Stage) -> None:
  seen, _ = stage.exchange(request("GET / HTTP/1.0", *UPGRADE))
  equal(seen.values("Upgrade"), [], "Upgrade")


@case("Upgrade", "101 before the request's end")
def upgrade_within_body(stage: Stage) -> None:
  client = stage.send(request(POST, *UPGRADE, "Content-Length: 10", body=b"hello"))
  wire = stage.backend()
  wire.head()
  wire.exactly(5)
  wire.send(SWITCHING)
  equal(stage.response(client).status, 101, "status")
  client.send(b"worldtunnel")
  equal(wire.exactly(11), b"worldtunnel", "what the backend gets")
  wire.send(b"back")
  equal(client.exactly(4), b"back", "what the client gets")


@case("Upgrade", "nobody is asked for HTTP/2", nginx=False)
def no_http2(stage: Stage) -> None:
  seen, _ = stage.exchange(request(
    "GET / HTTP/1.1", "Connection: Upgrade, HTTP2-Settings", "Upgrade: h2c", "HTTP2-Settings: AA"))
  for name in ("Connection", "Upgrade", "HTTP2-Settings"):
    equal(seen.values(name), [], name)


@case("Upgrade", "the backend does not want to")
def upgrade_refused(stage: Stage) -> None:
  client, got = answer(stage, request("GET / HTTP/1.1", *UPGRADE), OK)
  equal(got.body, b"ok", "body")
  still_serves(stage, client)


@case("Upgrade", "it has a connection of its own")
def upgrade_alone(stage: Stage) -> None:
  client, wire = upgraded(stage)
  client.close()
  wire.all()
  stage.exchange(request())
  equal(len([one for one in stage.wires if one.number is not None]), 2, "connections to backends")


def pour(wire: Wire, bytes_max: int) -> int:
  """Sends until the other side takes nothing for a while; how much that was."""
  wire.socket.setblocking(False)
  sent, data = 0, b"a" * (1 << 18)
  while sent < bytes_max and select.select([], [wire.socket], [], 0.3)[1]:
    sent += wire.socket.send(data)
  wire.socket.settimeout(5)
  return sent


def check_bound(stage: Stage, source: Wire, sink: Wire) -> None:
  """Whoever sends to a side that does not read has to wait, and the proxy holds little."""
  before, total = resident_bytes(stage.proxy.process.pid), 200_000_000
  sent = pour(source, total)
  grown = resident_bytes(stage.proxy.process.pid) - before
  if sent >= total or grown > 2 << 20:
    raise Failed(f"{sent:,} bytes were taken, and {grown:,} of memory")
  sink.exactly(sent // 2)
  begin = time.monotonic()
  if not select.select([], [source.socket], [], 5)[1]:
    raise Failed(f"nothing more was taken for {time.monotonic() - begin:.0f} s of reading")


@case("A side does not read", "a client that does not read", in_pieces=False)
def slow_client(stage: Stage) -> None:
  client, wire = stage.ask(request())
  wire.send(response("Content-Length: 1000000000", body=b"a"))
  client.head()
  check_bound(stage, wire, client)


@case("A side does not read", "a client that leaves ends the answer at once", in_pieces=False)
def leaves_in_answer(stage: Stage) -> None:
  client, wire = stage.ask(request())
  wire.send(response("Content-Length: 1000000000", body=b"a"))
  client.head()
  client.reset()
  begin = time.monotonic()
  try:
    while time.monotonic() - begin < 1:
      wire.send(b"a" * (1 << 16))
  except OSError:
    return
  raise Failed("the proxy goes on reading it")


@case("A side does not read", "a backend that does not read", in_pieces=False)
def slow_backend(stage: Stage) -> None:
  client = stage.send(request(POST, "Content-Length: 1000000000", body=b"a"))
  wire = stage.backend()
  wire.head()
  check_bound(stage, client, wire)


@case("A side does not read", "a tunnel whose end does not read", in_pieces=False)
def slow_tunnel(stage: Stage) -> None:
  client, wire = upgraded(stage)
  check_bound(stage, wire, client)
  client, wire = upgraded(stage)
  check_bound(stage, client, wire)
