"""The load of a page cache: how often does it find what it looks for?

cache_hits.py HOST:PORT --megabytes N [--seed S] [--library django|raw] [--requests R]
       [--scale N] [--readers HOST:PORT,...]

Pages are chosen with a Zipf distribution. All pages together have N MB (of 1024 x 1024 bytes). A
page that is missing is stored for an hour. The program ends when the pages that were missing have
N MB together, or after R requests. If nearly all pages fit into the cache, that would take very
long, so without R it also ends after ten requests for each page. The result is a line of JSON. The
exit code is 1 if a command failed or a page was wrong.
"""

import argparse
import collections
import importlib
import itertools
import json
import math
import random
import sys
import time
import zlib
from collections.abc import Callable, Iterable, Sequence

import redis

MEGABYTE = 1 << 20
SMALLEST, LARGEST = 200, 8192  # Bytes of a small page; the mean is 2,150.
EXPONENT = 0.9
LIFETIME = 3600
BATCH = 50  # Gets in one pipeline.

Address = tuple[str, int]


class Pages:
  """What the pages contain depends only on their names."""

  def __init__(self, megabytes: int, scale: int = 1) -> None:
    self.scale = scale
    self.text = random.Random(1).randbytes(16 * MEGABYTE)
    names: list[str] = []
    total = 0
    while total < megabytes * MEGABYTE:
      names.append(f"page:{len(names)}")
      total += self.place(names[-1])[1]
    self.names = names
    self.weights = list(itertools.accumulate((i + 1) ** -EXPONENT for i in range(len(names))))

  def place(self, name: str) -> tuple[int, int]:
    """Where the page begins in the random text, and its size."""
    number = zlib.crc32(name.encode())
    size = SMALLEST * math.exp((number % 10007) / 10007 * math.log(LARGEST / SMALLEST))
    return number % (len(self.text) - self.scale * LARGEST), int(self.scale * size)

  def page(self, name: str) -> bytes:
    begin, size = self.place(name)
    return self.text[begin : begin + size]


class Counts:
  """What happened, for the report."""

  def __init__(self) -> None:
    self.hits = self.misses = self.missing_bytes = self.wrong = 0
    self.failed: dict[str, int] = {"read": 0, "write": 0}
    self.first_error: dict[str, str] = {}
    self.steps = [(0, 0)]  # Requests and hits so far, after each batch.

  @property
  def requests(self) -> int:
    return self.hits + self.misses

  def error(self, what: str, error: Exception) -> None:
    self.failed[what] += 1
    self.first_error.setdefault(what, f"{type(error).__name__}: {error}")

  def last_third(self) -> float:
    begin = next(step for step in self.steps if step[0] * 3 >= self.requests * 2)
    return (self.hits - begin[1]) / max(1, self.requests - begin[0])

  def report(self, seconds: float, pages: int) -> dict[str, object]:
    return {
      "requests": self.requests,
      "hits": self.hits,
      "misses": self.misses,
      "hit_rate": round(self.hits / max(1, self.requests), 4),
      "hit_rate_last_third": round(self.last_third(), 4),
      "refused_writes": self.failed["write"],
      "first_refusal": self.first_error.get("write"),
      "failed_reads": self.failed["read"],
      "first_failed_read": self.first_error.get("read"),
      "wrong_pages": self.wrong,
      "missing_mb": round(self.missing_bytes / MEGABYTE, 1),
      "pages": pages,
      "seconds": round(seconds, 1),
    }


# Handles requests for these pages.
Cache = Callable[[Sequence[str]], None]
Command = tuple[object, ...]


def raw(address: Address, readers: list[Address], pages: Pages, counts: Counts) -> Cache:
  """Pipelines of redis-py."""
  writer = redis.Redis(*address)
  turns = itertools.cycle([redis.Redis(*reader) for reader in readers] or [writer])

  def send(client: redis.Redis, what: str, commands: Iterable[Command]) -> list[object]:
    pipeline = client.pipeline(transaction=False)
    for command in commands:
      pipeline.execute_command(*command)
    size = len(pipeline)
    try:
      answers: list[object] = pipeline.execute(raise_on_error=False)
    except redis.RedisError as error:
      answers = [error] * size
    for answer in answers:
      if isinstance(answer, Exception):
        counts.error(what, answer)
    return answers

  def serve(names: Sequence[str]) -> None:
    wanted = collections.Counter(names)
    missing = {}
    answers = send(next(turns), "read", (("GET", name) for name in wanted))
    for (name, times), answer in zip(wanted.items(), answers, strict=True):
      page = pages.page(name)
      if answer is None or isinstance(answer, Exception):
        missing[name] = page
      else:
        counts.hits += times
        counts.wrong += answer != page
    sets = (("SET", name, page, "EX", LIFETIME) for name, page in missing.items())
    for name, answer in zip(missing, send(writer, "write", sets), strict=True):
      # Who asks again for the same page would find it now.
      found = 0 if isinstance(answer, Exception) else wanted[name] - 1
      counts.hits += found
      counts.misses += wanted[name] - found
      counts.missing_bytes += len(missing[name])

  return serve


def django(address: Address, readers: list[Address], pages: Pages, counts: Counts) -> Cache:
  """Django's own Redis cache. It chooses one of the readers by chance."""
  locations = [f"redis://{host}:{port}" for host, port in [address, *readers]]
  backend = "django.core.cache.backends.redis.RedisCache"
  settings = importlib.import_module("django.conf").settings
  settings.configure(CACHES={"default": {"BACKEND": backend, "LOCATION": locations}})
  cache = importlib.import_module("django.core.cache").cache

  def serve(names: Sequence[str]) -> None:
    for name in names:
      page = pages.page(name)
      try:
        found = cache.get(name)
      except redis.RedisError as error:
        counts.error("read", error)
        found = None
      if found is not None:
        counts.hits += 1
        counts.wrong += found != page
        continue
      counts.misses += 1
      counts.missing_bytes += len(page)
      try:
        cache.set(name, page, timeout=LIFETIME)
      except redis.RedisError as error:
        counts.error("write", error)

  return serve


def address(text: str) -> Address:
  host, _, port = text.rpartition(":")
  return host, int(port)


def main() -> int:
  parser = argparse.ArgumentParser(description=(__doc__ or "").split("\n")[0])
  parser.add_argument("address", type=address, help="HOST:PORT")
  parser.add_argument("--megabytes", type=int, required=True, help="the size of all pages")
  parser.add_argument("--seed", type=int, default=1, help="for another order of requests")
  parser.add_argument("--library", choices=["django", "raw"], default="django")
  parser.add_argument("--scale", type=int, default=1, help="makes all pages so much larger")
  parser.add_argument("--requests", type=int, help="ends after so many requests")
  parser.add_argument("--readers", default="", help="HOST:PORT,... for the gets")
  options = parser.parse_args()
  readers = [address(reader) for reader in options.readers.split(",") if reader]
  pages = Pages(options.megabytes, options.scale)
  counts = Counts()
  library = {"django": django, "raw": raw}[options.library]
  serve = library(options.address, readers, pages, counts)
  chance = random.Random(options.seed)
  begin = time.monotonic()
  most = options.requests or 10 * len(pages.names)
  while counts.requests < most and (
    options.requests or counts.missing_bytes < options.megabytes * MEGABYTE
  ):
    serve(chance.choices(pages.names, cum_weights=pages.weights, k=BATCH))
    counts.steps.append((counts.requests, counts.hits))
  print(json.dumps(counts.report(time.monotonic() - begin, len(pages.names))))
  return 1 if counts.wrong or any(counts.failed.values()) else 0


if __name__ == "__main__":
  sys.exit(main())
