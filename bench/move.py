"""What clients notice of a shard that moves between two groups of a real cluster.

Fills a shard with each SIZE and moves it back and forth between two groups of three, while native
and Redis clients read and write its keys and those of the other shards. Requests are sent at fixed
times, whether earlier ones were answered or not, and their latency counts from these times. Each
move is compared with an equal time without one. A table shows the longest time without an answer,
how fast the shard moved, from the command until only the new group serves it, and the errors.
Memory and disk need room for several times SIZE.
"""

import argparse
import functools
import os
import shlex
import statistics
import sys
import time

from impact import Observation, in_words, save
from loads import Load, fill, native_load, redis_load
from store import Store, shard_of, tag_in
from trial import Trial, size_in_bytes

SHARDS = 4
# The shard that moves.
SHARD = 0
# Of the reads and writes a second on the shard that moves, this part is native; each of the others
# has as many native ones.
NATIVE_PART = 0.1
# The load of Redis' clients on all other shards together, as a part of that on the moving one. It
# has a process of its own, which nothing that waits for the moving shard can hold up.
OTHERS_PART = 0.15
OTHERS_KEYS = 3000
# A time that is compared is at least so long, so that there are requests in it.
STRETCH_SECONDS = 1.0
# Takes the place of shardkv-server: before each node of a group it puts a relay, which holds back
# what other groups ask for.
DELAYING_SERVER = """#!/usr/bin/env bash
if [[ "$*" =~ ^run\\ .*/g([1-9])n([1-9])/data ]]; then
  port=$(({base} + 10 * BASH_REMATCH[1] + BASH_REMATCH[2]))
  python3 {relay} {delay} "$port" "$((port + 100))" </dev/null >/dev/null &
  set -- "$@" --listen "127.0.0.1:$((port + 100))"
fi
exec {server} "$@"
"""


def start_loads(store: Store, options: argparse.Namespace, tag: str, keys: int) -> dict[str, Load]:
  """`native` and `redis` show the shard that moves, and `others` the rest."""
  native, size = options.rate * NATIVE_PART, options.value_size
  rate = options.rate - native
  others = [tag_in(shard, SHARDS) for shard in range(SHARDS) if shard != SHARD]
  is_moving = functools.cache(lambda key: shard_of(key, SHARDS) == SHARD)
  return {
    "native": native_load(store, native * SHARDS, is_moving),
    "redis": redis_load(store, [tag], keys, size, "mixed", rate),
    "others": redis_load(store, others, OTHERS_KEYS, size, "mixed", rate * OTHERS_PART),
  }


def measure(store: Store, options: argparse.Namespace, size: int) -> dict:
  """One size, in a cluster of its own."""
  store.start(shards=SHARDS)
  tag = tag_in(SHARD, SHARDS)
  keys = max(1, size // options.value_size)
  fill(store, [tag], keys, options.value_size)
  held, seconds = store.shard_bytes(SHARD), []
  with Observation(**({} if options.idle else start_loads(store, options, tag, keys))) as seen:
    for number in range(options.moves):
      target = 3 - store.owner(SHARD)
      with seen.phase("moves"):
        begin = time.monotonic()
        # One process waits. Starting one for each look would itself delay the clients.
        store.cli("move", SHARD, target, "--wait")
        seconds.append(time.monotonic() - begin)
        time.sleep(max(0, STRETCH_SECONDS - seconds[-1]))
      if not options.idle:
        time.sleep(STRETCH_SECONDS / 2)
        seen.rest("without", max(STRETCH_SECONDS, seconds[-1]))
      if sys.stderr.isatty():
        print(f"{in_words(size)}: {number + 1} of {options.moves} moves, the last took "
              f"{seconds[-1]:.1f} s ", end="\r", file=sys.stderr, flush=True)
  median = statistics.median(seconds)
  print(f"\n{in_words(held)} in {keys:,} keys: {len(seconds)} moves, {median:.2f} s (median), "
        f"{max(seconds):.2f} s at most, {in_words(held / median)} a second")
  return {
    "bytes": held, "keys": keys, "valueBytes": options.value_size,
    "seconds": [round(one, 3) for one in seconds], "bytesPerSecond": round(held / median),
    "phases": {} if options.idle else seen.report(),
  }


def delay_groups(store: Store, delay: float) -> None:
  """cluster.sh starts nodes with the programs of a folder that has the delaying one."""
  folder = os.path.join(os.path.dirname(store.folder), "programs")
  os.mkdir(folder)
  os.symlink(store.client, os.path.join(folder, "shardkv-cli"))
  relay = os.path.join(os.path.dirname(os.path.abspath(__file__)), "relay.py")
  server = os.path.join(store.bin, "shardkv-server")
  path = os.path.join(folder, "shardkv-server")
  with open(path, "w", encoding="utf-8") as file:
    file.write(DELAYING_SERVER.format(
      base=store.base, relay=shlex.quote(relay), delay=delay, server=shlex.quote(server)))
  os.chmod(path, 0o755)
  store.environment["SHARDKV_BIN"] = folder


def work(store: Store, options: argparse.Namespace) -> int:
  if options.delay:
    delay_groups(store, options.delay)
  results = []
  for size in options.sizes:
    results.append(measure(store, options, size))
    save(options.json, {
      "rate": 0 if options.idle else options.rate, "delayMs": options.delay,
      "processors": os.cpu_count(), "sizes": results,
    })
  return 0


if __name__ == "__main__":
  trial = Trial("bench/run move", __doc__, "cc")
  trial.add_argument("sizes", metavar="SIZE", nargs="*", type=size_in_bytes,
                     default=[64 << 20, 256 << 20, 1 << 30], help="(64M 256M 1G)")
  trial.add_number("--moves", 20, "moves for each size")
  trial.add_number("--value-size", 1024, "bytes of a value")
  trial.add_number("--rate", 2000.0, "reads and writes a second of the keys in the shard, a tenth "
                   "of them native; the other shards get fewer")
  trial.add_argument("--idle", action="store_true",
                     help="no load: measure only the speed of the move")
  trial.add_number("--delay", 0.0, "milliseconds by which everything that one group sends to the "
                   "other is delayed")
  trial.add_file("--json", "all figures")
  trial.add_short("4M, and 2 moves", sizes=[4 << 20], moves=2)
  trial.run(work)
