"""Locks and counters by scripts while leaders are killed.

Starts a cluster with one group. CLIENTS clients of Redis take a lock by a script, count by another
and release the lock by a third for SECONDS, while every few seconds the leader is killed and
started again. Exits with 1 if a lock was held twice, or if a count was lost or doubled, except
those whose outcome the server called unknown. Needs the library of liblua5.1-0.
"""

import argparse
import ctypes
import os
import random
import threading
import time
import typing

import client
from resp import Address, address
from store import Store
from trial import Trial

TAKE = """
if redis.call('set', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then
  return redis.call('incr', KEYS[2])
end
return 0"""
COUNT = "return redis.call('incrby', KEYS[1], ARGV[1])"
RELEASE = """
if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end
return 0"""
LOCK_SECONDS = 2.0


class Notes:
  """What all clients know together."""

  def __init__(self) -> None:
    self.guard = threading.Lock()
    self.counted = self.unknown = self.taken = 0
    self.problems: list[str] = []
    # The owner of the lock and until when it may believe that.
    self.owner: tuple[str, float] | None = None
    self.last_token = 0

  def took(self, name: str, until: float, token: int) -> None:
    with self.guard:
      self.taken += 1
      now = time.monotonic()
      if self.owner and self.owner[1] > now and until > now:
        self.problems.append(f"{name} got the lock of {self.owner[0]}")
      if until > now and token <= self.last_token:
        self.problems.append(f"{name} got token {token} after {self.last_token}")
      self.owner, self.last_token = (name, until), max(token, self.last_token)

  def released(self, name: str) -> None:
    with self.guard:
      if self.owner and self.owner[0] == name:
        self.owner = None


class Client(threading.Thread):
  def __init__(self, name: str, servers: list[Address], notes: Notes, end: float) -> None:
    super().__init__(name=name)
    self.notes, self.end = notes, end
    self.client = client.Client(random.sample(servers, len(servers)), 10)

  def ask(self, *arguments: object) -> typing.Any:
    """The answer; None if the outcome is unknown. What was certainly not done is sent again."""
    while True:
      try:
        return self.client.ask(*arguments)
      except client.Refused:
        time.sleep(0.02)
      except client.Lost:
        return None
      except client.Answered as error:
        if not str(error).startswith("ERR outcome unknown"):
          with self.notes.guard:
            self.notes.problems.append(str(error))
        return None

  def run(self) -> None:
    while time.monotonic() < self.end:
      reply = self.ask("eval", COUNT, 1, "count", 1)
      with self.notes.guard:
        if reply is None:
          self.notes.unknown += 1
        else:
          self.notes.counted += 1
      self.hold()
    self.client.close()

  def hold(self) -> None:
    asked = time.monotonic()
    milliseconds = int(LOCK_SECONDS * 1000)
    token = self.ask("eval", TAKE, 2, "{lock}", "{lock}token", self.name, milliseconds)
    if not token:
      return
    self.notes.took(self.name, asked + LOCK_SECONDS, token)
    time.sleep(0.001)
    self.notes.released(self.name)
    self.ask("eval", RELEASE, 1, "{lock}", self.name)


def kill_leaders(store: Store, end: float) -> int:
  """Until a moment; how often."""
  kills = 0
  while time.monotonic() < end:
    time.sleep(2)
    node = store.wait_leader(1)
    store.control("kill", node)
    kills += 1
    time.sleep(1)
    store.control("start", node)
  return kills


def work(store: Store, options: argparse.Namespace) -> int:
  try:
    ctypes.CDLL("liblua5.1.so.0")
  except OSError:
    print("SKIPPED: needs Lua; to install it: apt-get install liblua5.1-0")
    return 0
  os.environ["SHARDKV_REDIS_ROUTING"] = "proxy"
  store.begin("--groups", "1")
  servers = [address(text) for text in store.redis((1,))]
  notes = Notes()
  end = time.monotonic() + options.seconds
  clients = [Client(f"c{n}", servers, notes, end) for n in range(options.clients)]
  for each in clients:
    each.start()
  kills = kill_leaders(store, end - 3)
  for each in clients:
    each.join()
  reader = Client("reader", servers, notes, end)
  while (count := reader.ask("get", "count")) is None:
    pass
  count = int(count)
  if not notes.counted <= count <= notes.counted + notes.unknown:
    notes.problems.append("counts were lost or doubled")
  for problem in notes.problems[:10]:
    print(problem)
  print(
    f"{options.clients} clients: {notes.counted} counts answered, {notes.unknown} unknown, "
    f"{count} stored; the lock was taken {notes.taken} times; {len(notes.problems)} problems\n"
    f"the leader was killed {kills} times")
  return 1 if notes.problems or notes.taken == 0 else 0


if __name__ == "__main__":
  trial = Trial("Tests/System/run redis/locks", __doc__, 18600)
  trial.add_number("seconds", 30, "how long")
  trial.add_number("clients", 100, "how many clients")
  trial.run(work)
