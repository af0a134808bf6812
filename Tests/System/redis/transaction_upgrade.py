"""The part `upgrade` of Tests/System/redis/transactions.sh, on a cluster of released nodes."""

import collections
import os
import re
import subprocess
import threading
import time

import redis

from local_cluster import NODES, Node, check, client, cluster, key_of, wait_until

ONE, TWO = (f"{{{key_of(group)}}}" for group in (1, 2))
PAIRS = [(f"{ONE}:first", f"{TWO}:first"), (f"{TWO}:second", f"{ONE}:second")]
ADVICE = "'shardkv-cli upgrade'"
# What clients may be told while nodes restart.
UNKNOWN = re.compile("unknown|TRYAGAIN|CLUSTERDOWN|cluster is down|LOADING", re.IGNORECASE)


def add_one(node: Node, pair: tuple[str, str]) -> str:
  """Adds 1 to both keys by EXEC, and returns what the client learns."""
  try:
    with client(node) as store:
      store.pipeline().incr(pair[0]).incr(pair[1]).execute()
  except (redis.ConnectionError, redis.WatchError):
    return "unknown"
  except redis.RedisError as error:
    if ADVICE in str(error):
      return "told to upgrade"
    if isinstance(error, redis.exceptions.ClusterCrossSlotError) or "CROSSSLOT" in str(error):
      return "CROSSSLOT"
    return "unknown" if UNKNOWN.search(str(error)) else repr(error)
  return "done"


class Load:
  """A client that goes from node to node, and counts the answers for each pair of keys."""

  def __init__(self) -> None:
    self.counts = {pair: collections.Counter[str]() for pair in PAIRS}
    self.is_over = False
    self.thread = threading.Thread(target=self.run, daemon=True)
    self.thread.start()

  def run(self) -> None:
    while not self.is_over:
      for node in NODES:
        for pair, counts in self.counts.items():
          counts[add_one(node, pair)] += 1
      time.sleep(0.01)


def expect(when: str, answers: dict[int, set[str]]) -> None:
  """Checks what the nodes of each group answer, whichever group has the first key."""
  for node in NODES:
    for pair in PAIRS:
      tried = (f"{pair[0]}:tried", f"{pair[1]}:tried")
      deadline = time.monotonic() + 10
      while (answer := add_one(node, tried)) not in answers[node[0]]:
        check(time.monotonic() < deadline, f"{when}: node {node} answers '{answer}' for {pair}")
        time.sleep(0.1)
  print(f"{when}: " + "; ".join(f"group {g}: {' or '.join(sorted(a))}" for g, a in answers.items()))


def confirm() -> bool:
  command = [f"{os.environ['SHARDKV_BIN']}/shardkv-cli", "upgrade", "--confirm"]
  return subprocess.run(command, capture_output=True).returncode == 0


def main() -> None:
  # A released node gives the advice only if it has asked an upgraded group.
  advice, refusal = {"told to upgrade"}, {"told to upgrade", "CROSSSLOT"}
  has_transactions = add_one(NODES[0], (f"{ONE}:released", f"{TWO}:released")) == "done"
  if has_transactions:
    advice = refusal = {"done"}
  load = Load()
  cluster("restart", "c1", "g1n1", "g1n2", "g1n3")
  expect("group 1 is upgraded", {1: advice, 2: refusal})
  check(not confirm(), "the upgrade counts as complete with released nodes")
  expect("and confirmed", {1: advice, 2: refusal})
  cluster("restart", "g2n1", "g2n2", "g2n3")
  expect("group 2 is upgraded", {1: advice, 2: advice})
  has_succeeded = any(counts["done"] for counts in load.counts.values())
  check(has_succeeded == has_transactions, "EXEC does not work as in the released version")
  wait_until(confirm, 10, "the upgrade cannot be confirmed")
  expect("and confirmed", {1: {"done"}, 2: {"done"}})
  wait_until(lambda: all(c["done"] >= 50 for c in load.counts.values()), 60, "EXEC does not work")
  load.is_over = True
  load.thread.join()
  for pair, counts in load.counts.items():
    one, two = map(int, client(NODES[0]).pipeline().mget(pair).execute()[0])
    print(f"{dict(counts)}: both keys should have the number of 'done', and have {one} and {two}")
    check(counts.keys() <= {"done", "unknown", *refusal}, "an unexpected answer")
    check(counts["done"] <= one == two <= counts["done"] + counts["unknown"], "wrong counters")


if __name__ == "__main__":
  main()
