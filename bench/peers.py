"""Sets the store beside its peers and beside what the machine allows.

Loads several systems in turn, in short rounds. Other load on a shared machine then affects all of
them, so compare ratios within one run, and do not rely on absolute rates. Run it while the machine
does nothing else. Without options it takes about 20 minutes.

  store    one group of 3, by the Redis protocol
  native   the same group by its native clients
  etcd     3 members, by their official Go client
  redis    one redis-server: GET without persistence, SET with appendfsync always
  limit    a leader and two followers like those of the store, but without its logic (bench/limit):
           SET appends to a file, or overwrites one; GET costs one round of messages for each batch

Measures SET and GET with 64 clients (50 for Redis) that have 1 and 16 requests in flight each.
First in a closed loop, which shows the highest rate of a system; then at half that rate in an open
loop, where requests are sent at fixed times, whether earlier ones were answered or not, and latency
counts from these times. The costs of an operation include all servers of a system: microseconds of
processor time, syncs of files, and system calls, which a separate short round counts with perf or
strace; and bytes written to the disk by any program. Systems that are not installed are skipped and
listed.

Needs cc; for etcd: apt-get install etcd-server golang-go golang-etcd-server-dev; for redis: apt-get
install redis-server. TMPDIR must be on a real disk.
"""

import argparse
import json
import os
import shlex
import sys
import typing

import growth
import report
from measure import Tracer
from plot import as_svg
from processes import run
from rounds import Plan, compare
from servers import lacks
from store import Store
from systems import System, Work, all_systems
from trial import Trial, names_of, positive

# Who is compared with how many clients; Redis' own benchmark has 50.
COMPARISONS: tuple[tuple[int, tuple[str, ...]], ...] = (
  (64, ("store", "native", "etcd", "limit")), (50, ("store", "redis")))
NAMES = ("store", "native", "etcd", "redis", "limit")
# Peers have ports so far above those of the store.
PEER_PORTS = 300
FILES = ("json", "markdown", "plot")


def numbers(text: str) -> tuple[int, ...]:
  return tuple(positive(one) for one in text.split(","))


def duration(text: str) -> float:
  try:
    found = float(text)
  except ValueError:
    found = 0
  if not 0 < found < 3600:
    raise argparse.ArgumentTypeError(f"'{text}' is no number of seconds")
  return found


def add_options(trial: Trial) -> None:
  trial.add_argument("--only", metavar="NAMES", type=names_of(*NAMES), help="systems to run, "
                     "separated by commas; the others are compared with the first")
  trial.add_argument("--rounds", metavar="N", type=positive, default=5,
                     help="rounds for each system and load (5)")
  trial.add_argument("--seconds", metavar="S", type=duration, default=3, help="length of each "
                     "round (3), after a quarter of that, or 1 s, of load that does not count")
  trial.add_short("1 round of 0.4 s, only to check that everything works", rounds=1, seconds=0.4)
  trial.add_argument("--clients", metavar="N", type=positive,
                     help="number of clients of all systems")
  trial.add_argument("--in-flight", metavar="N,...", type=numbers, default=(),
                     help="requests in flight of each client (1,16)")
  trial.add_argument("--value-size", metavar="N", type=positive, default=256,
                     help="bytes of a value (%(default)s)")
  trial.add_argument("--keys", metavar="N", type=positive, default=1000,
                     help="number of keys (%(default)s)")
  trial.add_argument(
    "--growth", choices=growth.KINDS, help="instead: measure how rate and costs change with the "
    "number of clients, value-size or keys, for the store or the system in --only. Each step and "
    "round has new servers; 'longest turn' is the longest time for which one of them did not serve "
    "its sockets, including while it was filled")
  trial.add_argument(
    "--steps", metavar="N,...", type=numbers, default=(), help="steps for --growth, instead of "
    "1,16,64,256 clients, values of 16,256,4096,65536 bytes, or 100000,1000000 keys; 10000000 keys "
    "need about 12 GB of memory")
  trial.add_file("--json", "the values of every round")
  trial.add_file("--markdown", "a table in Markdown, with command, machine and date,")
  trial.add_file("--plot", "the rates as SVG")
  trial.add_argument("--peer-port", metavar="N", type=positive,
                     help="first port of the peers (by default a free one)")


def command() -> str:
  """What was called, without the files that it writes."""
  words = sys.argv[1:]
  for name in FILES:
    if f"--{name}" in words:
      place = words.index(f"--{name}")
      del words[place : place + 2]
  return shlex.join(["bench/run peers", *words])


def available(systems: list[System], wanted: typing.Collection[str]) -> list[System]:
  """Those that can run here; what is missing of the others is said once."""
  found, said = [], set()
  for system in systems:
    if system.name in wanted:
      reason = lacks(system.needs)
      if reason is None:
        found.append(system)
      elif system.name not in said:
        print(f"SKIPPED: {system.name}: {reason}")
        said.add(system.name)
  return found


def comparisons(
  systems: list[System], clients: int | None
) -> list[tuple[int, list[System]]]:
  """By the number of clients; a system stands alone only if it is the only one."""
  if clients is not None:
    return [(clients, systems)]
  found = [(count, [one for one in systems if one.name in wanted]) for count, wanted in COMPARISONS]
  return [one for one in found if len({system.name for system in one[1]}) > 1] or [
    one for one in found if one[1]][:1]


def run_comparisons(
  options: argparse.Namespace, systems: list[System], plan: Plan
) -> typing.Iterator[report.Table]:
  tracer = Tracer()
  if tracer.tool is None:
    print("SKIPPED: system calls: neither perf nor strace may watch processes here;"
          " to install: apt-get install linux-perf strace")
  else:
    print(f"system calls are counted by {tracer.tool}")
  for system in systems:
    system.start()
  for clients, compared in comparisons(systems, options.clients):
    for in_flight in options.in_flight or (1, 16):
      for operation in ("SET", "GET"):
        work = Work(operation, clients, in_flight, options.value_size, options.keys)
        yield report.comparison(compare(compared, work, plan, tracer))


def run_growth(
  options: argparse.Namespace, systems: list[System], plan: Plan
) -> typing.Iterator[report.Table]:
  field = growth.KINDS[options.growth][0]
  in_flight = (options.in_flight or (1,))[0]
  base = Work("", options.clients or 64, in_flight, options.value_size, options.keys)
  for system in systems:
    results = growth.grow(system, options.growth, options.steps, base, plan)
    for operation in system.operations:
      same = [one for one in results if one.work.operation == operation]
      yield report.growth(options.growth, field, same)


def write_files(options: argparse.Namespace, tables: list[report.Table]) -> None:
  words = command()
  contents = {
    "json": lambda: json.dumps(report.as_document(tables, words), indent=1) + "\n",
    "markdown": lambda: report.as_markdown(tables, words), "plot": lambda: as_svg(tables)}
  for name, content in contents.items():
    if path := getattr(options, name):
      with open(path, "w", encoding="utf-8") as file:
        file.write(content())


def work(store: Store, options: argparse.Namespace) -> int:
  plan = Plan(options.rounds, options.seconds, min(1, options.seconds / 4))
  print(f"{report.machine()}; load: {' '.join(f'{one:.1f}' for one in os.getloadavg())}\n"
        f"medians of {plan.rounds} rounds of {plan.seconds:g} s", flush=True)
  tables: list[report.Table] = []
  wanted = options.only or (["store"] if options.growth else NAMES)
  folder = os.path.join(os.path.dirname(store.folder), "peers")
  systems = available(
    all_systems(store, folder, options.peer_port or store.base + PEER_PORTS), wanted)
  if not systems:
    return os.EX_UNAVAILABLE
  try:
    for table in (run_growth if options.growth else run_comparisons)(options, systems, plan):
      tables.append(table)
      print(f"\n{report.as_text(table)}", end="", flush=True)
  finally:
    for system in systems:
      system.stop()
    # What was measured before a failure counts.
    if tables:
      write_files(options, tables)
  return 0


def main() -> None:
  trial = Trial("bench/run peers", __doc__)
  add_options(trial)
  folder = os.environ.setdefault("TMPDIR", "/var/tmp")
  if run("stat", "-f", "-c", "%T", folder).strip() == "tmpfs":
    trial.error(f"{folder} is in memory: set TMPDIR to a folder on a disk")
  trial.run(work)


if __name__ == "__main__":
  main()
