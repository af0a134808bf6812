"""Clients that append numbered values, and hold what they read against their ledgers."""

import bisect
import itertools
import random
import threading
import time
import typing
from array import array

from client import Answered, Client, Lost, Refused
from ledger import Appends, token
from place import allowed
from processes import Wrong, until

# Appends to one key before the next one begins, so that values stay short.
APPENDS_PER_KEY = 150


class Cluster(typing.Protocol):
  """Whatever the clients are clients of."""

  def client(self, timeout: float) -> Client: ...


class Writer(threading.Thread):
  """One client: appends, and reads what it wrote now and then."""

  def __init__(self, crowd: "Writers", number: int) -> None:
    super().__init__(daemon=True)
    self.crowd, self.number = crowd, number
    self.client = crowd.cluster.client(crowd.timeout)
    self.keys: list[Appends] = []
    self.is_idle = False
    self.random = random.Random(f"{crowd.seed} {number}")

  def run(self) -> None:
    count = 0
    try:
      while not self.crowd.ends:
        if self.crowd.rests:
          self.is_idle = True
          time.sleep(0.001)
          continue
        self.is_idle = False
        if count % APPENDS_PER_KEY == 0:
          self.begin_key()
        self.append(self.keys[-1], count)
        count += 1
        if count % 10 == 0:
          self.look(self.random.choice(self.keys[-2:]))
        if self.crowd.pause:
          time.sleep(self.crowd.pause * self.random.random() * 2)
    except BaseException as error:  # the part that waits for this thread must hear of it
      self.crowd.wrong(f"a client ended: {error!r}")
      raise
    finally:
      self.is_idle = True
      self.client.close()

  def begin_key(self) -> None:
    self.keys.append(Appends(f"w{self.number}.{len(self.keys)}", self.crowd.size))
    if not self.crowd.keeps and len(self.keys) > 3:
      old = self.keys[-4]
      old.deletion_sent()
      try:
        self.client.ask("DEL", old.name)
      except (Refused, Lost, Answered):
        return
      old.deletion_acknowledged()

  def append(self, key: Appends, number: int) -> None:
    key.sent(number)
    try:
      self.client.ask("APPEND", key.name, token(number, key.size))
    except Refused:
      key.refused(number)
      time.sleep(0.005)
    except (Lost, Answered):
      self.crowd.lost()
    else:
      key.acknowledged(number)
      self.crowd.acknowledged()

  def look(self, key: Appends) -> None:
    try:
      value = self.client.ask("GET", key.name)
    except (Refused, Lost, Answered):
      return
    self.crowd.reads += 1
    for fault in key.judge(value):
      self.crowd.wrong(f"a client read: {fault.text}")


class Writers:
  """All clients of a part: start, pause, judge, end."""

  def __init__(
    self, cluster: Cluster, count: int = 4, size: int = 100, pause: float = 0.0,
    timeout: float = 3.0, keeps: bool = True, seed: int = 0,
  ) -> None:
    self.cluster, self.size, self.pause, self.timeout = cluster, size, pause, timeout
    self.keeps, self.seed = keeps, seed
    self.lock = threading.Lock()
    # Of the acknowledgements.
    self.times = array("d")
    self.errors: list[str] = []
    self.unknown = self.reads = 0
    self.rests = self.ends = False
    self.threads = [Writer(self, number) for number in range(count)]

  def start(self) -> typing.Self:
    for thread in self.threads:
      thread.start()
    return self

  def acknowledged(self) -> None:
    with self.lock:
      self.times.append(time.monotonic())

  def lost(self) -> None:
    with self.lock:
      self.unknown += 1

  def wrong(self, text: str) -> None:
    with self.lock:
      self.errors.append(text)

  @property
  def acks(self) -> int:
    return len(self.times)

  def check(self) -> None:
    if self.errors:
      raise Wrong(self.errors[0])

  def wait_acks(self, number: int, seconds: float) -> float:
    """Waits for so many more acknowledgements; the seconds that it took."""
    begin, goal = time.monotonic(), self.acks + number
    if not until(lambda: self.acks >= goal, allowed(seconds), pause=0.001):
      done = self.acks - goal + number
      raise Wrong(f"{done} of {number} writes were acknowledged in {allowed(seconds)} s")
    return time.monotonic() - begin

  def gap(self, begin: float, end: float) -> float:
    """The longest time without an acknowledgement between two moments, in seconds."""
    times = self.times
    first, last = bisect.bisect_left(times, begin), bisect.bisect_right(times, end)
    moments = [begin, *times[first:last], end]
    return max(b - a for a, b in itertools.pairwise(moments))

  def rest(self) -> None:
    """Lets every client finish what it asked for, and wait."""
    self.rests = True
    if not until(lambda: all(thread.is_idle for thread in self.threads), allowed(20), pause=0.001):
      raise Wrong("a client does not come to rest")
    self.check()

  def go_on(self) -> None:
    for thread in self.threads:
      thread.is_idle = False
    self.rests = False

  def look(self) -> None:
    """Judges while all clients rest, and lets them go on."""
    self.rest()
    self.judge()
    self.go_on()

  def judge(self, everything: bool = False) -> None:
    """While the clients rest: reads the newest keys of each, or all, and compares."""
    client = self.cluster.client(self.timeout)
    try:
      for thread in self.threads:
        for key in thread.keys if everything else thread.keys[-3:]:
          for fault in key.judge(client.read("GET", key.name)):
            raise Wrong(fault.text)
    finally:
      client.close()

  def end(self) -> str:
    """Ends all clients and judges every key. Gives the numbers for the summary."""
    self.rest()
    self.ends = True
    for thread in self.threads:
      thread.join(allowed(20))
    self.judge(everything=True)
    self.check()
    return f"{self.acks} writes acknowledged, 0 lost, 0 doubled, {self.unknown} of unknown fate"
