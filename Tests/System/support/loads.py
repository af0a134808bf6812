"""Loads on a cluster in processes of their own, and what their records say of a stretch of time."""

import bisect
import collections
import dataclasses
import itertools
import json
import os
import subprocess
import typing
from collections.abc import Callable

from servers import built
from store import Store

# Clients of the native load, and requests that each may have under way: enough for some seconds
# without an answer.
CLIENTS, PIPELINE = 64, 64
TIMEOUT_SECONDS = 5
# Of the native load; more would make its records long.
NATIVE_VALUE_BYTES = 64
NATIVE_KEYS = 1000


class Record(typing.NamedTuple):
  """A request: what it was, when it was due, when it ended, and OK or what went wrong."""

  is_write: bool
  due: int
  end: int
  word: str


@dataclasses.dataclass
class Stretch:
  """What clients saw from one moment to another."""

  # By kind of error.
  errors: collections.Counter[str]
  latencies: list[int]


class Records:
  """The requests of one load."""

  def __init__(self, records: list[Record]) -> None:
    self.records = sorted(records, key=lambda record: record.due)
    self.dues = [record.due for record in self.records]
    self.ends = {
      is_write: sorted(one.end for one in records if one.is_write == is_write and one.word == "OK")
      for is_write in (False, True)
    }

  def gap(self, is_write: bool, begin: int, end: int) -> int:
    """The longest time without an answer of which a part lies between two moments."""
    ends = self.ends[is_write]
    if not ends:
      return end - begin
    first = max(0, bisect.bisect_left(ends, begin) - 1)
    last = min(len(ends), bisect.bisect_right(ends, end) + 1)
    moments = ends[first:last]
    # A load that never answered again has no end of that time.
    if moments[-1] < end:
      moments = [*moments, end]
    return max((b - a for a, b in itertools.pairwise(moments)), default=0)

  def between(self, begin: int, end: int) -> Stretch:
    """Of the requests that were due between two moments."""
    there = self.records[bisect.bisect_left(self.dues, begin) : bisect.bisect_left(self.dues, end)]
    return Stretch(
      collections.Counter(one.word for one in there if one.word != "OK"),
      [one.end - one.due for one in there if one.word == "OK"])


class Load:
  """A process that sends requests until it is told to end, and writes a line for each to a file."""

  def __init__(self, command: list[str], path: str, parse: Callable[[str], Record | None]) -> None:
    self.path, self.parse = path, parse
    self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)

  def end(self) -> None:
    """Lets what is under way come to its end."""
    if self.process.poll() is None:
      self.process.terminate()
    self.process.wait()

  def records(self) -> Records:
    with open(self.path, encoding="utf-8") as file:
      found = Records([record for record in map(self.parse, file) if record])
    os.remove(self.path)
    return found


def cluster_client(store: Store, tags: list[str], keys: int, size: int, *more: object) -> list[str]:
  words = ("-t", ",".join(tags), "-r", keys, "-d", size, "-c", 32, *more, *store.redis())
  return [built("load"), *map(str, words)]


def fill(store: Store, tags: list[str], keys: int, size: int) -> None:
  """Writes so many keys, `{tag}:00000000` and so on, with each of the tags by turns."""
  subprocess.run(cluster_client(store, tags, keys, size, "-o", "fill", "-P", 16, "-T", 60),
                 stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, check=True)


def redis_load(
  store: Store, tags: list[str], keys: int, size: int, operation: str, rate: float
) -> Load:
  """Uses the keys that `fill` writes. The operation is `set`, or `mixed` for as many reads."""

  def parse(line: str) -> Record:
    kind, due, end, word = line.split()
    return Record(kind == "w", int(due), int(end), word)

  path = os.path.join(store.folder, f"redis-{tags[0]}.records")
  return Load(cluster_client(store, tags, keys, size, "-o", operation, "-R", rate, "-P", 1024,
                             "-z", 0, "-T", TIMEOUT_SECONDS, "-l", path), path, parse)


def native_record(line: str) -> tuple[str, Record]:
  """The key and what became of its request, of a line of `shardkv-cli bench --history`."""
  one = json.loads(line)
  word = "OK" if one["result"] == "ok" else f"native:{one['result']}"
  return one["key"], Record(one["op"] != "get", int(one["call"]), int(one["return"]), word)


def native_load(store: Store, rate: float, counts: Callable[[str], bool] = lambda _: True) -> Load:
  """Reads and writes keys of all shards by `shardkv-cli bench`. `counts` selects by their keys
  the requests that become records."""

  def parse(line: str) -> Record | None:
    key, record = native_record(line)
    return record if counts(key) else None

  path = os.path.join(store.folder, "native.records")
  return Load(
    [store.client, "bench", "--clients", str(CLIENTS),
     "--pipeline", str(PIPELINE), "--rate", str(round(rate)), "--mix", "get=50,put=50",
     "--data-size", str(NATIVE_VALUE_BYTES), "--keys", str(NATIVE_KEYS), "--seconds", "1000000",
     "--timeout", f"{TIMEOUT_SECONDS}s", "--history", path], path, parse)
