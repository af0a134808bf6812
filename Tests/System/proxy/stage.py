"""Where a case plays: a proxy of its own, and one thread that is client and backends in turn."""

import collections.abc
import dataclasses
import select
import socket
import time

from proxies import HAPROXY, NGINX, Proxy, Settings
from wires import OK, PATIENCE_SECONDS, Failed, Message, Wire

# Ports of one stage: the proxy's, then those of its backends.
PORTS = 6


@dataclasses.dataclass(frozen=True)
class Case:
  """`row` begins the row of the rules that it stands for."""

  name: str
  row: str
  play: collections.abc.Callable[["Stage"], None]
  settings: Settings
  # How many backends there are, and which of them refuse connections.
  backends: int
  refusing: tuple[int, ...]
  # Whether nginx keeps the rule, too.
  nginx: bool
  # Whether it is played once more with all bytes in small pieces.
  in_pieces: bool
  # Whether it is played with HAProxy, too.
  haproxy: bool

  def fits(self, kind: str) -> bool:
    """Whether it is played with this proxy."""
    return {NGINX: self.nginx, HAPROXY: self.haproxy}.get(kind, True)


CASES: list[Case] = []
Play = collections.abc.Callable[["Stage"], None]


def case(
  row: str, name: str, settings: Settings | None = None, *, backends: int = 1,
  refusing: tuple[int, ...] = (), nginx: bool = True, in_pieces: bool = True, haproxy: bool = False
) -> collections.abc.Callable[[Play], Play]:
  """Makes a function a case."""

  def add(play: Play) -> Play:
    CASES.append(
      Case(name, row, play, settings or Settings(), backends, refusing, nginx, in_pieces, haproxy))
    return play

  return add


class Stage:
  """`seen` has what the proxy told backends and clients, in that order of events."""

  def __init__(
    self, this: Case, kind: str, port: int, in_pieces: bool, program: str | None = None
  ) -> None:
    self.in_pieces = in_pieces
    self.seen: list[tuple[str, Message]] = []
    self.wires: list[Wire] = []
    self.doors: list[socket.socket] = []
    self.port = port
    self.ports = list(range(port + 1, port + 1 + this.backends))
    try:
      for number, one in enumerate(self.ports):
        door = socket.socket()
        self.doors.append(door)
        door.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        door.bind(("127.0.0.1", one))
        if number not in this.refusing:
          door.listen(64)
      self.proxy = Proxy(kind, this.settings, port, self.ports, program)
    except BaseException:
      self.close()
      raise

  def close(self) -> None:
    for wire in self.wires:
      wire.close()
    for door in self.doors:
      door.close()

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
    equal(self.response(client).status, 200, "status")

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
    if got.status not in statuses:
      raise Failed(f"{got.status} instead of {' or '.join(map(str, statuses))}")
    equal((got.value("Connection") or "").lower(), "close", "Connection of the refusal")
    client.expect_end()
    self.expect_no_request(0)
    return got


def is_open(door: socket.socket) -> bool:
  return door.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN) == 1


def equal(seen: object, expected: object, what: str) -> None:
  if seen != expected:
    raise Failed(f"{what}: {short(seen)} instead of {short(expected)}")


def short(value: object) -> str:
  text = repr(value)
  return text if len(text) <= 200 else f"{text[:120]}… ({len(text)} characters)"
