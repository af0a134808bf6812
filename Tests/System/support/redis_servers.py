"""Real redis-servers on loopback: single ones, and clusters."""

import collections.abc
import itertools
import os
import signal
import time

from processes import PATIENCE, Command, Wrong, is_listening, run, wait_for
from resp import Address, Connection, Reply

NODE_TIMEOUT_MS = 2_000


class Server:
  """One redis-server, by default the system's. With `cluster_port`, where its nodes talk, it can be
  part of a cluster."""

  def __init__(
    self, folder: str | os.PathLike[str], port: int, *options: object,
    cluster_port: int | None = None, program: str = "redis-server", **variables: str,
  ) -> None:
    self.folder, self.port = os.path.join(folder, f"redis-{port}"), port
    os.makedirs(self.folder, exist_ok=True)
    self.command = Command(
      program, "--port", port, "--bind", "127.0.0.1", "--dir", self.folder, "--save", "",
      "--enable-debug-command", "yes", *options, environment={**os.environ, **variables})
    if cluster_port:
      self.command = self.command.plus(
        "--cluster-enabled", "yes", "--cluster-node-timeout", NODE_TIMEOUT_MS, "--cluster-port",
        cluster_port)
    self.start()

  def start(self) -> None:
    self.process = self.command.start(log=f"{self.folder}/log")
    wait_for(lambda: is_listening(self.port) or self.process.poll() is not None, PATIENCE,
             f"no redis-server at port {self.port}")
    if self.process.poll() is not None:
      raise Wrong(f"redis-server has exited with {self.process.returncode}; see {self.folder}/log")

  @property
  def endpoint(self) -> str:
    return f"127.0.0.1:{self.port}"

  @property
  def address(self) -> Address:
    return "127.0.0.1", self.port

  def ask(self, *arguments: object) -> Reply:
    connection = Connection(self.address, PATIENCE)
    try:
      return connection.ask(*arguments)
    finally:
      connection.close()

  def signal(self, number: int) -> None:
    self.process.send_signal(number)

  def kill(self) -> None:
    self.signal(signal.SIGKILL)
    self.process.wait()


def make_cluster(servers: list[Server], replicas: int = 0) -> None:
  """Gives them all slots, with so many replicas for each master."""
  if len(servers) == 1:
    check(servers[0].ask("CLUSTER", "ADDSLOTSRANGE", 0, 16383))
  else:
    run("redis-cli", "--cluster", "create", *(server.endpoint for server in servers),
        "--cluster-replicas", str(replicas), "--cluster-yes")
  wait_for(
    lambda: all(b"cluster_state:ok" in one.ask("CLUSTER", "INFO").content for one in servers),
    PATIENCE, "the cluster does not serve all slots")


class RealCluster:
  """Three masters, and a replica of each."""

  # What a master has acknowledged may not have reached its replica.
  may_lose = True

  def __init__(self, folder: os.PathLike[str], ports: collections.abc.Iterator[int]) -> None:
    # A master waits 5 s for further replicas before it sends its data, unless it is told not to.
    self.servers = [
      Server(folder, next(ports), "--repl-diskless-sync-delay", 0, cluster_port=next(ports))
      for _ in range(6)]
    self.endpoints = [server.endpoint for server in self.servers]
    make_cluster(self.servers, replicas=1)
    self.settle()

  def settle(self, seconds: float = 20) -> None:
    """Waits until every living node says that all slots are served, and could be replaced."""

    def is_well() -> bool:
      living = [server for server in self.servers if server.process.poll() is None]
      states = [server.ask("CLUSTER", "INFO").content for server in living]
      links = [server.ask("INFO", "replication").content for server in living]
      return all(b"cluster_state:ok" in state for state in states) and not any(
        b"master_link_status:down" in link for link in links
      ) and sum(b"role:slave" in link for link in links) >= len(living) - 3

    wait_for(is_well, seconds, "the cluster does not get well")

  def masters(self) -> list[Server]:
    """Those that live and have slots."""
    found = []
    for server in self.servers:
      if server.process.poll() is None and self.slots(server):
        found.append(server)
    return found

  def wait_replaced(self, victim: Server, seconds: float = 20) -> float:
    """When a living node says that another one has the victim's slots, monotonic seconds."""
    others = [server for server in self.servers if server is not victim]
    wait_for(
      lambda: any(server.process.poll() is None and not self.has_slots(server, victim)
                  for server in others), seconds, "nobody takes the place of a master", 0.005)
    return time.monotonic()

  def has_slots(self, asked: Server, other: Server) -> bool:
    """Whether a node says that another one has slots."""
    for line in asked.ask("CLUSTER", "NODES").content.decode().splitlines():
      if f":{other.port}@" in line:
        return len(line.split()) > 8
    return False

  def keys_of(self, victim: Server, count: int) -> collections.abc.Iterator[str]:
    """Names of keys that a master has."""
    slots = set(self.slots(victim))
    names = (name for name in map("{{{}}}".format, itertools.count()) if self.slot(name) in slots)
    return itertools.islice(names, count)

  def slots(self, server: Server) -> list[int]:
    """As the server sees it itself."""
    for line in server.ask("CLUSTER", "NODES").content.decode().splitlines():
      fields = line.split()
      if "myself" not in fields[2]:
        continue
      slots: list[int] = []
      for text in fields[8:]:
        if not text.startswith("["):
          first, _, last = text.partition("-")
          slots += range(int(first), int(last or first) + 1)
      return slots
    return []

  def slot(self, key: str) -> int:
    return int(self.servers[-1].ask("CLUSTER", "KEYSLOT", key).content)

  def owner(self, slot: int) -> Server:
    for server in self.masters():
      if slot in self.slots(server):
        return server
    raise Wrong(f"nobody has slot {slot}")

  def migrate(self, slot: int, to: Server, pause: float = 0) -> None:
    """Moves a slot with its keys, as tools do; it is on the move for `pause` at least."""
    source = self.owner(slot)
    names = [server.ask("CLUSTER", "MYID").content.decode() for server in (source, to)]
    check(to.ask("CLUSTER", "SETSLOT", slot, "IMPORTING", names[0]))
    check(source.ask("CLUSTER", "SETSLOT", slot, "MIGRATING", names[1]))
    time.sleep(pause)
    while keys := source.ask("CLUSTER", "GETKEYSINSLOT", slot, 10).content:
      for key in keys:
        check(source.ask("MIGRATE", "127.0.0.1", to.port, key.content, 0, 5_000))
    for server in (to, source, *self.masters()):
      check(server.ask("CLUSTER", "SETSLOT", slot, "NODE", names[1]))


def check(reply: Reply) -> None:
  if reply.kind == "-":
    raise Wrong(reply.content.decode())
