"""Large values, commands and answers on two groups, while 50 other clients read and write small
values. No request may fail, and no group may elect a leader. Prints how long the others wait."""

import asyncio
import contextlib
import functools
import pathlib
import random
import re
import statistics
import subprocess
import time
from concurrent.futures import ProcessPoolExecutor

import bullmq
import pytest
import redis
from django.core.cache.backends.redis import RedisCache

from bystanders import Bystanders
from processes import LUA, PATIENCE, wait_for
from store import Store, shard_of, tag_in

pytestmark = [pytest.mark.alone, pytest.mark.slow, pytest.mark.needs(LUA)]

MIB = 1 << 20
NODES = Store.nodes(1, 2)


def connect(address):
  return redis.Redis(*address, retry=None, socket_timeout=120)


class Watched:
  """A cluster, and its other clients."""

  def __init__(self, store):
    self.store, self.terms = store, [store.node_status(node)["term"] for node in NODES]
    self.others = Bystanders([store.redis_address(node)[1] for node in NODES])
    print(f"\n{'':58} {'takes':>8} {'others wait':>12}")
    time.sleep(0.5)
    with self.step("nothing large"):
      time.sleep(1)

  @contextlib.contextmanager
  def step(self, name):
    self.others.take_longest(0)
    begin = time.monotonic()
    yield
    seconds = time.monotonic() - begin
    print(f"{name:58} {seconds:6.2f} s {self.others.take_longest():9.0f} ms", flush=True)
    assert [self.store.node_status(node)["term"] for node in NODES] == self.terms, "an election"

  def client(self, node="g1n1"):
    return connect(self.store.redis_address(node))

  def places(self, key):
    """The kinds of nodes that a client can have chosen for a key."""
    group = self.store.owner(shard_of(key, 64))
    leader = self.store.wait_leader(group)
    return {"its leader": leader, "a follower": f"g{group}n{int(leader[-1]) % 3 + 1}",
            "another group": f"g{3 - group}n1"}

  def move(self, key):
    shard = shard_of(key, 64)
    self.store.patient("move", shard, 3 - self.store.owner(shard), "--wait")


@pytest.fixture
def cluster(request, start_store):
  watched = Watched(start_store(routing="proxy", controllers=1, **getattr(request, "param", {})))
  yield watched
  watched.others.process.kill()


def same(found, wanted):
  """Keeps pytest from showing the difference of so many bytes."""
  return found == wanted


def test_values_and_transactions_at_every_kind_of_node(cluster):
  value = random.Random(1).randbytes(16 * MIB)
  jobs = [value[i : i + 64 * 1024] for i in range(1024)]
  for name, node in cluster.places("{t}").items():
    with cluster.step(f"SET of 16 MiB at {name}"):
      cluster.client(node).set("{t}", value)
    with cluster.step(f"GET of 16 MiB at {name}"):
      assert same(cluster.client(node).get("{t}"), value)
    with cluster.step(f"EXEC of 1,024 commands with 64 MiB at {name}"):
      transaction = cluster.client(node).pipeline().delete("{t}:jobs")
      for job in jobs:
        transaction.rpush("{t}:jobs", job)
      assert transaction.execute()[-1] == len(jobs)
    with cluster.step(f"LRANGE of 64 MiB at {name}"):
      assert same(cluster.client(node).lrange("{t}:jobs", 0, -1), jobs)
  own, _, other = map(cluster.client, cluster.places("{t}").values())
  spread = {cluster.store.tag_of(group): value for group in (1, 2)}
  with cluster.step("MSET of 2 values with 32 MiB over two groups"):
    own.mset(spread)
  with cluster.step("RENAME of 16 MiB to another group"):
    own.rename(*spread)
  assert same(own.pipeline().mget(list(spread)).execute(), [[None, value]])
  with cluster.step("a script that copies 16 MiB"):
    script = "redis.call('SET', KEYS[2], redis.call('GET', KEYS[1])) "
    assert same(own.eval(f"{script} return redis.call('GETDEL', KEYS[2])", 2, "{t}", "{t}2"), value)
  with cluster.step("PUBLISH of 16 MiB to another group"), other.pubsub() as subscriber:
    subscriber.subscribe("news")
    subscriber.get_message(timeout=10)
    own.publish("news", value)
    assert same(subscriber.get_message(timeout=10)["data"], value)
  with cluster.step("put and get of 16 MiB with shardkv-cli"):
    run = functools.partial(
      subprocess.run, env=cluster.store.environment, check=True, capture_output=True)
    run([cluster.store.client, "put", "native", "-"], input=value)
    assert same(run([cluster.store.client, "get", "native"]).stdout, value)
  with cluster.step("PUT and GET of 16 MiB over HTTP"):
    cluster.store.http(NODES[0], "/v1/kv/native", value[::-1])
    assert same(cluster.store.http(NODES[-1], "/v1/kv/native"), value[::-1])
  for text, *words in (("16777216", "SET", "{t}", value + b"x"), ("exceeds", "APPEND", "{t}", "x"),
                       ("longer", "DUMP", "{t}:jobs")):
    with pytest.raises(redis.ResponseError, match=text):
      own.execute_command(*words)


def test_one_value_is_written_again_and_again(cluster, size):
  value = random.Random(1).randbytes(16 * MIB)
  for name, node in cluster.places("{t}").items():
    client, waits = cluster.client(node), []
    cluster.others.take_longest(0)
    for _ in range(size(2, 20)):
      client.set("{t}", value)
      waits.append(cluster.others.take_longest())
    print(f"SET of 16 MiB at {name}: others wait {statistics.median(waits):.0f} ms (median), "
          f"at most {max(waits):.0f} ms")
    assert same(client.get("{t}"), value)


def test_values_are_moved_backed_up_and_exported(cluster):
  value, cli = random.Random(1).randbytes(16 * MIB), cluster.store.patient
  quarters = {f"{{t}}:{i}": value[i:] + value[:i] for i in range(4)}
  jobs = [value[i : i + 64 * 1024] for i in range(1024)]
  own, _, other = map(cluster.client, cluster.places("{t}").values())

  def compare_and_delete(deletes=True):
    assert same(own.lrange("{t}:jobs", 0, -1), jobs) and same(own.hget("{t}:hash", "field"), value)
    assert all(own.get(key) == part for key, part in quarters.items())
    assert not deletes or own.delete("{t}:jobs", "{t}:hash", *quarters) == 6

  with cluster.step("MSET of 4 values with 64 MiB"):
    own.mset(quarters)
  with cluster.step("HSET of an element of 16 MiB"):
    own.hset("{t}:hash", "field", value)
  with cluster.step("EXEC with an answer of 64 MiB, at another group"), other.pipeline() as reads:
    for key in quarters:
      reads.get(key)
    assert same(reads.execute(), list(quarters.values()))
  own.rpush("{t}:jobs", *jobs)
  with cluster.step("the shard with 144 MiB of these moves"):
    cluster.move("{t}")
  with cluster.step("backup"):
    cli("backup", "backup")
  compare_and_delete()
  with cluster.step("restore"):
    cli("restore", "backup", "--prefix", "{t}")
  compare_and_delete(deletes=False)
  assert own.lpop("{t}:jobs") == jobs.pop(0)
  with cluster.step("export, with a DUMP of nearly 64 MiB"):
    cli("export", "export.resp", "--format", "resp")
  compare_and_delete()
  # The import also brings older small values, which the other clients would take for mistakes.
  cluster.others.process.kill()
  cli("import", "export.resp")
  compare_and_delete(deletes=False)


def test_restore_needs_little_memory(cluster):
  """Each of its readers has large values, and a list is larger than all its memory."""
  cluster.others.process.kill()
  client, value = cluster.client(), random.Random(1).randbytes(16 * MIB)
  keys = [f"{tag_in(shard, 64)}{number}" for shard in range(0, 64, 8) for number in range(2)]
  for key in keys:
    client.set(key, value)
  for _ in range(14):
    client.rpush("list", *[value[:64 << 10]] * 256)
  cluster.store.patient("backup", "backup")
  client.flushall()
  with subprocess.Popen([cluster.store.client, "restore", "backup"],
                        env=cluster.store.environment) as restore:
    # The resource usage of a child would include the memory of this process.
    status, most = pathlib.Path(f"/proc/{restore.pid}/status"), 0
    while restore.poll() is None:
      most = max([most, *map(int, re.findall(r"VmHWM:\s+(\d+)", status.read_text()))])
      time.sleep(0.05)
  print(f"restore has used at most {most >> 10} MiB")
  assert restore.returncode == 0 and most >> 10 < 150
  assert client.llen("list") == 14 * 256 and all(client.get(key) == value for key in keys)


async def add_bulk(port, count):
  connection = {"host": "127.0.0.1", "port": port}
  queue = bullmq.Queue("mails", {"connection": connection, "prefix": f"{{bull{port}}}"})
  await queue.addBulk([{"name": "mail", "data": {"text": "x" * 500, "n": n}} for n in range(count)])
  waiting = int((await queue.getJobCounts("waiting"))["waiting"])
  await queue.close()
  return waiting


def test_libraries_and_long_answers(cluster, size):
  places, client = cluster.places("list"), cluster.client()
  nodes = places["its leader"], places["another group"]
  for node in nodes:
    with cluster.step(f"addBulk of {size(2000, 10_000):,} jobs at {node}"):
      port = cluster.store.redis_address(node)[1]
      assert asyncio.run(add_bulk(port, size(2000, 10_000))) == size(2000, 10_000)
  cache = RedisCache(f"redis://{cluster.store.redis()[0]}", {})
  pages = {f"page:{i}": random.Random(i).randbytes(5_000_000) for i in range(size(4, 20))}
  with cluster.step(f"Django's cache stores and finds {len(pages)} pages of 5 MB"):
    for name, page in pages.items():
      cache.set(name, page)
    assert all(cache.get(name) == page for name, page in pages.items())
  elements = [b"key:%d" % i for i in range(size(200_000, 2_000_000))]
  keys = elements[: len(elements) // 2]
  for first in range(0, len(keys), 10_000):
    client.rpush("list", *elements[2 * first : 2 * first + 20_000])
    client.mset(dict.fromkeys(keys[first : first + 10_000], "x"))
  for name, node in places.items():
    with cluster.step(f"LRANGE of {len(elements):,} elements at {name}"):
      found = cluster.client(node).lrange("list", 0, -1)
    assert same(found, elements)
  for node in nodes:
    with cluster.step(f"KEYS of {len(keys):,} keys at {node}"):
      found = cluster.client(node).keys("key:*")
    assert same(sorted(found), sorted(keys))


def write_again_and_again(address, key, seconds):
  client, value = connect(address), random.Random(key).randbytes(16 * MIB)
  end = time.time() + seconds
  while client.set(key, value) and time.time() < end:
    pass
  assert same(client.get(key), value)


@pytest.mark.parametrize("cluster", [{"memory_max": "1GiB"}], indirect=True, ids=["1GiB"])
def test_memory_stays_within_its_limit(cluster, size):
  store, nodes = cluster.store, Store.nodes(1)
  work = [(store.redis_address(nodes[n % 3]), f"{store.tag_of(1)}{n}", size(8, 30))
          for n in range(10)]
  with cluster.step("ten clients write 16 MiB each"), ProcessPoolExecutor(10) as pool:
    for client in [pool.submit(write_again_and_again, *arguments) for arguments in work]:
      client.result()
  peaks = [cluster.client(node).info("memory")["used_memory_peak"] // MIB for node in nodes]
  print(f"the replicas have used at most {peaks} MiB")
  assert max(peaks) < 1024


FILL = {
  "list": lambda to, part: to.rpush("{c}", *(f"element:{i}" for i in part)),
  "hash": lambda to, part: to.hset("{c}", mapping={f"field:{i}": i for i in part}),
  "set": lambda to, part: to.sadd("{c}", *(f"member:{i}" for i in part)),
  "sorted set": lambda to, part: to.zadd("{c}", {f"member:{i}": i for i in part}),
  "stream": lambda to, part: [to.xadd("{c}", {"n": i}) for i in part],
}


def test_collections_move_and_are_saved_and_deleted(cluster, size):
  def status():
    return cluster.store.node_status(cluster.places("{c}")["its leader"])

  def is_deleted():
    return next(one for one in status()["shards"] if one["shard"] == shard)["bytes"] <= MIB

  shard, count, own = shard_of("{c}", 64), size(50_000, 1_000_000), cluster.client()
  for kind, fill in FILL.items():
    leader = cluster.client(cluster.places("{c}")["its leader"])
    with leader.pipeline(transaction=False) as pipeline:
      for first in range(0, count, 2_000):
        fill(pipeline, range(first, first + 2_000))
        pipeline.execute()
    with cluster.step(f"a {kind} of {count:,} elements moves"):
      cluster.move("{c}")
    applied = int(status()["appliedIndex"])
    with cluster.step("  is written to a snapshot"):
      # A snapshot begins when the log has grown enough.
      while int(status()["snapshotIndex"]) <= applied:
        for _ in range(16):
          own.set("{c}:filler", bytes(256 * 1024))
    with cluster.step("  is deleted"):
      assert own.delete("{c}", "{c}:filler") == 2
      wait_for(is_deleted, PATIENCE, "its memory is not freed")
