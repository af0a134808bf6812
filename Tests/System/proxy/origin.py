"""A backend with one habit: `origin.py PORT HABIT`. Well ones answer a GET with its target, but end
the connection for one below /crash, and send one below /download without end. Slow ones do so after
a tenth of a second. The other habits are silent, closes and garbage."""

import asyncio
import sys

SLOW_SECONDS = 0.1
PIECE = b"a" * 65536


class Origin(asyncio.Protocol):
  """One connection."""

  def __init__(self, habit: str) -> None:
    self.habit = habit
    self.got = b""
    self.is_pouring = False
    self.is_full = False

  def connection_made(self, transport: asyncio.BaseTransport) -> None:
    assert isinstance(transport, asyncio.Transport)
    self.transport = transport

  def data_received(self, data: bytes) -> None:
    *heads, self.got = (self.got + data).split(b"\r\n\r\n")
    for head in heads:
      target = head.split(b" ", 2)[1]
      if self.habit == "slow":
        asyncio.get_running_loop().call_later(SLOW_SECONDS, self.answer, target)
      else:
        self.answer(target)

  def answer(self, target: bytes) -> None:
    full = b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%b" % (len(target), target)
    if self.habit in ("well", "slow"):
      if target.startswith(b"/crash"):
        self.transport.close()
      elif target.startswith(b"/download"):
        self.transport.write(b"HTTP/1.1 200 OK\r\nContent-Length: 1000000000000\r\n\r\n")
        self.is_pouring = True
        self.pour()
      else:
        self.transport.write(full)
    elif self.habit == "garbage":
      self.transport.write(b"\0\1\2\r\n\r\n" + full)
    elif self.habit == "closes":
      self.transport.close()

  def pour(self) -> None:
    """Sends as much as is taken, and lets others have their turn."""
    if self.is_pouring and not self.is_full and not self.transport.is_closing():
      self.transport.write(PIECE)
      asyncio.get_running_loop().call_soon(self.pour)

  def pause_writing(self) -> None:
    self.is_full = True

  def resume_writing(self) -> None:
    self.is_full = False
    self.pour()


async def serve(port: int, habit: str) -> None:
  server = await asyncio.get_running_loop().create_server(
    lambda: Origin(habit), "127.0.0.1", port, backlog=1024)
  await server.serve_forever()


if __name__ == "__main__":
  asyncio.run(serve(int(sys.argv[1]), sys.argv[2]))
