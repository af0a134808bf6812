"""Holds back what one group asks another: relay.py MILLISECONDS PORT TARGET.

Everything that comes to PORT of 127.0.0.1 goes on to TARGET at once, but for connections on which a
shard's data was asked for: their bytes are held for so many milliseconds, each way and in order.
It ends with the process that started it.
"""

import asyncio
import collections
import ctypes
import signal
import socket
import sys

HOST = "127.0.0.1"
# The types of requests for a shard's data, as docs/internals/wire-protocol.md has them.
MARKS = (b'"type":"shardData"', b'"type":"copyShard"', b'"type":"deleteShard"')
PIECE_BYTES = 1 << 18
# Held back at most, so that a sender that is quicker than its reader notices.
HELD_PIECES_MAX = 1024
PR_SET_PDEATHSIG = 1


class Link:
  """The two directions of a connection, and by how much they are held back."""

  def __init__(self, delay: float) -> None:
    self.delay = delay
    self.is_held = False

  async def pump(
    self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, asks: bool
  ) -> None:
    held: collections.deque[tuple[float, bytes]] = collections.deque()
    changed = asyncio.Condition()
    sender = asyncio.create_task(self.send(held, changed, writer))
    try:
      while piece := await reader.read(PIECE_BYTES):
        if asks and not self.is_held and any(mark in piece for mark in MARKS):
          self.is_held = True
        if not self.is_held:
          writer.write(piece)
          await writer.drain()
          continue
        async with changed:
          await changed.wait_for(lambda: len(held) < HELD_PIECES_MAX)
          held.append((asyncio.get_running_loop().time() + self.delay, piece))
          changed.notify_all()
    except OSError:
      pass
    async with changed:
      held.append((0, b""))
      changed.notify_all()
    await sender

  async def send(
    self, held: collections.deque[tuple[float, bytes]], changed: asyncio.Condition,
    writer: asyncio.StreamWriter,
  ) -> None:
    """Passes on what is due, until an empty piece says that nothing more comes."""
    try:
      while True:
        async with changed:
          await changed.wait_for(lambda: len(held) > 0)
          due, piece = held.popleft()
          changed.notify_all()
        await asyncio.sleep(max(0, due - asyncio.get_running_loop().time()))
        if not piece:
          break
        writer.write(piece)
        await writer.drain()
      writer.write_eof()
    except OSError:
      writer.close()


async def serve(delay: float, port: int, target: int) -> None:
  async def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    try:
      to_reader, to_writer = await asyncio.open_connection(HOST, target)
    except OSError:
      writer.close()
      return
    for one in (writer, to_writer):
      one.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    link = Link(delay)
    await asyncio.gather(link.pump(reader, to_writer, True), link.pump(to_reader, writer, False))
    writer.close()
    to_writer.close()

  server = await asyncio.start_server(accept, HOST, port)
  await server.serve_forever()


def main() -> None:
  ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
  milliseconds, port, target = sys.argv[1:]
  asyncio.run(serve(float(milliseconds) / 1000, int(port), int(target)))


if __name__ == "__main__":
  main()
