"""Redis, HTTP and native clients fill a small disk with data of all types, until the group refuses
every write. Soon after two thirds of the keys are deleted, it must accept writes again. No
acknowledged write may be missing, neither then nor after all nodes were killed."""

import functools
import http.client
import json
import random
import shutil
import time

import pytest

from processes import kill_all_in, run
from resp import Reply
from store import Store

AGAIN_SECONDS = 5.0
ELEMENTS = 20
# The group refuses writes for a moment when its leader changes. It is full if it refuses longer.
FULL_SECONDS = 3.0

# A leader was lost before it answered. Such a write may be there or not.
UNKNOWN = b"ERR outcome unknown"


@functools.lru_cache(20_000)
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
TYPES = [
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
    self.redis = store.connect()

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
      assert reply.kind != "-" or reply.content.startswith(b"OOM ")
      is_stored = reply.kind != "-"
    if is_stored:
      self.kept[number] = kind
    return is_stored

  def put(self, key: str, value: str) -> bool:
    code, said = self.store.cli.attempt("put", key, value)
    assert code in (0, 73), said
    return code == 0

  def put_by_http(self, key: str, value: str) -> bool:
    connection = http.client.HTTPConnection(*self.store.http_address("g1n1"), timeout=30)
    connection.request("PUT", f"/v1/kv/{key}", value)
    reply = connection.getresponse()
    body = reply.read().decode()
    connection.close()
    assert reply.status in (201, 204) or json.loads(body)["error"]["code"] == "noRoom"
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
        assert reply.kind == "-" and reply.content.startswith(UNKNOWN)
        wanted = [Reply(":", 1), Reply(":", 0)]
      del self.kept[number]

  def wait_for_space(self) -> float:
    """Returns the seconds until the group accepts a write."""
    begin = time.monotonic()
    while not self.write():
      assert time.monotonic() < begin + AGAIN_SECONDS, "writes are still refused"
      time.sleep(0.01)
    return time.monotonic() - begin

  def check(self) -> None:
    """Reads every key."""
    kept = list(self.kept.items())
    for part in (kept[first:first + 50] for first in range(0, len(kept), 50)):
      replies = self.redis.ask_all([TYPES[kind][1](f"k{number}") for number, kind in part])
      for (number, kind), reply in zip(part, replies, strict=True):
        # Sets and hashes have no order.
        assert sorted(words(reply)) == sorted(TYPES[kind][2](number)), f"k{number}"


@pytest.mark.root
@pytest.mark.quiet
@pytest.mark.slow
@pytest.mark.parametrize("replicas", [1, 3])
def test_a_full_disk_accepts_writes_after_deletes(folder, ports, size, replicas):
  disk = folder / "disk"
  disk.mkdir()
  run("mount", "-t", "tmpfs", "-o", f"size={size(100, 200) * replicas}M", "tmpfs", str(disk))
  try:
    # The leader may change, because the replicas share the disk.
    store = Store.at(disk / "cluster", ports.block()).start(
      groups=1, routing="proxy", controllers=1, replicas=replicas)
    clients = Clients(store)
    for _ in range(size(2, 10)):
      count = clients.fill()
      assert count > 0
      clients.delete()
      print(f"{count} more keys; accepted again {clients.wait_for_space():.2f} s after the deletes")
      clients.check()
    store.bounce(*store.nodes(1)[:replicas], seconds=0)
    store.wait_leader(1)
    clients.redis = store.connect()
    clients.check()
  finally:
    kill_all_in(folder)
    for log in disk.glob("cluster/*/log"):
      shutil.copy(log, f"{log.parent.name}.log")
    run("umount", "disk")
