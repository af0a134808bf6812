#!/usr/bin/env python3
"""Writes to a store for a while, and says what errors came, what was lost or done twice, and for
how long nothing was acknowledged. The clients repeat nothing: what was not answered counts as
unknown."""

import argparse
import collections
import collections.abc
import functools
import os
import re
import signal
import sys
import threading
import time
import typing

import redis
from redis import exceptions

from connect import VERSION, connect, parser, speaks
from ledger import Appends, Fault, Increments, token

# The server has not carried out what it answers so.
REFUSALS = tuple(
  getattr(exceptions, name)
  for name in (
    "MovedError", "AskError", "TryAgainError", "ClusterDownError", "MasterDownError",
    "ReadOnlyError", "BusyLoadingError", "AuthenticationError", "ExecAbortError",
    "SlotNotCoveredError",
  )
  if hasattr(exceptions, name)
)
APPENDS_PER_KEY = 200

Action = collections.abc.Callable[[], typing.Any]


def was_sent(error: Exception) -> bool:
  """Whether a request that failed may have been carried out."""
  return not isinstance(error, REFUSALS) and "connecting to" not in str(error)


class Totals:
  """What all writers count, under one lock."""

  def __init__(self) -> None:
    self.lock = threading.Lock()
    self.counts: collections.Counter[str] = collections.Counter()
    self.errors: collections.Counter[tuple[str, str]] = collections.Counter()
    self.begin = self.last = time.monotonic()
    self.gap = self.gap_end = self.gap_of_one = 0.0
    self.stops = threading.Event()

  def count(self, name: str, number: int = 1) -> None:
    with self.lock:
      self.counts[name] += number

  def wrong(self, faults: list[Fault]) -> None:
    for fault in faults:
      self.count(fault.kind, fault.times)
      print(f"{fault.kind.upper()}  {fault.text}", flush=True)

  def failed(self, error: Exception) -> None:
    text = re.sub(r"\d+\.\d+\.\d+\.\d+:\d+|\d+", "N", str(error)).split("\n")[0]
    kind = f"{type(error).__name__}: {text[:100]}"
    with self.lock:
      self.errors[(kind, "may have happened" if was_sent(error) else "did not happen")] += 1

  def acknowledged(self, last_of_one: float) -> float:
    """Notes an acknowledged write; gives its time."""
    now = time.monotonic()
    with self.lock:
      self.gap_ends(now)
      self.gap_of_one = max(self.gap_of_one, now - last_of_one)
      self.last = now
    return now

  def gap_ends(self, now: float) -> None:
    if now - self.last > self.gap:
      self.gap, self.gap_end = now - self.last, now


class Writer:
  """A client that writes to keys of its own, and to one that it shares with others."""

  def __init__(
    self, number: int, options: argparse.Namespace, totals: Totals, prefix: str
  ) -> None:
    self.options, self.totals = options, totals
    self.keys = f"{prefix}{{{number}}}:"
    self.common = f"{prefix}{{common:{number % max(1, options.writers // 2)}}}"
    self.address = number
    self.client: typing.Any = None
    self.counter = Increments(f"{self.keys}count")
    # What this one added to the shared key.
    self.additions = Increments(self.common)
    self.appends = 0
    self.log = Appends(f"{self.keys}log:0")
    self.last = time.monotonic()

  def attempt(self, action: Action, is_write: bool = True) -> tuple[bool, typing.Any]:
    """(True, answer), or (False, the error)."""
    try:
      if self.client is None:
        self.client = connect(self.options, self.address, repeats=False)
      answer = action()
    except (redis.RedisError, exceptions.RedisClusterException, OSError) as error:
      self.totals.failed(error)
      if not isinstance(error, exceptions.ResponseError):
        # A client of one server goes on to the next.
        self.address += 1
        if not self.options.cluster:
          self.client = None
      time.sleep(0.01)
      return False, error
    if is_write:
      self.last = self.totals.acknowledged(self.last)
    return True, answer

  def insist(self, action: Action, seconds: float = 60) -> typing.Any:
    """The answer to something that may be done several times."""
    end = time.monotonic() + seconds
    while True:
      done, answer = self.attempt(action, is_write=False)
      if done:
        return answer
      if time.monotonic() > end:
        raise answer

  def is_refusal(self, error: Exception) -> bool:
    """Whether a write did not happen; if that is unknown it is counted."""
    if was_sent(error):
      self.totals.count("unknown")
      return False
    return True

  def run(self) -> None:
    while not self.totals.stops.is_set():
      self.increment()
      self.read()
      self.append()
      if self.counter.acks % 10 == 0:
        self.add_in_transaction()

  def increment(self) -> None:
    self.counter.sent()
    done, answer = self.attempt(lambda: self.client.incr(self.counter.name))
    if done:
      self.counter.acknowledged()
      self.totals.count("increments")
      self.totals.wrong(self.counter.judge(answer))
    elif self.is_refusal(answer):
      self.counter.refused()

  def read(self) -> None:
    done, answer = self.attempt(lambda: self.client.get(self.counter.name), is_write=False)
    if done:
      self.totals.count("reads")
      self.totals.wrong(self.counter.judge(int(answer or 0), is_read=True))

  def append(self) -> None:
    number, log = self.appends, self.log
    self.appends += 1
    log.sent(number)
    done, answer = self.attempt(lambda: self.client.append(log.name, token(number)))
    if done:
      log.acknowledged(number)
      self.totals.count("appends")
    elif self.is_refusal(answer):
      log.refused(number)
    if self.appends % APPENDS_PER_KEY == 0:
      self.check_log()

  def check_log(self) -> None:
    """Judges the key that was appended to, and begins the next one."""
    name = self.log.name
    self.totals.wrong(self.log.judge(self.insist(lambda: self.client.get(name))))
    self.attempt(lambda: self.client.delete(name), is_write=False)
    self.log = Appends(f"{self.keys}log:{self.appends}")

  def add_in_transaction(self) -> None:
    """Adds one to the shared key, by WATCH and MULTI."""

    def add() -> bool:
      with self.client.pipeline(transaction=True) as pipe:
        pipe.watch(self.common)
        count = int(pipe.get(self.common) or 0)
        pipe.multi()
        pipe.set(self.common, count + 1)
        try:
          pipe.execute()
        except exceptions.WatchError:
          return False
        return True

    self.additions.sent()
    done, answer = self.attempt(add)
    if done and answer:
      self.additions.acknowledged()
    elif done:
      self.additions.refused()
      self.totals.count("conflicts")
    elif self.is_refusal(answer):
      self.additions.refused()

  def finish(self) -> None:
    self.check_log()
    count = int(self.insist(lambda: self.client.get(self.counter.name)) or 0)
    self.totals.wrong(self.counter.judge(count, is_read=True))
    self.attempt(lambda: self.client.delete(self.counter.name), is_write=False)


def check_common(writers: list[Writer], totals: Totals) -> None:
  """A key that these writers added to has what was acknowledged, and no more than was tried."""
  common = Increments(writers[0].common)
  common.acks = sum(writer.additions.acks for writer in writers)
  common.unknown = sum(writer.additions.unknown for writer in writers)
  totals.count("additions in transactions", common.acks)
  client = writers[0]
  totals.wrong(common.judge(int(client.insist(lambda: client.client.get(common.name)) or 0)))
  client.attempt(lambda: client.client.delete(common.name), is_write=False)


def play(options: argparse.Namespace, totals: Totals) -> list[Exception]:
  """Lets all writers write, and judges; gives the errors that ended some early."""
  prefix = f"writers:{os.getpid()}:{time.time_ns()}:"
  writers = [Writer(number, options, totals, prefix) for number in range(options.writers)]
  broken: list[Exception] = []

  def guarded(action: Action) -> None:
    try:
      action()
    except Exception as error:  # A writer that ends early must not pass for one that was right.
      broken.append(error)
      totals.stops.set()

  threads = [threading.Thread(target=guarded, args=(writer.run,)) for writer in writers]
  for thread in threads:
    thread.start()
  totals.stops.wait(options.seconds)
  totals.stops.set()
  for thread in threads:
    thread.join()
  end = time.monotonic()
  totals.gap_ends(end)
  totals.gap_of_one = max([totals.gap_of_one] + [end - writer.last for writer in writers])
  for writer in writers:
    guarded(writer.finish)
  for common in {writer.common for writer in writers}:
    sharing = [writer for writer in writers if writer.common == common]
    guarded(functools.partial(check_common, sharing, totals))
  return broken


def main() -> int:
  arguments = parser(__doc__)
  arguments.add_argument("--for", dest="seconds", type=float, default=10, help="how many seconds")
  arguments.add_argument("--writers", type=int, default=8)
  arguments.add_argument("--gap-max", type=float, help="seconds without an acknowledged write")
  options = arguments.parse_args()
  if not speaks(options.protocol) or (options.cluster and VERSION < (6, 0)):
    # Older clients of a cluster repeat by themselves what was not answered.
    print(f"SKIPPED  redis-py {redis.__version__} is too old for this; PyPI's current one does")
    return 1
  totals = Totals()
  for number in (signal.SIGINT, signal.SIGTERM):
    signal.signal(number, lambda *_: totals.stops.set())
  begin = time.monotonic()
  broken = play(options, totals)
  counts = totals.counts
  kinds = ("increments", "appends", "additions in transactions", "conflicts", "reads", "unknown")
  print(f"{time.monotonic() - begin:.1f} s, {options.writers} writers: "
        + ", ".join(f"{counts[kind]} {kind}" for kind in kinds))
  for (kind, fate), count in totals.errors.most_common():
    print(f"  {count} × {kind} ({fate})")
  faults = ("lost", "doubled", "stale", "reordered", "strange")
  print(", ".join(f"{counts[fault]} {fault}" for fault in faults))
  print(f"longest time without an acknowledged write: {totals.gap:.3f} s of all, until "
        f"{totals.gap_end - totals.begin:.1f} s; {totals.gap_of_one:.3f} s of one writer")
  for error in broken:
    print(f"a writer ended by {type(error).__name__}: {error}")
  is_late = options.gap_max is not None and totals.gap > options.gap_max
  is_wrong = any(counts[fault] for fault in faults) or broken or not counts["increments"]
  print("FAIL" if is_wrong or is_late else "PASS")
  return 1 if is_wrong or is_late else 0


if __name__ == "__main__":
  sys.exit(main())
