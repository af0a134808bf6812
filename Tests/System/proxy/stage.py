"""Cases of the HTTP proxy, by raw bytes. A case has a proxy of its own, and plays the client and
the backends in turn, so events happen in the order of its lines."""

import contextlib
import functools
import select
import shutil
import socket
import time

import pytest

from ports import Ports
from proxies import HAPROXY, NGINX, OURS, Proxy, Settings
from wires import OK, PATIENCE_SECONDS, RESET, Failed, Message, Wire, request, response

# nginx may refuse a request before it has read all pieces. Its answer is lost if the reset of the
# connection overtakes it. The case is then played again, so many times at most.
RESETS_MAX = 5
# What proxies add or leave out as they like, besides what cases look at.
OWN_FIELDS = frozenset((
  "connection", "date", "forwarded", "host", "proxy-status", "server", "via", "x-forwarded-for",
  "x-forwarded-host", "x-forwarded-proto"))


def case(settings=None, *, backends=1, refusing=(), nginx=True, haproxy=False, in_pieces=True):
  """Makes a test of a function that takes a `Stage`. `refusing` are the backends that do not
  listen. With `in_pieces` it runs again with all bytes in small pieces. With `nginx` or `haproxy`
  it also runs with that proxy, which must send clients and backends the same."""

  def decorate(function):
    def play(kind, pieces, arguments, resets=RESETS_MAX):
      try:
        with Ports() as ports, contextlib.closing(
          Stage(kind, settings or Settings(), ports, backends, refusing, pieces)
        ) as stage:
          function(stage, **arguments)
          assert stage.proxy.is_running()
          return [plain(*one) for one in stage.seen]
      except Failed as error:
        if kind == NGINX and str(error) == RESET and resets:
          return play(kind, pieces, arguments, resets - 1)
        raise

    @functools.wraps(function)
    def test(stage, **arguments):
      pieces = stage == "pieces"
      ours = play(OURS, pieces, arguments)
      for kind in [NGINX] * nginx + [HAPROXY] * haproxy:
        if not shutil.which(kind):
          pytest.skip(f"needs {kind} for the comparison; see Tests/System/debian-packages.txt")
        assert ours == play(kind, pieces, arguments), kind

    return pytest.mark.parametrize("stage", ["whole", *["pieces"] * in_pieces])(test)

  return decorate


def plain(to, message):
  """What of a message does not depend on who forwards it. Refusals have texts of their own."""
  if to == "client":
    return (to, message.status, message.body if message.status < 300 else b"")
  fields = sorted(
    (name.lower(), value) for name, value in message.fields if name.lower() not in OWN_FIELDS)
  return (to, message.line, fields, message.body)


class Stage:
  """`seen` has what the proxy told backends and clients, in that order of events."""

  def __init__(self, kind, settings, ports, backends, refusing, in_pieces):
    self.in_pieces = in_pieces
    self.seen: list[tuple[str, Message]] = []
    self.wires: list[Wire] = []
    self.port, self.ports = next(ports), [next(ports) for _ in range(backends)]
    self.doors = [socket.socket() for _ in self.ports]
    for number, door in enumerate(self.doors):
      door.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
      door.bind(("127.0.0.1", self.ports[number]))
      if number not in refusing:
        door.listen(64)
    self.proxy = Proxy(kind, settings, self.port, self.ports)

  def close(self) -> None:
    for wire in self.wires:
      wire.close()
    for door in self.doors:
      door.close()
    # Last, since the proxy waits for those who are connected.
    print(self.proxy.output())
    self.proxy.stop()

  def client(self) -> Wire:
    address = ("127.0.0.1", self.port)
    wire = Wire(socket.create_connection(address, PATIENCE_SECONDS), self.in_pieces)
    self.wires.append(wire)
    return wire

  def send(self, sent: bytes) -> Wire:
    """A new client that sends this."""
    wire = self.client()
    wire.send(sent)
    return wire

  def ask(self, sent: bytes) -> tuple[Wire, Wire]:
    """A new client whose whole request reaches a backend; both connections."""
    return self.send(sent), self.request()[0]

  def fail(self, sent: bytes, answer: bytes = b"") -> tuple[Wire, int | None]:
    """A backend gets a request, and closes after that answer; the client, and which one it was."""
    client, wire = self.ask(sent)
    # What is no answer need not be read to its end.
    wire.offer(answer)
    wire.close()
    return client, wire.number

  def finish(self, client: Wire, backend: Wire) -> None:
    """The backend answers, and the client gets that."""
    backend.send(OK)
    assert self.response(client).status == 200

  def keep(self, *fields: str) -> Wire:
    """A connection to a backend that has answered once."""
    client, wire = self.ask(request())
    wire.send(response("Content-Length: 0", *fields))
    assert self.response(client).status == 200
    return wire

  def next_backend(self, seconds: float = PATIENCE_SECONDS) -> Wire | None:
    """The connection to a backend, new or kept, by which the next bytes come; None without any."""
    deadline = time.monotonic() + seconds
    kept = [
      one for one in self.wires if one.number is not None and one.socket.fileno() >= 0]
    while True:
      if waiting := next((one for one in kept if one.rest), None):
        return waiting
      doors = [one for one in self.doors if is_open(one)]
      ready = select.select(
        [*doors, *(one.socket for one in kept)], [], [], max(0, deadline - time.monotonic()))[0]
      if not ready:
        return None
      for one in ready:
        if one in doors:
          wire = Wire(one.accept()[0], self.in_pieces, self.doors.index(one))
          self.wires.append(wire)
          kept.append(wire)
          continue
        wire = next(each for each in kept if each.socket is one)
        try:
          wire.rest = wire.socket.recv(1 << 18)
        except ConnectionResetError:
          wire.rest = b""
        if wire.rest:
          return wire
        kept.remove(wire)

  def backend(self) -> Wire:
    if wire := self.next_backend():
      return wire
    raise Failed("no request reached a backend")

  def expect_no_request(self, seconds: float = 0.05) -> None:
    if wire := self.next_backend(seconds):
      raise Failed(f"a backend saw {wire.rest[:200]!r}")

  def request(self) -> tuple[Wire, Message]:
    """The next whole request, and the connection that it came by."""
    wire = self.backend()
    message = wire.request()
    self.seen.append(("backend", message))
    return wire, message

  def response(self, wire: Wire, to: str = "GET") -> Message:
    message = wire.response(to)
    self.seen.append(("client", message))
    return message

  def exchange(self, sent: bytes, answer: bytes = OK, to: str = "GET") -> tuple[Message, Message]:
    """One request of a new client: what the backend saw, and what the client got."""
    client = self.client()
    client.send(sent)
    wire, seen = self.request()
    wire.send(answer)
    return seen, self.response(client, to)

  def refuse(self, sent: bytes, *statuses: int) -> Message:
    """What no backend may see: it is answered with one of the statuses, and the client's connection
    ends."""
    client = self.client()
    client.offer(sent)
    for _ in range(round(PATIENCE_SECONDS / 0.05)):
      if not client.is_silent(0.05):
        break
      self.expect_no_request(0)
    got = self.response(client)
    assert got.status in statuses
    assert (got.value("Connection") or "").lower() == "close"
    client.expect_end()
    self.expect_no_request(0)
    return got


def is_open(door: socket.socket) -> bool:
  return door.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN) == 1
