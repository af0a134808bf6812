"""Successful requests a second of 10 to 5,000 clients, which either wait for each answer or give up
after 2 s and try again. Two groups of three with routing proxy and 256 MiB for each node; the
clients are spread over all six nodes. A request is all that a client sends at once.

The lowest rate is that of any number of clients from the best one on. Afterwards is the rate of 10
clients, 2 s after the largest crowd has left, as a multiple of their rate before it."""

import argparse
import base64
import concurrent.futures
import dataclasses
import json
import pathlib
import re
import resource
import subprocess
import time

from processes import Wrong
from report import machine
from servers import built
from store import Store
from trial import Trial, names_of, positive

KEY, VALUE = "key:#####", "x" * 64
TIMEOUT_SECONDS, RECOVERY_SECONDS = 2, 2
SCRIPT = "redis.call('INCR', KEYS[1]) return redis.call('INCR', KEYS[2])"
NATIVE_CLIENTS_MAX = 1_000
LOADS = ("SET", "pipelines", "MULTI", "scripts", "pops", "native", "etcd")


@dataclasses.dataclass(frozen=True)
class Load:
  """A request for bench/load, with its number of replies and the ports that take it."""

  protocol: str
  request: bytes
  replies: int
  ports: list[int]


def redis_load(store: Store, *commands: tuple[str, ...]) -> Load:
  text = "".join(
    f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)
    for words in commands)
  ports = [store.redis_address(name)[1] for name in store.nodes(1, 2)]
  return Load("redis", text.encode(), len(commands), ports)


def etcd_load(store: Store) -> Load:
  # Digits are valid Base64.
  body = json.dumps({"key": "a2V5####", "value": base64.b64encode(VALUE.encode()).decode()})
  text = f"POST /v3/kv/put HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n{body}"
  return Load("http", text.encode(), 1, [store.http_address(name)[1] for name in store.nodes(1, 2)])


def loads(store: Store) -> dict[str, Load]:
  """All but that of native clients."""
  first, second = (f"{{{store.tag_of(group)}}}" for group in (1, 2))
  counters = (f"{first}#####", f"{second}#####")
  return {
    "SET": redis_load(store, ("SET", KEY, VALUE)),
    "pipelines": redis_load(store, *[("SET", KEY, VALUE)] * 10),
    "MULTI": redis_load(store, ("MULTI",), *(("INCR", key) for key in counters), ("EXEC",)),
    "scripts": redis_load(store, ("EVAL", SCRIPT, "2", *counters)),
    "pops": redis_load(
      store, ("RPUSH", f"{second}low", VALUE), ("BLPOP", f"{first}high", f"{second}low", "30")),
    "etcd": etcd_load(store)}


def measure(store: Store, load: Load | None, clients: int, timeout: int, warmup: float,
            seconds: float) -> tuple[float, int]:
  """The rate of successful requests, and the number of the others. Without a load, native
  clients."""
  if load is None:
    # A native client has a connection to each node that it uses, and a process only so many files.
    sizes = [min(NATIVE_CLIENTS_MAX, left) for left in range(clients, 0, -NATIVE_CLIENTS_MAX)]
    commands = [
      [store.client, "bench", "--json", "--timeout", f"{timeout or 60}s", "-c", size,
       "-d", len(VALUE), "-r", 100_000, "--warmup", warmup, "-z", seconds, "--mix", "put=100"]
      for size in sizes]
  else:
    commands = [
      [built("load"), "-p", load.protocol, "-o", "template", "-n", load.replies, "-c", clients,
       "-T", timeout, "-w", warmup, "-z", seconds, "-q", *load.ports]]

  def run(words: list[object]) -> dict[str, float]:
    done = subprocess.run(
      list(map(str, words)), input=load.request if load else b"", capture_output=True,
      env=store.environment, check=False)
    if not done.stdout:
      raise Wrong(done.stderr.decode()[:300])
    return dict(json.loads(done.stdout))

  with concurrent.futures.ThreadPoolExecutor(len(commands)) as pool:
    results = list(pool.map(run, commands))
  return (sum(found["operationsPerSecond"] for found in results),
          int(sum(found["errors"] + found["unknown"] for found in results)))


def peak_mebibytes(process: int) -> int:
  """Without the files of the program, which the kernel can drop."""
  status = pathlib.Path(f"/proc/{process}/status").read_text(encoding="utf-8")
  sizes = dict(re.findall(r"(\w+):\s*(\d+) kB", status))
  return (int(sizes["VmHWM"]) - int(sizes["RssFile"])) >> 10


def row(store: Store, name: str, timeout: int, options: argparse.Namespace) -> list[str]:
  store.start(2, "proxy", controllers=1, memory_max="256MiB")
  load, sizes = loads(store).get(name), options.clients
  # The first clients of a large crowd time out only after that.
  warmups = [TIMEOUT_SECONDS + 0.5 if size >= 1_000 else 0.5 for size in sizes]
  found = [
    measure(store, load, size, timeout, warmup, options.seconds)
    for size, warmup in zip(sizes, warmups, strict=True)]
  time.sleep(RECOVERY_SECONDS)
  after, _ = measure(store, load, sizes[0], timeout, 0, options.seconds / 2)
  rates, processes = [rate for rate, _ in found], store.processes()
  best = max(rates)
  return [
    name, f"{timeout} s" if timeout else "none",
    *(f"{rate:,.0f}" + (f" ({failed:,} failed)" if failed else "") for rate, failed in found),
    f"{min(rates[rates.index(best):]) / max(best, 1):.2f}", f"{after / max(rates[0], 1):.2f}",
    str(max(peak_mebibytes(processes[node]) for node in store.nodes(1, 2)))]


def work(store: Store, options: argparse.Namespace) -> int:
  most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
  resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
  print(f"Successful requests a second by the number of clients, on {machine()}.\n")
  print("| Load | Timeout", *(f"{size:,}" for size in options.clients),
        "Lowest / best | Afterwards | Peak MiB |", sep=" | ")
  print("| --- | --- |" + " ---: |" * (len(options.clients) + 3))
  for name in options.loads:
    for timeout in options.timeouts:
      print("|", " | ".join(row(store, name, int(timeout), options)), "|", flush=True)
  return 0


def counts(text: str) -> list[int]:
  return sorted(positive(word) for word in text.split(","))


if __name__ == "__main__":
  trial = Trial("bench/run overload", __doc__, "cc")
  trial.add_argument("--loads", metavar="NAMES", type=names_of(*LOADS), default=list(LOADS),
                     help=f"some of {','.join(LOADS)}")
  trial.add_argument("--clients", metavar="COUNTS", type=counts, default=[10, 100, 1_000, 5_000],
                     help="numbers of clients (10,100,1000,5000)")
  trial.add_argument("--timeouts", metavar="SECONDS", type=names_of("0", str(TIMEOUT_SECONDS)),
                     default=["0", str(TIMEOUT_SECONDS)], help="some of 0,2; 0 is none")
  trial.add_number("--seconds", 4.0, "length of each run")
  trial.run(work)
