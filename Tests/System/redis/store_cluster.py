"""A local cluster of shardkv-server with what the parts of redis-proxy.py need of a Redis Cluster:
two groups of three, whose shards stand for slots."""

import collections.abc
import os
import tempfile
import time

from processes import wait_for
from real_cluster import Server
from resp import Connection
from store import Store, shard_of, tag_in

SHARDS = 8
GROUPS = (1, 2)
# What they say is about the store.
UNLIKE = {"command", "config", "memory", "lcs"}
# Ports of the nodes, from the first one on.
PORTS = 330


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
    os.kill(self.store.processes()[self.node], number)

  def kill(self) -> None:
    self.store.control("kill", self.node, check=False)

  def start(self) -> None:
    self.store.control("start", self.node)


class StoreCluster:
  """Ports from `port` on."""

  # A majority has what was acknowledged.
  may_lose = False

  def __init__(self, port: int, routing: str) -> None:
    self.temporary = tempfile.TemporaryDirectory(prefix="redis-proxy-store-")
    os.environ.update(
      SHARDKV_PORT_BASE=str(port), SHARDKV_CLUSTER_DIR=os.path.join(self.temporary.name, "store"),
      SHARDKV_REDIS_ROUTING=routing)
    os.environ.setdefault("SHARDKV_BIN", os.path.abspath(".build/release"))
    self.store = Store()
    self.judge = Server("redis-server", self.temporary.name, port + PORTS)
    try:
      self.store.begin("--groups", str(len(GROUPS)), "--shards", str(SHARDS))
      self.settle()
    except BaseException:
      self.close()
      raise

  def close(self) -> None:
    self.judge.kill()
    self.store.control("clean", check=False)
    self.temporary.cleanup()

  @property
  def endpoints(self) -> list[str]:
    return self.store.redis(GROUPS)

  def commands(self) -> set[str]:
    """Names of the commands that the store serves and answers as Redis does."""
    host, _, port = self.endpoints[0].partition(":")
    reply = Connection((host, int(port)), 10).ask("COMMAND", "LIST")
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
