"""What the proxy asks of requests."""


import pytest

from bad_requests import CHUNKED, POST, REFUSED
from proxies import Settings
from stage import case
from wires import OK, chunked, request, response

pytestmark = pytest.mark.quiet


def refused(by_nginx):
  return pytest.mark.parametrize("sent, statuses", [
    pytest.param(sent, statuses, id=name) for name, sent, statuses, nginx in REFUSED
    if nginx == by_nginx])


@refused(by_nginx=True)
@case()
def test_refused_as_by_nginx(stage, sent, statuses):
  stage.refuse(sent, *statuses)


@refused(by_nginx=False)
@case(nginx=False)
def test_refused_unlike_nginx(stage, sent, statuses):
  stage.refuse(sent, *statuses)


@case(nginx=False)
def test_equal_lengths_become_one(stage):
  seen, _ = stage.exchange(request(POST, "Content-Length: 5", "Content-Length: 5", body=b"hello"))
  assert (seen.values("Content-Length"), seen.body) == (["5"], b"hello")


@case()
def test_an_empty_line_before_the_request(stage):
  seen, got = stage.exchange(b"\r\n" + request("GET /a HTTP/1.1"))
  assert (seen.line, got.status) == ("GET /a HTTP/1.1", 200)


@case()
def test_lines_that_end_in_lf_alone(stage):
  seen, got = stage.exchange(b"GET /a HTTP/1.1\nHost: example.org\nA: b\n\n")
  assert (seen.line, seen.values("A"), got.status) == ("GET /a HTTP/1.1", ["b"], 200)


@case(Settings(body_bytes_max=1000))
def test_a_body_over_the_limit_by_its_length(stage):
  stage.refuse(request(POST, "Content-Length: 1001", body=b"a" * 1001), 413)


@case(Settings(body_bytes_max=1000))
def test_a_body_over_the_limit_by_its_chunks(stage):
  client = stage.client()
  client.offer(request(POST, CHUNKED, body=chunked(b"a" * 600, b"a" * 600)))
  assert stage.response(client).status == 413
  client.expect_end()


@case(Settings(body_bytes_max=1000))
def test_a_body_at_the_limit(stage):
  seen, got = stage.exchange(request(POST, "Content-Length: 1000", body=b"a" * 1000))
  assert (len(seen.body), got.status) == (1000, 200)


@case()
def test_a_malformed_chunked_body_is_refused(stage):
  for body in (b"x\r\na\r\n0\r\n\r\n", b"-1\r\na\r\n0\r\n\r\n", b"0x1\r\na\r\n0\r\n\r\n",
               b"\r\na\r\n0\r\n\r\n", b"1\r\nab\r\n0\r\n\r\n", b"fffffffffffffffff\r\na"):
    client = stage.client()
    client.offer(request(POST, CHUNKED, body=body))
    assert stage.response(client).status == 400
    client.expect_end()
    # Its head may have been forwarded; the end never is.
    if wire := stage.next_backend(0.01):
      assert not wire.all().endswith(b"0\r\n\r\n")


@case(nginx=False)
def test_a_line_of_8000_bytes_and_fields_of_30_000_are_allowed(stage):
  target = f"/{'a' * 7900}"
  fields = [f"A{number}: {'b' * 5000}" for number in range(6)]
  seen, got = stage.exchange(request(f"GET {target} HTTP/1.1", *fields))
  assert (seen.target, len(seen.values("A5")), got.status) == (target, 1, 200)


@case(nginx=False)
def test_one_field_of_20_000_bytes_is_allowed(stage):
  seen, got = stage.exchange(request("GET / HTTP/1.1", f"Cookie: {'a' * 20_000}"))
  assert (len(seen.value("Cookie") or ""), got.status) == (20_000, 200)


@case(in_pieces=False)
def test_a_refusal_reaches_a_client_that_goes_on_sending(stage):
  client = stage.client()
  client.offer(request(POST, "Content-Length: 5x"))
  client.offer(b"a" * 3_000_000)
  assert stage.response(client).status == 400


@case(nginx=False)
def test_the_authority_of_the_absolute_form_replaces_host(stage):
  sent = request("GET http://one.example:81/a?b HTTP/1.1", "Host: two.example")
  seen, _ = stage.exchange(sent)
  assert (seen.target, seen.values("Host")) == ("/a?b", ["one.example:81"])


@case(nginx=False)
def test_the_absolute_form_without_a_path_is_the_root(stage):
  seen, _ = stage.exchange(request("GET http://one.example?b HTTP/1.1"))
  assert (seen.target, seen.values("Host")) == ("/?b", ["one.example"])


@case()
def test_path_and_query_are_forwarded_byte_by_byte(stage):
  for target in ("/a%2Fb/%2e%2E/c//d/./e?x=%20&y=+&&=#"[:-1], "/%C3%A4?%zz", "/a?b?c=/../d",
                 "/a;b=1,2/(c)'!*~$@:", "/?", "//a"):
    seen, _ = stage.exchange(request(f"GET {target} HTTP/1.1"))
    assert seen.line == f"GET {target} HTTP/1.1"


@case(nginx=False)
def test_options_of_the_whole_server(stage):
  seen, _ = stage.exchange(request("OPTIONS * HTTP/1.1"))
  assert seen.line == "OPTIONS * HTTP/1.1"


@case(Settings(routes=(("/", 0), ("/admin", 1))), backends=2)
def test_routes_compare_the_decoded_path_without_dot_segments(stage):
  for target, number in (
    ("/a", 0), ("/admin", 1), ("/%61dmin/x", 1), ("/a/../admin", 1), ("/a/%2e%2E/admin/", 1),
    ("/./admin?a", 1), ("/admin/../a", 0), ("/a?/admin", 0),
  ):
    client = stage.send(request(f"GET {target} HTTP/1.1"))
    wire, seen = stage.request()
    assert (wire.number, seen.target) == (number, target)
    wire.send(OK)
    stage.response(client)


@case()
def test_answers_come_in_the_order_of_requests(stage):
  client = stage.send(
    request("GET /1 HTTP/1.1") + request("POST /2 HTTP/1.1", "Content-Length: 2", body=b"hi")
    + request("HEAD /3 HTTP/1.1") + request("GET /4 HTTP/1.1"))
  methods = ("GET", "POST", "HEAD", "GET")
  for number, method in enumerate(methods, 1):
    wire, seen = stage.request()
    assert seen.line == f"{method} /{number} HTTP/1.1"
    stage.expect_no_request(0.01)
    body = b"" if method == "HEAD" else b"%d" % number
    wire.send(response("Content-Length: 1", body=body))
  for number, method in enumerate(methods, 1):
    assert stage.response(client, method).body == (b"" if method == "HEAD" else b"%d" % number)


@case()
def test_a_pipeline_longer_than_a_buffer(stage):
  client, count = stage.client(), 300
  body = b"a" * 100_000
  client.send(
    b"".join(request(f"GET /{number} HTTP/1.1", f"A: {'b' * 100}") for number in range(count))
    + request("PUT /last HTTP/1.1", f"Content-Length: {len(body)}", body=body))
  for number in range(count):
    wire, seen = stage.request()
    assert seen.target == f"/{number}"
    wire.socket.sendall(response("Content-Length: 3", body=b"%03d" % number))
    assert stage.response(client).body == b"%03d" % number
  wire, seen = stage.request()
  assert (seen.target, seen.body) == ("/last", body)


@case()
def test_a_refusal_behind_an_answer(stage):
  client, wire = stage.ask(request("GET /1 HTTP/1.1") + request("GET /2 HTTP/1.1", "Host: a b"))
  wire.send(OK)
  assert [stage.response(client).status for _ in range(2)] == [200, 400]
  client.expect_end()


@case(nginx=False)
def test_a_client_that_half_closes_gets_its_slow_answer(stage):
  client = stage.send(request())
  client.end()
  wire, _ = stage.request()
  assert wire.is_silent(0.1)
  wire.send(response("Content-Length: 4", body=b"ab"))
  assert client.until(b"\r\n\r\n")[:12] == b"HTTP/1.1 200"
  assert client.exactly(2) == b"ab"
  wire.send(b"cd")
  assert client.all() == b"cd"


@case()
def test_a_client_closes_within_a_request(stage):
  client = stage.send(request(POST, "Content-Length: 10", body=b"hello"))
  client.close()
  if wire := stage.next_backend(0.3):
    wire.until(b"\r\n\r\n")
    assert b"hello".startswith(wire.all())
  seen, _ = stage.exchange(request())
  assert seen.line == "GET / HTTP/1.1"
