"""Redis' protocol (RESP2 and RESP3) as a client speaks it: requests, replies and connections."""

import contextlib
import select
import socket
import time
import typing

Address = tuple[str, int]
PIECE_BYTES = 1 << 18


def address(text: str) -> Address:
  """Of HOST:PORT."""
  host, separator, port = text.rpartition(":")
  if not separator or not port.isdigit():
    raise ValueError(f"'{text}' is not HOST:PORT")
  return host.strip("[]"), int(port)


def request(*arguments: object) -> bytes:
  """The bytes of a request; whatever is not bytes is sent as its text."""
  parts = [b"*%d\r\n" % len(arguments)]
  for argument in arguments:
    content = argument if isinstance(argument, bytes) else str(argument).encode()
    parts.append(b"$%d\r\n%s\r\n" % (len(content), content))
  return b"".join(parts)


class Reply(typing.NamedTuple):
  """The letter of its kind, and bytes, an int, a list of replies, or None."""

  kind: str
  content: typing.Any


OK = Reply("+", b"OK")


def parse(data: bytes | bytearray, place: int = 0) -> tuple[Reply, int] | None:
  """The reply that begins at a place, and the place behind it; None while it is not complete."""
  line = data.find(b"\r\n", place)
  if line < 0:
    return None
  kind, text, place = chr(data[place]), bytes(data[place + 1 : line]), line + 2
  if kind in "$=!":
    length = int(text)
    if length < 0:
      return Reply("null", None), place
    end = place + length
    return (Reply(kind, bytes(data[place:end])), end + 2) if end + 2 <= len(data) else None
  if kind in "*~>%":
    count = int(text) * (2 if kind == "%" else 1)
    elements = []
    for _ in range(count):
      found = parse(data, place)
      if found is None:
        return None
      elements.append(found[0])
      place = found[1]
    return Reply(kind, None if count < 0 else elements), place
  return Reply(kind, int(text) if kind == ":" else text), place


class Connection:
  """Sends and receives at the same time, so that neither side waits until the other one reads."""

  def __init__(self, to: Address, seconds: float = 5) -> None:
    # How long an answer may take, unless told otherwise.
    self.seconds = seconds
    self.socket = socket.create_connection(to, timeout=seconds)
    self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    self.socket.setblocking(False)
    self.poll = select.poll()
    self.received, self.unsent = bytearray(), memoryview(b"")
    # Whether the other side has hung up.
    self.is_closed = False

  def close(self) -> None:
    self.socket.close()

  def send(self, data: bytes) -> None:
    """Sends what the other side takes now; the rest goes while answers are awaited."""
    self.unsent = memoryview(bytes(self.unsent) + data)
    self.transfer(0)

  def transfer(self, end: float) -> bool:
    """Sends and receives what it can; False if it could do neither until that moment."""
    self.poll.register(self.socket, select.POLLIN | (select.POLLOUT if self.unsent else 0))
    ready = self.poll.poll(1000 * max(0, end - time.monotonic()))
    if not ready:
      return False
    try:
      if ready[0][1] & select.POLLOUT:
        self.unsent = self.unsent[self.socket.send(self.unsent[:PIECE_BYTES]) :]
      if ready[0][1] & ~select.POLLOUT:
        piece = self.socket.recv(PIECE_BYTES)
        self.received += piece
        self.is_closed = not piece
    except ConnectionError:
      self.is_closed = True
      # Sending may find it out first; what the other side said before is still there.
      with contextlib.suppress(OSError):
        while piece := self.socket.recv(PIECE_BYTES):
          self.received += piece
    return True

  def exchange(self, data: bytes, count: int | None = None, seconds: float | None = None) -> bytes:
    """Sends all, and gives what came when that is so many bytes; without a count when the other
    side has hung up. Less if it takes longer."""
    self.send(data)
    end = time.monotonic() + (seconds or self.seconds)
    while not self.is_closed and (self.unsent or count is None or len(self.received) < count):
      if not self.transfer(end):
        break
    found = bytes(self.received)
    self.received.clear()
    return found

  def receive(self, end: float) -> tuple[Reply, bytes] | None:
    """The next reply and its bytes; None if it does not come until that moment."""
    while (found := parse(self.received)) is None:
      if self.is_closed or not self.transfer(end):
        return None
    data = bytes(self.received[: found[1]])
    del self.received[: found[1]]
    return found[0], data

  def ask(self, *arguments: object) -> Reply:
    """The reply to a request. Raises an OSError if there is none."""
    self.send(request(*arguments))
    found = self.receive(time.monotonic() + self.seconds)
    if found is None:
      if self.is_closed:
        raise ConnectionResetError("the server hung up")
      raise TimeoutError(f"no answer for {self.seconds} s")
    return found[0]

  def ask_all(self, requests: list[tuple[object, ...]]) -> list[Reply]:
    """The replies to a pipeline, none of which may be an error."""
    self.send(b"".join(request(*one) for one in requests))
    replies = []
    for one in requests:
      found = self.receive(time.monotonic() + self.seconds)
      assert found and found[0].kind != "-", f"{one[:2]} is answered with {found}"
      replies.append(found[0])
    return replies
