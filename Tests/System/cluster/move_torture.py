"""Leaders are killed while a shard moves: nothing may be lost, doubled or read wrongly.

Moves a shard back and forth between two real groups of three, COUNT times, while native and Redis
clients append to its keys and read them. During each move, the leader of the old or the new group
is killed (kill -9) at a random moment, and started again up to 2 s later.

Each acknowledged write must exist once, each write with an unknown outcome at most once, and reads
may show nothing else. The last line begins with PASS or FAIL (exit code 1).
"""

import argparse
import collections
import json
import random
import sys
import time

from appenders import Writers
from bench import Bench
from client import Client
from loads import fill
from processes import Wrong
from resp import address
from store import Store
from trial import Trial

# All keys are in the one shard of the cluster.
SHARD, TAG = 0, "base"
VALUE_BYTES = 1024
# A move goes on by itself; so long after its leader is back it must be over.
MOVE_SECONDS = 120
JUDGE_EVERY = 10
# Leaders are killed within this part of the usual time of a move, since some moves are quicker.
KILL_PART = 0.8


class Crowd:
  """The cluster as the writers of the disk tests know it."""

  def __init__(self, store: Store) -> None:
    self.addresses = [address(text) for text in store.redis()]

  def client(self, timeout: float) -> Client:
    return Client(self.addresses, timeout)


def judge_native(bench: Bench) -> int:
  """What `shardkv-cli bench --verify` has found at its end; gives how many appends were
  acknowledged."""
  bench.stop()
  try:
    found = json.loads(bench.result())["verify"]
  except ValueError:
    raise Wrong(f"the native clients ended with {bench.wait()}") from None
  faults = {name: found[name] for name in
            ("lost", "doubled", "reordered", "phantom", "stale", "unread") if found[name]}
  if faults:
    raise Wrong(f"of {found['acknowledged']} appends of the native clients: {faults}")
  return found["acknowledged"]


def is_under_way(store: Store, to: int) -> bool:
  return not (store.is_settled() and store.owner(SHARD) == to)


def leaders(store: Store) -> dict[int, str]:
  """Of both groups; waits until there are."""
  return {group: store.wait_leader(group, 30) for group in (1, 2)}


def disturb(store: Store, chance: random.Random, usual: float, counts: collections.Counter) -> None:
  """One move, during which one of the two leaders is killed and comes back."""
  source = store.owner(SHARD)
  to = 3 - source
  leads = leaders(store)
  side = chance.choice(("giving", "taking"))
  node = leads[source if side == "giving" else to]
  store.ask_move(SHARD, to)
  time.sleep(chance.random() * usual * KILL_PART)
  counts["under way"] += is_under_way(store, to)
  store.kill(node)
  counts[side] += 1
  time.sleep(chance.random() * 2)
  store.control("start", node)
  store.wait_moved(SHARD, to, MOVE_SECONDS)


def check_base(crowd: Crowd, keys: int) -> None:
  """Every key that was written before the first move is there, whole."""
  client = crowd.client(5)
  try:
    for number in range(keys):
      value = client.read("GET", f"{{{TAG}}}:{number:08}")
      if value is None or len(value) != VALUE_BYTES:
        raise Wrong(f"key {number} of {keys}, written before the first move, is lost")
  finally:
    client.close()


def torture(store: Store, options: argparse.Namespace) -> str:
  store.begin("--groups", "2", "--shards", "1")
  crowd = Crowd(store)
  keys = options.size * (1 << 20) // VALUE_BYTES
  fill(store, [TAG], keys, VALUE_BYTES)
  writers = Writers(crowd, count=8, size=60, pause=0.003, seed=options.seed).start()
  with Bench(store, "--verify", "--mix", "append=50,get=50", "--clients", "16", "--rate", "400",
             "--keys", "200", "--seconds", "1000000", "--json") as native:
    # The moments of the kills are drawn from the time that a move takes here.
    usual = store.move(SHARD, 2).seconds
    chance = random.Random(options.seed)
    counts: collections.Counter[str] = collections.Counter()
    for number in range(1, options.count + 1):
      disturb(store, chance, usual, counts)
      writers.check()
      if number % JUDGE_EVERY == 0:
        writers.look()
      if sys.stderr.isatty():
        print(f"\r{number} of {options.count} moves, {writers.acks:,} writes ", end="",
              file=sys.stderr, flush=True)
    summary = writers.end()
    acknowledged = judge_native(native)
  check_base(crowd, keys)
  return (
    f"{options.count} moves, killed {counts['giving']} leaders that gave and {counts['taking']} "
    f"that took, {counts['under way']} of them before the move was over; Redis' clients: "
    f"{summary}, {writers.reads} reads; native clients: {acknowledged} writes acknowledged, "
    f"0 lost, 0 doubled")


def work(store: Store, options: argparse.Namespace) -> int:
  begin = time.monotonic()
  try:
    summary = torture(store, options)
  except Wrong as problem:
    raise Wrong(f"move-torture, seed {options.seed}: {problem}") from None
  print(f"PASS move-torture: {summary}; {time.monotonic() - begin:.0f} s", flush=True)
  return 0


if __name__ == "__main__":
  trial = Trial("Tests/System/run cluster/move_torture", __doc__, 27400, "cc", keeps=True)
  trial.add_number("count", 200, "number of moves")
  trial.add_number("--seed", 1, "seed for what is random: which leader is killed, and when")
  trial.add_number("--size", 8, "MiB of other data in the shard")
  trial.add_short("10 moves", count=10)
  trial.run(work)
