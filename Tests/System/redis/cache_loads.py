"""A cache with a memory limit, and the loads that could take its replicas beyond that."""

import concurrent.futures
import functools
import itertools
import os
import pathlib
import re
import time

import pytest
import redis

from processes import wait_for
from store import Store

MIB = 1 << 20
NODES = Store.nodes(1)


def peak(store, node):
  """The most memory of a process so far, without the files that the system can drop."""
  status = pathlib.Path(f"/proc/{store.process(node)}/status").read_text()
  most, files = (int(re.search(rf"{name}:\s+(\d+)", status)[1]) for name in ("VmHWM", "RssFile"))
  return (most - files) << 10


def growth(store, nodes, work):
  """By how much each process grows at most during the work."""
  for node in nodes:
    # Sets the peak to the present size: see proc_pid_clear_refs(5).
    pathlib.Path(f"/proc/{store.process(node)}/clear_refs").write_text("5")
  before = [peak(store, node) for node in nodes]
  work()
  return [peak(store, node) - size for node, size in zip(nodes, before, strict=True)]


def execute(pipeline):
  """No command may be refused. A busy machine can cause an election, and so other errors."""
  errors = [one for one in pipeline.execute(raise_on_error=False) if isinstance(one, Exception)]
  assert all("outcome unknown" in str(error) for error in errors), errors[0]


class Cache:
  """A group of three whose database 1 is a cache."""

  def __init__(self, start_store, limit, groups=1, **settings):
    self.limit, self.nodes = limit, Store.nodes(*range(1, groups + 1))
    self.store = start_store(groups=groups, controllers=1, routing="proxy", memory_max=str(limit),
                             **settings)
    self.store.patient("eviction", "allkeys-lru", "--database", 1)
    wait_for(lambda: self.client().info()["maxmemory_policy"] == "allkeys-lru", 30, "no policy")

  def follower(self):
    leader = self.store.wait_leader(1)
    return next(node for node in NODES if node != leader)

  def client(self, database=1, node=None):
    address = self.store.redis_address(node or self.store.wait_leader(1))
    return redis.Redis(*address, db=database, retry=None, socket_timeout=120, max_connections=1000)

  def send(self, commands, depth):
    commands, pipeline = list(commands), self.client().pipeline(transaction=False)
    for first in range(0, len(commands), depth):
      for command in commands[first:first + depth]:
        pipeline.execute_command(*command)
      execute(pipeline)

  def write(self, name, size, share, depth=100):
    """Stores values that take this share of the limit together."""
    value, count = b"x" * size, int(share * self.limit / (size + 80))
    self.send((("SET", f"{name}:{number}", value) for number in range(count)), depth)

  def fill(self):
    """Adds pages until the cache evicts, and then a twentieth of its limit."""
    client, numbers, value = self.client(), itertools.count(), b"x" * 10_000
    while not client.info()["evicted_keys"]:
      pipeline = client.pipeline(transaction=False)
      for number in itertools.islice(numbers, 100):
        pipeline.set(f"page:{number}", value)
      execute(pipeline)
    self.write("more", len(value), 0.05)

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

  def scripts_with_many_calls(self):
    """Lua needs little for them, but each call is kept until the script ends."""
    client, few = self.client(), self.limit // 16 // 300
    keys = client.dbsize()
    for call in ("'zadd', 'z', i, i", "'publish', 'channel', i", "'set', i, ('x'):rep(1e4)"):
      with pytest.raises(redis.ResponseError, match="writes more than fits"):
        client.eval(f"for i = 1, ARGV[1] do redis.call({call}) end", 0, 20 * few)
    assert not client.exists("z", 1) and client.dbsize() > keys / 2
    client.eval("for i = 1, ARGV[1] do redis.call('zadd', 'z', i, i) end", 0, few)
    assert client.zcard("z") == few

  def script(self):
    with pytest.raises(redis.ResponseError, match="needs more than"):
      self.client().eval("local t = {} for i = 1, 2000 do t[i] = string.rep('x', 1e6) .. i end", 0)

  def hungry_scripts(self):
    """Scripts that need much of their sixteenth of the limit, while writes keep the process as
    large as it may be."""
    client, is_done = self.client(0), False
    script = """local t = {}
      for i = 1, ARGV[1] do t[i] = string.rep('x', 1e5) .. i end
      return redis.call('incr', 'runs')"""

    def write():
      nonlocal is_done
      try:
        together(self.pipelines, self.large_offsets)
      finally:
        is_done = True

    def run():
      runs = 0
      while not is_done:
        runs += 1
        assert client.eval(script, 0, self.limit // 40 // 100_000) == runs
        self.script()

    together(write, run)

  def await_catch_up(self, follower):
    last = int(self.store.node_status(self.store.wait_leader(1))["lastIndex"])
    wait_for(lambda: int(self.store.node_status(follower)["appliedIndex"]) >= last, 120,
             "the follower does not catch up")

  def check(self, may_start_over=False):
    peaks = {node: peak(self.store, node) for node in self.nodes}
    print("\nMiB:", {node: most // MIB for node, most in peaks.items()}, "leader:",
          self.store.wait_leader(1), "keys:", self.client().dbsize())
    assert max(peaks.values()) < self.limit, peaks
    assert may_start_over or "restarts without data" not in self.store.logs(), "a replica restarts"


def together(*works):
  with concurrent.futures.ThreadPoolExecutor(len(works)) as threads:
    for future in [threads.submit(work) for work in works]:
      future.result()
