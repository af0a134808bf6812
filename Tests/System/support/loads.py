"""Loads on a cluster in processes of their own, and what their records say of a stretch of time."""

import bisect
import collections
import dataclasses
import functools
import itertools
import json
import os
import subprocess
import typing

from servers import built
from store import Store, shard_of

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

  begin: int
  end: int
  # By kind of error.
  errors: collections.Counter[str]
  latencies: list[int]
  # The longest times without an answered read and without an answered write, in nanoseconds.
  read_gap: int
  write_gap: int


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
      begin, end, collections.Counter(one.word for one in there if one.word != "OK"),
      [one.end - one.due for one in there if one.word == "OK"],
      self.gap(False, begin, end), self.gap(True, begin, end))


class Load:
  """A process that asks for something until it is told to end."""

  def __init__(self, command: list[str], path: str) -> None:
    self.path = path
    self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)

  def end(self) -> None:
    """Lets what is under way come to its end."""
    if self.process.poll() is None:
      self.process.terminate()
    self.process.wait()

  def lines(self) -> typing.Iterator[str]:
    with open(self.path, encoding="utf-8") as file:
      yield from file
    os.remove(self.path)


class RedisLoad(Load):
  """Reads and writes of the keys that `fill` wrote, over Redis' protocol."""

  def __init__(
    self, store: Store, tags: list[str], keys: int, size: int, reads: float, writes: float
  ) -> None:
    path = os.path.join(store.folder, f"redis-{tags[0]}.records")
    super().__init__(
      [built("cluster-load/load.c"), ",".join(tags), str(keys), str(size), str(reads), str(writes),
       str(TIMEOUT_SECONDS * 1000), path, *store.redis()], path)

  def records(self) -> Records:
    found = []
    for line in self.lines():
      kind, due, end, word = line.split()
      found.append(Record(kind == "w", int(due), int(end), word))
    return Records(found)


def native_record(line: str) -> tuple[str, Record]:
  """The key and what became of its request, of a line of `shardkv-cli bench --history`."""
  one = json.loads(line)
  word = "OK" if one["result"] == "ok" else f"native:{one['result']}"
  return one["key"], Record(one["op"] != "get", int(one["call"]), int(one["return"]), word)


class NativeLoad(Load):
  """Reads and writes of keys of all shards by `shardkv-cli bench`, as many of each shard."""

  def __init__(self, store: Store, shards: int, rate: float) -> None:
    self.shards = shards
    path = os.path.join(store.folder, "native.records")
    super().__init__(
      [store.client, "bench", "--clients", str(CLIENTS),
       "--pipeline", str(PIPELINE), "--rate", str(round(rate)), "--mix", "get=50,put=50",
       "--data-size", str(NATIVE_VALUE_BYTES), "--keys", str(NATIVE_KEYS), "--seconds", "1000000",
       "--timeout", f"{TIMEOUT_SECONDS}s", "--history", path], path)

  def records(self) -> dict[int, Records]:
    """By shard."""
    shard = functools.cache(lambda key: shard_of(key, self.shards))
    found: dict[int, list[Record]] = {shard: [] for shard in range(self.shards)}
    for key, record in map(native_record, self.lines()):
      found[shard(key)].append(record)
    return {shard: Records(records) for shard, records in found.items()}


def fill(store: Store, tags: list[str], keys: int, size: int) -> None:
  """Writes so many keys, `{tag}:00000000` and so on, with each of the tags by turns."""
  subprocess.run(
    [built("cluster-load/load.c"), ",".join(tags), str(keys), str(size), "fill", *store.redis()],
    stdin=subprocess.DEVNULL, check=True)
