"""Clients that leave, queues, retries, limits of routes and connections, and the choice of a
backend. Each case is also played with nginx or HAProxy, whichever has the feature."""

import collections
import contextlib
import functools
import select
import time

from choose_cases import EMPTY_POST, POST, keep
from proxies import Settings
from stage import Stage, case, equal
from wires import OK, Failed, Wire, request, response

# Long enough for the proxy to have read what was sent before.
PAUSE = 0.1


def get(target: str, *fields: str) -> bytes:
  return request(f"GET {target} HTTP/1.1", *fields)


def leave(stage: Stage, answer: bytes) -> None:
  client, wire = stage.ask(request())
  if answer:
    wire.send(answer)
    client.head()
  time.sleep(0.5)
  # Unread bytes would turn the close into a reset, which is easier to notice.
  if select.select([client.socket], [], [], 0)[0]:
    client.socket.recv(1 << 16)
  client.close()
  equal(wire.is_silent(2), False, "the backend's connection stays open")
  with contextlib.suppress(ConnectionResetError):
    equal(wire.socket.recv(1), b"", "what the backend gets")


case("Client leaves", "during a long poll")(functools.partial(leave, answer=b""))
case("Client leaves", "during a stream of events")(
  functools.partial(leave, answer=response("Content-Type: text/event-stream", body=b"data: 1")))


@case("Queue", "requests of all threads wait in order", Settings(backend_requests_max=1, workers=4),
      nginx=False, haproxy=True, in_pieces=False)
def queue_order(stage: Stage) -> None:
  clients = []
  for number in range(8):
    clients.append(stage.send(get(f"/{number}")))
    time.sleep(PAUSE)
  for number, client in enumerate(clients):
    wire, seen = stage.request()
    equal(seen.target, f"/{number}", "the next request")
    stage.expect_no_request()
    stage.finish(client, wire)


@case("Queue", "503 when its time is over", Settings(backend_requests_max=1, queue_timeout=0.5),
      nginx=False, haproxy=True, in_pieces=False)
def queue_timeout(stage: Stage) -> None:
  first, wire = stage.ask(request())
  begin = time.monotonic()
  equal(stage.response(stage.send(request())).status, 503, "status")
  equal(time.monotonic() - begin > 0.4, True, "it has waited")
  stage.finish(first, wire)
  stage.expect_no_request()


RETRIES = Settings(retries_on=(502, 503, 504))


def retry(stage: Stage, method: str, status: int) -> None:
  client, first = stage.ask(request(f"{method} / HTTP/1.1"))
  first.send(response("Content-Length: 0", status=f"{status} No"))
  second, _ = stage.request()
  equal(second.number != first.number, True, "another backend is asked")
  second.send(response("Content-Length: 0"))
  equal(stage.response(client, method).status, 200, "status")


for method, status in (("GET", 502), ("GET", 503), ("GET", 504), ("HEAD", 503)):
  case("Retry", f"{method} after {status}", RETRIES, backends=2, haproxy=True)(
    functools.partial(retry, method=method, status=status))


@case("Retry", "not POST, and not after 500", RETRIES, backends=2, haproxy=True)
def no_retry(stage: Stage) -> None:
  for sent, status in ((EMPTY_POST, 503), (request(), 500)):
    _, got = stage.exchange(sent, response("Content-Length: 0", status=f"{status} No"))
    equal(got.status, status, "status")
    stage.expect_no_request()


@case("Retry", "the client gets the last backend's response", RETRIES, backends=2)
def last_response(stage: Stage) -> None:
  client = stage.send(request())
  for body in (b"one", b"two"):
    stage.request()[0].offer(response("Content-Length: 3", status="503 Busy", body=body))
  got = stage.response(client)
  equal((got.status, got.body), (503, b"two"), "status and body")


@case("Route", "has its own timeout", Settings(own_route=(0.3, 0)), in_pieces=False)
def route_timeout(stage: Stage) -> None:
  patient, wire = stage.ask(request())
  equal(stage.response(stage.ask(get("/own"))[0]).status, 504, "status")
  stage.finish(patient, wire)


@case("Route", "has its own body limit", Settings(body_bytes_max=10, own_route=(60, 20)))
def route_limit(stage: Stage) -> None:
  own = "POST /own HTTP/1.1"
  seen, _ = stage.exchange(request(own, "Content-Length: 20", body=b"a" * 20))
  equal(len(seen.body), 20, "bytes of the body")
  stage.refuse(request(own, "Content-Length: 21", body=b"a" * 21), 413)
  stage.refuse(request(POST, "Content-Length: 11", body=b"a" * 11), 413)


@case("Reuse", "requests on a connection to a backend", Settings(backend_reuse=(2, 3600)))
def backend_requests(stage: Stage) -> None:
  wires = [keep(stage) for _ in range(5)]
  equal([wires.index(one) for one in wires], [0, 0, 2, 2, 4], "the connections")


@case("Reuse", "age of a connection to a backend", Settings(backend_reuse=(100, 0.5)),
      in_pieces=False)
def backend_age(stage: Stage) -> None:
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
  equal(stage.response(client).value("Connection"), "close", "Connection")
  client.expect_end()


case("Reuse", "requests on a client's connection", Settings(client_reuse=(2, 3600)))(
  functools.partial(last_of_client, pause=0))
case("Reuse", "age of a client's connection", Settings(client_reuse=(100, 1)), in_pieces=False)(
  functools.partial(last_of_client, pause=1.1))


@case("Choice", "a cookie keeps a client at its backend while that works",
      Settings(sticky_cookie="at"), backends=3, nginx=False, haproxy=True)
def cookie(stage: Stage) -> None:
  def visit(pair: str) -> tuple[int | None, str]:
    """The backend, and the cookie that is set. Its values differ from proxy to proxy."""
    client = stage.send(get("/", f"Cookie: a=1; {pair}"))
    wire = stage.backend()
    wire.request()
    wire.send(response("Content-Length: 0", "Connection: close"))
    wire.close()
    return wire.number, (stage.response(client).value("Set-Cookie") or "").split(";")[0]

  homes = dict(visit("at=unknown") for _ in range(3))
  equal(len(set(homes.values())), 3, "different cookies")
  for number, pair in homes.items():
    equal({visit(pair) for _ in range(3)}, {(number, "")}, "backend and new cookie")
  stage.doors.pop().close()
  number, pair = visit(homes[2])
  equal(pair, homes[number], "the cookie after its backend has gone")


@case("Choice", "an argument of the query is hashed", Settings(hashed_argument="user"), backends=3)
def query_hash(stage: Stage) -> None:
  homes = collections.defaultdict(set)
  for user in ("ann", "bob", "c%20d", "eve", "fay", "gus"):
    for query in (f"user={user}", f"xuser=1&user={user}&user=2"):
      client, wire = stage.ask(get(f"/?{query}"))
      # The body makes the comparison see which backend it was.
      wire.send(response("Content-Length: 1", body=str(wire.number).encode()))
      homes[user].add(stage.response(client).body)
  equal({len(one) for one in homes.values()}, {1}, "backends of one user")
  equal(len(set.union(*homes.values())) > 1, True, "several backends are used")


@case("Choice", "backends report their weights", Settings(check_interval=0.5, reports_weights=True),
      backends=3, nginx=False, haproxy=True, in_pieces=False)
def reported_weights(stage: Stage) -> None:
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
