"""The parts of large-values.sh, on the cluster that it has started: large_values.py PART"""

import asyncio
import contextlib
import importlib
import multiprocessing
import os
import random
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import redis

from bystanders import Bystanders
from local_cluster import (
  NODES,
  Node,
  check,
  cli,
  client,
  http,
  key_of,
  leader,
  owner,
  port,
  shard,
  status,
)

MIB = 1 << 20
FOLDER = Path(os.environ["SHARDKV_CLUSTER_DIR"])


def places(key: str) -> list[tuple[str, Node]]:
  """The kinds of nodes that a client can have chosen for a key."""
  group, number = leader(owner(key))
  return [
    ("its leader", (group, number)),
    ("a follower", (group, number % 3 + 1)),
    ("another group", (3 - group, 1)),
  ]


def move(key: str) -> None:
  cli("move", str(shard(key)), str(3 - owner(key)), "--wait", "--timeout", "60s")


class Watch:
  """Shows how long each step takes, and how long other clients wait meanwhile."""

  def __init__(self) -> None:
    self.terms = [status(node)["term"] for node in NODES]
    self.others = Bystanders([port(node) for node in NODES])
    time.sleep(1)
    print(f"{'':58} {'takes':>8} {'others wait':>12}")
    with self.step("nothing large"):
      time.sleep(5)

  @contextlib.contextmanager
  def step(self, name: str) -> Iterator[None]:
    self.others.take_longest()
    begin = time.monotonic()
    yield
    seconds = time.monotonic() - begin
    print(f"{name:58} {seconds:6.2f} s {self.others.take_longest():9.0f} ms", flush=True)
    check([status(node)["term"] for node in NODES] == self.terms, f"{name}: an election")


def refusal(act: Callable[[], object]) -> str:
  try:
    act()
  except redis.ResponseError as error:
    return str(error)
  raise SystemExit("FAIL: a request above the limits was carried out")


def values() -> None:
  value = random.Random(1).randbytes(16 * MIB)
  quarters = {f"{{t}}:{i}": value[i:] + value[:i] for i in range(4)}
  jobs = [value[i : i + 64 * 1024] for i in range(1024)]

  def transact(node: Node) -> None:
    with client(node).pipeline() as transaction:
      transaction.delete("{t}:jobs")
      for job in jobs:
        transaction.rpush("{t}:jobs", job)
      check(transaction.execute()[-1] == len(jobs), "the transaction")

  def compare(when: str) -> None:
    any_node = client(NODES[0])
    check(any_node.get("value") == value, f"the value {when}")
    check(any_node.lrange("{t}:jobs", 0, -1) == jobs, f"the list {when}")
    check(all(any_node.get(key) == part for key, part in quarters.items()), f"the values {when}")
    check(any_node.hget("{t}:hash", "field") == value, f"the element {when}")

  watch = Watch()
  for name, node in places("value"):
    with watch.step(f"SET of 16 MiB at {name}"):
      client(node).set("value", value)
    with watch.step(f"GET of 16 MiB at {name}"):
      check(client(node).get("value") == value, "GET")
  for name, node in places("{t}"):
    with watch.step(f"EXEC of 1,024 commands with 64 MiB at {name}"):
      transact(node)
    with watch.step(f"LRANGE of 64 MiB at {name}"):
      check(client(node).lrange("{t}:jobs", 0, -1) == jobs, "LRANGE")
  own, other = client(places("{t}")[0][1]), client(places("{t}")[2][1])
  with watch.step("MSET of 4 values with 64 MiB"):
    own.mset(quarters)
  with watch.step("HSET of an element of 16 MiB"):
    own.hset("{t}:hash", "field", value)
  with watch.step("EXEC with an answer of 64 MiB, at another group"), other.pipeline() as reads:
    for key in quarters:
      reads.get(key)
    check(reads.execute() == list(quarters.values()), "the answer of EXEC")
  spread = {key_of(group): value for group in (1, 2)}
  with watch.step("MSET of 2 values with 32 MiB over two groups"):
    own.mset(spread)
  with watch.step("RENAME of 16 MiB to another group"):
    own.rename(*spread)
  check(own.pipeline().mget(list(spread)).execute() == [[None, value]], "the renamed value")
  own.delete(*spread)
  with watch.step("a script that copies 16 MiB"):
    script = "redis.call('SET', KEYS[2], redis.call('GET', KEYS[1])) "
    script += "return redis.call('GETDEL', KEYS[2])"
    check(own.eval(script, 2, "{t}:0", "{t}:copy") == value, "the script")
  with watch.step("PUBLISH of 16 MiB to another group"), other.pubsub() as subscriber:
    subscriber.subscribe("news")
    subscriber.get_message(timeout=10)
    own.publish("news", value)
    check(subscriber.get_message(timeout=10)["data"] == value, "the message")
  with watch.step("put and get of 16 MiB with shardkv-cli"):
    cli("put", "native", "-", given=value)
    check(cli("get", "native").removesuffix(b"\n") == value.removesuffix(b"\n"), "get")
  with watch.step("PUT and GET of 16 MiB over HTTP"):
    http(NODES[0], "/v1/kv/native", value[::-1])
    check(http(NODES[-1], "/v1/kv/native") == value[::-1], "HTTP")
  check("16777216" in refusal(lambda: own.set("value", value + b"x")), "the limit for values")
  check("exceeds" in refusal(lambda: own.append("{t}:0", "x")), "the limit for APPEND")
  check("longer" in refusal(lambda: own.dump("{t}:jobs")), "the limit for DUMP")
  with watch.step("the shard with the value moves"):
    move("value")
  with watch.step("the shard with 144 MiB of these moves"):
    move("{t}")
  compare("after the move")
  backup, export = str(FOLDER / "backup"), str(FOLDER / "export.resp")
  with watch.step("backup"):
    cli("backup", backup)
  own.delete("value", "{t}:jobs", "{t}:hash", *quarters)
  with watch.step("restore"):
    cli("restore", backup, "--prefix", "{t}")
    cli("restore", backup, "--prefix", "value")
  compare("after the restore")
  own.lpop("{t}:jobs")
  del jobs[0]
  own.delete("native")
  with watch.step("export, with a DUMP of nearly 64 MiB"):
    cli("export", export, "--format", "resp", "--timeout", "60s")
  # The import also brings older small values, which the other clients would take for mistakes.
  watch.others.process.kill()
  own.delete("value", "{t}:jobs", "{t}:hash", *quarters)
  cli("import", export, "--timeout", "60s")
  compare("after the import")


async def add_bulk(node: Node, count: int) -> int:
  bullmq = importlib.import_module("bullmq")
  connection = {"host": "127.0.0.1", "port": port(node)}
  queue = bullmq.Queue("mails", {"connection": connection, "prefix": f"{{bull{port(node)}}}"})
  await queue.addBulk([{"name": "mail", "data": {"text": "x" * 500, "n": n}} for n in range(count)])
  waiting = int((await queue.getJobCounts("waiting"))["waiting"])
  await queue.close()
  return waiting


def libraries() -> None:
  watch = Watch()
  for node in (leader(1), (2, leader(2)[1] % 3 + 1)):
    with watch.step(f"addBulk of 10,000 jobs at g{node[0]}n{node[1]}"):
      check(asyncio.run(add_bulk(node, 10_000)) == 10_000, "addBulk")
  backend = "django.core.cache.backends.redis.RedisCache"
  caches = {"default": {"BACKEND": backend, "LOCATION": f"redis://127.0.0.1:{port(NODES[0])}"}}
  importlib.import_module("django.conf").settings.configure(CACHES=caches)
  cache = importlib.import_module("django.core.cache").cache
  pages = {f"page:{i}": random.Random(i).randbytes(5_000_000) for i in range(20)}
  with watch.step("Django's cache stores and finds 20 pages of 5 MB"):
    for name, page in pages.items():
      cache.set(name, page)
    check(all(cache.get(name) == page for name, page in pages.items()), "Django's pages")
  any_node = client(NODES[0])
  elements = [b"element:%d" % i for i in range(2_000_000)]
  for first in range(0, len(elements), 10_000):
    any_node.rpush("list", *elements[first : first + 10_000])
  keys = [b"key:%d" % i for i in range(1_000_000)]
  for first in range(0, len(keys), 10_000):
    any_node.mset(dict.fromkeys(keys[first : first + 10_000], "x"))
  for name, node in places("list"):
    with watch.step(f"LRANGE of 2,000,000 elements at {name}"):
      found = client(node).lrange("list", 0, -1)
    check(found == elements, "LRANGE")
  for node in (leader(1), (2, leader(2)[1] % 3 + 1)):
    with watch.step(f"KEYS of 1,000,000 keys at g{node[0]}n{node[1]}"):
      found = client(node).keys("key:*")
    check(sorted(found) == sorted(keys), "KEYS")


def write_again_and_again(number: int) -> int:
  """Returns how many values were written."""
  connection = client((1, number % 3 + 1))
  value, end, count = random.Random(number).randbytes(16 * MIB), time.monotonic() + 30, 0
  while time.monotonic() < end:
    connection.set(f"{{m}}:{number}", value)
    count += 1
  check(connection.get(f"{{m}}:{number}") == value, "GET")
  return count


def memory() -> None:
  if owner("{m}") != 1:
    move("{m}")
  watch = Watch()
  with watch.step("ten clients write 16 MiB each"), multiprocessing.Pool(10) as pool:
    count = sum(pool.map(write_again_and_again, range(10)))
  print(f"{count} values were written, and none was refused")
  for node in NODES[:3]:
    peak = client(node).info("memory")["used_memory_peak"]
    print(f"g{node[0]}n{node[1]}, {status(node)['role']}: at most {peak // MIB} MiB of memory")
    check(peak <= 1024 * MIB, "a node has used more memory than it may")


FILL: dict[str, Callable[[Any, range], object]] = {
  "list": lambda to, part: to.rpush("{c}", *(f"element:{i}" for i in part)),
  "hash": lambda to, part: to.hset("{c}", mapping={f"field:{i}": i for i in part}),
  "set": lambda to, part: to.sadd("{c}", *(f"member:{i}" for i in part)),
  "sorted set": lambda to, part: to.zadd("{c}", {f"member:{i}": i for i in part}),
  "stream": lambda to, part: [to.xadd("{c}", {"n": i}) for i in part],
}


def collections() -> None:
  watch = Watch()
  for kind, fill in FILL.items():
    with client(leader(owner("{c}"))).pipeline(transaction=False) as pipeline:
      for first in range(0, 1_000_000, 2_000):
        fill(pipeline, range(first, first + 2_000))
        pipeline.execute()
    with watch.step(f"a {kind} of 1,000,000 elements moves"):
      move("{c}")
    node = leader(owner("{c}"))
    own, applied = client(node), int(status(node)["appliedIndex"])
    with watch.step("  is written to a snapshot"):
      # A snapshot begins when the log has grown enough.
      while int(status(node)["snapshotIndex"]) <= applied:
        for _ in range(16):
          own.set("{c}:filler", bytes(64 * 1024))
        time.sleep(0.05)
    with watch.step("  is deleted"):
      check(own.delete("{c}", "{c}:filler") == 2, "DEL")
      while any(s["shard"] == shard("{c}") and s["bytes"] > MIB for s in status(node)["shards"]):
        time.sleep(0.1)


if __name__ == "__main__":
  parts = {part.__name__: part for part in (values, libraries, memory, collections)}
  check(len(sys.argv) == 2 and sys.argv[1] in parts, f"choose one of: {', '.join(parts)}")
  parts[sys.argv[1]]()
