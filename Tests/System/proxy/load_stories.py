"""What may happen to a proxy under load, and what its clients must not notice of it."""

import asyncio
import collections.abc
import contextlib
import os
import resource
import subprocess
import sys
import time
import typing

from clients import Load, Tally
from processes import Wrong, is_listening, resident_bytes
from proxies import Proxy, Settings
from wires import chunked, request

ORIGIN = os.path.join(os.path.dirname(os.path.abspath(__file__)), "origin.py")
START_SECONDS = 30.0
IDLE_BYTES_MAX = 8 << 10
IDLE_AT_ONCE = 500
GROWTH_BYTES_MAX = 64 << 20


class Outcome(typing.NamedTuple):
  """`faults` are what must not be."""

  text: str
  faults: list[str]


class Scene:
  """A proxy and its backends, which can be killed and started again."""

  def __init__(self, port: int, kind: str, program: str | None, requests: int = 0) -> None:
    self.port, self.kind, self.program = port, kind, program
    # So many have to be answered, however long it takes.
    self.requests = requests
    self.origins: dict[int, subprocess.Popen[bytes]] = {}
    self.proxy: Proxy | None = None

  async def start(self, settings: Settings, *habits: str) -> None:
    ports = [self.port + 1 + number for number in range(len(habits))]
    await asyncio.gather(*map(self.start_origin, ports, habits))
    self.proxy = Proxy(self.kind, settings, self.port, ports, self.program)

  async def start_origin(self, port: int, habit: str = "well") -> None:
    self.origins[port] = subprocess.Popen(
      [sys.executable, ORIGIN, str(port), habit], stdin=subprocess.DEVNULL)
    deadline = time.monotonic() + START_SECONDS
    while not is_listening(port):
      if time.monotonic() > deadline:
        raise Wrong(f"no backend listens on port {port}")
      await asyncio.sleep(0.02)

  def kill_origin(self, port: int) -> None:
    self.origins[port].kill()
    self.origins[port].wait()

  def memory(self) -> int:
    assert self.proxy
    return sum(map(resident_bytes, self.proxy.processes()))

  def is_running(self) -> bool:
    return self.proxy is not None and self.proxy.is_running()

  def stop(self) -> None:
    if self.proxy:
      self.proxy.stop()
    for port in self.origins:
      self.kill_origin(port)


def judge(tally: Tally, *allowed: str) -> list[str]:
  faults = [f"{count} {name}" for name, count in tally.faults.items() if name not in allowed]
  return faults if tally.took else [*faults, "no request was answered"]


async def kills(scene: Scene, seconds: float) -> Outcome:
  """One backend of three is killed after the other: no GET may fail."""
  await scene.start(Settings(fail_timeout=1), "well", "well", "well")
  load = Load(scene.port, 64)
  count, deadline = 0, time.monotonic() + seconds
  while time.monotonic() < deadline:
    port = scene.port + 1 + count % 3
    await asyncio.sleep(0.3)
    scene.kill_origin(port)
    count += 1
    await asyncio.sleep(0.3)
    await scene.start_origin(port)
    # Until it is asked again.
    await asyncio.sleep(1.2)
  tally = await load.stop()
  return Outcome(f"{count} backends killed; {tally}", judge(tally))


async def liars(scene: Scene, seconds: float) -> Outcome:
  """Two backends are well, three are silent, close, or send what is no answer. Clients that meet
  those may be told so, seldom; nobody may take a wrong answer for a right one. nginx does not pass:
  it takes any bytes for an answer of HTTP/0.9."""
  clients = 32
  await scene.start(Settings(first_byte_timeout=1), "well", "silent", "closes", "garbage", "well")
  load = Load(scene.port, clients)
  await asyncio.sleep(seconds)
  tally = await load.stop()
  faults = judge(tally, "502", "504")
  # Each of them rests for 10 s after the first failure, and may have a request of each client then.
  if (count := tally.faults.total()) > 2 * clients:
    faults.append(f"{count} requests failed")
  return Outcome(str(tally), faults)


async def ask_once(port: int) -> asyncio.StreamWriter:
  reader, writer = await asyncio.open_connection("127.0.0.1", port)
  writer.write(request("GET /idle HTTP/1.1"))
  await reader.readuntil(b"/idle")
  return writer


async def idle(scene: Scene, seconds: float) -> Outcome:
  """10,000 connections that have asked once and then wait, while others are served; fewer where the
  system allows fewer open files. Each may take 8 KiB of memory."""
  # The proxy keeps one for a connection to a backend for each.
  files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
  count = min(10_000, files // 2 - 200)
  await scene.start(Settings(), "well")
  warm = Load(scene.port, 64)
  await asyncio.sleep(seconds / 4)
  await warm.stop()
  before = scene.memory()
  load = Load(scene.port, 16)
  writers: list[asyncio.StreamWriter] = []
  while missing := min(IDLE_AT_ONCE, count - len(writers)):
    writers += await asyncio.gather(*(ask_once(scene.port) for _ in range(missing)))
  grown = (scene.memory() - before) / count
  tally = await load.stop()
  lost = sum(writer.transport.is_closing() for writer in writers)
  for writer in writers:
    writer.close()
  faults = judge(tally) + ([f"{lost} idle connections were closed"] if lost else [])
  if grown > IDLE_BYTES_MAX:
    faults.append("too much memory")
  return Outcome(f"{grown:,.0f} bytes for each of {count:,} connections; others: {tally}", faults)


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


async def abuse(scene: Scene, seconds: float) -> Outcome:
  """Slow, oversized, malformed and endless requests: refused, with little memory, while others are
  served."""
  settings = Settings(head_timeout=1, body_timeout=1, body_bytes_max=1 << 20)
  await scene.start(settings, "well", "well")
  load = Load(scene.port, 16)
  await asyncio.sleep(0.5)
  before, most = scene.memory(), 0
  deadline = time.monotonic() + seconds
  seen: dict[str, set[int]] = {}
  tasks = [
    asyncio.create_task(misbehave(scene.port, habit, deadline, seen))
    for habit in HABITS for _ in range(20)]
  while time.monotonic() < deadline:
    await asyncio.sleep(0.1)
    most = max(most, scene.memory())
  await asyncio.gather(*tasks)
  tally = await load.stop()
  faults = judge(tally)
  for habit in HABITS:
    if strange := seen.get(habit.name, set()) - {408, *habit.statuses}:
      faults.append(f"{habit.name}: {sorted(strange)} instead of {habit.statuses}")
  if most - before > GROWTH_BYTES_MAX:
    faults.append("too much memory")
  return Outcome(f"{(most - before) / (1 << 20):.1f} MiB more memory; others: {tally}", faults)


async def download(port: int) -> None:
  """Takes a little of a long response, and leaves."""
  while True:
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(request("GET /download HTTP/1.1"))
    await reader.readexactly(1 << 20)
    writer.transport.abort()
    await asyncio.sleep(0.2)


async def mishaps(scene: Scene, seconds: float) -> Outcome:
  """One page in ten ends its connection, one backend is slow, the name of one does not resolve, and
  one client downloads and leaves: no other request may fail."""
  # No part of a name may be so long, so no name server is asked.
  missing = f"{'a' * 64}.invalid:80"
  await scene.start(Settings(names=(missing,)), "well", "slow", "well", "well")
  load = Load(scene.port, 64, crashes=True)
  leaver = asyncio.create_task(download(scene.port))
  deadline = time.monotonic() + seconds
  while time.monotonic() < deadline or len(load.tally.took) < scene.requests:
    if leaver.done():
      break
    await asyncio.sleep(0.1)
  is_served = not leaver.done()
  leaver.cancel()
  tally = await load.stop()
  faults = judge(tally)
  if not tally.crashes:
    faults.append("no page ended its connection")
  if not is_served:
    faults.append(f"the download failed: {leaver.exception()!r}")
  return Outcome(f"{tally.crashes:,} crashes; others: {tally}", faults)


async def upgrades(scene: Scene, seconds: float) -> Outcome:
  """The program is started anew again and again, under 50 clients: no request may fail."""
  await scene.start(Settings(workers=2), "well", "well")
  assert scene.proxy
  load = Load(scene.port, 50)
  count, deadline = 0, time.monotonic() + seconds
  while time.monotonic() < deadline:
    await asyncio.sleep(0.5)
    await asyncio.to_thread(scene.proxy.upgrade)
    count += 1
  tally = await load.stop()
  return Outcome(f"{count} upgrades; {tally}", judge(tally))


STORIES: dict[str, collections.abc.Callable[
  [Scene, float], collections.abc.Coroutine[None, None, Outcome]]] = {
    "kills": kills, "liars": liars, "mishaps": mishaps, "upgrades": upgrades, "idle": idle,
    "abuse": abuse}
