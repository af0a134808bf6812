"""What clients notice when a group joins a real cluster that is full of data, and when it leaves.

Fills a cluster of two groups of three with SIZE of data, adds a third group and removes it again,
while native and Redis clients read and write all keys. Requests are sent at fixed times, whether
earlier ones were answered or not, and their latency counts from these times. A table shows how long
each change took, the p50, p99 and longest request, and the errors, compared with the same time
without a change. Memory and disk need room for several times SIZE.
"""

import argparse
import time

from impact import Observation, add_options, save, start_full
from loads import native_load, redis_load
from store import Store
from trial import Trial

# Divisible by 2 and 3 groups.
SHARDS = 12
MOVING_SECONDS = 3600


def wait_share(store: Store, group: int) -> None:
  """Waits until a group that has joined has its share of the shards, and nothing moves."""

  def has_share() -> bool:
    owners = store.owners()
    return owners.count(group) >= SHARDS // len({*owners, group})

  store.wait_settled(MOVING_SECONDS, has_share)


def work(store: Store, options: argparse.Namespace) -> int:
  tags, keys = start_full(store, SHARDS, options)
  with Observation(
    native=native_load(store, options.rate / 2),
    redis=redis_load(store, tags, keys, options.value_size, "mixed", options.rate / 2),
  ) as seen:
    seen.rest("without", options.quiet)
    with seen.phase("add-group"):
      store.control("add-group")
      wait_share(store, 3)
    time.sleep(1)
    with seen.phase("remove-group"):
      store.control("remove-group", "3")
      store.wait_settled(MOVING_SECONDS)
  save(options.json, {"bytes": options.size, "rate": options.rate, "phases": seen.report()})
  return 0


if __name__ == "__main__":
  trial = Trial("bench/run grow", __doc__, "cc")
  add_options(trial, 2000.0, "reads and writes a second, half of them native", 10.0, "the changes")
  trial.run(work)
