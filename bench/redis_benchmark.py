"""The tests of redis-benchmark beside a redis-server that syncs each write.

Starts a cluster with one group of three and a redis-server with appendfsync always. Runs all tests
that redis-benchmark has by default on both in turn, ROUNDS times, with REQUESTS requests each, and
with five times as many in pipelines of 16. Prints the median rates and their ratio.
"""

import argparse
import csv
import os
import statistics

from processes import run
from redis_servers import Server
from store import Store
from trial import Trial


def rates(port: str, requests: int, pipeline: int) -> dict[str, float]:
  """The requests a second of each test."""
  count = requests if pipeline == 1 else 5 * requests
  text = run("redis-benchmark", "-p", port, "-n", str(count), "-P", str(pipeline), "--csv")
  rows = [row for row in csv.reader(text.splitlines()) if len(row) > 1]
  return {row[0]: float(row[1]) for row in rows if row[0] != "test"}


def compare(options: argparse.Namespace, ports: tuple[str, str]) -> None:
  for pipeline in (1, 16):
    found: dict[str, tuple[list[float], list[float]]] = {}
    for _ in range(options.rounds):
      for place, port in enumerate(ports):
        run("redis-cli", "-p", port, "flushall")
        for test, rate in rates(port, options.requests, pipeline).items():
          found.setdefault(test, ([], []))[place].append(rate)
    print(f"\n| 50 clients, {pipeline} in flight | store | redis-server | ratio |")
    print("| --- | ---: | ---: | ---: |")
    for test, (ours, theirs) in found.items():
      here, there = statistics.median(ours), statistics.median(theirs)
      print(f"| {test} | {here:,.0f} | {there:,.0f} | {here / there:.2f} |", flush=True)


def work(store: Store, options: argparse.Namespace) -> int:
  store.start(groups=1)
  port = store.redis_address(store.wait_leader(1))[1]
  server = Server(os.path.dirname(store.folder), store.base, "--appendonly", "yes",
                  "--appendfsync", "always")
  try:
    compare(options, (str(port), str(server.port)))
  finally:
    server.kill()
  return 0


if __name__ == "__main__":
  trial = Trial(
    "bench/run redis-benchmark", __doc__, "redis-server", "redis-cli", "redis-benchmark")
  trial.add_number("rounds", 3, "number of rounds")
  trial.add_number("requests", 20_000, "requests of each test")
  trial.run(work)
