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

from impact import Observation, add_options, in_words, save, start_full
from loads import redis_load
from processes import resident_bytes
from store import Store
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


def work(store: Store, options: argparse.Namespace) -> int:
  tags, keys = start_full(store, SHARDS, options)
  # Snapshots of what was written are over.
  time.sleep(options.quiet)
  idle = back_up(store, "idle")
  load = redis_load(store, tags, keys, options.value_size, "set", options.rate)
  with Observation(redis=load) as seen:
    time.sleep(options.quiet / 4)
    memory = Memory(store)
    seen.rest("before", options.quiet)
    without, memory = memory.growth(), Memory(store)
    with seen.phase("backup"):
      busy = back_up(store, "busy")
    growth = memory.growth()
    seen.rest("after", options.quiet)
  idle_rate, busy_rate = (round(one["fileBytes"] / one["seconds"]) for one in (idle, busy))
  print(f"idle: {idle['seconds']:.1f} s, {in_words(idle_rate)} a second")
  print(f"while clients write: {in_words(busy_rate)} a second; the memory of a node grows by "
        f"{growth:.1%}, and before it by {without:.1%}")
  save(options.json, {
    "bytes": options.size, "rate": options.rate, "idleSeconds": idle["seconds"],
    "idleBytesPerSecond": idle_rate, "busyBytesPerSecond": busy_rate,
    "memoryGrowthBefore": round(without, 3), "memoryGrowth": round(growth, 3),
    "phases": seen.report(),
  })
  return 0


if __name__ == "__main__":
  trial = Trial("bench/run backup", __doc__, "cc")
  add_options(trial, 5000.0, "writes a second", 20.0, "the backup")
  trial.run(work)
