"""Every node is restarted in turn and some are replaced while clients append: nothing may fail."""

import re

from bench import Bench, Timeline
from store import Store

# A round that begins later may not end before the clients do.
ROUND_SECONDS = 15
REPLACED = ("g1n2", "c2")


def work(store: Store, seconds: int) -> int:
  timeline = Timeline()
  store.begin("--groups", "2")
  rounds = 0
  with Bench(store, "-c", "16", "-z", str(seconds), "--mix", "append=100", "--verify") as bench:
    while bench.is_alive and timeline.seconds < seconds - ROUND_SECONDS:
      nodes = store.processes()
      timeline.step(f"restart {' '.join(nodes)}")
      store.control("restart", *nodes)
      rounds += bench.is_alive
      if rounds == 1:
        for node in REPLACED:
          timeline.step(f"replace {node}")
          print(store.control("replace", node), end="", flush=True)
    status = bench.wait()
  print(bench.result(), end="")
  print(f"{rounds} rounds of restarts")
  if rounds == 0:
    print(f"FAIL: {seconds} s were too short to restart every node while the clients wrote")
    return 1
  if not re.search(r"^Failed *0 errors, 0 with unknown outcome", bench.result(), re.MULTILINE):
    return 1
  return status
