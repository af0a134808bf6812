"""A node stays within its memory, and a cache refuses no write. Prints the highest memory of each
replica. With --long the limit is 1 GiB instead of 128 MiB."""

import concurrent.futures
import functools
import os
import pathlib
import re
import signal
import time

import pytest
import redis

from processes import LUA, wait_for
from store import Store

# On a busy machine, writes could wait for a snapshot for so long that they are refused.
pytestmark = pytest.mark.alone

MIB = 1 << 20
NODES = Store.nodes(1)


def peak(store, node):
  """The most memory of a process so far, without the files that the system can drop."""
  status = pathlib.Path(f"/proc/{store.process(node)}/status").read_text()
  most, files = (int(re.search(rf"{name}:\s+(\d+)", status)[1]) for name in ("VmHWM", "RssFile"))
  return (most - files) << 10


class Cache:
  """A group of three whose database 1 is a cache."""

  def __init__(self, start_store, limit, groups=1):
    self.limit, self.nodes = limit, Store.nodes(*range(1, groups + 1))
    self.store = start_store(groups=groups, controllers=1, routing="proxy", memory_max=str(limit))
    self.store.patient("eviction", "allkeys-lru", "--database", 1)
    wait_for(lambda: self.client().info()["maxmemory_policy"] == "allkeys-lru", 30, "no policy")

  def follower(self):
    leader = self.store.wait_leader(1)
    return next(node for node in NODES if node != leader)

  def client(self, database=1, node=None):
    address = self.store.redis_address(node or self.store.wait_leader(1))
    return redis.Redis(*address, db=database, retry=None, socket_timeout=120, max_connections=1000)

  def send(self, commands, depth):
    """No command may be refused. A busy machine can cause an election, and so other errors."""
    commands, pipeline = list(commands), self.client().pipeline(transaction=False)
    for first in range(0, len(commands), depth):
      for command in commands[first:first + depth]:
        pipeline.execute_command(*command)
      errors = [one for one in pipeline.execute(raise_on_error=False) if isinstance(one, Exception)]
      assert all("outcome unknown" in str(error) for error in errors), errors[0]

  def write(self, name, size, share, depth=100):
    """Stores values that take this share of the limit together."""
    value, count = b"x" * size, int(share * self.limit / (size + 80))
    self.send((("SET", f"{name}:{number}", value) for number in range(count)), depth)

  def pipelines(self):
    together(*(lambda one=one: self.write(f"page{one}", 10_000, 0.3) for one in range(8)))

  def larger_values(self):
    self.write("small", 500, 0.9, depth=1000)
    self.write("large", 1_000_000, 0.5, depth=1)

  def large_offsets(self):
    count = 3 * self.limit // (8 * MIB)
    self.send((("SETRANGE", f"range{number}", 8 * MIB, "x") if number % 2
               else ("SETBIT", f"bits{number}", 64 * MIB, 1) for number in range(count)), 60)

  def readers(self):
    value, client = os.urandom(12 * MIB), self.client(0)

    def read(node, command, answer):
      connection = node.connection_pool.make_connection()
      connection.send_command(command)
      # As over a network, on which all answers together need some seconds.
      time.sleep(1)
      assert connection.read_response() == answer
      connection.disconnect()

    nodes = client, self.client(0, self.follower())
    client.set("string", value)
    together(*[functools.partial(read, node, *asked) for node in nodes
               for asked in [("GET string", value), ("MGET string none", [value, None])] * 6])
    client.delete("string")
    value = value[:4 * MIB]
    client.hset("hash", "field", value)
    together(*[functools.partial(read, node, *asked) for node in nodes
               for asked in [("HGET hash field", value), ("HVALS hash", [value])] * 12])
    client.delete("hash")

  def sorting(self):
    client = self.client(0)
    client.set("weight", b"x" * 100_000)
    client.rpush("names", *["weight"] * 3000)
    with pytest.raises(redis.ResponseError, match="would be longer"):
      client.execute_command("SORT_RO names BY nosort GET *")

  def subscribers(self):
    """They do not read."""
    client, message = self.client(), b"x" * 100_000
    subscribers = [client.pubsub() for _ in range(self.limit // (16 * MIB))]
    for subscriber in subscribers:
      subscriber.subscribe("news")
    self.send([("PUBLISH", "news", message)] * 400, 1)

  def tracking(self):
    """These clients do not read either."""
    pool = self.client().connection_pool
    connections = [pool.make_connection() for _ in range(10)]
    for connection in connections:
      connection.send_packed_command([b"HELLO 3\r\nCLIENT TRACKING ON BCAST\r\n"])
    self.write("n" * 1000, 4000, 0.5)

  def large_values_at_a_follower(self):
    client = self.client(node=self.follower())
    for size in (16, 8, 12):
      self.write(f"churn{size}", 1000, 0.5, depth=1000)
      assert client.set("large", b"x" * (size * MIB))

  def scripts_with_large_arguments(self):
    client, value = self.client(), b"x" * (4 * MIB)
    script = "return redis.call('set', KEYS[1], ARGV[1])"
    together(*(functools.partial(client.eval, script, 1, name, value) for name in range(8)))

  def many_writers(self, node=None, clients=100, size=1_000_000):
    """Each request is too small to count as a large one, and all begin at once."""
    client, value = self.client(node=node), b"x" * size

    def write(name):
      for number in range(max(3, self.limit // (clients * size))):
        assert client.set(f"writer{name}:{number}", value)

    together(*(functools.partial(write, name) for name in range(clients)))

  def many_writers_at_a_follower(self):
    self.many_writers(self.follower())

  def very_many_writers(self):
    self.many_writers(clients=800, size=200_000)

  def many_pipelines(self, node=None):
    pool, value = self.client(node=node).connection_pool, b"x" * 1000
    connections = [pool.make_connection() for _ in range(200)]

    def write(name, connection):
      commands = [("SET", f"{name}:{number}", value) for number in range(300)]
      connection.send_packed_command([b"".join(connection.pack_commands(commands))])
      for _ in commands:
        assert connection.read_response() == b"OK"

    together(*(functools.partial(write, *one) for one in enumerate(connections)))

  def many_pipelines_at_a_follower(self):
    self.many_pipelines(self.follower())

  def many_http_writers(self):
    self.store.patient("eviction", "allkeys-lru")
    leader, value = self.store.wait_leader(1), b"x" * 1_000_000
    together(*(functools.partial(self.store.http, leader, f"/v1/kv/{name}", value)
               for name in range(100)))

  def many_native_writers(self):
    self.store.patient("eviction", "allkeys-lru")
    said = self.store.cli("bench", "--clients", 100, "--seconds", 3, "--data-size", 1_000_000,
                          "--mix", "put=100", "--timeout", "60s")
    assert "0 errors, 0 with unknown outcome" in said

  def scripts_that_write(self):
    def write(name):
      script = "return redis.call('set', KEYS[1], ARGV[1])"
      self.send((("EVAL", script, 1, f"{name}:{one}", b"x" * 500_000) for one in range(10)), 1)

    together(*(functools.partial(write, name) for name in range(16)))

  def script(self):
    with pytest.raises(redis.ResponseError, match="needs more than"):
      self.client().eval("local t = {} for i = 1, 2000 do t[i] = string.rep('x', 1e6) .. i end", 0)

  def await_catch_up(self, follower):
    last = int(self.store.node_status(self.store.wait_leader(1))["lastIndex"])
    wait_for(lambda: int(self.store.node_status(follower)["appliedIndex"]) >= last, 120,
             "the follower does not catch up")

  def check(self, may_start_over=False):
    peaks = {node: peak(self.store, node) for node in self.nodes}
    print("\nMiB:", {node: most // MIB for node, most in peaks.items()}, "leader:",
          self.store.wait_leader(1), "keys:", self.client().dbsize())
    assert max(peaks.values()) < self.limit
    assert may_start_over or "restarts without data" not in self.store.logs()


def together(*works):
  with concurrent.futures.ThreadPoolExecutor(len(works)) as threads:
    for future in [threads.submit(work) for work in works]:
      future.result()


@pytest.fixture
def cache(start_store, size):
  return Cache(start_store, size(128, 1024) * MIB)


@pytest.mark.parametrize(
  "load", ["pipelines", "larger_values", "large_offsets", "readers", "subscribers", "tracking",
           "sorting", "large_values_at_a_follower", "many_writers", "many_writers_at_a_follower",
           "very_many_writers", "many_http_writers", "many_native_writers", "many_pipelines",
           "many_pipelines_at_a_follower",
           *(pytest.param(load, marks=pytest.mark.needs(LUA))
             for load in ("scripts_that_write", "scripts_with_large_arguments"))])
def test_a_load_stays_below_the_limit(cache, load):
  if load not in ("pipelines", "larger_values", "large_offsets"):
    cache.write("page", 10_000, 1)
  getattr(cache, load)()
  cache.check()
  assert cache.client().info()["memory_data"] > cache.limit / 5


@pytest.mark.needs(LUA)
def test_all_loads_together(cache):
  together(cache.pipelines, cache.larger_values, cache.large_offsets, cache.readers, cache.script)
  cache.check()


def test_large_offsets_fill_a_database_that_keeps_its_keys(cache):
  pipeline = cache.client(0).pipeline(transaction=False)
  for number in range(3 * cache.limit // (8 * MIB)):
    pipeline.setrange(f"range{number}", 8 * MIB, "x")
  answers = pipeline.execute(raise_on_error=False)
  stored = [answer for answer in answers if answer == 8 * MIB + 1]
  assert all(isinstance(one, redis.OutOfMemoryError) for one in answers[len(stored):])
  assert len(stored) * 8 * MIB > cache.limit / 2
  cache.check()


def test_slow_clients_do_not_stop_other_writers(cache):
  """They have sent more than the node reads without a queue, and then nothing."""
  pool = cache.client().connection_pool
  slow = [pool.make_connection() for _ in range(200)]
  for connection in slow:
    connection.send_packed_command([b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$999999\r\n" + b"x" * 99_999])
  cache.many_writers(clients=10)
  cache.check()


@pytest.mark.parametrize("blocks_first", [False, True])
def test_blocked_clients_stop_nobody_and_take_nothing_after_they_have_left(cache, blocks_first):
  cache.write("page", 10_000, 1)
  client, commands = cache.client(), [("SET", "result", b"x" * 200_000), ("BLPOP", "jobs", 0)]
  workers = [client.connection_pool.make_connection() for _ in range(100)]
  for worker in workers:
    worker.send_packed_command(worker.pack_commands(commands[::-1] if blocks_first else commands))
  wait_for(lambda: client.info()["blocked_clients"] == 100, 30, "not all workers wait")
  assert client.set("other", b"x" * 100_000)
  for worker in workers:
    worker.disconnect()
  wait_for(lambda: client.info()["blocked_clients"] == 0, 30, "workers that have left still wait")
  cache.check()


def test_large_values_at_a_follower_do_not_wait_for_each_other(cache):
  """Their copies take half of a small node, so few other keys remain."""
  cache.write("page", 10_000, 1)
  client, value = cache.client(node=cache.follower()), b"x" * (16 * MIB)
  together(*(functools.partial(client.set, f"large{name}", value) for name in range(3)))
  cache.check()


def test_large_values_replace_tiny_ones(cache):
  """They need whole pages, so the cache evicts for longer than a request would otherwise wait."""
  cache.write("tiny", 60, 0.8, depth=2000)
  leader, follower = cache.client(), cache.client(node=cache.follower())
  is_done = False

  def large():
    nonlocal is_done
    try:
      for number in range(4):
        assert leader.set(f"large{number}", b"x" * 8_000_000)
    finally:
      is_done = True

  def transactions():
    longest = 0
    while not is_done:
      begin = time.monotonic()
      assert follower.pipeline().set("one", 1).set("other", 2).execute() == [True, True]
      longest = max(longest, time.monotonic() - begin)
    print(f"\nThe longest transaction took {longest:.1f} s")

  together(large, transactions)
  cache.check()


def test_a_paused_follower_returns_beside_many_writers(cache):
  cache.write("page", 10_000, 1)
  follower = cache.store.process(cache.follower())

  def pause():
    for _ in range(2):
      os.kill(follower, signal.SIGSTOP)
      time.sleep(3)
      os.kill(follower, signal.SIGCONT)
      time.sleep(2)

  with concurrent.futures.ThreadPoolExecutor(1) as thread:
    pausing = thread.submit(pause)
    while not pausing.done():
      cache.many_writers(clients=8)
  cache.check()


def test_a_cache_shrinks_to_a_lower_limit(start_store):
  cache = Cache(start_store, 512 * MIB)
  cache.write("page", 100_000, 0.4, depth=10)
  cache.store.control("down")
  cache.store.environment["SHARDKV_MEMORY_MAX"] = "128MiB"
  cache.store.control("up", "--detach")
  wait_for(lambda: all(
    cache.store.metric(node, "shardkv_memory_used_bytes") < 128 * MIB for node in NODES), 60,
    "a replica stays above its limit")
  assert cache.client().set("small", 1) and cache.client().dbsize() > 600


def test_a_follower_that_was_down_needs_no_snapshot(cache):
  cache.write("old", 10_000, 0.5)
  leader, follower = cache.store.wait_leader(1), cache.follower()
  before = cache.store.node_status(leader)
  cache.store.kill(follower)
  cache.write("new", 10_000, 1.5)
  status = cache.store.node_status(leader)
  assert int(status["snapshotIndex"]) > int(before["lastIndex"])
  cache.store.control("start", follower)
  cache.await_catch_up(follower)
  # Only the leader that it has left knows what it lacks.
  if cache.store.node_status(leader)["term"] == before["term"]:
    assert "restored the leader's snapshot" not in cache.store.logs()
  cache.check()


@pytest.mark.parametrize("depth", [1, 10])
def test_a_follower_that_lags_applies_larger_values(cache, depth):
  """Its leader evicts without hearing of its shortage. Pipelines make the segments longer that the
  leader must read for it."""
  cache.write("small", 500, 0.9, depth=1000)
  follower = cache.follower()
  os.kill(cache.store.process(follower), signal.SIGSTOP)
  try:
    cache.write("large", 1_000_000, 0.5, depth)
  finally:
    os.kill(cache.store.process(follower), signal.SIGCONT)
  cache.await_catch_up(follower)
  cache.check()


def test_a_follower_gets_a_snapshot_under_load(cache, size):
  """It has no memory for two states, so it starts again without its own."""
  cache.write("old", 10_000, 1)
  follower = cache.follower()
  cache.store.kill(follower)
  # More than the leader keeps of its log, which depends on the size of the data.
  cache.write("new", 100_000, size(4, 6), depth=10)
  together(lambda: cache.store.control("start", follower), cache.pipelines)
  wait_for(lambda: "restored the leader's snapshot" in cache.store.logs(), 300, "no snapshot")
  cache.check(may_start_over=True)


def test_pipelines_over_two_groups(start_store, size):
  cache = Cache(start_store, size(128, 1024) * MIB, groups=2)
  cache.write("page", 100_000, 1.2, depth=10)
  count = cache.client().dbsize()
  together(*[lambda: cache.send((("GET", f"page:{one}") for one in range(300)), 300)] * 24)
  assert cache.client().dbsize() > 0.95 * count
  together(*(lambda name=name: cache.send(
    (("SETRANGE", f"{name}:{one}", 60_000, "x") for one in range(500)), 500) for name in range(8)))
  cache.check()


def test_shards_move_between_caches_under_load(start_store, size):
  cache = Cache(start_store, size(128, 1024) * MIB, groups=2)
  # Both groups are nearly full.
  cache.write("old", 10_000, 1.2)
  shards = [shard for shard, owner in enumerate(cache.store.owners()) if owner == 1][:8]
  together(lambda: [cache.store.move(shard, 2, 300) for shard in shards],
           lambda: cache.write("old", 10_000, 0.6))
  cache.check()
