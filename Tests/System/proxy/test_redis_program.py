"""The program in front of a Redis Cluster: its file, signals and admin port, while clients ask."""

import itertools
import json
import os
import pathlib
import re
import signal
import time

import pytest
import redis

from load import Load
from processes import PATIENCE, PROXY, Command, Program, wait_for
from resp import OK, Connection, Reply

pytestmark = pytest.mark.needs("redis-server", "redis-cli", "curl")


class Proxy(Program):
  """With a file of settings; its clients need a password."""

  def __init__(self, ports, node, more=""):
    self.port, self.admin, self.node = next(ports), f"127.0.0.1:{next(ports)}", node
    for name in ("clients", "node"):
      pathlib.Path(name).touch(0o600)
      pathlib.Path(name).write_text(f"{name}\n")
    self.save(more)
    PROXY("run", "-c", "proxy.toml", "-t")
    super().__init__("proxy.log", *PROXY.words, "run", "-c", "proxy.toml")

  def save(self, more=""):
    """As editors do, in one step."""
    pathlib.Path("new").write_text(
      f'[proxy]\nmode = "redis"\ncluster_nodes = ["{self.node}"]\n{more}\n'
      f'[server]\nlisten = "127.0.0.1:{self.port}"\nworker-threads = 2\n'
      f'[access]\npassword-file = "clients"\n[admin]\nlisten = "{self.admin}"\n')
    os.rename("new", "proxy.toml")

  def connect(self):
    connection = Connection(("127.0.0.1", self.port), 20)
    assert connection.ask("GET", "a").content.startswith(b"NOAUTH")
    assert connection.ask("AUTH", "clients") == OK
    return connection

  def look(self, cluster):
    """What operators see, and that they cannot decide what the cluster does."""
    curl = Command("curl", "-sS", "--fail")
    curl.wait_for("", f"{self.admin}/readyz")
    status = json.loads(curl(f"{self.admin}/status"))
    states = {backend["address"]: backend["state"] for backend in status["backends"]}
    assert status["mode"] == "redis" and states == dict.fromkeys(cluster.endpoints, "up")
    assert "shardkv_proxy_backend_up" in curl(f"{self.admin}/metrics")
    curl.expect(22, "409", "-X", "POST", f"{self.admin}/backends/{self.node}/drain")
    self.connect().close()


def counting(connection, key):
  numbers = itertools.count(1)

  def step():
    assert connection.ask("INCR", key) == Reply(":", next(numbers))

  return step


@pytest.mark.quiet
def test_reloads_upgrades_and_the_end_cost_busy_clients_nothing(backend, ports):
  proxy = Proxy(ports, backend.endpoints[0])
  first = [proxy.connect() for _ in range(50)]
  with Load(*(counting(one, f"first{n}") for n, one in enumerate(first)), pause=0.02):
    proxy.look(backend)
    # The file is looked at each second, or at once after SIGHUP.
    proxy.save("max_redirects = 5")
    proxy.wait_for("max-redirects is now 5")
    for line, text in (("max_redirects = many", "but nothing was changed"),
                       ("", "max-redirects is now 3")):
      proxy.save(line)
      proxy.process.send_signal(signal.SIGHUP)
      proxy.wait_for(text)
    successor = proxy.upgrade(proxy.process.pid)
    proxy.look(backend)
    # These come to the second process, and the others are still at the first one.
    later = [proxy.connect() for _ in range(50)]
    with Load(*(counting(one, f"later{n}") for n, one in enumerate(later)), pause=0.02):
      time.sleep(1)
      last = proxy.upgrade(successor)
      time.sleep(1)
      proxy.look(backend)
  for connection in first + later:
    connection.receive(time.monotonic() + 20)
    assert connection.is_closed, "a proxy that was replaced keeps a client without requests"
    connection.close()
  assert proxy.process.wait(PATIENCE) == 0
  os.kill(last, signal.SIGQUIT)
  wait_for(lambda: not proxy.running(), 20, "a proxy without clients does not end after SIGQUIT")


def test_a_pipeline_may_be_sent_before_any_answer_is_read(backend, ports):
  """As redis-py does."""
  with Proxy(ports, backend.endpoints[0]) as proxy:
    proxy.look(backend)
    client = redis.Redis("127.0.0.1", proxy.port, password="clients", protocol=2, retry=None,
                         socket_timeout=PATIENCE)
    values, pipeline = [os.urandom(10_000) for _ in range(5_000)], client.pipeline(False)
    for value in values:
      pipeline.set("piped", value).get("piped")
    assert pipeline.execute() == [answer for value in values for answer in (True, value)]


@pytest.mark.quiet
def test_replicas_answer_reads_and_masters_step_in(backend, ports):
  masters, keys = backend.masters(), [b"replicated:%d" % number for number in range(100)]

  def counts():
    infos = [server.ask("INFO", "commandstats").content for server in backend.servers]
    return [re.findall(rb"cmdstat_get:calls=(\d+)", info) for info in infos]

  def read_all():
    assert [client.ask("GET", key).content for key in keys] == keys

  def is_by_replicas():
    before = counts()
    read_all()
    return all((now != old) != (server in masters)
               for server, old, now in zip(backend.servers, before, counts(), strict=True))

  # CLUSTER SLOTS leaves out a replica until it has replicated something, and the proxy asks only
  # once a minute.
  for master in masters:
    master.ask("SET", next(backend.keys_of(master, 1)), "first")
  wait_for(lambda: all(len(row.content) == 4 for server in backend.servers
                       for row in server.ask("CLUSTER", "SLOTS").content),
           20, "replicas are missing")
  with Proxy(ports, backend.endpoints[0], 'replica-reads = "always"') as proxy:
    (client := proxy.connect()).ask_all([("SET", key, key) for key in keys])
    client.ask_all([("WAIT", 1, 5_000)])
    wait_for(is_by_replicas, 20, "masters answer reads")
    killed, frozen, _ = (server for server in backend.servers if server not in masters)
    killed.kill()
    frozen.signal(signal.SIGSTOP)
    read_all()
    frozen.signal(signal.SIGCONT)
    killed.start()
    # The restarted one is empty at first, which no read may show.
    wait_for(is_by_replicas, 20, "replicas that are back get no reads")
    client.close()


def test_one_server_that_wants_a_password(start_redis, ports):
  node = start_redis("--requirepass", "node").endpoint
  with Proxy(ports, node, 'node-password-file = "node"') as proxy:
    assert (client := proxy.connect()).ask("SET", "alone", 1) == OK
    assert client.ask("GET", "alone").content == b"1"
    client.close()
