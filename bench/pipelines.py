"""Pipelines of one client on random keys: the rates with several groups of one replica, as parts of
those with one group."""

import argparse
import random
import socket
import time

from processes import Wrong
from resp import request
from store import Store
from trial import Trial

KEYS = 100_000


def rate(address: tuple[str, int], pipelines: list[bytes], lines: int, seconds: float) -> float:
  """Returns the pipelines a second. The answer to each has so many lines."""
  with socket.create_connection(address) as connection:
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    count, begin = 0, time.monotonic()
    while count < len(pipelines) or time.monotonic() < begin + seconds:
      connection.sendall(pipelines[count % len(pipelines)])
      left = lines
      while left > 0:
        answer = connection.recv(1 << 16)
        if not answer or b"-" in answer:
          raise Wrong(f"the answer is {answer[:200]!r}")
        left -= answer.count(b"\n")
      count += 1
    return count / (time.monotonic() - begin)


def work(store: Store, options: argparse.Namespace) -> int:
  depth = options.depth
  names = [[f"key:{key}" for key in random.sample(range(KEYS), depth)] for _ in range(200)]
  loads = [
    ([b"".join(request("SET", key, 1) for key in keys) for keys in names], depth),
    ([b"".join(request("GET", key) for key in keys) for keys in names], 2 * depth),
  ]
  print(f"{'groups':6} {'SET a second':>20} {'GET a second':>20}")
  alone: list[float] = []
  for groups in (1, 2, 9):
    store.start(groups=groups, replicas=1, controllers=1, routing="proxy")
    rates = [depth * rate(store.redis_address("g1n1"), *load, options.seconds) for load in loads]
    alone = alone or rates
    cells = (f"{one:13,.0f} {one / most:6.2f}" for one, most in zip(rates, alone, strict=True))
    print(f"{groups:6}", *cells, flush=True)
  return 0


if __name__ == "__main__":
  trial = Trial("bench/run pipelines", __doc__)
  trial.add_number("--depth", 100, "commands in a pipeline")
  trial.add_number("--seconds", 3.0, "length of each load")
  trial.run(work)
