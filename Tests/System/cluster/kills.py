"""Leaders are killed, a group comes and goes, while clients append; then every key is read back."""

import os
import re

from bench import Bench, Timeline
from store import Store

# Nothing may keep a group from completing anything for longer.
PAUSE_MAX_MS = 2000


def break_leader(
  store: Store, timeline: Timeline, group: int, name: str, back: float
) -> None:
  """Kills whoever leads a group, and starts it again at that second."""
  node = store.wait_leader(group)
  timeline.step(f"kill -9 {node}, the leader of {name}")
  store.control("kill", node)
  timeline.wait_until(back)
  timeline.step(f"start {node}")
  store.control("start", node)


def longest_pause(result: str) -> int:
  """The longest time without a completed request, of all or of one group, in milliseconds."""
  found = re.findall(r"^Longest.*?: (\d+)[.\d]* ms|group \d+: (\d+)", result, re.MULTILINE)
  return max((int(number) for pair in found for number in pair if number), default=0)


def work(store: Store, seconds: int) -> int:
  clients = os.environ.get("CLIENTS") or "32"
  kills_all = bool(os.environ.get("KILL_ALL"))
  store.begin("--groups", "2")
  timeline = Timeline()
  timeline.step(f"{clients} clients append for {seconds} s")
  with Bench(store, "-c", clients, "-z", str(seconds), "--mix", "append=100", "--verify") as bench:
    for begin, group, name in ((5, 1, "group 1"), (15, 2, "group 2"), (25, 0, "the controllers")):
      timeline.wait_until(seconds * begin / 60)
      break_leader(store, timeline, group, name, seconds * (begin + 3) / 60)
    timeline.wait_until(seconds * 33 / 60)
    timeline.step("add a group")
    print(store.control("add-group"), end="", flush=True)
    timeline.wait_until(seconds * 43 / 60)
    timeline.step("remove group 3 again")
    print(store.control("remove-group", "3"), end="", flush=True)
    if kills_all:
      timeline.wait_until(seconds * 50 / 60)
      timeline.step("kill -9 every process at once, and start them")
      nodes = store.processes()
      store.control("kill", *nodes)
      store.control("start", *nodes)
    status = bench.wait()
  timeline.step(f"the bench ended with exit code {status}")
  print(bench.result(), end="")
  print(store.cli("status"), end="", flush=True)
  longest = longest_pause(bench.result())
  if not kills_all and longest > PAUSE_MAX_MS:
    print(f"FAIL: a group completed nothing for {longest} ms; at most {PAUSE_MAX_MS} ms are "
          "allowed")
    return 1
  return status
