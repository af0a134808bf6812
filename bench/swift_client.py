"""KVClient, the library for Swift, beside Redis clients on the same group of three.

One KVClient serves all tasks, and each task waits for an answer before its next request. The Redis
clients have as many requests in flight: one on each connection, or 16 if there are more than 64.
Values have 256 bytes, of text or of all byte values. The table has the medians of the rounds.
"""

import argparse
import json
import os
import statistics

from contest import in_turn
from processes import run
from store import Store
from systems import Span, Work, load
from trial import Trial, need_programs

PROGRAM = "shardkv-client-bench"
TASKS = (1, 64, 1_024)
KINDS = ["text", "binary", "redis"]
CLIENTS_MAX, VALUE_BYTES, KEYS = 64, 256, 1_000


def rate(store: Store, kind: str, operation: str, tasks: int, seconds: float) -> float:
  if kind != "redis":
    program = os.path.join(os.environ["SHARDKV_BIN"], PROGRAM)
    return float(run(program, store.peer("c1"), operation, kind, str(tasks), str(seconds)))
  clients = min(tasks, CLIENTS_MAX)
  work = Work(operation, clients, tasks // clients, VALUE_BYTES, KEYS)
  port = store.redis_address(store.wait_leader(1))[1]
  said = run(*load("redis", port, work, Span(seconds, 0)))
  return float(json.loads(said)["operationsPerSecond"])


def compare(store: Store, options: argparse.Namespace) -> int:
  need_programs(PROGRAM)
  store.start(groups=1, controllers=1)
  print("| A second | Tasks | Text | Binary | Redis clients |\n| --- |" + " ---: |" * 4)
  for operation in ("set", "get"):
    for tasks in TASKS:
      found: dict[str, list[float]] = {kind: [] for kind in KINDS}
      for number in range(options.rounds):
        for kind in in_turn(KINDS, number):
          found[kind].append(rate(store, kind, operation, tasks, options.seconds))
      cells = " | ".join(f"{statistics.median(rates):,.0f}" for rates in found.values())
      print(f"| {operation.upper()} | {tasks:,} | {cells} |", flush=True)
  return 0


if __name__ == "__main__":
  trial = Trial("bench/run swift-client", __doc__, "cc")
  trial.add_number("--rounds", 5, "number of rounds")
  trial.add_number("--seconds", 1.0, "length of each load")
  trial.add_short("one round of a tenth of a second", rounds=1, seconds=0.1)
  trial.run(compare)
