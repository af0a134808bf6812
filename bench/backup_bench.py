"""What clients and nodes notice of a backup of a real cluster, and how quick it is.

Fills a cluster of two groups of three with SIZE of data and backs it up: first without other load,
then while Redis clients write. Writes are sent at fixed times, whether earlier ones were answered
or not, and their latency counts from these times. A table shows how long the backup took, the p50,
p99 and longest write with and without a backup, and how much more memory a node used. Memory and
disk need room for several times SIZE.
"""

import argparse
import json
import os
import threading
import time

from figures import add_options, errors_in_words, in_words, latencies, save
from loads import Records, RedisLoad, fill
from processes import resident_bytes
from store import Store, clock, tag_in
from trial import Trial

SHARDS = 64


class Memory(threading.Thread):
  """The largest memory of each node of the groups, as it is looked at ten times a second."""

  def __init__(self, store: Store) -> None:
    super().__init__(daemon=True)
    self.nodes = {name: pid for name, pid in store.processes().items() if name.startswith("g")}
    self.before = self.now()
    self.most = dict(self.before)
    self.is_over = threading.Event()
    self.start()

  def now(self) -> dict[str, int]:
    return {name: resident_bytes(pid) for name, pid in self.nodes.items()}

  def run(self) -> None:
    while not self.is_over.wait(0.1):
      for name, size in self.now().items():
        self.most[name] = max(self.most[name], size)

  def growth(self) -> float:
    """Of the node that grew most, as a part of what it had."""
    self.is_over.set()
    self.join()
    return max(self.most[name] / self.before[name] - 1 for name in self.nodes)


def back_up(store: Store, name: str) -> dict:
  """Each has a folder of its own, since deleting one would hold up the nodes' syncs."""
  return json.loads(store.cli("backup", os.path.join(store.folder, name), "--json"))


def stretch(records: Records, begin: int, end: int) -> dict:
  seen = records.between(begin, end)
  return {
    "seconds": round((end - begin) / 1e9, 1), "writes": len(seen.latencies),
    **latencies(seen.latencies), "errors": dict(seen.errors),
  }


def measure(store: Store, options: argparse.Namespace) -> dict:
  store.start(shards=SHARDS)
  store.wait_settled(30)
  tags = [tag_in(shard, SHARDS) for shard in range(SHARDS)]
  keys = max(SHARDS, options.size // options.value_size)
  fill(store, tags, keys, options.value_size)
  # Snapshots of what was written are over.
  time.sleep(options.quiet)
  idle = back_up(store, "idle")
  load = RedisLoad(store, tags, keys, options.value_size, 0, options.rate)
  try:
    time.sleep(options.quiet / 4)
    memory = Memory(store)
    moments = [clock()]
    time.sleep(options.quiet)
    without = memory.growth()
    moments.append(clock())
    memory = Memory(store)
    busy = back_up(store, "busy")
    moments.append(clock())
    growth = memory.growth()
    time.sleep(options.quiet)
    moments.append(clock())
  finally:
    load.end()
  records = load.records()
  names = ("before", "backup", "after")
  return {
    "bytes": options.size, "rate": options.rate, "idleSeconds": idle["seconds"],
    "idleBytesPerSecond": round(idle["fileBytes"] / idle["seconds"]),
    "busyBytesPerSecond": round(busy["fileBytes"] / busy["seconds"]),
    "memoryGrowthBefore": round(without, 3), "memoryGrowth": round(growth, 3),
    **{name: stretch(records, moments[place], moments[place + 1])
       for place, name in enumerate(names)},
  }


def show(result: dict) -> None:
  print(f"{in_words(result['bytes'])}, {result['rate']:,.0f} writes a second")
  print(f"idle: {result['idleSeconds']:.1f} s, {in_words(result['idleBytesPerSecond'])} a second")
  print(f"while clients write: {in_words(result['busyBytesPerSecond'])} a second; the memory of a "
        f"node grows by {result['memoryGrowth']:.1%}, and before it by "
        f"{result['memoryGrowthBefore']:.1%}")
  print(f"{'':10}{'seconds':>9}{'writes':>10}{'p50 ms':>9}{'p99 ms':>9}{'longest':>9}  errors")
  for name in ("before", "backup", "after"):
    one = result[name]
    print(f"{name:10}{one['seconds']:9.1f}{one['writes']:10,}{one['p50Ms']:9.1f}{one['p99Ms']:9.1f}"
          f"{one['maxMs']:9.1f}  {errors_in_words(one['errors'])}")


def work(store: Store, options: argparse.Namespace) -> int:
  result = measure(store, options)
  show(result)
  save(options.json, result)
  return 0


if __name__ == "__main__":
  trial = Trial("bench/run backup", __doc__, "cc")
  add_options(trial, 5000.0, "writes a second", 20.0, "the backup")
  trial.run(work)
