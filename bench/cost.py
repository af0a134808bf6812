"""Counts what the replicas of a simulated group execute and allocate for an operation, and the HTTP
proxy for a request, whatever else the machine does, and compares it with bench/cost.json: more than
5 % above that fails.

callgrind counts, in the programs as they ship. Each LOAD runs with two numbers of operations, so
that only the cost of an operation remains.

  http-proxy    a request through shardkv-proxy with an answer of 100 bytes, from one client that
                keeps its connection; all that the worker's thread does counts
  other LOADs   'shardkv-sim cost --help' lists them; the turns of the leader and both followers
                count together, and nothing that the simulator does

The LOADs real-set, real-sets and real-gets count page faults and system calls instead, on a real
group of three. These vary from run to run, so they fail only at half as much again, plus 0.05.
"""

import collections.abc
import json
import os
import re
import socket
import socketserver
import tempfile
import threading
import typing

import kernel_cost
from ports import Ports
from processes import PATIENCE, ROOT, Program, Wrong, end_with, run
from trial import Parser, need, need_programs

SIMULATED = (
  "get", "put", "redis-get", "redis-set", "redis-gets", "redis-sets", "redis-setbits",
  "redis-incrs", "redis-hsets", "redis-lpushes", "redis-sadds", "redis-zadds", "redis-rpops",
  "empty-turn")
PROXY = "http-proxy"
LOADS = (*SIMULATED, PROXY, *kernel_cost.LOADS)
# With fewer the rest of a run shows: elections, heartbeats, snapshots.
COUNTS = (160, 640)
BASELINE = os.path.join(ROOT, "bench", "cost.json")
GROWTH_MAX = 0.05
KERNEL_GROWTH_MAX, KERNEL_SLACK = 0.5, 0.05
ALLOCATORS = ("malloc", "calloc", "realloc", "posix_memalign", "aligned_alloc")
# The functions that are counted, callees included: the turn of a group's replica, and the loop of a
# worker thread.
REPLICA = r"\S*6KVNode4NodeV4turn\S*"
WORKER = r"\S*9WorkerRun\S*12untilDrained\S*8HTTPMode\S*"
# A line of a profile that names an object file or a function.
NAME = re.compile(r"(ob|fn|cob|cfn)=(\(\d+\))(?: (.*))?")

# What wrk sends, and what nginx answers.
REQUEST = b"GET /100 HTTP/1.1\r\nHost: 127.0.0.1:8080\r\n\r\n"
BODY = b"a" * 100
ANSWER = (
  b"HTTP/1.1 200 OK\r\nServer: nginx/1.22.1\r\nDate: Sun, 06 Nov 1994 08:49:37 GMT\r\n"
  b"Content-Type: application/octet-stream\r\nContent-Length: 100\r\n"
  b"Last-Modified: Sun, 06 Nov 1994 08:49:37 GMT\r\nConnection: keep-alive\r\n"
  b'ETag: "5e0d1f2a-64"\r\nAccept-Ranges: bytes\r\n\r\n' + BODY)


class Cost(typing.NamedTuple):
  """Of one operation."""

  instructions: float
  allocations: float


def counted_function(program: str, pattern: str) -> str:
  symbols = re.findall(pattern, run("nm", program))
  if len(symbols) != 1:
    raise Wrong(f"{program} has {len(symbols)} functions like {pattern}: {symbols}")
  return typing.cast(str, symbols[0])


def callgrind(name: str, pattern: str, output: str) -> list[str]:
  """The command that runs a program, and writes the costs of one function to a file."""
  program = os.path.join(os.environ["SHARDKV_BIN"], name)
  return [
    "env", "SWIFT_DETERMINISTIC_HASHING=1", "valgrind", "--tool=callgrind", "--dump-instr=yes",
    "--dump-line=no", "--compress-pos=no", f"--callgrind-out-file={output}",
    f"--toggle-collect={counted_function(program, pattern)}", "--", program]


def read_profile(path: str) -> Cost:
  """The sums of callgrind's file, in which a function has its name only where it first stands.

  Its numbers of calls include those from outside the counted function. But an instruction counts
  only inside, and the first one of an allocator is carried out once for each call."""
  instructions = 0
  names: dict[str, str] = {}
  place = ["", ""]
  first: dict[tuple[str, ...], tuple[int, int]] = {}
  with open(path, encoding="utf-8", errors="replace") as file:
    for line in file:
      if found := NAME.match(line):
        kind, number, name = found.groups()
        key = kind[-2:] + number
        if name:
          names[key] = name
        if kind in ("ob", "fn"):
          place[kind == "fn"] = names[key]
      elif line.startswith("calls="):
        next(file)  # The costs of the callees.
      elif line.startswith("0x") and place[1] in ALLOCATORS:
        address, executions = line.split()
        entry = int(address, 16), int(executions)
        first[tuple(place)] = min(entry, first.get(tuple(place), entry))
      elif line.startswith("totals:"):
        instructions = int(line.split()[1])
  return Cost(instructions, sum(executions for _, executions in first.values()))


class Backend(socketserver.StreamRequestHandler):
  """Answers all requests on one connection of the proxy."""

  def handle(self) -> None:
    while line := self.rfile.readline():
      if line == b"\r\n":
        self.wfile.write(ANSWER)


class Backends(socketserver.ThreadingTCPServer):
  allow_reuse_address = True
  daemon_threads = True


def ask_proxy(folder: str, command: list[str], requests: int) -> None:
  """Sends requests through a proxy, each after the answer to the one before, on one connection."""
  with Ports() as ports, Backends(("127.0.0.1", (port := ports.block()) + 1), Backend) as backends:
    threading.Thread(target=backends.serve_forever, daemon=True).start()
    proxy = (*command, "http", "--listen", f"127.0.0.1:{port}", "--worker-threads", "1",
             "--admin-listen", "off", "--health-interval", "0s", f"127.0.0.1:{port + 1}")
    with (Program(os.path.join(folder, "log"), *proxy),
          socket.create_connection(("127.0.0.1", port), PATIENCE) as client):
      answers = client.makefile("rb")
      for _ in range(requests):
        client.sendall(REQUEST)
        if not (status := answers.readline()).startswith(b"HTTP/1.1 200 "):
          raise Wrong(f"the proxy answers {status!r}")
        while answers.readline() not in (b"\r\n", b""):
          pass
        if answers.read(len(BODY)) != BODY:
          raise Wrong("the proxy changes the body")
    backends.shutdown()


def profile(loads: collections.abc.Sequence[str], folder: str) -> None:
  """Writes a file LOAD-COUNT for each load and each of COUNTS."""
  if simulated := [load for load in dict.fromkeys(loads) if load != PROXY]:
    runs = run(*callgrind("shardkv-sim", REPLICA, f"{folder}/%p"), "cost", ",".join(simulated),
               ",".join(map(str, COUNTS)))
    for load, operations, process in map(str.split, runs.splitlines()):
      os.rename(f"{folder}/{process}", f"{folder}/{load}-{operations}")
  if PROXY in loads:
    for count in COUNTS:
      ask_proxy(folder, callgrind("shardkv-proxy", WORKER, f"{folder}/{PROXY}-{count}"), count)


def cost_of(load: str, folder: str) -> Cost:
  less, more = (read_profile(f"{folder}/{load}-{count}") for count in COUNTS)
  added = COUNTS[1] - COUNTS[0]
  return Cost(*(round((b - a) / added, 2) for a, b in zip(less, more, strict=True)))


def compare(costs: dict[str, Cost], baseline: dict) -> bool:
  """Prints a table, and returns whether a cost has grown too much."""
  failed = False
  print(f"{'':14}{'instructions':>14}{'baseline':>10}{'allocations':>14}{'baseline':>10}")
  for load, cost in costs.items():
    known = Cost(**baseline.get(load, {"instructions": 0, "allocations": 0}))
    grown = any(mine > its * (1 + GROWTH_MAX) for mine, its in zip(cost, known, strict=True))
    failed |= grown
    print(f"{load:14}{cost.instructions:14,.0f}{known.instructions:10,.0f}"
          f"{cost.allocations:14.1f}{known.allocations:10.1f}{'  more than 5 % above' * grown}")
  return failed


def compare_kernel(costs: dict[str, kernel_cost.KernelCost], baseline: dict) -> bool:
  """The same for page faults and system calls."""
  failed = False
  print(f"{'':14}{'page faults':>14}{'baseline':>10}{'system calls':>14}{'baseline':>10}")
  for load, cost in costs.items():
    known = kernel_cost.KernelCost(**baseline.get(load, {"faults": 0, "calls": 0}))
    grown = any(mine > its * (1 + KERNEL_GROWTH_MAX) + KERNEL_SLACK
                for mine, its in zip(cost, known, strict=True))
    failed |= grown
    print(f"{load:14}{cost.faults:14.3f}{known.faults:10.3f}"
          f"{cost.calls:14.3f}{known.calls:10.3f}{'  too far above' * grown}")
  return failed


def main() -> int:
  parser = Parser("bench/run cost", __doc__,
                  "Needs valgrind, redis-benchmark, and perf or strace. Environment: SHARDKV_BIN.")
  parser.add_argument("loads", metavar="LOAD", nargs="*", help=f"some of {', '.join(LOADS)}")
  parser.add_argument("--update", action="store_true", help="save the results as the new baseline; "
                      "if they are higher, explain that in the commit")
  options = parser.read()
  if strangers := set(options.loads) - set(LOADS):
    parser.error(f"there is no {min(strangers)}; there are: {', '.join(LOADS)}")
  need("valgrind", "redis-benchmark")
  need_programs("shardkv-sim", "shardkv-proxy", "shardkv-server", "shardkv-cli")
  loads = options.loads or LOADS
  with open(BASELINE, encoding="utf-8") as file:
    baseline = json.load(file)
  counted = [load for load in loads if load not in kernel_cost.LOADS]
  with tempfile.TemporaryDirectory() as folder:
    profile(counted, folder)
    costs = {load: cost_of(load, folder) for load in counted}
  real = kernel_cost.kernel_costs([load for load in loads if load in kernel_cost.LOADS])
  failed = bool(costs) and compare(costs, baseline)
  failed |= bool(real) and compare_kernel(real, baseline)
  if options.update:
    found = {load: cost._asdict() for part in (costs, real) for load, cost in part.items()}
    with open(BASELINE, "w", encoding="utf-8") as file:
      json.dump(baseline | found, file, indent=2)
      file.write("\n")
    return 0
  return 1 if failed else 0


if __name__ == "__main__":
  end_with(main)
