"""The systems that are set beside each other: their servers, and the clients that load them."""

import dataclasses
import os
import re
import time
import typing
import urllib.request

from processes import is_listening, run, wait_for
from servers import ETCD_CLIENT, Servers, built
from store import Store

START_SECONDS = 20
FILL_CLIENTS, FILL_IN_FLIGHT = 16, 64
# More than that in flight would take too much memory with large values.
FILL_BYTES_MAX = 16 << 20


@dataclasses.dataclass(frozen=True)
class Work:
  """What clients ask for; each has so many requests in flight."""

  operation: str
  clients: int
  in_flight: int
  value_bytes: int
  keys: int


@dataclasses.dataclass(frozen=True)
class Span:
  """For how long; with a rate in an open loop of so many requests a second."""

  seconds: float
  warmup: float
  rate: float = 0


class System:
  """One that stores nothing and needs nothing; the others say what they do otherwise."""

  name = ""
  title = ""
  operations: tuple[str, ...] = ("SET", "GET")
  needs: tuple[str, ...] = ()

  def start(self) -> None:
    """Starts its servers without any data, unless they run."""
    raise NotImplementedError

  def stop(self) -> None:
    raise NotImplementedError

  def processes(self, work: Work) -> list[int]:
    """Those that serve such requests."""
    raise NotImplementedError

  def fill(self, work: Work) -> None:
    """Gives every key a value of the right size."""

  def command(self, work: Work, span: Span) -> list[str]:
    """A program that loads the servers, and prints JSON as `shardkv-cli bench` does."""
    raise NotImplementedError

  def syncs(self) -> int | None:
    """How often its servers have synced a file until now, if they count it."""
    return None

  def longest_turn(self) -> int | None:
    """Microseconds for which a server was away from its sockets at most, if they measure it."""
    return None


def wait_for_port(port: int, servers: Servers) -> None:
  def is_there() -> bool:
    servers.check()
    return is_listening(port)

  wait_for(is_there, START_SECONDS, f"nobody listens on port {port} after {START_SECONDS} s")


def load(protocol: str, port: int, work: Work, span: Span) -> list[str]:
  """The load generator of this project."""
  return [
    built("load"), "-p", protocol, "-o", work.operation.lower(), "-c", str(work.clients),
    "-P", str(work.in_flight), "-d", str(work.value_bytes), "-r", str(work.keys),
    "-z", str(span.seconds), "-w", str(span.warmup), "-R", str(span.rate), str(port)]


def fill_redis(port: int, work: Work) -> None:
  in_flight = min(FILL_IN_FLIGHT, FILL_BYTES_MAX // (work.value_bytes * FILL_CLIENTS))
  filling = dataclasses.replace(
    work, operation="fill", clients=FILL_CLIENTS, in_flight=max(1, in_flight))
  run(*load("redis", port, filling, Span(0, 0)))


class Cluster:
  """One group of three, which two systems share."""

  def __init__(self, store: Store) -> None:
    self.store = store
    self.runs = False
    self.filled: tuple[int, int] | None = None

  def start(self) -> None:
    if not self.runs:
      self.store.start(groups=1)
      self.runs = True

  def stop(self) -> None:
    if self.runs:
      self.store.control("down")
    self.runs, self.filled = False, None

  def redis_port(self) -> int:
    """Where the leader serves clients of Redis."""
    number = int(self.store.wait_leader(1)[-1])
    return int(self.store.redis((1,))[number - 1].rpartition(":")[2])

  def fill(self, work: Work) -> None:
    if self.filled != (work.keys, work.value_bytes):
      fill_redis(self.redis_port(), work)
    self.filled = (work.keys, work.value_bytes)


class ShardKV(System):
  """The store by Redis' protocol."""

  name, title, needs = "store", "store", ("cc",)

  def __init__(self, cluster: Cluster) -> None:
    self.cluster = cluster

  def start(self) -> None:
    self.cluster.start()

  def stop(self) -> None:
    self.cluster.stop()

  def processes(self, work: Work) -> list[int]:
    return [self.cluster.store.process(f"g1n{number}") for number in (1, 2, 3)]

  def fill(self, work: Work) -> None:
    self.cluster.fill(work)

  def command(self, work: Work, span: Span) -> list[str]:
    return load("redis", self.cluster.redis_port(), work, span)

  def counters(self, name: str) -> list[int]:
    return [one["counters"][name] for one in self.cluster.store.replicas(1) if one["answers"]]

  def syncs(self) -> int | None:
    return sum(self.counters("syncs"))

  def longest_turn(self) -> int | None:
    # A measure is told once a second.
    time.sleep(1.1)
    return max(self.counters("longestTurnMicroseconds"))


class Native(ShardKV):
  """The store by its own clients."""

  name, title = "native", "store, native client"

  def command(self, work: Work, span: Span) -> list[str]:
    operation = {"SET": "put", "GET": "get"}[work.operation]
    rate = ["--rate", str(round(span.rate))] if span.rate else []
    return [
      self.cluster.store.client, "bench", "--json", "--timeout", "20s",
      "-c", str(work.clients), "-P", str(work.in_flight), "-d", str(work.value_bytes),
      "-r", str(work.keys), "-z", str(span.seconds), "--warmup", str(span.warmup),
      "--mix", f"{operation}=100", *rate]


class Peer(System):
  """One with servers of its own, below a folder and on ports from one on."""

  def __init__(self, folder: str, port: int) -> None:
    self.servers, self.port = Servers(os.path.join(folder, self.name)), port

  def stop(self) -> None:
    self.servers.stop()

  def processes(self, work: Work) -> list[int]:
    return [one.pid for one in self.servers.running]


class Etcd(Peer):
  """Three members, by their official client; reads are linearizable."""

  name, title, needs = "etcd", "etcd", ("etcd", "go", ETCD_CLIENT)

  def start(self) -> None:
    members = {f"m{i}": f"http://127.0.0.1:{self.port + 10 + i}" for i in (1, 2, 3)}
    for number, (name, peer) in enumerate(members.items(), 1):
      client = f"http://127.0.0.1:{self.port + number}"
      self.servers.start(
        "etcd", "--name", name, "--data-dir", name, "--log-level", "error",
        "--listen-client-urls", client, "--advertise-client-urls", client,
        "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
        "--initial-cluster", ",".join(f"{one}={url}" for one, url in members.items()),
        "--initial-cluster-state", "new")
    for number in (1, 2, 3):
      wait_for_port(self.port + number, self.servers)

  def client(self, operation: str, work: Work, span: Span) -> list[str]:
    endpoints = ",".join(f"127.0.0.1:{self.port + i}" for i in (1, 2, 3))
    return [
      built("etcd"), "-endpoints", endpoints, "-op", operation, "-c", str(work.clients),
      "-P", str(work.in_flight), "-d", str(work.value_bytes), "-r", str(work.keys),
      "-z", str(span.seconds), "-warmup", str(span.warmup), "-rate", str(span.rate)]

  def fill(self, work: Work) -> None:
    run(*self.client("fill", work, Span(0, 0)))

  def command(self, work: Work, span: Span) -> list[str]:
    return self.client({"SET": "put", "GET": "get"}[work.operation], work, span)

  def syncs(self) -> int | None:
    """Those of the log, which is what a put waits for."""
    total = 0
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    for number in (1, 2, 3):
      with opener.open(f"http://127.0.0.1:{self.port + number}/metrics") as answer:
        found = re.search(
          rb"^etcd_disk_wal_fsync_duration_seconds_count (\d+)", answer.read(), re.MULTILINE)
        total += int(found[1]) if found else 0
    return total


class Redis(Peer):
  """One server without replicas: reads from memory alone, writes synced before the answer."""

  name, title, needs = "redis", "redis-server alone", ("cc", "redis-server")

  def __init__(self, folder: str, port: int) -> None:
    super().__init__(folder, port)
    self.ports = {"SET": port + 21, "GET": port + 22}
    self.found: dict[str, int] = {}

  def start(self) -> None:
    for operation, port in self.ports.items():
      appends = "yes" if operation == "SET" else "no"
      self.found[operation] = self.servers.start(
        "redis-server", "--port", str(port), "--bind", "127.0.0.1", "--save", "",
        "--appendonly", appends, "--appendfsync", "always")
    for port in self.ports.values():
      wait_for_port(port, self.servers)

  def processes(self, work: Work) -> list[int]:
    return [self.found[work.operation]]

  def fill(self, work: Work) -> None:
    fill_redis(self.ports[work.operation], work)

  def command(self, work: Work, span: Span) -> list[str]:
    return load("redis", self.ports[work.operation], work, span)


class Limit(Peer):
  """The shape of a replicated store without its logic, see bench/limit."""

  name, needs = "limit", ("cc",)
  MODES: typing.ClassVar[dict[str, tuple[str, str]]] = {
    "append": ("SET", "limit, appending"), "overwrite": ("SET", "limit, overwriting"),
    "confirm": ("GET", "limit, one round"),
  }

  def __init__(self, folder: str, port: int, mode: str) -> None:
    super().__init__(os.path.join(folder, mode), port + 31 + 3 * list(self.MODES).index(mode))
    self.mode = mode
    operation, self.title = self.MODES[mode]
    self.operations = (operation,)

  def start(self) -> None:
    program = built("limit")
    followers = [str(self.port + 1), str(self.port + 2)]
    for port in followers:
      self.servers.start(program, "follow", self.mode, port, port)
    self.servers.start(program, "lead", self.mode, "leader", str(self.port), *followers)
    wait_for_port(self.port, self.servers)

  def command(self, work: Work, span: Span) -> list[str]:
    return load("fixed", self.port, work, span)


def all_systems(store: Store, folder: str, port: int) -> list[System]:
  """In the order of the tables; peers have a folder, and ports from that one on."""
  cluster = Cluster(store)
  return [
    ShardKV(cluster), Native(cluster), Etcd(folder, port), Redis(folder, port),
    *(Limit(folder, port, mode) for mode in Limit.MODES)]
