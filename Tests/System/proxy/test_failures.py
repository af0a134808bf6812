"""Which backend gets a request, when it is sent again, and what is said when nothing helps."""

import contextlib
import socket
import time

import pytest

from proxies import Settings
from stage import Stage, case
from wires import OK, Failed, Message, Wire, request, response

pytestmark = pytest.mark.quiet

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
  assert got.status == status
  assert "error=" in (got.value("Proxy-Status") or "")
  assert (got.value("Retry-After") is not None) == (status == 503)


@case(backends=3, refusing=(0, 2))
def test_a_backend_that_refuses_connections_is_passed_over(stage):
  assert asked(stage, 4, EMPTY_POST) == {1}
  assert asked(stage, 4) == {1}


@case(backends=2)
def test_a_backend_that_closes_before_the_head_is_taken_out(stage):
  client, failed = stage.fail(request())
  wire, _ = stage.request()
  assert wire.number != failed
  stage.finish(client, wire)
  assert asked(stage, 4) == {wire.number}


@case(backends=3, nginx=False)
def test_a_page_that_no_backend_answers_takes_out_only_one(stage):
  client = stage.send(request())
  failed = []
  for _ in range(3):
    wire, _ = stage.request()
    failed.append(wire.number)
    wire.close()
  check_problem(stage.response(client), 502)
  assert asked(stage, 6) == set(failed[1:])


@case(backends=2, nginx=False)
def test_if_all_backends_have_failed_all_are_asked(stage):
  for _ in range(2):
    client, _ = stage.fail(EMPTY_POST)
    assert stage.response(client).status == 502
  assert asked(stage, 4) == {0, 1}


@case(backends=2, nginx=False)
def test_a_backend_with_a_malformed_head_is_taken_out(stage):
  client, failed = stage.fail(EMPTY_POST, b"HTTP/1.1 hello\r\n\r\n")
  assert stage.response(client).status == 502
  assert failed not in asked(stage, 4)


@case(Settings(first_byte_timeout=0.4), backends=2, in_pieces=False)
def test_a_silent_backend_is_taken_out(stage):
  client, first = stage.ask(request())
  second, _ = stage.request()
  assert first.number != second.number
  stage.finish(client, second)
  assert asked(stage, 4) == {second.number}


@case(Settings(fail_timeout=1), backends=2)
def test_a_failed_backend_is_asked_again_later(stage):
  _, failed = stage.fail(EMPTY_POST)
  assert failed not in asked(stage, 4)
  time.sleep(2.1)
  assert asked(stage, 6) == {0, 1}


@case(backends=2)
def test_5xx_is_an_answer_like_any_other(stage):
  answer = response("Content-Length: 4", status="503 Service Unavailable", body=b"busy")
  for _ in range(3):
    _, got = stage.exchange(request(), answer)
    assert (got.status, got.body) == (503, b"busy")
  assert asked(stage, 4) == {0, 1}


@case(Settings(fails_on=(503,)), backends=2, nginx=False)
def test_5xx_can_be_set_to_be_a_failure(stage):
  answer = response("Content-Length: 4", status="503 Service Unavailable", body=b"busy")
  client, wire = stage.ask(EMPTY_POST)
  wire.send(answer)
  assert stage.response(client).body == b"busy"
  assert wire.number not in asked(stage, 4)


@case(backends=2)
def test_a_client_that_leaves_is_no_failure_of_the_backend(stage):
  for leave in (Wire.close, Wire.reset):
    client = stage.send(request())
    stage.request()
    leave(client)
    time.sleep(0.05)
  assert asked(stage, 4) == {0, 1}


@case(Settings(check_interval=0.2), backends=2, nginx=False, in_pieces=False)
def test_health_checks_take_a_backend_out_and_bring_it_back(stage):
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
      assert len(seen.values("Host")) == 1
      if seen.target == "/client":
        numbers.add(wire.number)
      is_well = not is_ill or wire.number == 0
      wire.send(response("Content-Length: 0", status="302 Found" if is_well else "500 Ill"))
    return numbers

  assert serve(1.5, 6) == {0}
  is_ill = False
  assert serve(1.5, 6) == {0, 1}


@case(refusing=(0, 1), backends=2, nginx=False)
def test_503_if_all_backends_refuse(stage):
  for sent in (request(), EMPTY_POST):
    client = stage.send(sent)
    check_problem(stage.response(client), 503)


@case(Settings(connect_timeout=0.3), backends=2, refusing=(0,))
def test_a_backend_that_does_not_accept_in_time_is_passed_over(stage):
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


@case(Settings(fail_timeout=0.01), refusing=(0,), nginx=False)
def test_a_backend_that_begins_to_listen_within_30_ms_is_asked(stage):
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
    assert stage.response(client).status == 503
    stage.doors[0].close()
    stage.doors[0] = socket.socket()
    stage.doors[0].setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    stage.doors[0].bind(("127.0.0.1", stage.ports[0]))
    time.sleep(0.1)
  raise Failed("no request was tried again")


@pytest.mark.parametrize("method", ["GET", "HEAD", "OPTIONS", "PUT", "DELETE"])
@case(backends=2)
def test_an_idempotent_request_is_sent_again(stage, method):
  client, failed = stage.fail(request(f"{method} /a HTTP/1.1"))
  wire, seen = stage.request()
  assert (wire.number != failed, seen.line) == (True, f"{method} /a HTTP/1.1")
  wire.send(response("Content-Length: 0"))
  assert stage.response(client, method).status == 200


@case(backends=3)
def test_post_and_patch_are_not_sent_again(stage):
  for method in ("POST", "PATCH"):
    client, _ = stage.fail(request(f"{method} / HTTP/1.1", "Content-Length: 5", body=b"hello"))
    assert stage.response(client).status == 502
    stage.expect_no_request()


@case(backends=2, nginx=False)
def test_a_body_of_60_000_bytes_is_sent_again(stage):
  body = bytes(range(250)) * 240
  client, _ = stage.fail(request("PUT / HTTP/1.1", f"Content-Length: {len(body)}", body=body))
  wire, seen = stage.request()
  assert seen.body == body
  stage.finish(client, wire)


@case(backends=2, nginx=False)
def test_a_body_of_200_000_bytes_is_not_sent_again(stage):
  client, _ = stage.fail(request("PUT / HTTP/1.1", "Content-Length: 200000", body=b"a" * 200_000))
  check_problem(stage.response(client), 502)
  stage.expect_no_request()


@case(backends=2, nginx=False)
def test_nothing_is_sent_again_after_the_first_byte_of_the_answer(stage):
  client, _ = stage.fail(request(), b"HTTP/1.1 200 OK\r\nA")
  check_problem(stage.response(client), 502)
  stage.expect_no_request()


@case(backends=5, nginx=False)
def test_at_most_three_backends_see_a_request(stage):
  client = stage.send(request())
  numbers = []
  while client.is_silent(0) and (wire := stage.next_backend(0.3)):
    wire.request()
    numbers.append(wire.number)
    wire.close()
  assert (len(numbers), len(set(numbers))) == (3, 3)
  check_problem(stage.response(client), 502)


@case()
def test_a_kept_connection_is_used_again(stage):
  wire = stage.keep()
  assert stage.ask(request())[1] is wire


@case()
def test_get_survives_a_kept_connection_that_ends_as_it_comes(stage):
  wire = stage.keep()
  client, used = stage.ask(request())
  assert used is wire
  wire.close()
  again, _ = stage.request()
  stage.finish(client, again)


@case(nginx=False)
def test_post_avoids_a_connection_that_was_idle_for_a_second(stage):
  wire = stage.keep()
  time.sleep(1.1)
  client, again = stage.ask(EMPTY_POST)
  assert again is not wire
  stage.finish(client, again)


@case()
def test_a_kept_connection_that_has_ended_is_not_used(stage):
  stage.keep().close()
  # For the proxy to hear of it.
  time.sleep(0.2)
  assert asked(stage, 1, EMPTY_POST) == {0}


@case(nginx=False, in_pieces=False)
def test_a_kept_connection_ends_before_the_timeout_of_the_backend(stage):
  wire = stage.keep("Keep-Alive: timeout=2")
  begin = time.monotonic()
  wire.expect_end()
  assert 0.5 < time.monotonic() - begin < 1.9


@case()
def test_no_connection_is_kept_after_close_or_an_answer_of_1_0(stage):
  wire = stage.keep("Connection: close")
  wire.expect_end()
  client, wire = stage.ask(request())
  wire.send(b"HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n")
  assert stage.response(client).status == 200
  wire.expect_end()


@case()
def test_no_connection_is_kept_if_more_came_than_an_answer(stage):
  client, wire = stage.ask(request())
  wire.offer(OK + response("Content-Length: 4", body=b"evil"))
  assert stage.response(client).body == b"ok"
  with contextlib.suppress(Failed):
    wire.expect_end()
  assert asked(stage, 1) == {0}


@case(Settings(first_byte_timeout=0.2), nginx=False)
def test_504_if_nothing_comes(stage):
  client = stage.send(EMPTY_POST)
  stage.request()
  check_problem(stage.response(client), 504)


@case(nginx=False)
def test_502_if_the_backend_breaks(stage):
  client, _ = stage.fail(EMPTY_POST)
  check_problem(stage.response(client), 502)


SHORT = 0.3


def lasts(begin: float) -> None:
  took = time.monotonic() - begin
  assert SHORT * 0.8 < took < SHORT * 5


@case(Settings(head_timeout=SHORT), nginx=False, in_pieces=False)
def test_408_for_a_head_that_never_ends(stage):
  begin = time.monotonic()
  client = stage.send(b"GET / HTTP/1.1\r\nHo")
  while client.is_silent(0.05):
    client.offer(b"a")
  assert stage.response(client).status == 408
  client.expect_end()
  lasts(begin)


@case(Settings(body_timeout=SHORT), nginx=False, in_pieces=False)
def test_408_for_a_body_that_stops(stage):
  begin = time.monotonic()
  client = stage.send(request(POST, "Content-Length: 10", body=b"hello"))
  assert stage.response(client).status == 408
  client.expect_end()
  lasts(begin)


@case(Settings(answer_timeout=SHORT), in_pieces=False)
def test_an_answer_that_stops_times_out(stage):
  client, wire = stage.ask(request())
  begin = time.monotonic()
  wire.send(response("Content-Length: 10", body=b"hello"))
  assert client.broken_body(client.head()) == b"hello"
  lasts(begin)


@case(Settings(keep_alive_timeout=SHORT), in_pieces=False)
def test_an_idle_client_times_out(stage):
  client, wire = stage.ask(request())
  wire.send(OK)
  begin = time.monotonic()
  stage.response(client)
  client.expect_end()
  lasts(begin)


@case(Settings(tunnel_timeout=SHORT), in_pieces=False)
def test_an_idle_tunnel_times_out(stage):
  client = stage.send(request("GET / HTTP/1.1", "Connection: upgrade", "Upgrade: x"))
  wire = stage.backend()
  wire.head()
  begin = time.monotonic()
  wire.send(response("Connection: upgrade", "Upgrade: x", status="101 Switching Protocols"))
  assert stage.response(client).status == 101
  client.expect_end()
  wire.expect_end()
  lasts(begin)
