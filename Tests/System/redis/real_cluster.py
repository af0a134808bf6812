"""A Redis Cluster of real redis-servers on loopback: three masters and a replica of each."""

import collections.abc
import itertools
import os
import signal
import subprocess
import tempfile
import time

from processes import Wrong, is_listening, run, wait_for
from resp import Address, Connection, Reply

NODE_TIMEOUT_MS = 2_000
# The nodes talk at ports so far above the others: the usual ones may be taken by any connection.
BUS = 20


class Server:
  """One redis-server, or a program that is like it."""

  def __init__(self, program: str, folder: str, port: int, *options: str) -> None:
    self.program, self.folder, self.port = program, os.path.join(folder, str(port)), port
    self.options = options
    os.makedirs(self.folder, exist_ok=True)
    self.start()

  def start(self) -> None:
    self.process = subprocess.Popen(
      [self.program, "--port", str(self.port), "--bind", "127.0.0.1", "--dir", self.folder,
       "--save", "", "--logfile", "log", "--enable-debug-command", "yes", *self.options],
      stdin=subprocess.DEVNULL)
    wait_for(lambda: is_listening(self.port), 10,
             f"{self.program} does not listen at port {self.port}")

  @property
  def address(self) -> Address:
    return "127.0.0.1", self.port

  def ask(self, *arguments: object) -> Reply:
    connection = Connection(self.address, 5)
    try:
      return connection.ask(*arguments)
    finally:
      connection.close()

  def signal(self, number: int) -> None:
    self.process.send_signal(number)

  def kill(self) -> None:
    self.signal(signal.SIGKILL)
    self.process.wait()


class RealCluster:
  """Ports from `port` on, and one server more that is alone, as a judge."""

  # What a master has acknowledged may not have reached its replica.
  may_lose = True

  def __init__(self, port: int, program: str = "redis-server") -> None:
    self.temporary = tempfile.TemporaryDirectory(prefix="redis-cluster-")
    folder = self.temporary.name
    self.servers: list[Server] = []
    try:
      self.judge = Server(program, folder, port + 10)
      for number in range(6):
        self.servers.append(Server(
          program, folder, port + number, "--cluster-enabled", "yes", "--cluster-node-timeout",
          str(NODE_TIMEOUT_MS), "--cluster-port", str(port + BUS + number)))
      run("redis-cli", "--cluster", "create", *self.endpoints, "--cluster-replicas", "1",
          "--cluster-yes")
      self.settle()
    except BaseException:
      self.close()
      raise

  def close(self) -> None:
    for server in [*self.servers, self.judge]:
      if server.process.poll() is None:
        server.kill()
    self.temporary.cleanup()

  @property
  def endpoints(self) -> list[str]:
    return [f"127.0.0.1:{server.port}" for server in self.servers]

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
