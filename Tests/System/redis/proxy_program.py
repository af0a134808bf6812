"""The program in front of a Redis Cluster: its file, signals and admin port, while clients ask."""

import json
import os
import re
import signal
import tempfile
import time
import urllib.error
import urllib.request

from load import Load
from processes import Program, Wrong, run, until, wait_for
from real_cluster import RealCluster, Server, check
from resp import Address, Connection

PROGRAM = os.path.join(os.environ.get("SHARDKV_BIN", ".build/release"), "shardkv-proxy")
PATIENCE = 20.0
CLIENTS = 50


class Client:
  """Adds to a key of its own."""

  def __init__(self, address: Address, name: str) -> None:
    self.address, self.name = address, name
    self.connection: Connection | None = None
    self.acknowledged = 0

  def step(self) -> None:
    # The test itself needs time, too.
    time.sleep(0.01)
    if self.connection is None:
      self.connection = Connection(self.address, 10)
      check(self.connection.ask("AUTH", "clients"))
    answer = self.connection.ask("INCR", self.name)
    check(answer)
    self.acknowledged += 1
    if answer.content != self.acknowledged:
      raise Wrong(f"{self.name} is {answer.content} after {self.acknowledged} increments")

  def leave(self) -> None:
    """Waits for the end of the connection, which the proxy makes."""
    if self.connection is None:
      return
    self.connection.receive(time.monotonic() + PATIENCE)
    if not self.connection.is_closed:
      raise Wrong("a proxy that was replaced keeps a client without requests")
    self.connection.close()


class Proxy(Program):
  """The program by a file, in a folder that goes with it."""

  def __init__(self, folder: str, port: int, nodes: list[str], more: str = "") -> None:
    self.port, self.nodes, self.folder = port, nodes, folder
    self.file = os.path.join(folder, "proxy.toml")
    for name in ("clients", "node"):
      with open(os.path.join(folder, name), "w", encoding="ascii", opener=private) as file:
        file.write(name + "\n")
    self.save(more)
    run(PROGRAM, "run", "-c", self.file, "-t")
    super().__init__(os.path.join(folder, "log"), PROGRAM, "run", "-c", self.file)

  def save(self, more: str = "") -> None:
    """Saves the file as editors do, in one step."""
    with open(self.file + ".new", "w", encoding="utf-8") as file:
      file.write(f"""
[proxy]
mode = "redis"
cluster_nodes = {json.dumps(self.nodes)}
{more}
[server]
listen = "127.0.0.1:{self.port}"
worker-threads = 2
[access]
password-file = "{self.folder}/clients"
[admin]
listen = "127.0.0.1:{self.port + 1}"
""")
    os.rename(self.file + ".new", self.file)

  def ask(self, path: str, method: str = "GET") -> tuple[int, str]:
    """What the admin port says."""
    question = urllib.request.Request(f"http://127.0.0.1:{self.port + 1}{path}", method=method)
    try:
      with urllib.request.urlopen(question, timeout=PATIENCE) as answer:
        return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
      return error.code, error.read().decode()


def private(path: str, flags: int) -> int:
  return os.open(path, flags, 0o600)


def program(port: int, cluster: RealCluster) -> None:
  """Reloads, upgrades and the end of the program cost busy clients nothing."""
  with tempfile.TemporaryDirectory(prefix="redis-proxy-") as folder:
    proxy = Proxy(folder, port, cluster.endpoints[:1])
    try:
      address = ("127.0.0.1", port)
      clients = [Client(address, f"program:{number}") for number in range(CLIENTS)]
      later = [Client(address, f"later:{number}") for number in range(CLIENTS)]
      with Load(*(client.step for client in clients)) as load:
        look(proxy, cluster)
        change(proxy)
        successor = proxy.upgrade(proxy.process.pid)
        look(proxy, cluster)
        # These come to the second process, and the others are still at the first one.
        with Load(*(client.step for client in later)):
          time.sleep(1)
          last = proxy.upgrade(successor)
          time.sleep(1)
          look(proxy, cluster)
      for client in clients + later:
        client.leave()
      if proxy.process.wait(PATIENCE) != 0:
        raise Wrong(f"the first process ended with {proxy.process.returncode}")
      os.kill(last, signal.SIGQUIT)
      wait_for(lambda: not proxy.running(), PATIENCE,
               "a proxy without clients does not end after SIGQUIT")
    finally:
      proxy.kill()
  print(f"program: {load.count} steps without an error during reloads and two upgrades")
  alone(port, cluster)


def look(proxy: Proxy, cluster: RealCluster) -> None:
  """What operators see, and that they cannot decide what the cluster does."""
  until(lambda: proxy.ask("/readyz")[0] == 200, PATIENCE)
  status = json.loads(proxy.ask("/status")[1])
  nodes = {backend["address"]: backend["state"] for backend in status["backends"]}
  if nodes != dict.fromkeys(cluster.endpoints, "up") or status["mode"] != "redis":
    raise Wrong(f"the status is {status}")
  if "shardkv_proxy_backend_up" not in proxy.ask("/metrics")[1]:
    raise Wrong("the metrics do not say how the nodes are")
  code, text = proxy.ask(f"/backends/{cluster.endpoints[0]}/drain", "POST")
  if code != 409:
    raise Wrong(f"a node can be drained: {text}")
  stranger = Connection(("127.0.0.1", proxy.port), 5)
  if not stranger.ask("GET", "a").content.startswith(b"NOAUTH"):
    raise Wrong("a client needs no password")
  stranger.close()


def change(proxy: Proxy) -> None:
  """Other settings, right and wrong: the file is looked at each second, or at once by SIGHUP."""
  proxy.save("max_redirects = 5")
  proxy.wait_for("max-redirects is now 5")
  proxy.save("max_redirects = many")
  proxy.process.send_signal(signal.SIGHUP)
  proxy.wait_for("but nothing was changed")
  proxy.save()
  proxy.process.send_signal(signal.SIGHUP)
  proxy.wait_for("max-redirects is now 3")


def replicas(port: int, cluster: RealCluster) -> None:
  """Replicas answer the reads, and a replica that is killed or frozen costs no error."""

  def count(server: Server) -> int:
    found = re.search(rb"cmdstat_get:calls=(\d+)", server.ask("INFO", "commandstats").content)
    return int(found[1]) if found else 0

  def read_all() -> None:
    for key in keys:
      if (got := client.ask("GET", key).content) != key.encode():
        raise Wrong(f"{key} is {got!r}")

  def is_by_replicas() -> bool:
    before = [count(server) for server in cluster.servers]
    read_all()
    return all((count(server) > old) != (server in masters)
               for server, old in zip(cluster.servers, before, strict=True))

  cluster.settle()
  masters, keys = cluster.masters(), [f"replicated:{number}" for number in range(100)]
  with tempfile.TemporaryDirectory(prefix="redis-proxy-") as folder, Proxy(
      folder, port, cluster.endpoints[:1], 'replica-reads = "always"'):
    client = Connection(("127.0.0.1", port), 10)
    check(client.ask("AUTH", "clients"))
    for key in keys:
      check(client.ask("SET", key, key))
    check(client.ask("WAIT", 1, 5_000))
    wait_for(is_by_replicas, PATIENCE, "masters answer reads")
    killed, frozen, _ = (server for server in cluster.servers if server not in masters)
    killed.kill()
    frozen.signal(signal.SIGSTOP)
    try:
      read_all()
    finally:
      frozen.signal(signal.SIGCONT)
      killed.start()
    # The restarted one is empty at first, which no read may show.
    wait_for(is_by_replicas, PATIENCE, "replicas that are back get no reads")
    client.close()
  print("replicas: they answer all reads; none fails while one is killed and one frozen")


def alone(port: int, cluster: RealCluster) -> None:
  """In front of one server that wants a password."""
  with tempfile.TemporaryDirectory(prefix="redis-proxy-") as folder:
    judge = Connection(cluster.judge.address, 5)
    check(judge.ask("CONFIG", "SET", "requirepass", "node"))
    try:
      with Proxy(folder, port, [f"127.0.0.1:{cluster.judge.port}"],
                 f'node-password-file = "{folder}/node"'):
        client = Connection(("127.0.0.1", port), 10)
        check(client.ask("AUTH", "clients"))
        check(client.ask("SET", "alone", "1"))
        if client.ask("GET", "alone").content != b"1":
          raise Wrong("what was written is not there")
        client.close()
    finally:
      check(judge.ask("CONFIG", "SET", "requirepass", ""))
  print("program: a server with a password is served")
