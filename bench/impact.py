"""The harness of the benchmarks that do something to a cluster full of data, and show what its
clients notice. Requests are sent at fixed times, whether earlier ones were answered or not, and
their latency counts from these times."""

import argparse
import collections
import contextlib
import json
import statistics
import time
from collections.abc import Iterator

from loads import Load, Records, fill
from store import Store, clock, tag_in
from trial import UNITS, Trial, size_in_bytes

# The titles of the table's columns, by the names of the figures.
COLUMNS = {
  "p50Ms": "p50", "p99Ms": "p99", "maxMs": "longest", "readGapMedianMs": "median",
  "readGapMaxMs": "longest", "writeGapMedianMs": "median", "writeGapMaxMs": "longest",
}


class Observation:
  """Runs loads while it is entered, and notes when each phase took place. A phase may recur."""

  def __init__(self, **loads: Load) -> None:
    self.loads = loads
    self.phases: dict[str, list[tuple[int, int]]] = collections.defaultdict(list)

  def __enter__(self) -> "Observation":
    # The clients connect and find the leaders.
    time.sleep(1)
    return self

  def __exit__(self, *_: object) -> None:
    for load in self.loads.values():
      load.end()

  @contextlib.contextmanager
  def phase(self, name: str) -> Iterator[None]:
    begin = clock()
    yield
    self.phases[name].append((begin, clock()))

  def rest(self, name: str, seconds: float) -> None:
    with self.phase(name):
      time.sleep(seconds)

  def report(self) -> dict[str, dict]:
    """Prints a table, and returns its figures by phase and load."""
    records = {name: load.records() for name, load in self.loads.items()}
    found = {phase: {name: summary(one, spans) for name, one in records.items()}
             for phase, spans in self.phases.items()}
    print(f"{'':42}{'latency, ms':>27}{'no read, ms':>18}{'no write, ms':>18}")
    print(f"{'':22}{'seconds':>9}{'answered':>11}"
          + "".join(f"{title:>9}" for title in COLUMNS.values()) + "  errors")
    for phase, loads in found.items():
      for name, one in loads.items():
        cells = (f"{one[field]:9,.1f}" if field in one else " " * 9 for field in COLUMNS)
        errors = ", ".join(f"{count:,} {word}" for word, count in sorted(one["errors"].items()))
        print(f"{phase:14}{name:8}{one['seconds']:9.1f}{one['answered']:11,}{''.join(cells)}  "
              + (errors or "none"))
    return found


def summary(records: Records, spans: list[tuple[int, int]]) -> dict:
  """A gap is the longest time without an answer within one span."""
  stretches = [records.between(*span) for span in spans]
  ordered = sorted(latency for one in stretches for latency in one.latencies)
  times: dict[str, float] = {}
  for name, part in (("p50Ms", 0.5), ("p99Ms", 0.99), ("maxMs", 1)) if ordered else ():
    times[name] = ordered[min(len(ordered) - 1, int(part * len(ordered)))]
  for kind, is_write in (("read", False), ("write", True)):
    if any(one.is_write == is_write for one in records.records):
      gaps = [records.gap(is_write, *span) for span in spans]
      times |= {f"{kind}GapMedianMs": statistics.median(gaps), f"{kind}GapMaxMs": max(gaps)}
  return {
    "seconds": round(sum(end - begin for begin, end in spans) / 1e9, 2), "answered": len(ordered),
    **{name: round(nanoseconds / 1e6, 2) for name, nanoseconds in times.items()},
    "errors": dict(sum((one.errors for one in stretches), collections.Counter[str]())),
  }


def start_full(store: Store, shards: int, options: argparse.Namespace) -> tuple[list[str], int]:
  """Starts two groups of three, and fills all shards. Returns their tags and the number of keys."""
  store.start(shards=shards)
  store.wait_settled(30)
  tags = [tag_in(shard, shards) for shard in range(shards)]
  keys = max(shards, options.size // options.value_size)
  fill(store, tags, keys, options.value_size)
  print(f"{in_words(options.size)} in {keys:,} keys, {options.rate:,.0f} requests a second")
  return tags, keys


def in_words(size: float) -> str:
  unit = next(unit for unit in "GMK" if size >= UNITS[unit] or unit == "K")
  return f"{size / UNITS[unit]:.4g} {unit}iB"


def save(path: str | None, document: dict) -> None:
  """Writes all figures to the file of --json, if it was given."""
  if path:
    with open(path, "w", encoding="utf-8") as file:
      json.dump(document, file, indent=1)
      file.write("\n")


def add_options(trial: Trial, rate: float, requests: str, quiet: float, changes: str) -> None:
  """Adds the options of a benchmark that uses `start_full`."""
  trial.add_argument("size", metavar="SIZE", nargs="?", type=size_in_bytes, default=2 << 30,
                     help="of the data (2G)")
  trial.add_number("--value-size", 1024, "bytes of a value")
  trial.add_number("--rate", rate, requests)
  trial.add_number("--quiet", quiet, f"seconds to measure before {changes}")
  trial.add_file("--json", "all figures")
  trial.add_short("24M, after 2 s", size=24 << 20, quiet=2)
