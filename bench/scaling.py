"""The capacity of 1 to 8 groups of three with routing proxy, beside a Redis Cluster with two
replicas for each master and appendfsync always. Each group adds 50 clients; values have 256 bytes.

Measured: the processor time of each node for a command. Computed: the commands a second if the
busiest node had a processor of its own, and nothing else were the limit."""

import argparse
import binascii
import collections
import contextlib
import functools
import json
import resource
import statistics
import subprocess
import tempfile

from contest import processor_seconds
from plot import bars
from ports import Ports
from processes import PATIENCE, Wrong, wait_for
from redis_servers import Server, check
from report import machine
from resp import Connection
from servers import built
from store import Store
from trial import Trial, names_of

CLIENTS, SLOTS, READ_KEYS = 50, 16_384, 2_000
# The command, the length of a pipeline, and the number of keys.
LOADS = {
  "GET, pipelines of 16": ("GET", 16, READ_KEYS),
  "SET, pipelines of 16": ("SET", 16, 100_000),
  "SET, pipelines of 16 on 1,000 keys": ("SET", 16, 1_000),
  "SET without pipelines": ("SET", 1, 100_000),
}
Capacities = dict[str, list[float]]


def measure(ports: list[int], owners: bytes, nodes: list[int], options: argparse.Namespace
            ) -> Capacities:
  """`owners` has the position of each key's port; if it is empty, any port takes any key."""
  for place, port in enumerate(ports if owners else ports[:1]):
    with contextlib.closing(Connection(("127.0.0.1", port), PATIENCE)) as connection:
      for key in range(READ_KEYS):
        if not owners or owners[key] == place:
          check(connection.ask("SET", f"bench:{key}", "x" * 256))
  found = collections.defaultdict(list)
  for name, (command, depth, keys) in [*LOADS.items()] * options.rounds:
    words = (
      built("load"), "-o", command.lower(), "-c", CLIENTS * len(nodes) // 3, "-P", depth, "-b",
      "-r", keys, "-z", options.seconds, *["-O"] * bool(owners), *ports)
    before = {node: processor_seconds([node]) for node in nodes}
    done = subprocess.run(list(map(str, words)), input=owners, capture_output=True)
    if done.returncode or json.loads(done.stdout)["errors"]:
      raise Wrong(done.stderr.decode()[:300])
    busiest = max(processor_seconds([node]) - before[node] for node in nodes)
    found[name].append(json.loads(done.stdout)["sent"] / busiest)
  return found


def of_store(store: Store, order: str, groups: int, options: argparse.Namespace) -> Capacities:
  store.start(groups, "proxy", controllers=1, redis_pipeline_order=order, snapshot_bytes="4GiB")
  names, processes = store.nodes(*range(1, groups + 1)), store.processes()
  ports = [store.redis_address(name)[1] for name in names]
  found = measure(ports, b"", [processes[name] for name in names], options)
  store.control("clean")
  return found


def await_text(server: Server, text: bytes, *command: str) -> None:
  wait_for(lambda: text in server.ask(*command).content, PATIENCE, f"no {text!r} in {command}")


def of_redis(groups: int, options: argparse.Namespace) -> Capacities:
  with contextlib.ExitStack() as stack:
    base = stack.enter_context(Ports()).block()
    folder = stack.enter_context(tempfile.TemporaryDirectory())
    servers: list[Server] = []
    # redis-cli creates no cluster with fewer than three masters.
    for number in range(3 * groups):
      server = Server(
        folder, base + number, "--appendonly", "yes", "--appendfsync", "always",
        "--auto-aof-rewrite-percentage", 0, "--repl-diskless-sync-delay", 0,
        cluster_port=base + 50 + number)
      stack.callback(server.kill)
      check(server.ask("CONFIG", "SET", "cluster-node-timeout", 15_000))
      for other in servers:
        check(server.ask("CLUSTER", "MEET", *other.address, other.port + 50))
      servers.append(server)
      if number < groups:
        first = number * SLOTS // groups
        check(server.ask("CLUSTER", "ADDSLOTSRANGE", first, first + SLOTS // groups - 1))
      else:
        master = servers[number % groups].ask("CLUSTER", "MYID").content
        await_text(server, master, "CLUSTER", "NODES")
        check(server.ask("CLUSTER", "REPLICATE", master))
    for server in servers[groups:]:
      await_text(server, b"master_link_status:up", "INFO")
    for server in servers:
      await_text(server, b"cluster_state:ok", "CLUSTER", "INFO")
    slots = (binascii.crc_hqx(b"bench:%d" % key, 0) % SLOTS for key in range(100_000))
    return measure(
      [server.port for server in servers[:groups]], bytes(slot * groups // SLOTS for slot in slots),
      [server.process.pid for server in servers], options)


def work(store: Store, options: argparse.Namespace) -> int:
  most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
  resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
  systems = {
    "order all": functools.partial(of_store, store, "all"),
    "order key": functools.partial(of_store, store, "key"),
    "Redis Cluster": functools.partial(of_redis)}
  sizes = [int(size) for size in options.groups]
  found = {(name, size): run(size, options) for size in sizes for name, run in systems.items()}
  print(f"Thousands of commands a second by the number of groups, on {machine()}.\n")
  print("| Load | System", *sizes, sep=" | ", end=" |\n")
  print("| --- | --- |" + " ---: |" * len(sizes))
  for load in LOADS:
    for name in systems:
      rates = [statistics.median(found[name, size][load]) for size in sizes]
      cells = (f"{rate / 1000:,.0f} ({rate / rates[0]:.1f}x)" for rate in rates)
      print(f"| {load}", name, *cells, sep=" | ", end=" |\n")
  if options.svg:
    with open(options.svg, "w", encoding="utf-8") as file:
      file.write(bars({
        f"{load}, by the number of groups": {
          f"{name}, {size}": found[name, size][load] for name in systems for size in sizes}
        for load in list(LOADS)[:2]}, marked=2 * len(sizes)))
  return 0


if __name__ == "__main__":
  trial = Trial("bench/run scaling", __doc__, "cc", "redis-server")
  trial.add_argument("--groups", metavar="COUNTS", type=names_of(*"1248"), default=list("1248"),
                     help="some of 1,2,4,8")
  trial.add_number("--rounds", 3, "runs of each load")
  trial.add_number("--seconds", 1.5, "length of each run")
  trial.add_file("--svg", "a chart")
  trial.run(work)
