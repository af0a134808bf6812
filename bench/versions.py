"""These programs beside other versions of shardkv, in one run.

Each FOLDER has the shardkv-server and shardkv-cli of another version. The versions take turns with
each test, and the tables have the medians of the rounds. Their last column compares this version
with the best of the others: above 1 it is faster. Link all versions in the same way: beside
packages, SHARDKV_BIN should name the unpacked programs of scripts/package.sh.

  commands  requests a second of one group of three: the tests of redis-benchmark, with one request
            in flight and with 16
  native    the same for values of 256 bytes, by redis-benchmark and by 'shardkv-cli bench'
  bulk      MiB a second of a move, a backup, a restore and an import, with two groups of three
"""

import argparse
import collections
import collections.abc
import contextlib
import csv
import functools
import json
import os
import pathlib
import shutil
import statistics
import sys
import time

from loads import fill
from ports import Ports
from processes import BIN, Command, Wrong
from store import Store, tag_in
from trial import Trial, lack, names_of, size_in_bytes

COMMANDS = ("set", "get", "incr", "lpush", "rpush", "lpop", "rpop", "sadd", "hset", "spop", "zadd",
            "zpopmin", "mset", "lrange_100")
CLIENTS, SHARDS, VALUE_BYTES, ATTEMPTS, MOVES = 50, 64, 1024, 3, 3
# The results of the rounds: by test, and then by the folder of the version.
Results = dict[str, dict[str, list[float]]]


def new_results() -> Results:
  return collections.defaultdict(lambda: collections.defaultdict(list))


def show(title: str, results: Results, folders: list[str]) -> None:
  names = ["this", *(os.path.basename(folder) for folder in folders[1:])]
  print(f"\n| {title} | {' | '.join(names)} | ratio |\n| --- |{' ---: |' * (len(names) + 1)}")
  for test, found in results.items():
    medians = [statistics.median(found[folder]) for folder in folders]
    cells = " | ".join(f"{median:,.0f}" for median in medians)
    print(f"| {test} | {cells} | {medians[0] / max(medians[1:]):.2f} |", flush=True)


@contextlib.contextmanager
def cluster(parent: str, programs: str, groups: int) -> collections.abc.Iterator[Store]:
  with Ports() as ports:
    base = ports.block()
    store = Store.at(pathlib.Path(parent, f"cluster-{base}"), base)
    try:
      yield store.start(groups=groups, controllers=1, programs=programs)
    finally:
      store.control("clean", check=False)


def client(store: Store, programs: str) -> Command:
  return Command(f"{programs}/shardkv-cli", "--timeout", "60s", environment=store.environment)


def redis_rate(store: Store, test: str, requests: int, *options: object) -> float:
  command = Command("redis-benchmark", "-c", CLIENTS, "-t", test, "-n", requests, "--csv", *options)
  for _ in range(ATTEMPTS):
    leader = store.wait_leader(1)
    try:
      said = command("-p", store.redis_address(leader)[1])
    except Wrong:
      # A leader hands over if its disk hangs, and redis-benchmark follows no redirection.
      if store.wait_leader(1) == leader:
        raise
      print(f"{store.folder} has a new leader, so {test} is repeated", file=sys.stderr)
      continue
    # LRANGE is preceded by a row for filling its list.
    return float(list(csv.reader(said.splitlines()))[-1][1])
  raise Wrong(f"the leader has changed in {ATTEMPTS} runs of {test}")


def native_rate(store: Store, programs: str, operation: str) -> float:
  said = client(store, programs)(
    "bench", "--json", "-c", CLIENTS, "--warmup", 1, "-z", 2, "--mix", f"{operation}=100")
  return float(json.loads(said)["operationsPerSecond"])


def commands(stores: dict[str, Store], options: argparse.Namespace) -> None:
  for pipeline, factor in ((1, 1), (16, 5)):
    results = new_results()
    for number in range(options.rounds):
      for test in options.commands:
        for folder in in_turn(list(stores), number):
          requests = options.requests * factor // (4 if test in ("mset", "lrange_100") else 1)
          results[test.upper()][folder].append(
            redis_rate(stores[folder], test, requests, "-P", pipeline))
    show(f"{pipeline} in flight", results, list(stores))


def native(stores: dict[str, Store], options: argparse.Namespace) -> None:
  results = new_results()
  for number in range(options.rounds):
    for test, operation in (("set", "put"), ("get", "get")):
      for folder in in_turn(list(stores), number):
        results[f"redis-benchmark, {test.upper()}"][folder].append(
          redis_rate(stores[folder], test, 3 * options.requests, "-d", 256, "-r", 1000))
        results[f"shardkv-cli bench, {operation}"][folder].append(
          native_rate(stores[folder], folder, operation))
  show("Values of 256 bytes", results, list(stores))


def in_turn(folders: list[str], number: int) -> list[str]:
  """Another version begins each round, since one may leave work for the disk behind."""
  first = number % len(folders)
  return folders[first:] + folders[:first]


def seconds(work: collections.abc.Callable[[], object]) -> float:
  begin = time.monotonic()
  work()
  return time.monotonic() - begin


def bulk_seconds(parent: str, programs: str, size: int) -> dict[str, float]:
  backup, export = f"{parent}/backup", f"{parent}/export.resp"
  with cluster(parent, programs, 2) as store:
    cli = client(store, programs)
    fill(store, [tag_in(0, SHARDS)], size // VALUE_BYTES, VALUE_BYTES)
    # The first move is throttled because clients were just active, and waits for new pages.
    moves = [store.move(0, 3 - store.owner(0)).seconds for _ in range(1 + MOVES)]
    found = {"move": statistics.median(moves[1:])}
    found["backup"] = seconds(lambda: cli("backup", backup))
    cli("export", export, "--format", "resp")
  for name, source in (("restore", backup), ("import", export)):
    with cluster(parent, programs, 2) as store:
      found[name] = seconds(functools.partial(client(store, programs), name, source))
  shutil.rmtree(backup)
  os.remove(export)
  return found


def work(unused: Store, options: argparse.Namespace) -> int:
  parent, folders = os.path.dirname(unused.folder), [BIN, *map(os.path.abspath, options.folders)]
  for path in (f"{folder}/shardkv-{name}" for folder in folders for name in ("server", "cli")):
    if not os.access(path, os.X_OK):
      lack(f"{path} is missing")
  if parts := [part for part in (commands, native) if part.__name__ in options.only]:
    with contextlib.ExitStack() as stack:
      stores = {folder: stack.enter_context(cluster(parent, folder, 1)) for folder in folders}
      for part in parts:
        part(stores, options)
  if "bulk" in options.only:
    results = new_results()
    for number in range(options.rounds):
      for folder in in_turn(folders, number):
        for name, taken in bulk_seconds(parent, folder, options.size).items():
          results[name][folder].append(options.size / (1 << 20) / taken)
    show("MiB a second", results, folders)
  return 0


if __name__ == "__main__":
  PARTS = ("commands", "native", "bulk")
  trial = Trial("bench/run versions", __doc__, "cc", "redis-benchmark")
  trial.add_argument("folders", metavar="FOLDER", nargs="+", help="programs of another version")
  trial.add_argument("--only", metavar="PART,…", type=names_of(*PARTS), default=PARTS,
                     help=f"some of {', '.join(PARTS)}")
  trial.add_argument("--commands", metavar="TEST,…", type=names_of(*COMMANDS), default=COMMANDS,
                     help=f"some of {', '.join(COMMANDS)}")
  trial.add_number("--rounds", 5, "number of rounds")
  trial.add_number("--requests", 20_000, "requests of a test; five times as many in pipelines")
  trial.add_argument("--size", type=size_in_bytes, default=128 << 20, help="of bulk data (128M)")
  trial.run(work)
