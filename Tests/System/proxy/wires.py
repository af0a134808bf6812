"""HTTP/1.1 as raw bytes on sockets. What a message must not have by RFC 9112 is a fault here."""

import contextlib
import dataclasses
import re
import select
import socket
import struct
import time

PATIENCE_SECONDS = 5.0
RESET = "the connection was reset"
# How many pieces bytes become at most, and what is waited between two of them, so that they do not
# arrive as one.
PIECES = 60
PIECE_SECONDS = 0.0002


class Failed(Exception):
  """The case's expectation was not met."""


@dataclasses.dataclass
class Message:
  """A request or a response as it came; names and values of fields as they were written."""

  line: str
  fields: list[tuple[str, str]]
  body: bytes = b""
  is_chunked: bool = False
  trailers: list[tuple[str, str]] = dataclasses.field(default_factory=list)

  @property
  def status(self) -> int:
    return int(self.line.split(" ")[1])

  @property
  def target(self) -> str:
    return self.line.split(" ")[1]

  def values(self, name: str) -> list[str]:
    return [value for one, value in self.fields if one.lower() == name.lower()]

  def value(self, name: str) -> str | None:
    """All values of the name as one list; None without any."""
    return ", ".join(found) if (found := self.values(name)) else None


class Wire:
  """One connection, of a client or of a backend."""

  def __init__(
    self, connection: socket.socket, in_pieces: bool = False, number: int | None = None
  ) -> None:
    self.socket = connection
    self.in_pieces = in_pieces
    # Of the backend whose connection it is; None: a client's.
    self.number = number
    self.rest = b""
    connection.settimeout(PATIENCE_SECONDS)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

  def close(self) -> None:
    self.socket.close()

  def reset(self) -> None:
    """Closes it so that the other side gets an error."""
    self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    self.socket.close()

  def end(self) -> None:
    """Says that nothing more comes, and goes on reading."""
    self.socket.shutdown(socket.SHUT_WR)

  def send(self, data: bytes) -> None:
    if not self.in_pieces:
      self.socket.sendall(data)
      return
    size = max(1, -(-len(data) // PIECES))
    for start in range(0, len(data), size):
      self.socket.sendall(data[start:start + size])
      time.sleep(PIECE_SECONDS)

  def offer(self, data: bytes) -> None:
    """Sends what the other side may refuse to read."""
    with contextlib.suppress(OSError):
      self.send(data)

  def receive(self) -> bytes:
    """Some bytes; none at the end."""
    if self.rest:
      data, self.rest = self.rest, b""
      return data
    try:
      return self.socket.recv(1 << 18)
    except TimeoutError:
      raise Failed(f"nothing more came for {PATIENCE_SECONDS:.0f} s") from None
    except ConnectionResetError:
      raise Failed(RESET) from None

  def until(self, end: bytes) -> bytes:
    """What stands before the end, which is taken away, too."""
    got = self.receive()
    while end not in got:
      more = self.receive()
      if not more:
        raise Failed(f"closed after {got[-200:]!r}" if got else "closed without an answer")
      got += more
    found, _, rest = got.partition(end)
    self.rest = rest + self.rest
    return found

  def exactly(self, count: int) -> bytes:
    parts: list[bytes] = []
    missing = count
    while missing:
      part = self.receive()
      if not part:
        raise Failed(f"closed {missing} bytes before the end")
      parts.append(part[:missing])
      self.rest = part[missing:] + self.rest
      missing -= len(parts[-1])
    return b"".join(parts)

  def all(self) -> bytes:
    """Everything until the other side says that nothing more comes."""
    parts = []
    while part := self.receive():
      parts.append(part)
    return b"".join(parts)

  def is_silent(self, seconds: float) -> bool:
    """Whether neither bytes nor the end come for so long."""
    return not self.rest and not select.select([self.socket], [], [], seconds)[0]

  def expect_end(self) -> None:
    if data := self.receive():
      raise Failed(f"more came instead of the end: {data[:200]!r}")

  def head(self) -> Message:
    text = self.until(b"\r\n\r\n").decode("latin-1")
    line, *rest = text.split("\r\n")
    return Message(line, [field(one) for one in rest])

  def request(self) -> Message:
    """A whole request, as a backend reads it."""
    message = self.head()
    self.body(message, ends_with_connection=False)
    return message

  def response(self, to: str = "GET") -> Message:
    """The next response to a method, which may be one before the final one."""
    message = self.head()
    if not re.fullmatch(r"HTTP/1\.[01] [1-5]\d\d [^\r\n]*", message.line):
      raise Failed(f"no status line: {message.line!r}")
    if to != "HEAD" and message.status >= 200 and message.status not in (204, 304):
      self.body(message, ends_with_connection=True)
    return message

  def body(self, message: Message, ends_with_connection: bool) -> None:
    """Reads a message's body. Without a length there is none, or it ends with the connection."""
    codings, lengths = message.values("Transfer-Encoding"), message.values("Content-Length")
    if len(codings) + len(lengths) > 1:
      raise Failed(f"a body of two lengths: {codings + lengths}")
    if codings:
      if codings[0].lower() != "chunked":
        raise Failed(f"Transfer-Encoding: {codings[0]}")
      message.is_chunked = True
      self.chunks(message)
    elif lengths:
      self.append(message, int(lengths[0]))
    elif ends_with_connection:
      message.body = self.all()

  def append(self, message: Message, count: int) -> None:
    while count:
      part = self.receive()
      if not part:
        raise Failed(f"closed {count} bytes before the end")
      message.body += part[:count]
      self.rest = part[count:] + self.rest
      count -= len(part[:count])

  def chunk(self, message: Message) -> bool:
    """Adds a chunk to the body; false for the last one."""
    size = self.until(b"\r\n")
    if not re.fullmatch(rb"[0-9a-fA-F]{1,16}", size):
      raise Failed(f"no size of a chunk: {size[:40]!r}")
    if int(size, 16) == 0:
      return False
    self.append(message, int(size, 16))
    if self.exactly(2) != b"\r\n":
      raise Failed("a chunk is longer than its size")
    return True

  def chunks(self, message: Message) -> None:
    while self.chunk(message):
      pass
    while line := self.until(b"\r\n"):
      message.trailers.append(field(line.decode("latin-1")))

  def broken_body(self, message: Message) -> bytes:
    """What is there of a body before the connection ends, which must not look complete."""
    try:
      self.body(message, ends_with_connection=False)
    except Failed:
      self.expect_end()
      return message.body
    raise Failed(f"a body that looks complete: {message.body[:100]!r}")


def field(line: str) -> tuple[str, str]:
  name, colon, value = line.partition(":")
  if not colon or not re.fullmatch(r"[!#$%&'*+.^_`|~0-9A-Za-z-]+", name):
    raise Failed(f"no field: {line[:80]!r}")
  return name, value.strip(" \t")


def request(line: str = "GET / HTTP/1.1", *fields: str, body: bytes = b"") -> bytes:
  """The bytes of a request. Without a `Host` among its fields it gets one."""
  has_host = any(one.lower().startswith("host") for one in fields)
  every = [line, *([] if has_host else ["Host: example.org"]), *fields, "", ""]
  return "\r\n".join(every).encode("latin-1") + body


def response(*fields: str, status: str = "200 OK", body: bytes = b"") -> bytes:
  """The bytes of a response; its length has to be among the fields."""
  return "\r\n".join([f"HTTP/1.1 {status}", *fields, "", ""]).encode("latin-1") + body


def chunked(*parts: bytes, end: bytes = b"0\r\n\r\n") -> bytes:
  return b"".join(b"%x\r\n%b\r\n" % (len(part), part) for part in parts) + end


OK = response("Content-Length: 2", body=b"ok")
