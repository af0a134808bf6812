"""Transactions with their keys in one group and in two: requests a second and latencies, and those
of etcd if it is installed as for 'bench/run peers'."""

import argparse
import json
import random
import selectors
import socket
import statistics
import time
from collections.abc import Callable

from processes import Wrong, run
from servers import lacks
from store import Store, shard_of
from systems import Etcd, Span, Work
from trial import Trial

CLIENTS = 64
KEYS = 20_000
# etcd has no INCR and no scripts, so its transactions only put keys: how many, and of how many.
ETCD_ROWS = {
  "put": ("put", 1, KEYS),
  "a transaction on 2 of 20,000 keys": ("txn", 2, KEYS),
  "a transaction on 2 busy keys": ("txn", 2, 2),
  "a transaction on 10 keys": ("txn", 10, KEYS),
}
LOCK = "redis.call('SET', KEYS[1], ARGV[1], 'PX', 60000) return redis.call('INCR', KEYS[2])"

# A request in the inline form, and the number of lines in its answer.
Request = tuple[str, int]


def measure(
  request: Callable[[], Request], clients: int, address: int, seconds: float
) -> tuple[float, float]:
  """Returns the requests a second, and their median latency in milliseconds."""
  selector = selectors.DefaultSelector()
  waits: dict[socket.socket, tuple[float, int]] = {}
  latencies: list[float] = []

  def send(connection: socket.socket) -> None:
    text, lines = request()
    waits[connection] = (time.monotonic(), lines)
    connection.sendall(text.encode() + b"\r\n")

  connections = [socket.create_connection(("127.0.0.1", address)) for _ in range(clients)]
  begin = time.monotonic()
  for connection in connections:
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    selector.register(connection, selectors.EVENT_READ, connection)
    send(connection)
  while waits:
    for key, _ in selector.select():
      answer = key.data.recv(1 << 16)
      if not answer or b"-" in answer:
        raise Wrong(f"the answer is {answer!r}")
      since, lines = waits.pop(key.data)
      if lines > answer.count(b"\n"):
        waits[key.data] = (since, lines - answer.count(b"\n"))
        continue
      latencies.append(time.monotonic() - since)
      if time.monotonic() < begin + seconds:
        send(key.data)
  for connection in connections:
    connection.close()
  return len(latencies) / (time.monotonic() - begin), statistics.median(latencies) * 1_000


def requests(own: list[str], other: list[str]) -> dict[str, Callable[[], Request]]:
  """Each has a first key of `own`, and further ones of `other`."""

  def transaction(one: str, two: str) -> Request:
    return f"MULTI\r\nINCR {one}\r\nINCR {two}\r\nEXEC", 6

  def pairs(keys: list[str]) -> str:
    return " ".join(f"{key} 1" for key in random.sample(keys, 5))

  return {
    "EXEC on 2 of 20,000 keys": lambda: transaction(random.choice(own), random.choice(other)),
    "EXEC on 2 busy keys": lambda: transaction(own[0], other[1]),
    # The row before has created these.
    "MGET of 2 keys": lambda: (f"MGET {own[0]} {other[1]}", 5),
    "MSET of 10 keys": lambda: (f"MSET {pairs(own)} {pairs(other)}", 1),
    "a script that takes a lock and counts": lambda: (
      f'EVAL "{LOCK}" 2 {random.choice(own)} {random.choice(other)} 1',
      1,
    ),
  }


def show(name: str, latency: float, plain: float, rate: float) -> None:
  print(f"{name:50} {latency:6.2f} ms {latency / plain:6.1f} {rate:9,.0f} /s", flush=True)


def measure_etcd(store: Store, seconds: float) -> None:
  etcd, plain = Etcd(store.folder, store.base + 50), 0.0
  try:
    etcd.start()
    for name, (operation, puts, keys) in ETCD_ROWS.items():
      works = (Work("SET", clients, 1, 1, keys) for clients in (1, CLIENTS))
      commands = (etcd.client(operation, work, Span(seconds, 0.5)) for work in works)
      one, many = (json.loads(run(*command, "-puts", str(puts))) for command in commands)
      if one["errors"] + many["errors"]:
        raise Wrong(f"etcd has failed with {name}")
      plain = plain or one["latencyMs"]["p50"]
      show(f"etcd: {name}", one["latencyMs"]["p50"], plain, many["operationsPerSecond"])
  finally:
    etcd.stop()


def work(store: Store, options: argparse.Namespace) -> int:
  if missing := lacks(Etcd.needs):
    print(f"SKIPPED: etcd, because {missing}", flush=True)
  owners = store.start(routing="proxy", controllers=1).owners()
  address = store.redis_address(store.wait_leader(1))[1]
  keys = [f"key:{number}" for number in range(KEYS)]
  own, other = ([key for key in keys if owners[shard_of(key, len(owners))] == group]
                for group in (1, 2))
  rows: dict[str, Callable[[], Request]] = {"SET": lambda: (f"SET {random.choice(own)} 1", 1)}
  together = requests(own, own)
  for name, apart in requests(own, other).items():
    rows |= {f"{name}, one group": together[name], f"{name}, two groups": apart}
  print(f"{'':50} {'1 client':>9} {'× SET':>6} {'64 clients':>12}")
  plain = 0.0
  for name, request in rows.items():
    (_, latency), (rate, _) = (
      measure(request, clients, address, options.seconds) for clients in (1, CLIENTS))
    plain = plain or latency
    show(name, latency, plain, rate)
  store.control("down")
  if not missing:
    measure_etcd(store, options.seconds)
  return 0


if __name__ == "__main__":
  trial = Trial("bench/run transactions", __doc__)
  trial.add_number("--seconds", 3.0, "length of each load")
  trial.run(work)
