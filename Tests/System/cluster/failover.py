"""The leader of a group is killed again and again while clients write: how long is it missed?"""

import itertools
import math
import os
import random
import sys
import time

from bench import Bench
from loads import Records, native_record
from processes import Wrong
from store import Store, clock

# A killed node comes back after so long; a pause that begins later has another reason.
DOWN_SECONDS = 1.5
# A replica that lacks no more entries than this can lead at once.
LAG_MAX = 1000


def fresh_leader(store: Store, group: int) -> str | None:
  """The node that leads, if all three replicas are up to date."""
  fresh = [one for one in store.replicas(group) if one["role"] == "leader" or (
    one["role"] == "follower" and one["lag"] < LAG_MAX)]
  return store.leader(group) if len(fresh) == 3 else None


def kill_leaders(store: Store, bench: Bench, count: int) -> list[int]:
  """The moments of so many kills."""
  kills = []
  for number in range(1, count + 1):
    while (node := fresh_leader(store, 1)) is None:
      if not bench.is_alive:
        raise Wrong(f"the bench ended before kill {number}")
      time.sleep(0.2)
    kills.append(clock())
    store.control("kill", node)
    time.sleep(DOWN_SECONDS)
    store.control("start", node)
    time.sleep(random.random())
    if sys.stderr.isatty():
      print(f"\r{number} of {count} ", end="\n" if number == count else "", file=sys.stderr)
  if not bench.is_alive:
    raise Wrong("the bench ended before the last kill")
  return kills


def work(store: Store, count: int) -> int:
  store.begin("--groups", "1")
  history = os.path.join(store.folder, "history")
  with Bench(store, "-c", "16", "-z", str(count * 60), "--rate", os.environ.get("RATE") or "500",
             "--mix", "put=100", "-d", "100", "--history", history) as bench:
    time.sleep(2)
    kills = kill_leaders(store, bench, count)
    bench.stop()
  print(bench.result(), end="")
  with open(history, encoding="utf-8") as file:
    writes = Records([native_record(line)[1] for line in file])
  failed = sum(one.word != "OK" for one in writes.records)
  # The longest time between two acknowledgements, of which a part lies after a kill.
  gaps = sorted(writes.gap(True, kill, min(kill + round(DOWN_SECONDS * 1e9), following))
                for kill, following in itertools.pairwise([*kills, sys.maxsize]))
  times = [f"{name} {gaps[math.ceil(count * part) - 1] // 1_000_000}" for name, part in
           (("p50", 0.5), ("p90", 0.9), ("p99", 0.99), ("max", 1))]
  print(f"Without a leader after {count} kills, in ms: {'   '.join(times)}")
  if failed:
    print(f"FAIL: {failed} writes failed or have an unknown outcome")
  if gaps[0] == 0:
    print("FAIL: no write was acknowledged after some kill")
  return 1 if failed or gaps[0] == 0 else 0
