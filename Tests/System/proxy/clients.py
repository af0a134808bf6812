"""Clients that ask all the time, and count each answer that is not what they asked for."""

import asyncio
import collections
import contextlib
import re
import time

LENGTH = re.compile(rb"\r\ncontent-length: *(\d+)\r\n", re.IGNORECASE)
# A machine that is busy with everything else, too, is given so long for one answer.
ANSWER_SECONDS = 10.0


class Tally:
  """What all clients of a load have met."""

  def __init__(self) -> None:
    self.took: list[float] = []
    # Requests for pages that no backend answers, which were refused.
    self.crashes = 0
    self.faults = collections.Counter[str]()

  def percentile(self, share: float) -> float:
    """Of the answers that were right, in milliseconds."""
    return sorted(self.took)[int(len(self.took) * share)] * 1000 if self.took else 0

  def __str__(self) -> str:
    faults = ", ".join(f"{count} {name}" for name, count in sorted(self.faults.items()))
    return (f"{len(self.took):,} answers, p99 {self.percentile(0.99):.0f} ms, longest "
            f"{self.percentile(0.999999):.0f} ms; failed: {faults or 'none'}")


class Client(asyncio.Protocol):
  """One connection with one request at a time, whose answer has to be its target. With `crashes`
  one request in ten is for a page that no backend answers."""

  def __init__(self, tally: Tally, name: int, crashes: bool = False) -> None:
    self.tally, self.name, self.crashes = tally, name, crashes
    self.ended = asyncio.get_running_loop().create_future()
    self.count = 0
    self.got = b""
    self.target = b""
    self.stops = False

  def connection_made(self, transport: asyncio.BaseTransport) -> None:
    assert isinstance(transport, asyncio.Transport)
    self.transport = transport
    self.ask()

  def ask(self) -> None:
    self.count += 1
    start = b"/crash" if self.crashes and self.count % 10 == 0 else b""
    self.target = b"%b/%d/%d" % (start, self.name, self.count)
    self.begin = time.monotonic()
    self.transport.write(b"GET %b HTTP/1.1\r\nHost: example.org\r\n\r\n" % self.target)

  def data_received(self, data: bytes) -> None:
    self.got += data
    end = self.got.find(b"\r\n\r\n") + 4
    if end < 4:
      return
    length = LENGTH.search(self.got, 0, end)
    size = end + (int(length[1]) if length else 0)
    if len(self.got) < size:
      return
    status, body = self.got[9:12].decode("latin-1"), self.got[end:size]
    if status in ("502", "503") and self.target.startswith(b"/crash"):
      self.tally.crashes += 1
    elif status != "200":
      self.tally.faults[status] += 1
    elif body != self.target or len(self.got) > size:
      self.tally.faults["wrong answers"] += 1
    else:
      self.tally.took.append(time.monotonic() - self.begin)
    is_last = self.stops or b"\r\nconnection: close\r\n" in self.got[:end].lower()
    self.got, self.target = b"", b""
    if is_last:
      self.transport.close()
    else:
      self.ask()

  def connection_lost(self, _error: Exception | None) -> None:
    if self.target:
      self.tally.faults["broken off" if self.got else "lost"] += 1
    if not self.ended.done():
      self.ended.set_result(None)

  def stop(self) -> None:
    """After the answer that it waits for."""
    self.stops = True


class Load:
  """So many clients on one port, each with a connection that it makes anew when it ends."""

  def __init__(self, port: int, clients: int, crashes: bool = False) -> None:
    self.port, self.crashes = port, crashes
    self.tally = Tally()
    self.clients: dict[int, Client] = {}
    self.stops = False
    self.tasks = [asyncio.create_task(self.keep(name)) for name in range(clients)]

  async def keep(self, name: int) -> None:
    loop = asyncio.get_running_loop()
    while not self.stops:
      try:
        _, client = await loop.create_connection(
          lambda: Client(self.tally, name, self.crashes), "127.0.0.1", self.port)
      except OSError:
        self.tally.faults["refused"] += 1
        await asyncio.sleep(0.01)
        continue
      self.clients[name] = client
      # The load may have been stopped while this client was connecting.
      client.stops = self.stops
      await client.ended

  async def stop(self) -> Tally:
    self.stops = True
    for client in self.clients.values():
      client.stop()
    with contextlib.suppress(TimeoutError):
      await asyncio.wait_for(asyncio.gather(*self.tasks), ANSWER_SECONDS)
    if late := sum(not task.done() or task.cancelled() for task in self.tasks):
      self.tally.faults["without an answer"] += late
    return self.tally
