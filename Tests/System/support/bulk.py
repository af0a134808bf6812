"""Millions of small keys in random order, and what another client notices meanwhile."""

import collections.abc
import multiprocessing
import multiprocessing.connection
import pathlib
import random
import re
import socket
import time
import typing

from processes import PATIENCE, Wrong
from resp import Address, Connection, request

# In a command, this stands for the 16 hexadecimal digits that make its key different.
NAME = "~" * 16
BATCH = 2_000
SESSION = f"sess:{NAME}"


def batches(command: tuple[object, ...], count: int, seed: int, share: int) -> (
  collections.abc.Iterator[bytes]
):
  start, end = request(*command).split(NAME.encode())
  source = random.Random(seed)
  for first in range(0, count, BATCH):
    names = source.randbytes(8 * min(BATCH, count - first)).hex(" ", 8).encode().split()
    if share < 10:
      names = [name for place, name in enumerate(names) if place % 10 < share]
    yield start + (end + start).join(names) + end


def pour(to: Address, count: int, *command: object, seed: int = 0, tenths: int = 10) -> None:
  """Sends a command for so many names, or for some tenths of them. A seed gives the same names each
  time. Raises Wrong if an answer is an error."""
  with socket.create_connection(to, 10 * PATIENCE) as client:
    pending = 0

    def receive() -> int:
      data = client.recv(1 << 20)
      if not data or b"-" in data:
        raise Wrong(f"{command[0]} gets {data[data.find(b'-'):][:200]!r}")
      return data.count(b"~")

    for batch in batches(command, count, seed, tenths):
      client.sendall(batch + request("ECHO", "~"))
      pending += 1
      while pending > 2:
        pending -= receive()
    while pending:
      pending -= receive()


def anonymous_bytes(process: int) -> int:
  """The memory of a process without its mapped files."""
  status = pathlib.Path(f"/proc/{process}/status").read_text(encoding="utf-8")
  return int(re.findall(r"RssAnon:\s*(\d+)", status)[0]) << 10


def loop_seconds(process: int) -> float:
  """The processor time of the main thread; 0 if the process has ended."""
  try:
    return int(pathlib.Path(f"/proc/{process}/schedstat").read_bytes().split()[0]) / 1e9
  except OSError:
    return 0


class Bystander:
  """A client in a process of its own, which asks the first address that answers every 5 ms.

  Afterwards `longest` is its longest wait in seconds, and `busiest` the most that the loop of the
  given process has computed during one."""

  def __init__(self, addresses: list[Address], process: int, *command: object) -> None:
    self.longest = self.busiest = 0.0
    self.pipe, other = multiprocessing.Pipe()
    self.child = multiprocessing.get_context("fork").Process(
      target=self.work, args=(addresses, process, command, other), daemon=True)

  def __enter__(self) -> typing.Self:
    self.child.start()
    return self

  def __exit__(self, *_: object) -> None:
    self.pipe.send(None)
    self.longest, self.busiest = self.pipe.recv()
    self.child.join()

  def work(self, addresses: list[Address], process: int, command: tuple[object, ...],
           pipe: multiprocessing.connection.Connection) -> None:
    client, attempts = None, 0
    while not pipe.poll(0.005):
      begin, computed = time.monotonic(), loop_seconds(process)
      while not pipe.poll(0):
        try:
          client = client or Connection(addresses[attempts % len(addresses)], PATIENCE)
          if client.ask(*command).kind != "-":
            break
        except (OSError, EOFError, Wrong):
          client, attempts = None, attempts + 1
        time.sleep(0.005)
      self.longest = max(self.longest, time.monotonic() - begin)
      self.busiest = max(self.busiest, loop_seconds(process) - computed)
    pipe.send((self.longest, self.busiest))
