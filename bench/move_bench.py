"""What clients notice of a shard that moves between two groups of a real cluster.

Fills a shard with each SIZE and moves it back and forth between two groups of three, while native
and Redis clients read and write its keys and those of the other shards. Requests are sent at fixed
times, whether earlier ones were answered or not, and their latency counts from these times. Each
move is compared with an equal time without one. A table shows the longest time without an answer,
how fast the shard moved, from the command until only the new group serves it, and the errors.
Memory and disk need room for several times SIZE.
"""

import argparse
import collections
import dataclasses
import os
import shlex
import statistics
import sys
import time
import typing

from figures import errors_in_words, in_words, latencies, milliseconds, save
from loads import NativeLoad, Records, RedisLoad, Stretch, fill
from store import Move, Store, clock, sleep_until, tag_in
from trial import UNITS, Trial, size_in_bytes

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


@dataclasses.dataclass
class Round:
  """A move, and a time of equal length after it."""

  move: Move
  quiet_begin: int
  quiet_end: int


class Seen(typing.NamedTuple):
  """What the clients of one kind saw in one stretch of each round."""

  during: list[Stretch]
  without: list[Stretch]


def see(records: Records, rounds: list[Round]) -> Seen:
  def last(move: Move) -> int:
    return max(move.end, move.begin + int(STRETCH_SECONDS * 1e9))

  return Seen(
    [records.between(one.move.begin, last(one.move)) for one in rounds],
    [records.between(one.quiet_begin, one.quiet_end) for one in rounds])


def gaps(stretches: list[Stretch]) -> dict[str, float]:
  """The longest times without an answer in milliseconds, of the median stretch and of the worst."""
  reads, writes = [one.read_gap for one in stretches], [one.write_gap for one in stretches]
  return {
    "readGapMedianMs": milliseconds(statistics.median(reads)),
    "readGapMaxMs": milliseconds(max(reads)),
    "writeGapMedianMs": milliseconds(statistics.median(writes)),
    "writeGapMaxMs": milliseconds(max(writes)),
  }


def summary(stretches: list[Stretch]) -> dict:
  answered = [latency for one in stretches for latency in one.latencies]
  errors: collections.Counter[str] = sum((one.errors for one in stretches), collections.Counter())
  return {
    **gaps(stretches), "answered": len(answered), **latencies(answered), "errors": dict(errors),
  }


class Loads:
  """What clients do while a shard moves; nothing with `--idle`."""

  def __init__(self, store: Store, options: argparse.Namespace, tag: str, keys: int) -> None:
    self.native: NativeLoad | None = None
    self.redis: list[RedisLoad] = []
    if options.idle:
      return
    native = options.rate * NATIVE_PART
    each = (options.rate - native) / 2
    others = [tag_in(shard, SHARDS) for shard in range(SHARDS) if shard != SHARD]
    for tags, count, rate in (([tag], keys, each), (others, OTHERS_KEYS, each * OTHERS_PART)):
      self.redis.append(RedisLoad(store, tags, count, options.value_size, rate, rate))
    self.native = NativeLoad(store, SHARDS, native * SHARDS)
    time.sleep(1)

  def end(self) -> None:
    for load in (self.native, *self.redis):
      if load is not None:
        load.end()

  def report(self, rounds: list[Round]) -> dict:
    if self.native is None:
      return {}
    redis, others = (load.records() for load in self.redis)
    kinds = {"native": self.native.records()[SHARD], "redis": redis, "others": others}
    return {
      name: {"during": summary(seen.during), "without": summary(seen.without)}
      for name, seen in ((name, see(records, rounds)) for name, records in kinds.items())
    }


def move_quietly(store: Store) -> Move:
  """One process waits for the move. Starting one for each look would itself delay the clients."""
  to, begin = 3 - store.owner(SHARD), clock()
  store.cli("move", SHARD, to, "--wait")
  return Move(SHARD, to, begin, clock())


def measure(store: Store, options: argparse.Namespace, size: int) -> dict:
  """One size, in a cluster of its own."""
  store.start(shards=SHARDS)
  tag = tag_in(SHARD, SHARDS)
  keys = max(1, size // options.value_size)
  fill(store, [tag], keys, options.value_size)
  held = store.shard_bytes(SHARD)
  rounds: list[Round] = []
  loads = Loads(store, options, tag, keys)
  try:
    for number in range(options.moves):
      move = move_quietly(store)
      begin = clock() + int(STRETCH_SECONDS * 0.5e9)
      rounds.append(Round(move, begin, begin + int(max(STRETCH_SECONDS, move.seconds) * 1e9)))
      if not options.idle:
        sleep_until(rounds[-1].quiet_end)
      if sys.stderr.isatty():
        print(f"\r{in_words(size)}: {number + 1} of {options.moves} moves, the last took "
              f"{move.seconds:.1f} s ", end="", file=sys.stderr, flush=True)
  finally:
    loads.end()
  if sys.stderr.isatty():
    print(file=sys.stderr)
  seconds = [one.move.seconds for one in rounds]
  return {
    "bytes": held, "keys": keys, "valueBytes": options.value_size,
    "seconds": [round(one, 3) for one in seconds],
    "bytesPerSecond": round(held / statistics.median(seconds)), **loads.report(rounds),
  }


def row(words: str, cells: list[float]) -> str:
  return f"{words:42}" + "".join(f"{cell:11,.1f}" for cell in cells)


def show(result: dict) -> None:
  seconds = result["seconds"]
  print(f"\n{in_words(result['bytes'])} in {result['keys']:,} keys: {len(seconds)} moves, "
        f"{statistics.median(seconds):.2f} s (median), {max(seconds):.2f} s at most, "
        f"{result['bytesPerSecond'] / UNITS['M']:.1f} MiB/s")
  if "native" not in result:
    return
  print(f"{'':42}{'during moves':>22}{'without':>22}")
  print(f"{'milliseconds':42}{'median':>11}{'most':>11}{'median':>11}{'most':>11}")
  for name, client in (("native", "native clients"), ("redis", "Redis' clients")):
    during, without = result[name]["during"], result[name]["without"]
    for kind in ("read", "write"):
      fields = (f"{kind}GapMedianMs", f"{kind}GapMaxMs")
      cells = [one[field] for one in (during, without) for field in fields]
      print(row(f"longest without a {kind}, {client}", cells))
  print(f"{'':42}{'p99':>11}{'most':>11}{'p99':>11}{'most':>11}")
  for name, client in (
    ("native", "latency, native clients"), ("redis", "latency, Redis' clients"),
    ("others", "latency of the other shards"),
  ):
    both = (result[name]["during"], result[name]["without"])
    print(row(client, [one[field] for one in both for field in ("p99Ms", "maxMs")]))
  for when, words in (("during", "errors during moves"), ("without", "errors without")):
    errors: collections.Counter[str] = collections.Counter()
    for name in ("native", "redis", "others"):
      errors.update(result[name][when]["errors"])
    print(f"{words:42}{errors_in_words(errors)}")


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
    show(results[-1])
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
