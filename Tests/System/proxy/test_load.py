"""What may happen to a proxy under load, and what its clients must not notice of it."""

import asyncio
import contextlib
import functools
import os
import resource
import sys
import time
import typing

import pytest

from clients import Load, Tally
from processes import PATIENCE, Command, is_listening, resident_bytes, wait_for
from proxies import OURS, Proxy, Settings
from wires import chunked, request

pytestmark = pytest.mark.quiet

ORIGIN = Command(sys.executable, os.path.join(os.path.dirname(__file__), "origin.py"))
IDLE_BYTES_MAX = 8 << 10
IDLE_AT_ONCE = 500
GROWTH_BYTES_MAX = 64 << 20


class Scene:
  """A proxy and its backends, which can be killed and started again."""

  def __init__(self, ports, seconds):
    self.ports, self.port, self.seconds, self.origins = ports, next(ports), seconds, {}

  def start(self, settings: Settings, *habits: str) -> None:
    for habit in habits:
      self.start_origin(next(self.ports), habit)
    self.proxy = Proxy(OURS, settings, self.port, list(self.origins))

  def start_origin(self, port: int, habit: str = "well") -> None:
    self.origins[port] = ORIGIN.start(port, habit, log="origins.log")
    wait_for(lambda: is_listening(port), PATIENCE, f"no backend listens on port {port}")

  def memory(self) -> int:
    return sum(map(resident_bytes, self.proxy.processes()))


@pytest.fixture
def scene(ports, size):
  yield (scene := Scene(ports, size(3, 30)))
  is_running = scene.proxy.is_running()
  print(scene.proxy.output()[-2000:])
  scene.proxy.stop()
  assert is_running


def in_loop(test):
  return functools.wraps(test)(lambda **fixtures: asyncio.run(test(**fixtures)))


def judge(tally: Tally, *allowed: str) -> None:
  print(tally)
  assert tally.took and set(tally.faults) <= set(allowed)


@in_loop
async def test_no_get_fails_while_backends_are_killed(scene, size):
  scene.start(Settings(fail_timeout=1), "well", "well", "well")
  load = Load(scene.port, 64)
  for port in list(scene.origins) * size(1, 5):
    await asyncio.sleep(0.3)
    scene.origins[port].kill()
    await asyncio.sleep(0.3)
    await asyncio.to_thread(scene.start_origin, port)
    # Until it is asked again.
    await asyncio.sleep(1.2)
  judge(await load.stop())


@in_loop
async def test_nobody_takes_a_wrong_answer_for_a_right_one(scene):
  """Two backends are well, three are silent, close, or send what is no answer. Clients that meet
  those may be told so, but seldom."""
  clients = 32
  scene.start(Settings(first_byte_timeout=1), "well", "silent", "closes", "garbage", "well")
  load = Load(scene.port, clients)
  await asyncio.sleep(6)
  tally = await load.stop()
  judge(tally, "502", "504")
  # Each of them rests for 10 s after the first failure, and may have a request of each client then.
  assert tally.faults.total() <= 2 * clients


async def ask_once(port: int) -> asyncio.StreamWriter:
  reader, writer = await asyncio.open_connection("127.0.0.1", port)
  writer.write(request("GET /idle HTTP/1.1"))
  await reader.readuntil(b"/idle")
  return writer


@in_loop
async def test_idle_connections_cost_little_memory(scene):
  """10,000 connections that have asked once and then wait, while others are served; fewer where the
  system allows fewer open files. Each may take 8 KiB of memory."""
  # The proxy keeps one for a connection to a backend for each.
  files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
  count = min(10_000, files // 2 - 200)
  scene.start(Settings(), "well")
  warm = Load(scene.port, 64)
  await asyncio.sleep(1)
  await warm.stop()
  before = scene.memory()
  load = Load(scene.port, 16)
  writers: list[asyncio.StreamWriter] = []
  while missing := min(IDLE_AT_ONCE, count - len(writers)):
    writers += await asyncio.gather(*(ask_once(scene.port) for _ in range(missing)))
  grown = (scene.memory() - before) / count
  judge(await load.stop())
  assert not any(writer.transport.is_closing() for writer in writers)
  for writer in writers:
    writer.close()
  print(f"{grown:,.0f} bytes for each of {count:,} connections")
  assert grown <= IDLE_BYTES_MAX


# How somebody behaves who means no good: what is sent first, and then again and again; how long is
# waited in between; and which statuses an answer may have, besides 408, as a busy machine is slow.
class Habit(typing.NamedTuple):
  name: str
  first: bytes
  then: bytes
  pause: float
  statuses: tuple[int, ...]


POST = "POST / HTTP/1.1"
HABITS = (
  Habit("slow head", b"GET / HTTP/1.1\r\nA: ", b"a", 0.05, ()),
  Habit("slow body", request(POST, "Content-Length: 100000", body=b"a"), b"a", 0.05, (200,)),
  Habit("endless line", b"GET /", b"a" * 4096, 0, (414,)),
  Habit("endless fields", b"GET / HTTP/1.1\r\nHost: a\r\n", b"A: b\r\n" * 100, 0, (400, 431)),
  Habit("endless field", b"GET / HTTP/1.1\r\nHost: a\r\nA: ", b"a" * 4096, 0, (400, 431)),
  Habit("endless body", request(POST, "Transfer-Encoding: chunked"),
        chunked(b"a" * 65536, end=b""), 0, (413, 200)),
  Habit("endless extension", request(POST, "Transfer-Encoding: chunked") + b"5;a=", b"b" * 4096, 0,
        (400, 413, 200)),
  Habit("malformed", b"\x16\x03\x01\0\0\r\n\r\n", b"", 0, (400,)),
  Habit("endless empty lines", b"", b"\r\n" * 1000, 0, (400,)),
)


async def misbehave(port: int, habit: Habit, deadline: float, seen: dict[str, set[int]]) -> None:
  """Does it again and again until the time is over."""
  while time.monotonic() < deadline:
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    answer = asyncio.create_task(reader.read(4096))
    with contextlib.suppress(OSError):
      writer.write(habit.first)
      while not answer.done() and time.monotonic() < deadline:
        writer.write(habit.then)
        await writer.drain()
        await asyncio.sleep(habit.pause or 0.001)
    answer.cancel()
    with contextlib.suppress(OSError, asyncio.CancelledError):
      if (data := await answer).startswith(b"HTTP/1.1 "):
        seen.setdefault(habit.name, set()).add(int(data[9:12]))
    writer.transport.abort()


@in_loop
async def test_others_are_served_beside_misbehaving_clients(scene):
  """Slow, oversized, malformed and endless requests: refused, with little memory, while others are
  served."""
  settings = Settings(head_timeout=1, body_timeout=1, body_bytes_max=1 << 20)
  scene.start(settings, "well", "well")
  load = Load(scene.port, 16)
  await asyncio.sleep(0.5)
  before, most = scene.memory(), 0
  deadline = time.monotonic() + scene.seconds
  seen: dict[str, set[int]] = {}
  tasks = [
    asyncio.create_task(misbehave(scene.port, habit, deadline, seen))
    for habit in HABITS for _ in range(20)]
  while time.monotonic() < deadline:
    await asyncio.sleep(0.1)
    most = max(most, scene.memory())
  await asyncio.gather(*tasks)
  judge(await load.stop())
  for habit in HABITS:
    assert seen.get(habit.name, set()) <= {408, *habit.statuses}, habit.name
  assert most - before <= GROWTH_BYTES_MAX


async def download(port: int) -> None:
  """Takes a little of a long response, and leaves."""
  while True:
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(request("GET /download HTTP/1.1"))
    await reader.readexactly(1 << 20)
    writer.transport.abort()
    await asyncio.sleep(0.2)


@in_loop
async def test_others_are_served_beside_crashes_and_downloads(scene, size):
  """One page in ten ends its connection, one backend is slow, the name of one does not resolve, and
  one client downloads and leaves: no other request may fail."""
  # No part of a name may be so long, so no name server is asked.
  missing = f"{'a' * 64}.invalid:80"
  scene.start(Settings(names=(missing,)), "well", "slow", "well", "well")
  load = Load(scene.port, 64, crashes=True)
  leaver = asyncio.create_task(download(scene.port))
  deadline = time.monotonic() + scene.seconds
  while time.monotonic() < deadline or len(load.tally.took) < size(0, 100_000):
    assert not leaver.done(), f"the download failed: {leaver.exception()!r}"
    await asyncio.sleep(0.1)
  leaver.cancel()
  judge(await load.stop())
  assert load.tally.crashes > 0


@in_loop
async def test_no_request_fails_during_upgrades(scene):
  scene.start(Settings(workers=2), "well", "well")
  load = Load(scene.port, 50)
  for _ in range(scene.seconds):
    await asyncio.sleep(0.5)
    await asyncio.to_thread(scene.proxy.upgrade)
  judge(await load.stop())
