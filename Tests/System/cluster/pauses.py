"""Leaders are stopped as SIGSTOP does while clients read and write: no read may be stale."""

import os
import random
import subprocess
import time

from bench import Bench, Timeline
from processes import Wrong
from store import Store

# The ways of reading, and what the bench is told of them.
WAYS: dict[str, tuple[str, ...]] = {"index": (), "lease": (), "any": ("--from-any",)}


def pause_leader(store: Store, timeline: Timeline, seconds: float) -> bool:
  """Stops the leader for a while; False if there is none just now."""
  node = store.leader(1)
  if node is None:
    return False
  timeline.step(f"stop {node} for {seconds:g} s")
  store.control("stop", node)
  time.sleep(seconds)
  store.control("cont", node)
  return True


def counted(store: Store, counter: str) -> int:
  """The sum over all replicas."""
  return sum(one["counters"][counter] for one in store.replicas(1) if one["answers"])


def check_reads(store: Store, way: str) -> None:
  """That reads went the way that was to be tried."""
  leases = counted(store, "leaseReads")
  if way == "lease" and leases == 0:
    raise Wrong("no read was answered under a lease")
  if way == "any" and counted(store, "followerReads") == 0:
    raise Wrong("no follower answered a read")
  if way == "index" and leases > 0:
    raise Wrong("reads were answered under a lease")


def pause_leaders(
  store: Store, timeline: Timeline, bench: Bench, seconds: int, longest: int
) -> tuple[int, int]:
  """Until the clients' time is over; how many long pauses there were, and how many short ones."""
  long = short = 0
  while bench.is_alive and timeline.seconds + longest + 2 < seconds:
    long += pause_leader(store, timeline, longest) and bench.is_alive
    time.sleep(2)
    # Pauses about as long as an election: who comes back may still believe that it leads.
    for _ in range(3):
      if bench.is_alive:
        short += pause_leader(store, timeline, random.choice((0, 1)) + random.randint(4, 9) / 10)
      time.sleep(random.random())
  return long, short


def attempt(store: Store, way: str, seconds: int) -> int:
  """One way of reading, in a cluster of its own; the exit code of the history's check."""
  longest = int(os.environ.get("PAUSE") or "10")
  history = os.path.join(store.folder, "history")
  os.environ.pop("SHARDKV_READ_LEASE", None)
  if way == "lease":
    os.environ["SHARDKV_READ_LEASE"] = "true"
  store.begin("--groups", "1")
  before = store.processes()
  timeline = Timeline()
  timeline.step(f"{way}: 16 clients read and write for {seconds} s")
  with Bench(store, "-c", "16", "-z", str(seconds), "--rate", os.environ.get("RATE") or "2000",
             "--mix", "get=70,put=30", "-d", "16", "-r", "200", "--history", history,
             *WAYS[way]) as bench:
    time.sleep(2)
    long, short = pause_leaders(store, timeline, bench, seconds, longest)
    status = bench.wait()
  print(bench.result(), end="", flush=True)
  if status != 0:
    raise Wrong(f"the bench ended with exit code {status}")
  if long == 0:
    raise Wrong(f"{seconds} s were too short for a pause of {longest} s")
  if (now := store.processes()) != before:
    raise Wrong(f"a node crashed: before {before}, now {now}")
  check_reads(store, way)
  status = subprocess.run(
    [os.path.join(store.bin, "shardkv-sim"), "check", history], check=False).returncode
  if status == 0:
    print(f"{way}: {long} pauses of {longest} s, {short} short ones, every node is up", flush=True)
  return status


def work(store: Store, seconds: int) -> int:
  for way in (os.environ.get("WAYS") or "index lease any").split():
    if way not in WAYS:
      raise Wrong(f"there is no way '{way}' of reading; there are: {' '.join(WAYS)}")
    if (status := attempt(store, way, seconds)) != 0:
      return status
  print("PASS")
  return 0
