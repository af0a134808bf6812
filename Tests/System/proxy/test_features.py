"""Clients that leave, queues, retries, limits of routes and connections, and the choice of a
backend. Each case is also played with nginx or HAProxy, whichever has the feature."""

import collections
import contextlib
import select
import time

import pytest

from proxies import OURS, Settings
from stage import Stage, case
from wires import OK, Failed, Wire, request, response

pytestmark = pytest.mark.quiet

POST = "POST / HTTP/1.1"
EMPTY_POST = request(POST, "Content-Length: 0")
# Long enough for the proxy to have read what was sent before.
PAUSE = 0.1


def get(target: str, *fields: str) -> bytes:
  return request(f"GET {target} HTTP/1.1", *fields)


@pytest.mark.parametrize("answer", [
  b"", response("Content-Type: text/event-stream", body=b"data: 1"),
], ids=["long poll", "events"])
@case()
def test_a_client_that_leaves_ends_the_connection_to_its_backend(stage, answer):
  client, wire = stage.ask(request())
  if answer:
    wire.send(answer)
    client.head()
  time.sleep(0.5)
  # Unread bytes would turn the close into a reset, which is easier to notice.
  if select.select([client.socket], [], [], 0)[0]:
    client.socket.recv(1 << 16)
  client.close()
  assert not wire.is_silent(2)
  with contextlib.suppress(ConnectionResetError):
    assert wire.socket.recv(1) == b""


@case(Settings(backend_requests_max=1, workers=4), nginx=False, haproxy=True, in_pieces=False)
def test_requests_of_all_threads_wait_in_order(stage):
  clients = []
  for number in range(8):
    clients.append(stage.send(get(f"/{number}")))
    time.sleep(PAUSE)
  for number, client in enumerate(clients):
    wire, seen = stage.request()
    assert seen.target == f"/{number}"
    stage.expect_no_request()
    stage.finish(client, wire)


@case(Settings(backend_requests_max=1, queue_timeout=0.5),
      nginx=False, haproxy=True, in_pieces=False)
def test_503_when_the_time_in_the_queue_is_over(stage):
  first, wire = stage.ask(request())
  begin = time.monotonic()
  assert stage.response(stage.send(request())).status == 503
  assert time.monotonic() - begin > 0.4
  stage.finish(first, wire)
  stage.expect_no_request()


@case(Settings(backend_requests_max=1), nginx=False, haproxy=True, in_pieces=False)
def test_waiting_requests_are_served_when_their_pool_is_renamed(stage):
  first, wire = stage.ask(request())
  waiting = [stage.send(request()) for _ in range(3)]
  stage.expect_no_request(0.3)
  stage.proxy.reload(Settings(routes=(("/", 0),)), stage.ports)
  stage.finish(first, wire)
  for _ in waiting:
    stage.request()[0].send(OK)
  assert [stage.response(client).status for client in waiting] == [200] * 3


RETRIES = Settings(retries_on=(502, 503, 504))


@pytest.mark.parametrize(
  "method, status", [("GET", 502), ("GET", 503), ("GET", 504), ("HEAD", 503)])
@case(RETRIES, backends=2, haproxy=True)
def test_retry_at_another_backend(stage, method, status):
  client, first = stage.ask(request(f"{method} / HTTP/1.1"))
  first.send(response("Content-Length: 0", status=f"{status} No"))
  second, _ = stage.request()
  assert second.number != first.number
  second.send(response("Content-Length: 0"))
  assert stage.response(client, method).status == 200


@case(RETRIES, backends=2, haproxy=True)
def test_no_retry_of_post_and_none_after_500(stage):
  for sent, status in ((EMPTY_POST, 503), (request(), 500)):
    _, got = stage.exchange(sent, response("Content-Length: 0", status=f"{status} No"))
    assert got.status == status
    stage.expect_no_request()


@case(RETRIES, backends=2)
def test_after_retries_the_client_gets_the_last_response(stage):
  client = stage.send(request())
  for body in (b"one", b"two"):
    stage.request()[0].offer(response("Content-Length: 3", status="503 Busy", body=body))
  got = stage.response(client)
  assert (got.status, got.body) == (503, b"two")


@case(Settings(own_route=(0.3, 0)), in_pieces=False)
def test_a_route_has_its_own_timeout(stage):
  patient, wire = stage.ask(request())
  assert stage.response(stage.ask(get("/own"))[0]).status == 504
  stage.finish(patient, wire)


@case(Settings(body_bytes_max=10, own_route=(60, 20)))
def test_a_route_has_its_own_body_limit(stage):
  own = "POST /own HTTP/1.1"
  seen, _ = stage.exchange(request(own, "Content-Length: 20", body=b"a" * 20))
  assert len(seen.body) == 20
  stage.refuse(request(own, "Content-Length: 21", body=b"a" * 21), 413)
  stage.refuse(request(POST, "Content-Length: 11", body=b"a" * 11), 413)


@case(Settings(body_bytes_max=0), in_pieces=False)
def test_a_body_limit_of_0_is_none(stage):
  seen, _ = stage.exchange(request(POST, "Content-Length: 20000", body=b"a" * 20_000))
  assert len(seen.body) == 20_000


@case(Settings(backend_reuse=(2, 3600)))
def test_requests_on_a_backend_connection_are_limited(stage):
  wires = [stage.keep() for _ in range(5)]
  assert [wires.index(one) for one in wires] == [0, 0, 2, 2, 4]


@case(Settings(backend_reuse=(100, 0.5)), in_pieces=False)
def test_the_age_of_a_backend_connection_is_limited(stage):
  client, wire = stage.ask(request())
  time.sleep(0.6)
  stage.finish(client, wire)
  wire.expect_end()


def last_of_client(stage: Stage, pause: float) -> None:
  """The second request of a client is its last."""
  client, wire = stage.ask(request())
  stage.finish(client, wire)
  time.sleep(pause)
  client.send(request())
  stage.request()[0].send(OK)
  assert stage.response(client).value("Connection") == "close"
  client.expect_end()


@case(Settings(client_reuse=(2, 3600)))
def test_requests_on_a_client_connection_are_limited(stage):
  last_of_client(stage, pause=0)


@case(Settings(client_reuse=(100, 1)), in_pieces=False)
def test_the_age_of_a_client_connection_is_limited(stage):
  last_of_client(stage, pause=1.1)


def visit(stage: Stage, pair: str) -> tuple[int | None, str]:
  """The backend, and the cookie that is set. Its values differ from proxy to proxy."""
  client = stage.send(get("/", f"Cookie: a=1; {pair}"))
  wire = stage.backend()
  wire.request()
  wire.send(response("Content-Length: 0", "Connection: close"))
  wire.close()
  return wire.number, (stage.response(client).value("Set-Cookie") or "").split(";")[0]


@case(Settings(sticky_cookie="at"), backends=3, nginx=False, haproxy=True)
def test_a_cookie_keeps_a_client_at_its_backend_while_that_works(stage):
  homes = dict(visit(stage, "at=unknown") for _ in range(3))
  assert len(set(homes.values())) == 3
  for number, pair in homes.items():
    assert {visit(stage, pair) for _ in range(3)} == {(number, "")}
  stage.doors.pop().close()
  number, pair = visit(stage, homes[2])
  assert pair == homes[number]


@case(Settings(sticky_cookie="at"), backends=2, nginx=False, haproxy=True, in_pieces=False)
def test_weight_0_keeps_the_present_visitors_and_takes_no_new_ones(stage):
  homes = dict(visit(stage, "b=2") for _ in range(2))
  stage.proxy.reload(Settings(sticky_cookie="at", weightless=(0,)), stage.ports)
  assert {visit(stage, "b=2") for _ in range(4)} == {(1, homes[1])}
  assert {visit(stage, homes[0]) for _ in range(4)} == {(0, "")}


@case(Settings(sticky_cookie="at", first_byte_timeout=1), backends=2, nginx=False, haproxy=True,
      in_pieces=False)
def test_a_slow_request_moves_no_session(stage):
  client, home = stage.ask(request())
  home.send(OK)
  got = stage.response(client)
  assert got.value("Cache-Control") == ("private" if stage.proxy.kind == OURS else None)
  cookie = "Cookie: " + got.value("Set-Cookie").split(";")[0]
  client.send(request(POST, "Content-Length: 0", cookie))
  stage.backend().request()
  assert stage.response(client).status == 504
  client, wire = stage.send(get("/", cookie)), stage.backend()
  wire.request()
  wire.send(OK)
  got = stage.response(client)
  assert wire.number == home.number
  assert not got.value("Set-Cookie") and not got.value("Cache-Control")


@case(Settings(hashed_argument="user", backend_requests_max=1), backends=2, nginx=False,
      haproxy=True, in_pieces=False)
def test_a_hashed_request_waits_for_its_backend(stage):
  first, home = stage.ask(get("/?user=ann"))
  second = stage.send(get("/?user=ann"))
  stage.expect_no_request(0.3)
  stage.finish(first, home)
  wire, _ = stage.request()
  assert wire.number == home.number
  stage.finish(second, wire)


@case(Settings(hashed_argument="user", backend_requests_max=1, queue_timeout=0), backends=2,
      nginx=False, in_pieces=False)
def test_without_a_queue_a_hashed_request_goes_to_another_backend(stage):
  first, home = stage.ask(get("/?user=ann"))
  second, other = stage.ask(get("/?user=ann"))
  assert other.number != home.number
  stage.finish(first, home)
  stage.finish(second, other)


@case(Settings(sticky_cookie="at", backend_requests_max=1, queue_timeout=0), backends=2,
      nginx=False, in_pieces=False)
def test_without_a_queue_a_request_with_a_cookie_goes_to_another_backend(stage):
  number, pair = visit(stage, "b=2")
  first, home = stage.ask(get("/", f"Cookie: {pair}"))
  assert home.number == number
  assert visit(stage, pair) == (1 - number, "")
  stage.finish(first, home)


@pytest.mark.parametrize("length", [20_000, 100_000])
@case(Settings(backend_requests_max=1), nginx=False, in_pieces=False)
def test_no_backend_gets_all_of_a_request_whose_client_has_left_the_queue(stage, length):
  first, wire = stage.ask(request())
  second = stage.send(request(POST, f"Content-Length: {length}", body=b"a" * length))
  time.sleep(0.5)
  second.close()
  stage.finish(first, wire)
  with pytest.raises(Failed):
    stage.request()


@case(Settings(hashed_argument="user"), backends=3)
def test_an_argument_of_the_query_is_hashed(stage):
  homes = collections.defaultdict(set)
  for user in ("ann", "bob", "c%20d", "eve", "fay", "gus"):
    for query in (f"user={user}", f"xuser=1&user={user}&user=2", f"USER={user}"):
      client, wire = stage.ask(get(f"/?{query}"))
      # The body makes the comparison see which backend it was.
      wire.send(response("Content-Length: 1", body=str(wire.number).encode()))
      homes[user].add(stage.response(client).body)
  assert {len(one) for one in homes.values()} == {1}
  assert len(set.union(*homes.values())) > 1


@case(Settings(check_interval=0.5, reports_weights=True),
      backends=3, nginx=False, haproxy=True, in_pieces=False)
def test_backends_report_their_weights(stage):
  weights = {0: 3, 1: 1, 2: 0}

  def serve() -> tuple[Wire, bool]:
    """Answers one request; gives its connection, and whether a client sent it."""
    wire = stage.backend()
    target, weight = wire.request().target, weights[wire.number or 0]
    # HAProxy's agent gives a percentage of the weight in the settings, which is 1.
    wire.offer(b"%d%%\n" % (100 * weight) if target == "/agent"
               else response("Content-Length: 0", f"X-Weight: {weight}"))
    if target != "/":
      wire.close()
    return wire, target == "/"

  # By a backend's second check the answer to its first has been read.
  checks = collections.Counter[int | None]()
  while min(checks[number] for number in weights) < 2:
    checks[serve()[0].number] += 1
  shares = collections.Counter[int | None]()
  client = stage.client()
  for _ in range(40):
    client.send(request())
    while not (served := serve())[1]:
      pass
    shares[served[0].number] += 1
    stage.response(client)
  if abs(shares[0] - 30) > 2 or shares[2]:
    raise Failed(f"the backends got {dict(shares)} of 40 requests")
