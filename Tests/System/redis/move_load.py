#!/usr/bin/env python3
"""redis-py, used as people use it, until SIGTERM; the other move_load programs do the same.

    move_load.py --cluster HOST:PORT... TAG

It increments a counter, sets a key and reads it, all of one hash tag, and then prints an object:
the library, how often it was answered, the longest request, errors by their words, and how often a
read or the counter was not what it had to be.
"""

import collections
import json
import signal
import sys
import time

import redis

from connect import connect, parser


class Load:
  """What one client has asked for and been told."""

  def __init__(self, client: redis.cluster.RedisCluster) -> None:
    self.client = client
    self.answered = self.wrong = 0
    self.longest = 0.0
    self.errors: collections.Counter[str] = collections.Counter()

  def ask(self, name: str, *arguments: object) -> object:
    """The answer, or the error, which is counted."""
    begin = time.monotonic()
    try:
      answer = getattr(self.client, name)(*arguments)
      self.answered += 1
    except (redis.RedisError, OSError) as error:
      self.errors[f"{type(error).__name__}: {error}"] += 1
      answer = error
    self.longest = max(self.longest, time.monotonic() - begin)
    return answer


def main() -> None:
  tag = sys.argv.pop()
  load = Load(connect(parser(__doc__).parse_args()))
  stops: list[int] = []
  signal.signal(signal.SIGTERM, lambda number, _: stops.append(number))
  count = failed = number = 0
  while not stops:
    number += 1
    if isinstance(load.ask("incr", f"{{{tag}}}:count"), int):
      count += 1
    else:
      failed += 1
    written = load.ask("set", f"{{{tag}}}:value", number)
    read = load.ask("get", f"{{{tag}}}:value")
    if written is True and not isinstance(read, Exception) and read != b"%d" % number:
      load.wrong += 1
    time.sleep(0.005)
  total = load.ask("get", f"{{{tag}}}:count")
  if not isinstance(total, bytes) or not count <= int(total) <= count + failed:
    load.wrong += 1
  print(json.dumps({
    "library": f"redis-py {redis.__version__}", "answered": load.answered,
    "longestMs": round(load.longest * 1000, 1), "errors": load.errors, "wrong": load.wrong,
  }))


if __name__ == "__main__":
  main()
