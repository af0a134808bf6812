"""Clients that read and write small values while something else happens to a cluster."""

import asyncio
import multiprocessing
import time
from collections.abc import Sequence

CLIENTS = 50
PAUSE = 0.05  # Seconds between two requests of a client.


class Bystanders:
  """They run in a process of their own, so that the caller's work does not delay them."""

  def __init__(self, ports: Sequence[int]) -> None:
    self.longest = multiprocessing.Value("d", 0.0)
    self.failure = multiprocessing.Array("c", 400)
    self.process = multiprocessing.Process(target=self.run, args=(ports,), daemon=True)
    self.process.start()

  def take_longest(self, pause: float = 0.3) -> float:
    """The longest wait since the last call, in milliseconds."""
    # Requests that are still open belong to what has just ended.
    time.sleep(pause)
    assert not self.failure.value, self.failure.value.decode()
    assert self.process.is_alive(), "the other clients have ended"
    longest, self.longest.value = float(self.longest.value), 0.0
    return longest * 1000

  def run(self, ports: Sequence[int]) -> None:
    async def all_clients() -> None:
      await asyncio.gather(*(self.client(i, ports[i % len(ports)]) for i in range(CLIENTS)))

    asyncio.run(all_clients())

  async def client(self, number: int, port: int) -> None:
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    await asyncio.sleep(PAUSE * number / CLIENTS)
    count = 0
    while True:
      count += 1
      key, value = f"small:{number}:{count % 16}", str(count)
      for request, lines in (
        (f"SET {key} {value}", ["+OK"]),
        (f"GET {key}", [f"${len(value)}", value]),
      ):
        begin = time.monotonic()
        writer.write(request.encode() + b"\r\n")
        for wanted in lines:
          line = (await reader.readline()).decode().strip()
          if line != wanted:
            waited = time.monotonic() - begin
            self.failure.value = f"{request} at {port}, after {waited:.1f} s: {line}".encode()[:399]
            break
        self.longest.value = max(self.longest.value, time.monotonic() - begin)
        await asyncio.sleep(PAUSE)
