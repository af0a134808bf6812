"""Which backend gets a request, when it is sent again, and what is said when nothing helps."""

import contextlib
import functools
import socket
import time

from proxies import Settings
from stage import Stage, case, equal
from wires import OK, Failed, Message, Wire, request, response

POST = "POST / HTTP/1.1"
EMPTY_POST = request(POST, "Content-Length: 0")


def asked(stage: Stage, count: int, sent: bytes = b"") -> set[int | None]:
  """The backends that get so many requests, and answer them."""
  numbers = set()
  for _ in range(count):
    client, wire = stage.ask(sent or request())
    stage.finish(client, wire)
    client.close()
    numbers.add(wire.number)
  return numbers


def check_problem(got: Message, status: int) -> None:
  """Only a status that says that no backend saw the request may invite to send it again."""
  equal(got.status, status, "status")
  equal("error=" in (got.value("Proxy-Status") or ""), True, "Proxy-Status names an error")
  equal(got.value("Retry-After") is not None, status == 503, "there is Retry-After")


@case("Failure", "who refuses connections is passed over", backends=3, refusing=(0, 2))
def refused(stage: Stage) -> None:
  equal(asked(stage, 4, EMPTY_POST), {1}, "backends of POST")
  equal(asked(stage, 4), {1}, "backends of GET")


@case("Failure", "who closes before the head rests", backends=2)
def closed(stage: Stage) -> None:
  client, failed = stage.fail(request())
  wire, _ = stage.request()
  equal(wire.number != failed, True, "another backend is asked")
  stage.finish(client, wire)
  equal(asked(stage, 4), {wire.number}, "backends afterwards")


@case("Failure", "a page that no backend answers takes out one", backends=3, nginx=False)
def counted_once(stage: Stage) -> None:
  client = stage.send(request())
  failed = []
  for _ in range(3):
    wire, _ = stage.request()
    failed.append(wire.number)
    wire.close()
  check_problem(stage.response(client), 502)
  equal(asked(stage, 6), set(failed[1:]), "backends afterwards")


@case("Failure", "if all rest all are asked", backends=2, nginx=False)
def all_rest(stage: Stage) -> None:
  for _ in range(2):
    client, _ = stage.fail(EMPTY_POST)
    equal(stage.response(client).status, 502, "status")
  equal(asked(stage, 4), {0, 1}, "backends afterwards")


@case("Failure", "whose head is malformed rests", backends=2, nginx=False)
def malformed(stage: Stage) -> None:
  client, failed = stage.fail(EMPTY_POST, b"HTTP/1.1 hello\r\n\r\n")
  equal(stage.response(client).status, 502, "status")
  equal(failed in asked(stage, 4), False, "it is asked again")


@case("Failure", "who is silent rests", Settings(first_byte_timeout=0.4), backends=2,
      in_pieces=False)
def silent(stage: Stage) -> None:
  client, first = stage.ask(request())
  second, _ = stage.request()
  equal(first.number != second.number, True, "another backend is asked")
  stage.finish(client, second)
  equal(asked(stage, 4), {second.number}, "backends afterwards")


@case("Failure", "a rest has an end", Settings(fail_timeout=1), backends=2)
def rest_ends(stage: Stage) -> None:
  _, failed = stage.fail(EMPTY_POST)
  equal(failed in asked(stage, 4), False, "it is asked at once")
  time.sleep(2.1)
  equal(asked(stage, 6), {0, 1}, "backends afterwards")


@case("Failure", "5xx is an answer like any other", backends=2)
def server_errors(stage: Stage) -> None:
  answer = response("Content-Length: 4", status="503 Service Unavailable", body=b"busy")
  for _ in range(3):
    _, got = stage.exchange(request(), answer)
    equal((got.status, got.body), (503, b"busy"), "status and body")
  equal(asked(stage, 4), {0, 1}, "backends afterwards")


@case("Failure", "5xx that is set to be one", Settings(fails_on=(503,)), backends=2, nginx=False)
def set_errors(stage: Stage) -> None:
  answer = response("Content-Length: 4", status="503 Service Unavailable", body=b"busy")
  client, wire = stage.ask(EMPTY_POST)
  wire.send(answer)
  equal(stage.response(client).body, b"busy", "body")
  equal(wire.number in asked(stage, 4), False, "it is asked again")


@case("Failure", "a client that leaves is none of the backend's", backends=2)
def client_leaves(stage: Stage) -> None:
  for leave in (Wire.close, Wire.reset):
    client = stage.send(request())
    stage.request()
    leave(client)
    time.sleep(0.05)
  equal(asked(stage, 4), {0, 1}, "backends afterwards")


@case("Failure", "active checks find who is ill, and who is well again",
      Settings(check_interval=0.2), backends=2, nginx=False, in_pieces=False)
def checks(stage: Stage) -> None:
  is_ill = True

  def serve(seconds: float, clients: int) -> set[int | None]:
    """Answers checks for so long, and then so many clients, too; gives whom they reached."""
    numbers, deadline = set(), time.monotonic() + seconds
    while clients or time.monotonic() < deadline:
      if clients and time.monotonic() >= deadline:
        stage.client().send(request("GET /client HTTP/1.1"))
        clients, deadline = clients - 1, time.monotonic() + 0.05
      if not (wire := stage.next_backend(0.02)):
        continue
      seen = wire.request()
      equal(len(seen.values("Host")), 1, f"Hosts of {seen.line}")
      if seen.target == "/client":
        numbers.add(wire.number)
      is_well = not is_ill or wire.number == 0
      wire.send(response("Content-Length: 0", status="302 Found" if is_well else "500 Ill"))
    return numbers

  equal(serve(1.5, 6), {0}, "who is asked while one is ill")
  is_ill = False
  equal(serve(1.5, 6), {0, 1}, "who is asked when both are well")


@case("Nothing sent", "all refuse: 503", refusing=(0, 1), backends=2, nginx=False)
def all_refuse(stage: Stage) -> None:
  for sent in (request(), EMPTY_POST):
    client = stage.send(sent)
    check_problem(stage.response(client), 503)


@case("Nothing sent", "who does not accept in time", Settings(connect_timeout=0.3), backends=2,
      refusing=(0,))
def no_accept(stage: Stage) -> None:
  """The queue of the first is full, so that the system drops what wants to connect."""
  stage.doors[0].listen(0)
  full = [socket.socket() for _ in range(4)]
  for one in full:
    one.setblocking(False)
    one.connect_ex(("127.0.0.1", stage.ports[0]))
  door = stage.doors.pop(0)
  try:
    for _ in range(2):
      client, wire = stage.ask(EMPTY_POST)
      stage.finish(client, wire)
  finally:
    for one in [door, *full]:
      one.close()


@case("Nothing sent", "a backend that begins to listen within 30 ms", Settings(fail_timeout=0.01),
      refusing=(0,), nginx=False)
def late_listener(stage: Stage) -> None:
  """A busy machine may be too slow for this, and gets five chances."""
  for _ in range(5):
    client = stage.send(EMPTY_POST)
    time.sleep(0.012)
    stage.doors[0].listen(64)
    wire = None
    while not wire and client.is_silent(0):
      wire = stage.next_backend(0.05)
    if wire:
      wire.request()
      stage.finish(client, wire)
      return
    equal(stage.response(client).status, 503, "status")
    stage.doors[0].close()
    stage.doors[0] = socket.socket()
    stage.doors[0].setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    stage.doors[0].bind(("127.0.0.1", stage.ports[0]))
    time.sleep(0.1)
  raise Failed("no request was tried again")


def repeat(stage: Stage, method: str) -> None:
  client, failed = stage.fail(request(f"{method} /a HTTP/1.1"))
  wire, seen = stage.request()
  equal((wire.number != failed, seen.line), (True, f"{method} /a HTTP/1.1"), "the second request")
  wire.send(response("Content-Length: 0"))
  equal(stage.response(client, method).status, 200, "status")


for name in ("GET", "HEAD", "OPTIONS", "PUT", "DELETE"):
  case("Sent, no byte", f"{name} is sent again", backends=2)(
    functools.partial(repeat, method=name))


@case("Sent, no byte", "POST and PATCH are not", backends=3)
def not_repeated(stage: Stage) -> None:
  for method in ("POST", "PATCH"):
    client, _ = stage.fail(request(f"{method} / HTTP/1.1", "Content-Length: 5", body=b"hello"))
    equal(stage.response(client).status, 502, "status")
    stage.expect_no_request()


@case("Sent, no byte", "a body of 60,000 bytes is sent again", backends=2, nginx=False)
def body_repeated(stage: Stage) -> None:
  body = bytes(range(250)) * 240
  client, _ = stage.fail(request("PUT / HTTP/1.1", f"Content-Length: {len(body)}", body=body))
  wire, seen = stage.request()
  equal(seen.body, body, "the body of the second try")
  stage.finish(client, wire)


@case("Sent, no byte", "a body of 200,000 bytes is not", backends=2, nginx=False)
def long_body_not_repeated(stage: Stage) -> None:
  client, _ = stage.fail(request("PUT / HTTP/1.1", "Content-Length: 200000", body=b"a" * 200_000))
  check_problem(stage.response(client), 502)
  stage.expect_no_request()


@case("Sent, no byte", "after the first byte nothing is", backends=2, nginx=False)
def first_byte(stage: Stage) -> None:
  client, _ = stage.fail(request(), b"HTTP/1.1 200 OK\r\nA")
  check_problem(stage.response(client), 502)
  stage.expect_no_request()


@case("`AttemptBudget`", "three backends see a request, not more", backends=5, nginx=False)
def three_backends(stage: Stage) -> None:
  client = stage.send(request())
  numbers = []
  while client.is_silent(0) and (wire := stage.next_backend(0.3)):
    wire.request()
    numbers.append(wire.number)
    wire.close()
  equal((len(numbers), len(set(numbers))), (3, 3), "requests, and backends")
  check_problem(stage.response(client), 502)


def keep(stage: Stage, *fields: str) -> Wire:
  """A connection to a backend that has answered once."""
  client, wire = stage.ask(request())
  wire.send(response("Content-Length: 0", *fields))
  equal(stage.response(client).status, 200, "status")
  return wire


@case("POST and PATCH", "a kept connection is used again")
def kept(stage: Stage) -> None:
  wire = keep(stage)
  equal(stage.ask(request())[1] is wire, True, "it comes by the same connection")


@case("POST and PATCH", "GET survives a kept connection that ends as it comes")
def stale_get(stage: Stage) -> None:
  wire = keep(stage)
  client, used = stage.ask(request())
  equal(used is wire, True, "it comes by the kept connection")
  wire.close()
  again, _ = stage.request()
  stage.finish(client, again)


@case("POST and PATCH", "POST avoids a connection that was idle for a second", nginx=False)
def stale_post(stage: Stage) -> None:
  wire = keep(stage)
  time.sleep(1.1)
  client, again = stage.ask(EMPTY_POST)
  equal(again is wire, False, "it comes by the kept connection")
  stage.finish(client, again)


@case("POST and PATCH", "a kept connection that has ended is not used")
def ended(stage: Stage) -> None:
  keep(stage).close()
  # For the proxy to hear of it.
  time.sleep(0.2)
  equal(asked(stage, 1, EMPTY_POST), {0}, "backends of POST")


@case("POST and PATCH", "it ends before the backend's own timeout", nginx=False, in_pieces=False)
def keep_alive_timeout(stage: Stage) -> None:
  wire = keep(stage, "Keep-Alive: timeout=2")
  begin = time.monotonic()
  wire.expect_end()
  equal(0.5 < time.monotonic() - begin < 1.9, True, "it ends after a second")


@case("POST and PATCH", "not after `Connection: close` or an answer of 1.0")
def not_kept(stage: Stage) -> None:
  wire = keep(stage, "Connection: close")
  wire.expect_end()
  client, wire = stage.ask(request())
  wire.send(b"HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n")
  equal(stage.response(client).status, 200, "status")
  wire.expect_end()


@case("POST and PATCH", "not if more came than an answer")
def too_much(stage: Stage) -> None:
  client, wire = stage.ask(request())
  wire.offer(OK + response("Content-Length: 4", body=b"evil"))
  equal(stage.response(client).body, b"ok", "body")
  with contextlib.suppress(Failed):
    wire.expect_end()
  equal(asked(stage, 1), {0}, "backends of the next request")


@case("503", "504 if nothing comes", Settings(first_byte_timeout=0.2), nginx=False)
def no_answer(stage: Stage) -> None:
  client = stage.send(EMPTY_POST)
  stage.request()
  check_problem(stage.response(client), 504)


@case("503", "502 if the backend breaks", nginx=False)
def broken(stage: Stage) -> None:
  client, _ = stage.fail(EMPTY_POST)
  check_problem(stage.response(client), 502)


SHORT = 0.3


def lasts(begin: float) -> None:
  took = time.monotonic() - begin
  equal(SHORT * 0.8 < took < SHORT * 5, True, f"{took:.2f} s are about {SHORT}")


@case("Timeouts", "a head that never ends: 408", Settings(head_timeout=SHORT), nginx=False,
      in_pieces=False)
def slow_head(stage: Stage) -> None:
  begin = time.monotonic()
  client = stage.send(b"GET / HTTP/1.1\r\nHo")
  while client.is_silent(0.05):
    client.offer(b"a")
  equal(stage.response(client).status, 408, "status")
  client.expect_end()
  lasts(begin)


@case("Timeouts", "a body that stops: 408", Settings(body_timeout=SHORT), nginx=False,
      in_pieces=False)
def slow_body(stage: Stage) -> None:
  begin = time.monotonic()
  client = stage.send(request(POST, "Content-Length: 10", body=b"hello"))
  equal(stage.response(client).status, 408, "status")
  client.expect_end()
  lasts(begin)


@case("Timeouts", "an answer that stops", Settings(answer_timeout=SHORT), in_pieces=False)
def slow_answer(stage: Stage) -> None:
  client, wire = stage.ask(request())
  begin = time.monotonic()
  wire.send(response("Content-Length: 10", body=b"hello"))
  equal(client.broken_body(client.head()), b"hello", "what is there")
  lasts(begin)


@case("Timeouts", "a client without another request", Settings(keep_alive_timeout=SHORT),
      in_pieces=False)
def idle_client(stage: Stage) -> None:
  client, wire = stage.ask(request())
  wire.send(OK)
  begin = time.monotonic()
  stage.response(client)
  client.expect_end()
  lasts(begin)


@case("Timeouts", "a tunnel without a byte", Settings(tunnel_timeout=SHORT), in_pieces=False)
def idle_tunnel(stage: Stage) -> None:
  client = stage.send(request("GET / HTTP/1.1", "Connection: upgrade", "Upgrade: x"))
  wire = stage.backend()
  wire.head()
  begin = time.monotonic()
  wire.send(response("Connection: upgrade", "Upgrade: x", status="101 Switching Protocols"))
  equal(stage.response(client).status, 101, "status")
  client.expect_end()
  wire.expect_end()
  lasts(begin)
