"""Sets the HTTP proxy beside nginx and HAProxy.

Loads shardkv-proxy, nginx and HAProxy in turn, in short rounds. Other load on a shared machine then
affects all of them, so compare ratios within one run, and do not rely on absolute figures. Run it
while the machine does nothing else. Without options it takes about 6 minutes.

All proxies have the same two backends, which are one nginx that answers from memory, and keep their
connections to them; 32 clients (wrk) keep theirs. Answers have 100 bytes, 64 KiB and 1 MiB. First,
the clients pause between requests, so that they send 3,000, 1,500 or 200 a second: this gives the
processor time for a request and the latencies. Then they send without pauses, which gives the
highest rate. If "cores then" is near the number of workers, the proxy is the limit; otherwise the
clients and backends are, which share the machine with it.
"""

import argparse
import contextlib
import dataclasses
import itertools
import os
import re
import statistics
import tempfile

from contest import Contest, Rows, in_turn, middle, processor_seconds, ratio
from processes import Wrong, run
from proxies import HAPROXY, NGINX, OURS, Proxy, Settings
from rounds import progress
from servers import Servers
from systems import wait_for_port

KINDS = (NGINX, HAPROXY, OURS)
# Bytes of an answer, and requests a second at which costs and latencies are measured.
RATES = {100: 3000, 64 << 10: 1500, 1 << 20: 200}
CLIENTS = 32
MILLISECONDS = {"us": 0.001, "ms": 1.0, "s": 1000.0, "m": 60_000.0}


@dataclasses.dataclass(frozen=True)
class Sample:
  """One round: requests and processor time of the proxy, both for a second; latencies in
  milliseconds."""

  rate: float
  cores: float
  p50: float
  p99: float
  errors: int

  @property
  def microseconds(self) -> float:
    """Processor time for a request."""
    return self.cores * 1e6 / self.rate


@dataclasses.dataclass
class Result:
  """All rounds of one proxy with one size and number of workers."""

  steady: list[Sample] = dataclasses.field(default_factory=list)
  full: list[Sample] = dataclasses.field(default_factory=list)


Key = tuple[int, int, str]


def number(text: str, pattern: str) -> int:
  return sum(int(one) for one in re.findall(pattern, text))


def load(port: int, size: int, seconds: int, processes: list[int], rate: int = 0) -> Sample:
  """With a rate every client pauses before each request."""
  with tempfile.NamedTemporaryFile("w", suffix=".lua") as script:
    script.write(f"function delay() return {CLIENTS * 1000 // rate if rate else 0} end\n")
    script.flush()
    used = processor_seconds(processes)
    text = run("wrk", "-t1", f"-c{CLIENTS}", f"-d{seconds}s", "--latency",
               *(("-s", script.name) if rate else ()), f"http://127.0.0.1:{port}/{size}")
    used = processor_seconds(processes) - used
  found = re.search(r"(\d+) requests in ([\d.]+)(us|ms|s|m),", text)
  tails = dict(re.findall(r"(\d+)%\s+([\d.]+(?:us|ms|s|m)) *\n", text))
  if not found or "99" not in tails:
    raise Wrong(f"wrk does not say what it has measured: {text}")
  took = float(found[2]) * MILLISECONDS[found[3]] / 1000
  errors = number(text, r"Non-2xx or 3xx responses: (\d+)") + number(
    "".join(re.findall(r"Socket errors: .*", text)), r"(\d+)")
  return Sample(int(found[1]) / took, used / took, latency(tails["50"]), latency(tails["99"]),
                errors)


def latency(text: str) -> float:
  value, unit = re.findall(r"([\d.]+)(\w+)", text)[0]
  return float(value) * MILLISECONDS[unit]


def start_origin(servers: Servers, ports: list[int]) -> None:
  """An nginx that answers from memory, as cheaply as it can."""
  os.chmod(servers.folder, 0o755)
  for size in RATES:
    with open(os.path.join(servers.folder, str(size)), "wb") as file:
      file.write(b"a" * size)
  folder = servers.folder
  listens = " ".join(f"listen 127.0.0.1:{port} backlog=4096;" for port in ports)
  path = os.path.join(folder, "origin.conf")
  with open(path, "w", encoding="ascii") as config:
    config.write(f"""daemon off; master_process off; pid {folder}/pid; error_log stderr crit;
worker_rlimit_nofile 20000;
events {{ worker_connections 10000; }}
http {{
  access_log off; sendfile on; tcp_nopush on; open_file_cache max=10;
  keepalive_requests 1000000000;
  server {{ {listens} root {folder}; }}
}}
""")
  servers.start(NGINX, "-p", folder, "-c", path)
  for port in ports:
    wait_for_port(port, servers)


def measure(options: argparse.Namespace, port: int) -> dict[Key, Result]:
  """Proxies take turns in short rounds, so that what else the machine does meets all of them."""
  backends = [port, port + 1]
  results: dict[Key, Result] = {}
  servers = Servers(tempfile.mkdtemp(prefix="shardkv-origin-", dir="/dev/shm"))
  with contextlib.ExitStack() as stack:
    stack.callback(servers.stop)
    start_origin(servers, backends)
    proxies: dict[tuple[int, str], Proxy] = {}
    places = itertools.count(port + 2)
    for workers, kind in itertools.product(options.workers, options.only):
      proxy = Proxy(kind, Settings(workers=workers, streams=False), next(places), backends,
                    options.program if kind == OURS else None)
      stack.callback(proxy.stop)
      proxies[workers, kind] = proxy
    total = options.rounds * len(options.workers) * len(options.sizes)
    loads = itertools.product(range(options.rounds), options.workers, options.sizes)
    for count, (turn, workers, size) in enumerate(loads, 1):
      progress(f"{count} of {total}")
      for kind in in_turn(options.only, turn):
        proxy = proxies[workers, kind]
        result = results.setdefault((workers, size, kind), Result())
        if turn == 0:
          load(proxy.port, size, 1, [])
        result.steady.append(
          load(proxy.port, size, options.seconds, proxy.processes(), RATES[size]))
        result.full.append(load(proxy.port, size, options.seconds, proxy.processes()))
    progress("")
  return results


def size_text(size: int) -> str:
  return f"{size} bytes" if size < 1024 else (
    f"{size >> 10} KiB" if size < 1 << 20 else f"{size >> 20} MiB")


def table(options: argparse.Namespace, port: int) -> Rows:
  results = measure(options, port)
  rows = [["Answer, workers", "Proxy", "CPU us", "/ nginx", "/ best other", "p50 ms", "p99",
           "most a second", "/ nginx", "CPU us then", "cores then", "p99 then"]]
  for (workers, size, kind), result in sorted(results.items(), key=lambda one: one[0][:2]):
    others = {
      other: its for (many, long, other), its in results.items()
      if (many, long) == (workers, size) and other != kind}
    best = min(others.values(), default=Result(),
               key=lambda one: statistics.median(each.microseconds for each in one.steady))
    nginx = others.get(NGINX, Result())
    errors = sum(one.errors for one in result.steady + result.full)
    rows.append([
      f"{size_text(size)}, {workers}", kind + f" ({errors} errors)" * (errors > 0),
      *middle(result.steady, "microseconds"), ratio(result.steady, nginx.steady, "microseconds"),
      ratio(result.steady, best.steady, "microseconds"), *middle(result.steady, "p50", "p99"),
      *middle(result.full, "rate"), ratio(result.full, nginx.full, "rate"),
      *middle(result.full, "microseconds", "cores", "p99")])
  return rows


if __name__ == "__main__":
  contest = Contest("bench/run http-proxy", __doc__, (NGINX, HAPROXY, "wrk"), KINDS, 3)
  contest.add_argument("--workers", metavar="N", type=int, nargs="+", default=[1, 2],
                       help="threads or processes of each proxy (1 2)")
  contest.add_argument("--sizes", metavar="N", type=int, nargs="+", choices=list(RATES),
                       default=list(RATES), help="some of 100, 65536 and 1048576 bytes")
  contest.add_short("1 round of 1 s with one worker, only to check that everything works",
                    rounds=1, seconds=1, workers=[1])
  contest.run(table)
