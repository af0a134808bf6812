"""Fills a small disk with data of all types, deletes two thirds of the keys, and repeats this.

The cluster has one group, and its folders are on a disk of their own. Redis clients store strings,
lists, sets, hashes, sorted sets and streams, while HTTP and native clients store strings, until the
group refuses every write. After the deletes, it must accept writes again within 5 s. No write that
it has acknowledged may be missing, neither then nor after all nodes were killed and started again.

Needs root, for a file system in memory; without it, the script says so and exits with 0. The exit
code is 1 if something is wrong."""

import argparse
import collections.abc
import http.client
import json
import os
import random
import subprocess
import time

from processes import Wrong, run
from resp import Connection, Reply, address
from store import Store
from trial import Trial

AGAIN_SECONDS = 5.0
ELEMENTS = 20
# The group refuses writes for a moment when its leader changes. It is full if it refuses longer.
FULL_SECONDS = 3.0

# A leader was lost before it answered. Such a write may be there or not.
UNKNOWN = b"ERR outcome unknown"

Command = tuple[object, ...]


def parts(number: int) -> list[str]:
  """The elements of a key: different for each number, and always the same for one."""
  texts = random.Random(number)
  return [f"{index:02}{texts.randbytes(250).hex()}" for index in range(ELEMENTS)]


def text(number: int) -> str:
  return "".join(parts(number))


def fields(number: int) -> list[str]:
  return [word for part in parts(number) for word in (part[:8], part)]


def scores(number: int) -> list[str]:
  return [word for index, part in enumerate(parts(number)) for word in (str(index), part)]


# For each type: the command that stores a key, the one that reads it, and what that must contain.
TYPES: list[
  tuple[
    collections.abc.Callable[[str, int], Command],
    collections.abc.Callable[[str], Command],
    collections.abc.Callable[[int], list[str]],
  ]
] = [
  (lambda key, n: ("SET", key, text(n)), lambda key: ("GET", key), lambda n: [text(n)]),
  (lambda key, n: ("RPUSH", key, *parts(n)), lambda key: ("LRANGE", key, 0, -1), parts),
  (lambda key, n: ("SADD", key, *parts(n)), lambda key: ("SMEMBERS", key), parts),
  (lambda key, n: ("HSET", key, *fields(n)), lambda key: ("HGETALL", key), fields),
  (lambda key, n: ("ZADD", key, *scores(n)), lambda key: ("ZRANGE", key, 0, -1), parts),
  (
    lambda key, n: ("XADD", key, "1-1", *fields(n)),
    lambda key: ("XRANGE", key, "-", "+"),
    lambda n: ["1-1", *fields(n)],
  ),
]


def words(reply: Reply) -> list[str]:
  """All texts in a reply, however deep."""
  if isinstance(reply.content, list):
    return [word for one in reply.content for word in words(one)]
  return [reply.content.decode()] if isinstance(reply.content, bytes) else []


class Clients:
  """Writers of all kinds, and the keys whose writes were acknowledged."""

  def __init__(self, store: Store) -> None:
    self.store = store
    self.kept: dict[int, int] = {}
    self.next = 0
    self.redis = Connection(address(f"127.0.0.1:{store.base + 211}"), seconds=30)

  def write(self) -> bool:
    """Stores the next key. False if the group refused it for lack of space."""
    number, self.next = self.next, self.next + 1
    # One of eight is native, and one comes over HTTP. A native one takes a process.
    if number % 64 == 6:
      kind, is_stored = 0, self.put(f"k{number}", text(number))
    elif number % 8 == 7:
      kind, is_stored = 0, self.put_by_http(f"k{number}", text(number))
    else:
      kind = number % len(TYPES)
      reply = self.redis.ask(*TYPES[kind][0](f"k{number}", number))
      if reply.kind == "-" and reply.content.startswith(UNKNOWN):
        return True
      if reply.kind == "-" and not reply.content.startswith(b"OOM "):
        raise Wrong(f"a write got {reply.content.decode()}")
      is_stored = reply.kind != "-"
    if is_stored:
      self.kept[number] = kind
    return is_stored

  def put(self, key: str, value: str) -> bool:
    ended = subprocess.run(
      (self.store.client, "put", key, value),
      check=False, capture_output=True, text=True)
    if ended.returncode not in (0, 73):
      raise Wrong(f"shardkv-cli put exited with {ended.returncode}: {ended.stderr}")
    return ended.returncode == 0

  def put_by_http(self, key: str, value: str) -> bool:
    connection = http.client.HTTPConnection("127.0.0.1", self.store.base + 111, timeout=30)
    connection.request("PUT", f"/v1/kv/{key}", value)
    reply = connection.getresponse()
    body = reply.read().decode()
    connection.close()
    if reply.status not in (201, 204) and json.loads(body)["error"]["code"] != "noRoom":
      raise Wrong(f"PUT got {reply.status}: {body}")
    return reply.status in (201, 204)

  def fill(self) -> int:
    """Writes until the disk is full. Returns the number of new keys."""
    before = len(self.kept)
    since: float | None = None
    while since is None or time.monotonic() < since + FULL_SECONDS:
      if self.write():
        since = None
      else:
        since = since or time.monotonic()
        time.sleep(0.01)
    return len(self.kept) - before

  def delete(self) -> None:
    """Deletes two thirds of the keys."""
    gone = [number for place, number in enumerate(self.kept) if place % 3]
    for number in gone:
      wanted = [Reply(":", 1)]
      while (reply := self.redis.ask("DEL", f"k{number}")) not in wanted:
        if reply.kind != "-" or not reply.content.startswith(UNKNOWN):
          raise Wrong(f"DEL k{number} got {reply}")
        wanted = [Reply(":", 1), Reply(":", 0)]
      del self.kept[number]

  def wait_for_space(self) -> float:
    """Returns the seconds until the group accepts a write."""
    begin = time.monotonic()
    while not self.write():
      if time.monotonic() > begin + AGAIN_SECONDS:
        raise Wrong(f"{AGAIN_SECONDS} s after the deletes, writes are still refused")
      time.sleep(0.01)
    return time.monotonic() - begin

  def check(self) -> None:
    """Reads every key."""
    for number, kind in self.kept.items():
      found = words(self.redis.ask(*TYPES[kind][1](f"k{number}")))
      wanted = TYPES[kind][2](number)
      # Sets and hashes have no order.
      if sorted(found) != sorted(wanted):
        raise Wrong(f"k{number} is not as it was written: {len(found)} of {len(wanted)} texts")


def fill_and_empty(store: Store, rounds: int, replicas: int) -> None:
  clients = Clients(store)
  for turn in range(1, rounds + 1):
    count = clients.fill()
    full = len(clients.kept)
    clients.delete()
    seconds = clients.wait_for_space()
    clients.check()
    print(
      f"round {turn}: {count} more keys until the disk was full, {full} together; writes accepted "
      f"{seconds:.2f} s after the deletes", flush=True)
  nodes = [f"g1n{number}" for number in range(1, replicas + 1)]
  store.control("kill", *nodes)
  store.control("start", *nodes)
  store.wait_leader(1)
  again = Clients(store)
  again.kept = clients.kept
  again.check()
  print(f"PASS: all {len(again.kept)} keys are there after a restart")


def work(store: Store, options: argparse.Namespace) -> int:
  if os.geteuid() != 0:
    print("SKIPPED: needs root, to mount a small disk")
    return 0
  # The leader may change, because the replicas share the disk.
  os.environ["SHARDKV_REDIS_ROUTING"] = "proxy"
  folder = os.path.dirname(store.folder)
  # The controllers need some of it, too.
  run("mount", "-t", "tmpfs", "-o", f"size={options.size * options.replicas}M", "tmpfs", folder)
  try:
    store.begin("--groups", "1", "--controllers", "1", "--replicas", str(options.replicas))
    fill_and_empty(store, options.rounds, options.replicas)
  finally:
    store.control("clean", check=False)
    run("umount", folder, check=False)
  return 0


if __name__ == "__main__":
  trial = Trial("Tests/System/run disk/full-disk-test", __doc__, 30400)
  trial.add_number("rounds", 10, "how often")
  trial.add_number("--size", 200, "MiB of the disk of each replica")
  trial.add_number("--replicas", 1, "of the group")
  trial.run(work)
