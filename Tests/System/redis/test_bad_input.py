"""The Redis port gets what no client should send, while another client goes on. Each byte of the
answers is compared with bad_inputs.py."""

import contextlib
import itertools
import pathlib
import socket
import struct
import time

import pytest

from bad_inputs import CLOSES, EITHER, MIB, PING, PONG, WAITS, cases, much, strangers
from load import Load
from processes import resident_bytes
from resp import OK, Connection, Reply, request

PASSWORD = "a password"
LOCKED = b"-NOAUTH Authentication required.\r\n"


class Port:
  """A Redis port, and a client that counts there until the `with` block ends."""

  def __init__(self, address, tag="", password=None):
    self.address, self.password = address, password
    wire, numbers = self.connect(), itertools.count(1)

    def count():
      assert wire.ask("INCR", f"{tag}bystander") == Reply(":", next(numbers))

    self.bystander = Load(count, pause=0.005)

  def __enter__(self):
    self.bystander.__enter__()
    return self

  def __exit__(self, *_):
    with contextlib.ExitStack() as stack:
      stack.push(self.bystander)
      assert self.bystander.goes_on()

  def connect(self, is_stranger=False):
    wire = Connection(self.address, 20)
    assert not self.password or is_stranger or wire.ask("AUTH", self.password) == OK
    return wire

  def play(self, case):
    with contextlib.closing(self.connect(case.stranger)) as wire:
      answers = case.answer if isinstance(case.answer, tuple) else (case.answer,)
      longest = max(map(len, answers))
      if case.slowly:
        found = b"".join(wire.exchange(bytes([byte]), 0) for byte in case.sent)
        found += wire.exchange(b"", longest - len(found))
      else:
        found = wire.exchange(case.sent, None if case.end == CLOSES else longest, case.seconds)
      if found in answers:
        check_end(case, wire)
      elif not (case.prefix and wire.is_closed and answers[0].startswith(found)):
        pytest.fail(f"{case.name}: {found[:200]} ({len(found)} bytes), not {answers[0][:200]}")
    assert self.bystander.goes_on(), case.name

  def hang_up(self):
    """In the middle of a request, or only one half of the connection after a whole one."""
    for data in (b"", b"*2\r\n$3\r\nGET\r\n$100", b"*1\r\n$1000000\r\nabc", PING * 1000) * 20:
      (wire := self.connect()).send(data)
      reset(wire)
    (wire := self.connect()).send(PING)
    wire.socket.shutdown(socket.SHUT_WR)
    assert wire.exchange(b"") == PONG and wire.is_closed


def check_end(case, wire):
  if case.end == CLOSES or (case.end == EITHER and wire.is_closed):
    assert wire.is_closed, case.name
    return
  if case.end == WAITS:
    assert not wire.exchange(b"", 1, 0.1) and not wire.is_closed, case.name
    if not case.rest:
      return
    assert wire.exchange(case.rest[0], len(case.rest[1])) == case.rest[1], case.name
  wire.send(PING)
  found = wire.receive(time.monotonic() + wire.seconds)
  assert found and found[1] in (PONG, *[LOCKED] * case.stranger), case.name


def reset(wire):
  """Hangs up without a goodbye."""
  wire.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
  wire.close()


@pytest.mark.shapes(redirects=False)
def test_invalid_and_extreme_requests(shape):
  with Port(shape.address, shape.tag) as port:
    for case in cases(shape.tag.encode()):
      port.play(case)


def test_redis_gives_the_answers_that_the_cases_ascribe_to_it(start_redis):
  with Port(start_redis("--requirepass", PASSWORD).address, password=PASSWORD) as port:
    for case in [*cases(b"{t}"), *much(b"{t}"), *strangers(b"{t}", PASSWORD)]:
      if case.redis:
        port.play(case)


@pytest.mark.shapes(redirects=False)
def test_clients_that_hang_up(shape):
  with Port(shape.address, shape.tag) as port:
    port.hang_up()


def test_memory_stays_bounded_and_unfinished_requests_are_given_up(start_store, folder):
  (file := pathlib.Path(folder, "password")).touch(0o600)
  file.write_text(PASSWORD)
  store = start_store(groups=1, replicas=1, controllers=1, redis_password_file=str(file))
  process = store.process("g1n1")
  limit = resident_bytes(process) + 128 * MIB
  with Port(store.redis_address("g1n1"), password=PASSWORD) as port:
    for case in [*cases(b"{t}"), *much(b"{t}"), *strangers(b"{t}", PASSWORD)]:
      port.play(case)
      assert resident_bytes(process) <= limit, case.name
    port.hang_up()
    (wire := port.connect()).ask("SET", "unread", b"v" * 1_000_000)
    wire.socket.sendall(request("GET", "unread") * 300)
    time.sleep(1)
    assert resident_bytes(process) <= limit, "answers that nobody reads"
    reset(wire)
    # Half requests, and logins that do not come, are given up after 10 s.
    wires, begin = [port.connect(), port.connect(), port.connect(True)], time.monotonic()
    for wire, data in zip(wires, (b"*1\r\n$4\r\nPI", b"PI", b""), strict=True):
      wire.send(data)
    for wire in wires:
      wire.exchange(b"")
      assert wire.is_closed and time.monotonic() - begin > 5
