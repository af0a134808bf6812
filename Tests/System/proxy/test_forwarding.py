"""What becomes of messages on their way through the proxy."""

import re
import select
import time

import pytest

from processes import resident_bytes
from proxies import Settings
from stage import Stage, case
from wires import OK, Failed, Message, Wire, chunked, request, response

pytestmark = pytest.mark.quiet

POST = "POST / HTTP/1.1"
CHUNKED = "Transfer-Encoding: chunked"
UPGRADE = ("Connection: Upgrade", "Upgrade: websocket")
SWITCHING = response(*UPGRADE, status="101 Switching Protocols")
DATE = "Sun, 06 Nov 1994 08:49:37 GMT"


def still_serves(stage: Stage, client: Wire) -> None:
  """The client's connection is good for another request."""
  client.send(request("GET /again HTTP/1.1"))
  wire, seen = stage.request()
  assert seen.line == "GET /again HTTP/1.1"
  wire.send(response("Content-Length: 5", body=b"again"))
  assert stage.response(client).body == b"again"


def answer(stage: Stage, sent: bytes, *answers: bytes, to: str = "GET") -> tuple[Wire, Message]:
  """One request and its answer, and the client's connection."""
  client, wire = stage.ask(sent)
  wire.send(b"".join(answers))
  return client, stage.response(client, to)


@case(nginx=False)
def test_hop_by_hop_fields_of_a_request_are_removed(stage):
  seen, _ = stage.exchange(request(
    "GET / HTTP/1.1", "Connection: X-One, keep-alive,x-two", "X-One: 1", "X-TWO: 2", "X-Three: 3",
    "Keep-Alive: timeout=5", "Proxy-Connection: keep-alive", "Upgrade: websocket",
    "TE: trailers, gzip"))
  for name in ("X-One", "X-Two", "Keep-Alive", "Proxy-Connection", "Upgrade"):
    assert seen.values(name) == []
  assert (seen.values("X-Three"), seen.values("TE")) == (["3"], ["trailers"])


@case(nginx=False)
def test_hop_by_hop_fields_of_a_response_are_removed(stage):
  client, got = answer(stage, request(), response(
    "Connection: X-One, close", "X-One: 1", "X-Three: 3", "Keep-Alive: timeout=5",
    "Proxy-Connection: close", "Content-Length: 0"))
  for name in ("X-One", "Keep-Alive", "Proxy-Connection"):
    assert got.values(name) == []
  assert got.values("X-Three") == ["3"]
  still_serves(stage, client)


@case()
def test_connection_cannot_remove_essential_fields(stage):
  seen, _ = stage.exchange(request(
    POST, "Connection: Host, Content-Length, X-Forwarded-For, Via", "Content-Length: 5",
    body=b"hello"))
  assert (seen.values("Host"), seen.body) == (["example.org"], b"hello")
  assert seen.values("X-Forwarded-For") == ["127.0.0.1"]


@case()
def test_all_other_fields_pass_as_they_came(stage):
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
      assert [one for one in message.fields if one[0] in names] == fields


@case()
def test_connection_close_ends_only_the_connection_of_the_client(stage):
  client, wire = stage.ask(request("GET / HTTP/1.1", "Connection: close"))
  wire.send(OK)
  assert (stage.response(client).value("Connection") or "").lower() == "close"
  client.expect_end()
  assert wire.is_silent(0.02)


@case()
def test_host_is_forwarded_unchanged(stage):
  seen, _ = stage.exchange(request("GET / HTTP/1.1", "Host: Example.ORG:8080"))
  assert seen.values("Host") == ["Example.ORG:8080"]


@case(Settings(sends_backend_as_host=True), nginx=False)
def test_host_can_be_the_name_of_the_backend(stage):
  seen, _ = stage.exchange(request())
  assert seen.values("Host") == [f"127.0.0.1:{stage.ports[0]}"]


CLAIMS = ("X-Forwarded-For: 192.0.2.1", "X-Forwarded-Proto: https",
          "X-Forwarded-Host: other.example", "Forwarded: for=192.0.2.1;proto=https")


@case()
def test_forwarded_fields_of_strangers_are_dropped(stage):
  seen, _ = stage.exchange(request("GET / HTTP/1.1", *CLAIMS, CLAIMS[0]))
  assert seen.values("X-Forwarded-For") == ["127.0.0.1"]
  assert seen.values("X-Forwarded-Proto") == ["http"]
  assert seen.values("X-Forwarded-Host") == ["example.org"]
  assert "192.0.2.1" not in (seen.value("Forwarded") or "")


@case(Settings(trusts=True), nginx=False)
def test_forwarded_fields_of_trusted_proxies_are_kept(stage):
  seen, _ = stage.exchange(request("GET / HTTP/1.1", *CLAIMS, "X-Forwarded-For: 192.0.2.2"))
  assert seen.value("X-Forwarded-For") == "192.0.2.1, 192.0.2.2, 127.0.0.1"
  assert seen.value("X-Forwarded-Proto") == "https"
  assert seen.value("X-Forwarded-Host") == "other.example"
  first, _, rest = (seen.value("Forwarded") or "").partition(",")
  assert first == "for=192.0.2.1;proto=https" and "for=127.0.0.1" in rest.lower().replace('"', "")


@case(Settings(trusts=True), nginx=False)
def test_the_scheme_in_forwarded_is_passed_on_in_both_fields(stage):
  seen, _ = stage.exchange(request("GET / HTTP/1.1", CLAIMS[3]))
  assert seen.value("X-Forwarded-Proto") == "https"


@case(nginx=False)
def test_via_is_appended(stage):
  seen, _ = stage.exchange(request("GET / HTTP/1.1", "Via: 1.0 fred"))
  assert seen.value("Via") == "1.0 fred, 1.1 shardkv-proxy"


@case(Settings(sends_via=False))
def test_via_can_be_switched_off(stage):
  seen, _ = stage.exchange(request())
  assert seen.values("Via") == []


@case()
def test_a_length_stays_a_length(stage):
  body = bytes(range(256)) * 1000
  seen, got = stage.exchange(
    request(POST, f"Content-Length: {len(body)}", body=body),
    response(f"Content-Length: {len(body)}", body=body))
  for message in (seen, got):
    assert (message.body, message.is_chunked) == (body, False)


@case(nginx=False)
def test_chunks_stay_chunks_without_their_extensions(stage):
  body = b'5;a=b\r\nhello\r\n6 ; c="d;\\"e"\r\n world\r\n00\r\n\r\n'
  seen, got = stage.exchange(request(POST, CHUNKED, body=body), response(CHUNKED, body=body))
  for message in (seen, got):
    assert (message.body, message.is_chunked) == (b"hello world", True)


@case(nginx=False)
def test_trailers_are_kept(stage):
  body = chunked(b"hello", end=b"0\r\nX-Sum: 1\r\nX-More: 2\r\n\r\n")
  seen, got = stage.exchange(
    request(POST, CHUNKED, "TE: trailers", "Trailer: X-Sum", body=body),
    response(CHUNKED, "Trailer: X-Sum", body=body))
  for message in (seen, got):
    assert message.trailers == [("X-Sum", "1"), ("X-More", "2")]


@case()
def test_pieces_pass_as_they_come(stage):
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
  assert message.body == expected


@case(nginx=False)
def test_only_the_backend_says_100_continue(stage):
  client = stage.send(request(POST, "Expect: 100-continue", "Content-Length: 5"))
  wire = stage.backend()
  assert wire.head().value("Expect") == "100-continue"
  assert client.is_silent(0.05)
  wire.send(response(status="100 Continue"))
  assert stage.response(client).status == 100
  client.send(b"hello")
  assert wire.exactly(5) == b"hello"
  wire.send(OK)
  assert stage.response(client).status == 200
  still_serves(stage, client)


@case(nginx=False)
def test_the_backend_refuses_before_the_body(stage):
  client = stage.send(request(POST, "Expect: 100-continue", "Content-Length: 5"))
  wire = stage.backend()
  wire.head()
  wire.send(response("Content-Length: 0", status="417 Expectation Failed"))
  assert stage.response(client).status == 417


@case(nginx=False)
def test_other_1xx_are_forwarded(stage):
  client, wire = stage.ask(request())
  wire.send(response("Link: </a.css>; rel=preload", status="103 Early Hints"))
  first = stage.response(client)
  assert (first.status, first.value("Link")) == (103, "</a.css>; rel=preload")
  wire.send(response(status="102 Processing") + OK)
  assert [stage.response(client).status for _ in range(2)] == [102, 200]
  still_serves(stage, client)


@case(nginx=False)
def test_clients_of_1_0_get_no_1xx(stage):
  _, got = answer(stage, request("GET / HTTP/1.0"), response(status="103 Early Hints"), OK)
  assert got.status == 200


@case()
def test_head_has_no_body_though_there_is_a_length(stage):
  client, got = answer(stage, request("HEAD / HTTP/1.1"), response("Content-Length: 5"), to="HEAD")
  assert got.value("Content-Length") == "5"
  still_serves(stage, client)


@case()
def test_head_of_a_chunked_answer(stage):
  client, got = answer(stage, request("HEAD / HTTP/1.1"), response(CHUNKED), to="HEAD")
  assert got.status == 200
  still_serves(stage, client)


@case()
def test_204_and_304_have_no_body_though_there_is_a_length(stage):
  for status in ("204 No Content", "304 Not Modified"):
    client, got = answer(stage, request(), response("Content-Length: 5", status=status))
    assert got.status == int(status[:3])
    still_serves(stage, client)


@case()
def test_clients_of_1_0_get_no_chunks(stage):
  client, got = answer(stage, request("GET / HTTP/1.0"),
                       response(CHUNKED, body=chunked(b"hello", b" world")))
  assert (got.is_chunked, got.body) == (False, b"hello world")
  client.expect_end()


@case(nginx=False)
def test_backends_get_a_host_from_clients_of_1_0_too(stage):
  seen, _ = stage.exchange(b"GET / HTTP/1.0\r\n\r\n")
  assert (seen.line, len(seen.values("Host"))) == ("GET / HTTP/1.1", 1)


@case()
def test_clients_of_1_0_may_keep_their_connection(stage):
  client, got = answer(stage, request("GET / HTTP/1.0", "Connection: keep-alive"), OK)
  assert (got.value("Connection") or "").lower() == "keep-alive"
  still_serves(stage, client)


@case()
def test_an_answer_until_close_becomes_chunks(stage):
  client, _ = stage.fail(request(), response(body=b"hello"))
  got = stage.response(client)
  assert (got.is_chunked, got.body) == (True, b"hello")
  still_serves(stage, client)


@case(nginx=False)
def test_in_an_answer_chunks_win_over_a_length(stage):
  client, got = answer(stage, request(), response(
    "Content-Length: 3", CHUNKED, body=chunked(b"hello")))
  assert (got.values("Content-Length"), got.body) == ([], b"hello")
  client.send(request())
  assert stage.request()[1].line == "GET / HTTP/1.1"


@case()
def test_an_answer_without_a_date_gets_one(stage):
  _, got = stage.exchange(request())
  pattern = r"(Mon|Tue|Wed|Thu|Fri|Sat|Sun), \d\d [A-Z][a-z]{2} \d{4} \d\d:\d\d:\d\d GMT"
  assert re.fullmatch(pattern, got.value("Date") or "")


@case(nginx=False)
def test_the_date_of_an_answer_stays(stage):
  _, got = stage.exchange(request(), response(f"Date: {DATE}", "Content-Length: 0"))
  assert got.values("Date") == [DATE]


@case(nginx=False)
def test_a_folded_line_of_an_answer_becomes_a_blank(stage):
  _, got = stage.exchange(request(), response("A: b", "\t c", "Content-Length: 0"))
  assert re.sub(" +", " ", got.value("A") or "") == "b c"


@case(nginx=False)
def test_blanks_before_a_colon_of_an_answer_are_removed(stage):
  _, got = stage.exchange(request(), response("A : b", "Content-Length : 2", body=b"ok"))
  assert (got.values("A"), got.body) == (["b"], b"ok")


@case()
def test_equal_fields_stay_apart_and_in_order(stage):
  _, got = stage.exchange(request(), response(
    "Set-Cookie: a=1, b", "X: 1", "Set-Cookie: c=2", "Content-Length: 0"))
  assert got.values("Set-Cookie") == ["a=1, b", "c=2"]


@case()
def test_the_reason_phrase_and_odd_bytes_in_a_value_stay(stage):
  _, got = stage.exchange(
    request(), response("A: b\x01c", "Content-Length: 0", status="400 No such customer"))
  assert (got.line, got.value("A")) == ("HTTP/1.1 400 No such customer", "b\x01c")


@case(nginx=False)
def test_426_says_what_to_speak_instead(stage):
  _, got = stage.exchange(request(), response(
    "Upgrade: HTTP/3.0", "Connection: Upgrade", "Content-Length: 0", status="426 Upgrade Required"))
  assert (got.value("Upgrade"), (got.value("Connection") or "").lower()) == ("HTTP/3.0", "upgrade")


@pytest.mark.parametrize("sent", [
  response("Content-Length: 5x", body=b"hello"), response("Content-Length: -5", body=b"hello"),
  response("Content-Length: 5", "Content-Length: 6", body=b"hello!"), b"hello\r\n\r\n",
  b"HTTP/1.1 20 OK\r\n\r\n", SWITCHING,
], ids=["no number", "negative", "two lengths", "no status line", "two digits", "unasked upgrade"])
@case(nginx=False)
def test_502_for_an_invalid_answer(stage, sent):
  client, wire = stage.ask(request(POST, "Content-Length: 0"))
  wire.offer(sent)
  assert stage.response(client).status == 502


@case()
def test_502_for_a_head_without_an_end(stage):
  client, wire = stage.ask(request(POST, "Content-Length: 0"))
  wire.offer(b"HTTP/1.1 200 OK\r\n" + b"A: b\r\n" * 50_000)
  assert stage.response(client).status == 502


@case()
def test_a_carriage_return_does_not_reach_the_client(stage):
  client, wire = stage.ask(request())
  wire.offer(response("A: b\rSet-Cookie: c=d", "Content-Length: 0"))
  got = stage.response(client)
  assert not any("\r" in value for _, value in got.fields)


@case()
def test_an_answer_breaks_off_before_its_length(stage):
  client, _ = stage.fail(request(), response("Content-Length: 10", body=b"hello"))
  assert client.broken_body(client.head()) == b"hello"


@case()
def test_an_answer_breaks_off_before_its_last_chunk(stage):
  for rest in (b"", b"5\r\nwor"):
    client, _ = stage.fail(request(), response(CHUNKED, body=b"5\r\nhello\r\n" + rest))
    assert client.broken_body(client.head())[:5] == b"hello"


@case(nginx=False)
def test_clients_of_1_0_see_a_broken_answer_as_a_reset(stage):
  client, wire = stage.ask(request("GET / HTTP/1.0"))
  wire.send(response(CHUNKED, body=b"5\r\nhello\r\n"))
  client.until(b"hello")
  wire.close()
  try:
    got = client.all()
  except Failed as error:
    assert str(error) == "the connection was reset"
    return
  raise Failed(f"a regular end after {got!r}")


@case()
def test_an_answer_with_a_malformed_chunk_gets_no_end(stage):
  client, wire = stage.ask(request())
  wire.offer(response(CHUNKED, body=b"5\r\nhello\r\nzz\r\n0\r\n\r\n"))
  assert not client.all().endswith(b"0\r\n\r\n")


@case()
def test_an_early_answer_is_forwarded_at_once_and_ends_the_connection(stage):
  client = stage.send(request(POST, "Content-Length: 300000", body=b"a" * 1000))
  wire = stage.backend()
  wire.head()
  wire.send(response("Content-Length: 4", status="413 Content Too Large", body=b"long"))
  got = stage.response(client)
  assert (got.status, got.body) == (413, b"long")
  client.offer(b"a" * 299_000 + request("GET /hidden HTTP/1.1"))
  client.expect_end()
  assert b"hidden" not in wire.all()
  seen, _ = stage.exchange(request("GET /next HTTP/1.1"))
  assert seen.target == "/next"


def upgraded(stage: Stage, early: bytes = b"") -> tuple[Wire, Wire]:
  client = stage.send(request("GET /chat HTTP/1.1", *UPGRADE, "Sec-WebSocket-Key: a") + early)
  wire = stage.backend()
  seen = wire.head()
  fields = [(seen.value(name) or "").lower() for name in ("Connection", "Upgrade")]
  assert ("upgrade" in fields[0], fields[1]) == (True, "websocket")
  wire.send(SWITCHING + b"hello")
  got = client.head()
  assert (got.status, got.value("Upgrade"), client.exactly(5)) == (101, "websocket", b"hello")
  return client, wire


@case()
def test_after_101_all_bytes_pass(stage):
  client, wire = upgraded(stage)
  data = bytes(range(256)) * 400
  for _ in range(3):
    client.send(data)
    assert wire.exactly(len(data)) == data
    wire.send(data)
    assert client.exactly(len(data)) == data
  wire.close()
  client.expect_end()


@case(nginx=False)
def test_the_client_ends_its_half_of_a_tunnel_first(stage):
  client, wire = upgraded(stage)
  client.send(b"bye")
  client.end()
  assert wire.all() == b"bye"
  assert client.is_silent(0.02)
  wire.send(b"late")
  wire.end()
  assert client.all() == b"late"


@case(nginx=False)
def test_the_backend_ends_its_half_of_a_tunnel_first(stage):
  client, wire = upgraded(stage)
  wire.end()
  client.expect_end()
  client.send(b"late")
  client.end()
  assert wire.all() == b"late"


@case()
def test_bytes_that_came_before_101_pass(stage):
  for early in (b"early", b"a" * 40_000):
    client, wire = upgraded(stage, early)
    client.send(b"late")
    assert wire.exactly(len(early) + 4) == early + b"late"


@case(nginx=False)
def test_clients_of_1_0_cannot_upgrade(stage):
  seen, _ = stage.exchange(request("GET / HTTP/1.0", *UPGRADE))
  assert seen.values("Upgrade") == []


@case()
def test_101_before_the_end_of_the_request(stage):
  client = stage.send(request(POST, *UPGRADE, "Content-Length: 10", body=b"hello"))
  wire = stage.backend()
  wire.head()
  wire.exactly(5)
  wire.send(SWITCHING)
  assert stage.response(client).status == 101
  client.send(b"worldtunnel")
  assert wire.exactly(11) == b"worldtunnel"
  wire.send(b"back")
  assert client.exactly(4) == b"back"


@case(nginx=False)
def test_no_backend_is_asked_for_http_2(stage):
  seen, _ = stage.exchange(request(
    "GET / HTTP/1.1", "Connection: Upgrade, HTTP2-Settings", "Upgrade: h2c", "HTTP2-Settings: AA"))
  for name in ("Connection", "Upgrade", "HTTP2-Settings"):
    assert seen.values(name) == []


@case()
def test_the_backend_declines_an_upgrade(stage):
  client, got = answer(stage, request("GET / HTTP/1.1", *UPGRADE), OK)
  assert got.body == b"ok"
  still_serves(stage, client)


@case()
def test_a_tunnel_has_a_connection_of_its_own(stage):
  client, wire = upgraded(stage)
  client.close()
  wire.all()
  stage.exchange(request())
  assert len([one for one in stage.wires if one.number is not None]) == 2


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


@case(in_pieces=False)
def test_a_client_that_does_not_read_costs_little_memory(stage):
  client, wire = stage.ask(request())
  wire.send(response("Content-Length: 1000000000", body=b"a"))
  client.head()
  check_bound(stage, wire, client)


@case(in_pieces=False)
def test_a_client_that_leaves_ends_the_answer_at_once(stage):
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


@case(in_pieces=False)
def test_a_backend_that_does_not_read_costs_little_memory(stage):
  client = stage.send(request(POST, "Content-Length: 1000000000", body=b"a"))
  wire = stage.backend()
  wire.head()
  check_bound(stage, client, wire)


@case(in_pieces=False)
def test_a_tunnel_whose_end_does_not_read_costs_little_memory(stage):
  client, wire = upgraded(stage)
  check_bound(stage, wire, client)
  client, wire = upgraded(stage)
  check_bound(stage, client, wire)
