"""Sets the proxy for Redis' clients beside nutcracker.

Loads shardkv-proxy and nutcracker (twemproxy) in turn, in short rounds. Other load on a shared
machine then affects both of them, so compare ratios within one run, and do not rely on absolute
figures. Each has one thread and three redis-servers behind it: a Redis Cluster for shardkv-proxy,
and three independent servers for nutcracker, which does not support clusters. Without options it
takes about 3 minutes.

First, 50 clients send the next requests as soon as the last ones are answered, one and 16 at a
time: this gives the processor time of the proxy for a command, and the highest rate. Then both get
10,000 clients that send half of that rate, for latencies, and clients that open a connection for
each command.
"""

import argparse
import collections.abc
import contextlib
import dataclasses
import json
import os
import re
import statistics
import tempfile
import time

from contest import Contest, Rows, in_turn, middle, processor_seconds, ratio
from processes import Wrong, run
from proxies import OURS
from rounds import progress
from servers import Servers, built
from systems import wait_for_port

NUTCRACKER = "nutcracker"
KINDS = (NUTCRACKER, OURS)
CLIENTS, VALUE_BYTES = 50, 100
IN_FLIGHT = (1, 16)
OPERATIONS = ("set", "get")
# Every connection that is ended keeps its port for a while.
RECONNECTS = 10_000


@dataclasses.dataclass(frozen=True)
class Sample:
  """One load: requests a second, microseconds of the proxy's processor time for each, cores that it
  used, and latencies in milliseconds."""

  rate: float
  microseconds: float
  cores: float
  p50: float
  p99: float


class Proxies:
  """Both, each with its servers."""

  def __init__(self, options: argparse.Namespace, folder: str, port: int) -> None:
    self.servers = Servers(os.path.join(folder, "servers"))
    self.folder = folder
    self.ports = {NUTCRACKER: port, OURS: port + 1}
    self.processes: dict[str, int] = {}
    try:
      if OURS in options.only:
        nodes = self.start_redis(range(port + 10, port + 13), cluster=True)
        run("redis-cli", "--cluster", "create", *nodes, "--cluster-yes")
        program = options.program or os.path.join(os.environ["SHARDKV_BIN"], OURS)
        self.processes[OURS] = self.servers.start(
          program, "redis", "--listen", f"127.0.0.1:{port + 1}", "--worker-threads", "1",
          "--admin-listen", "off", "--max-connections", str(options.clients + CLIENTS), *nodes)
      if NUTCRACKER in options.only:
        self.start_nutcracker(self.start_redis(range(port + 20, port + 23)), options.clients)
      for kind in options.only:
        wait_for_port(self.ports[kind], self.servers)
    except BaseException:
      self.servers.stop()
      raise

  def start_redis(self, ports: range, cluster: bool = False) -> list[str]:
    for port in ports:
      more = ["--cluster-enabled", "yes", "--cluster-port", str(port + 20),
              "--cluster-config-file", f"nodes-{port}"] if cluster else []
      self.servers.start("redis-server", "--port", str(port), "--bind", "127.0.0.1", "--save", "",
                         "--dir", self.folder, "--dbfilename", f"{port}.rdb", *more)
    for port in ports:
      wait_for_port(port, self.servers)
    return [f"127.0.0.1:{port}" for port in ports]

  def start_nutcracker(self, servers: list[str], clients: int) -> None:
    path = os.path.join(self.folder, "nutcracker.yml")
    with open(path, "w", encoding="ascii") as file:
      file.write(f"""all:
  listen: 127.0.0.1:{self.ports[NUTCRACKER]}
  hash: fnv1a_64
  distribution: ketama
  redis: true
  backlog: 1024
  client_connections: {clients + CLIENTS}
  servers:
""" + "".join(f"   - {server}:1\n" for server in servers))
    self.processes[NUTCRACKER] = self.servers.start(
      NUTCRACKER, "-c", path, "-s", str(self.ports[NUTCRACKER] + 5))

  def load(self, kind: str, *options: object, warmup: float = 0) -> Sample:
    """A load of bench/load, which does not count what comes in the seconds of the warm-up."""
    used = processor_seconds([self.processes[kind]])
    begin = time.monotonic()
    text = run(built("load"), "-d", str(VALUE_BYTES), "-w", str(warmup),
               *map(str, options), str(self.ports[kind]))
    used, took = processor_seconds([self.processes[kind]]) - used, time.monotonic() - begin
    found = json.loads(text)
    if found["errors"]:
      raise Wrong(f"{found['errors']} requests to {kind} failed")
    count = found["operations"] * (1 + warmup / found["seconds"])
    latencies = found["latencyMs"]
    return Sample(found["operationsPerSecond"], used * 1e6 / count, used / took,
                  latencies["p50"], latencies["p99"])

  def reconnect(self, kind: str) -> Sample:
    """A connection for each request, by redis-benchmark."""
    used = processor_seconds([self.processes[kind]])
    begin = time.monotonic()
    text = run("redis-benchmark", "-p", str(self.ports[kind]), "-k", "0", "-c", str(CLIENTS), "-n",
               str(RECONNECTS), "--csv", "get", "key:1")
    used, took = processor_seconds([self.processes[kind]]) - used, time.monotonic() - begin
    fields = [float(each) for each in re.findall(r'"([\d.]+)"', text.splitlines()[-1])]
    # After the rate: the mean, least, p50, p95, p99 and most milliseconds.
    return Sample(fields[0], used * 1e6 / RECONNECTS, used / took, fields[3], fields[5])


Results = dict[tuple[str, str], list[Sample]]


def measure(options: argparse.Namespace, proxies: Proxies) -> Results:
  """They take turns in short rounds, so that what else the machine does meets both."""

  def load_of(operation: str, count: int) -> collections.abc.Callable[[str], Sample]:
    return lambda kind: proxies.load(
      kind, "-o", operation, "-c", CLIENTS, "-P", count, "-r", options.keys, "-z", options.seconds)

  results: Results = {}
  for kind in options.only:
    proxies.load(kind, "-o", "fill", "-r", options.keys)
  loads: dict[str, collections.abc.Callable[[str], Sample]] = {}
  for operation in OPERATIONS:
    for count in IN_FLIGHT:
      name = f"{operation.upper()}, {CLIENTS} clients, {count} in flight"
      loads[name] = load_of(operation, count)
  alone = f"GET, {CLIENTS} clients, 1 in flight"

  def half(kind: str) -> Sample:
    rate = statistics.median(one.rate for one in results[kind, alone]) / 2
    return proxies.load(kind, "-o", "get", "-c", options.clients, "-r", options.keys, "-z",
                        options.seconds, "-R", int(rate), warmup=1)

  loads[f"GET, {options.clients:,} clients, half as many a second"] = half
  loads["GET, a connection for each"] = proxies.reconnect
  for turn in range(options.rounds):
    for count, (name, load) in enumerate(loads.items(), 1):
      progress(f"round {turn + 1} of {options.rounds}, {count} of {len(loads)}")
      for kind in in_turn(options.only, turn):
        results.setdefault((kind, name), []).append(load(kind))
  progress("")
  return results


def table(options: argparse.Namespace, port: int) -> Rows:
  with contextlib.ExitStack() as undo:
    folder = undo.enter_context(tempfile.TemporaryDirectory(prefix="redis-proxy-bench-"))
    proxies = Proxies(options, folder, port)
    undo.callback(proxies.servers.stop)
    results = measure(options, proxies)
  rows = [["Load", "Proxy", "CPU us", "/ nutcracker", "a second", "cores", "p50 ms", "p99"]]
  for name in dict.fromkeys(name for _, name in results):
    for kind in KINDS:
      if mine := results.get((kind, name)):
        others = results.get((NUTCRACKER, name)) if kind == OURS else None
        rows.append([name, kind, *middle(mine, "microseconds"), ratio(mine, others, "microseconds"),
                     *middle(mine, "rate", "cores", "p50", "p99")])
  return rows


if __name__ == "__main__":
  contest = Contest(
    "bench/run redis-proxy", __doc__,
    ("cc", "redis-server", "redis-cli", "redis-benchmark", NUTCRACKER), KINDS, 2)
  contest.add_number("--clients", 10_000, "clients connected at the same time")
  contest.add_number("--keys", 100_000, "number of keys")
  contest.add_short("1 round of 1 s with 500 clients, only to check that everything works",
                    rounds=1, seconds=1, clients=500)
  contest.run(table)
