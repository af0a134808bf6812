"""What the proxy for Redis stands in front of: a real Redis Cluster, or this store, whose shards
then stand for slots."""

import collections.abc
import os
import time

import pytest

from processes import PROXY, Program, wait_for
from redis_servers import RealCluster
from resp import Connection
from store import Store, shard_of, tag_in

SHARDS = 8
GROUPS = (1, 2)
# What they say is about the store.
UNLIKE = {"command", "config", "memory", "lcs"}

each_cluster = pytest.mark.parametrize("backend", ["redis", "redirect", "proxy"], indirect=True)


@pytest.fixture
def backend(request, folder, ports, start_store):
  """A Redis Cluster. With `each_cluster` also this store with each routing."""
  kind = getattr(request, "param", "redis")
  if kind != "redis":
    return StoreCluster(start_store(routing=kind, shards=SHARDS, controllers=1))
  return RealCluster(folder, ports)


@pytest.fixture
def connect_to_proxy(backend, ports):
  """Starts a proxy in front of `backend`, and returns a function that connects to it."""
  address = "127.0.0.1", next(ports)
  proxy = Program("proxy.log", *PROXY.words, "redis", "--admin-listen", "off", "--listen",
                  address[1], *backend.endpoints[:3])
  wait_for(lambda: Connection(address).ask("DBSIZE").kind == ":", 10, "the proxy does not answer")
  yield lambda: Connection(address, 30)
  assert proxy.process.poll() is None


class Leader:
  """The node that leads a group, which takes all writes of its shards."""

  def __init__(self, store: Store, group: int) -> None:
    self.store, self.group = store, group
    self.node = store.wait_leader(group)

  def __eq__(self, other: object) -> bool:
    return isinstance(other, Leader) and other.group == self.group

  def __hash__(self) -> int:
    return self.group

  def signal(self, number: int) -> None:
    os.kill(self.store.process(self.node), number)

  def kill(self) -> None:
    self.store.control("kill", self.node, check=False)

  def start(self) -> None:
    self.store.control("start", self.node)


class StoreCluster:
  """Two groups, with the methods of `RealCluster`."""

  # A majority has what was acknowledged.
  may_lose = False

  def __init__(self, store: Store) -> None:
    self.store, self.endpoints = store, store.redis(GROUPS)
    self.settle()

  def commands(self) -> set[str]:
    """Names of the commands that the store serves and answers as Redis does."""
    reply = self.store.connect().ask("COMMAND", "LIST")
    return {each.content.decode() for each in reply.content} - UNLIKE

  def settle(self, seconds: float = 60) -> None:
    """Waits until every group is led, all nodes run, and nothing moves."""
    self.store.wait_settled(seconds, lambda: all(
      sum(one.get("role") in ("leader", "follower") for one in self.store.replicas(group)) == 3
      for group in GROUPS))

  def masters(self) -> list[Leader]:
    return [Leader(self.store, group) for group in GROUPS]

  def wait_replaced(self, victim: Leader, seconds: float = 20) -> float:
    """When another node leads the group, monotonic seconds."""
    wait_for(lambda: self.store.leader(victim.group) not in (None, victim.node), seconds,
             f"nobody takes the place of {victim.node}", 0)
    return time.monotonic()

  def slot(self, key: str) -> int:
    return shard_of(key, SHARDS)

  def owner(self, slot: int) -> Leader:
    return Leader(self.store, self.store.owner(slot))

  def migrate(self, slot: int, to: Leader, pause: float = 0) -> None:
    self.store.move(slot, to.group)
    time.sleep(pause)

  def keys_of(self, victim: Leader, count: int) -> collections.abc.Iterator[str]:
    """Names of keys whose shards the node serves."""
    shards = [shard for shard in range(SHARDS) if self.store.owner(shard) == victim.group]
    for number in range(count):
      yield f"{{{tag_in(shards[number % len(shards)], SHARDS, number)}}}"
