"""Scripts, functions and large collections beside a redis-server that syncs each write.

Starts one group of three and a redis-server, and fills both with KEYS strings. Then redis-benchmark
sends each load to both in turn, from 50 clients in pipelines of 16, on random keys or members. The
table has the medians of the rounds. Its ratios are those within a round; above 1 shardkv is faster.
The processor time is that of all threads of the leader, or of redis-server, for one request.
"""

import argparse
import csv
import hashlib
import os
import statistics
import typing

from contest import in_turn, middle, processor_seconds, ratio
from processes import run
from redis_servers import Server
from resp import Connection
from store import Store
from trial import Trial, names_of

CLIENTS, IN_FLIGHT, VALUE_BYTES, MEMBERS = 50, 16, 16, 1_000_000
FILL_KEYS = 2_000
KEY, NUMBER = "key:__rand_int__", "__rand_int__"
ONE_CALL = "return redis.call('set', KEYS[1], ARGV[1])"
SIX_CALLS = """
local old = redis.call('get', KEYS[1])
if redis.call('exists', KEYS[1]) == 1 then redis.call('del', KEYS[1]) end
redis.call('set', KEYS[1], ARGV[1])
redis.call('append', KEYS[1], 'x')
return {old, redis.call('strlen', KEYS[1])}"""
# 30 functions in 30 KB.
LIBRARY = "#!lua name=bench\n" + "".join(
  f"redis.register_function('f{number}', function(keys, args) -- {'x' * 900}\n"
  "  return redis.call('set', keys[1], args[1])\nend)\n" for number in range(30))


def sha(text: str) -> str:
  return hashlib.sha1(text.encode(), usedforsecurity=False).hexdigest()


LOADS = {
  "get": ("GET", KEY), "set": ("SET", KEY, NUMBER),
  "hset": ("HSET", "hash", NUMBER, NUMBER), "zadd": ("ZADD", "scores", NUMBER, NUMBER),
  "script": ("EVALSHA", sha(ONE_CALL), "1", KEY, NUMBER),
  "script6": ("EVALSHA", sha(SIX_CALLS), "1", KEY, NUMBER),
  "fcall": ("FCALL", "f29", "1", KEY, NUMBER),
}


class Target(typing.NamedTuple):
  port: int
  process: int


class Sample(typing.NamedTuple):
  rate: float
  microseconds: float


def measure(target: Target, load: str, options: argparse.Namespace) -> Sample:
  requests = options.requests * {"get": 4, "script6": 0.5}.get(load, 1)
  spread = MEMBERS if load in ("hset", "zadd") else options.keys
  before = processor_seconds([target.process])
  said = run("redis-benchmark", "-p", str(target.port), "-c", str(CLIENTS), "-P", str(IN_FLIGHT),
             "-n", str(int(requests)), "-r", str(spread), "--csv", *LOADS[load])
  used = processor_seconds([target.process]) - before
  return Sample(float(list(csv.reader(said.splitlines()))[-1][1]), used * 1e6 / requests)


def prepare(port: int, keys: int) -> None:
  connection = Connection(("127.0.0.1", port), 60)
  for first in range(0, keys, FILL_KEYS):
    names = (f"key:{number:012}" for number in range(first, min(keys, first + FILL_KEYS)))
    connection.ask_all([("SET", name, "v" * VALUE_BYTES) for name in names])
  connection.ask_all([
    ("SCRIPT", "LOAD", ONE_CALL), ("SCRIPT", "LOAD", SIX_CALLS), ("FUNCTION", "LOAD", LIBRARY)])
  connection.close()


def compare(targets: dict[str, Target], options: argparse.Namespace) -> None:
  print(f"| {options.keys:,} keys | A second: shardkv | Redis | ratio "
        "| Processor µs: leader | Redis | ratio |\n| --- |" + " ---: |" * 6)
  for load in options.only:
    found: dict[str, list[Sample]] = {name: [] for name in targets}
    for number in range(options.rounds):
      for name in in_turn(list(targets), number):
        found[name].append(measure(targets[name], load, options))
    ours, theirs = found.values()
    rates = [f"{statistics.median(one.rate for one in side):,.0f}" for side in (ours, theirs)]
    cells = [*rates, ratio(ours, theirs, "rate"), *middle(ours, "microseconds"),
             *middle(theirs, "microseconds"), ratio(theirs, ours, "microseconds")]
    print(f"| {load} | {' | '.join(cells)} |", flush=True)


def work(store: Store, options: argparse.Namespace) -> int:
  store.start(groups=1, controllers=1)
  # A rewrite of the file would run in another process, whose time is not counted.
  server = Server(os.path.dirname(store.folder), store.base, "--appendonly", "yes",
                  "--appendfsync", "always", "--auto-aof-rewrite-percentage", "0")
  try:
    leader = store.wait_leader(1)
    targets = {"shardkv": Target(store.redis_address(leader)[1], store.process(leader)),
               "redis": Target(server.port, server.process.pid)}
    for target in targets.values():
      prepare(target.port, options.keys)
    compare(targets, options)
  finally:
    server.kill()
  return 0


if __name__ == "__main__":
  trial = Trial("bench/run commands", __doc__, "cc", "redis-server", "redis-benchmark")
  trial.add_argument("--only", metavar="LOAD,…", type=names_of(*LOADS), default=list(LOADS),
                     help=f"some of {', '.join(LOADS)}")
  trial.add_number("--keys", 1_000, "number of strings")
  trial.add_number("--rounds", 5, "number of rounds")
  trial.add_number("--requests", 200_000, "writes of a round")
  trial.add_short("one round of 4,000 writes", rounds=1, requests=4_000)
  trial.run(work)
