"""What clients notice when a group joins a real cluster that is full of data, and when it leaves.

Fills a cluster of two groups of three with SIZE of data, adds a third group and removes it again,
while native and Redis clients read and write all keys. Requests are sent at fixed times, whether
earlier ones were answered or not, and their latency counts from these times. A table shows how long
each change took, the p50, p99 and longest request, and the errors, compared with the same time
without a change. Memory and disk need room for several times SIZE.
"""

import argparse
import collections
import time

from figures import add_options, errors_in_words, in_words, latencies, save
from loads import NativeLoad, Records, RedisLoad, fill
from store import Store, clock, tag_in
from trial import Trial

# Divisible by 2 and 3 groups.
SHARDS = 12
# Part of the load that is native.
NATIVE_PART = 0.5
MOVING_SECONDS = 3600


class Phase:
  """What was done from one moment to another."""

  def __init__(self, name: str) -> None:
    self.name = name
    self.begin = self.end = clock()

  def over(self) -> "Phase":
    self.end = clock()
    return self

  def summary(self, kinds: dict[str, Records]) -> dict:
    errors: collections.Counter[str] = collections.Counter()
    result: dict = {"phase": self.name, "seconds": round((self.end - self.begin) / 1e9, 2)}
    for name, records in kinds.items():
      seen = records.between(self.begin, self.end)
      errors.update(seen.errors)
      result[name] = {"answered": len(seen.latencies), **latencies(seen.latencies)}
    return {**result, "errors": dict(errors)}


def wait_share(store: Store, group: int) -> None:
  """Waits until a group that has joined has its share of the shards, and nothing moves."""

  def has_share() -> bool:
    owners = store.owners()
    return owners.count(group) >= SHARDS // len({*owners, group})

  store.wait_settled(MOVING_SECONDS, has_share)


def change(store: Store, quiet: float) -> list[Phase]:
  phases = [Phase("without")]
  time.sleep(quiet)
  phases[-1].over()
  phases.append(Phase("add-group"))
  store.control("add-group")
  wait_share(store, 3)
  phases[-1].over()
  time.sleep(1)
  phases.append(Phase("remove-group"))
  store.control("remove-group", "3")
  store.wait_settled(MOVING_SECONDS)
  phases[-1].over()
  return phases


def show(results: list[dict]) -> None:
  clients = "".join(f"{words:>33}" for words in ("native clients, ms", "Redis' clients, ms"))
  print(f"\n{'':22}{clients}")
  print(f"{'':14}{'seconds':>8}" + f"{'p50':>11}{'p99':>11}{'longest':>11}" * 2 + "  errors")
  for one in results:
    cells = [one[name][field] for name in ("native", "redis")
             for field in ("p50Ms", "p99Ms", "maxMs")]
    print(f"{one['phase']:14}{one['seconds']:8.1f}" + "".join(f"{cell:11,.1f}" for cell in cells)
          + f"  {errors_in_words(one['errors'])}")


def work(store: Store, options: argparse.Namespace) -> int:
  store.start(shards=SHARDS)
  tags = [tag_in(shard, SHARDS) for shard in range(SHARDS)]
  keys = max(SHARDS, options.size // options.value_size)
  fill(store, tags, keys, options.value_size)
  native = options.rate * NATIVE_PART
  each = (options.rate - native) / 2
  loads = RedisLoad(store, tags, keys, options.value_size, each, each), NativeLoad(
    store, SHARDS, native)
  try:
    time.sleep(1)
    phases = change(store, options.quiet)
  finally:
    for load in loads:
      load.end()
  redis, shards = loads[0].records(), loads[1].records()
  kinds = {
    "native": Records([one for records in shards.values() for one in records.records]),
    "redis": redis,
  }
  results = [phase.summary(kinds) for phase in phases]
  print(f"{in_words(options.size)} in {keys:,} keys, {options.rate:,.0f} reads and writes a second")
  show(results)
  save(options.json, {"bytes": options.size, "rate": options.rate, "phases": results})
  return 0


if __name__ == "__main__":
  trial = Trial("bench/run grow", __doc__, "cc")
  add_options(trial, 2000.0, "reads and writes a second, half of them native", 10.0, "the changes")
  trial.run(work)
