"""The proxy for MongoDB between pymongo and two servers (secantusdb) with different content."""

import os
import signal
import sys
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pymongo
import pymongo.errors
import pytest

from processes import PATIENCE, PROXY, Command, Program

THREADS, TASKS, DOCUMENTS, BUSY = 8, 80, 60, 50
# Clients that belong to both servers, though all have one address.
PLAIN = [f"directConnection=true&appName=app{number}" for number in range(THREADS)]
# The driver keeps cursors and transactions to their connections.
BALANCED = ["loadBalanced=true"]


def connect(port, options="directConnection=true", patience=PATIENCE):
  return pymongo.MongoClient(
    f"mongodb://127.0.0.1:{port}/?{options}", serverSelectionTimeoutMS=patience * 1_000)


class Server:
  def __init__(self, name, port):
    self.name, self.port = name, port
    self.process = Command(sys.executable, "-m", "secantus").start(
      "--host", "127.0.0.1", "--port", port, "--storage-path", name, "--cache-size", "64M",
      log=f"{name}.log")


@pytest.fixture
def servers(ports):
  """Each has its name in its documents."""
  servers = [Server(name, next(ports)) for name in "ab"]
  for server in servers:
    with connect(server.port) as client:
      client.test.things.insert_many(
        [{"_id": number, "server": server.name} for number in range(DOCUMENTS)])
      client.test.create_collection("written")
  return servers


class Proxy(Program):
  """With two threads, so that connections of one client come to both."""

  def __init__(self, ports, servers, *options):
    self.port, self.clients = next(ports), []
    super().__init__(
      "proxy.log", *PROXY.words, "mongodb", "--listen", self.port, "--admin-listen", "off",
      "--worker-threads", 2, *options, *(server.port for server in servers))

  def connect(self, options):
    self.clients += [connect(self.port, option) for option in options]
    return self.clients

  def __exit__(self, *failure):
    for client in self.clients:
      client.close()
    super().__exit__(*failure)


def first(client):
  """The name of the server that answers."""
  return client.test.things.find_one()["server"]


def in_threads(work, clients):
  with ThreadPoolExecutor(THREADS) as pool:
    return list(pool.map(lambda task: work(clients[task % len(clients)], task), range(TASKS)))


def read_slowly(client, _):
  """A cursor in small batches; returns the name of its server."""
  found = Counter()
  for document in client.test.things.find(batch_size=10):
    found[document["server"]] += 1
    time.sleep(0.002)
  assert list(found.values()) == [DOCUMENTS]
  return min(found)


def write_slowly(client, task):
  with client.start_session() as session, session.start_transaction():
    for number in range(3):
      client.test.written.insert_one({"task": task, "number": number}, session=session)
      time.sleep(0.005)
    assert client.test.written.count_documents({"task": task}, session=session) == 3


def test_without_affinity_cursors_fail(ports, servers):
  """Otherwise the next test would show nothing."""
  with Proxy(ports, servers, "--session-affinity=false") as proxy:
    clients = proxy.connect(PLAIN[:1])
    with pytest.raises((pymongo.errors.PyMongoError, AssertionError)):
      in_threads(read_slowly, clients)


@pytest.mark.parametrize("options", [PLAIN, BALANCED], ids=["plain", "balanced"])
def test_cursors_and_transactions_stay_at_their_server(ports, servers, options):
  with Proxy(ports, servers, "--session-by-application") as proxy:
    assert set(in_threads(read_slowly, proxy.connect(options))) == {"a", "b"}
    in_threads(write_slowly, proxy.clients)
  counts = []
  for server in servers:
    with connect(server.port) as client:
      counts += Counter(document["task"] for document in client.test.written.find()).values()
  assert counts == [3] * TASKS


@pytest.mark.alone
def test_clients_of_a_killed_server_go_on_within_a_second(ports, servers):
  def go_on(client):
    while True:
      try:
        return first(client)
      except pymongo.errors.PyMongoError:
        assert time.monotonic() - begin < PATIENCE

  with Proxy(ports, servers, "--session-by-application") as proxy:
    assert "a" in [first(client) for client in proxy.connect(PLAIN + BALANCED)]
    begin = time.monotonic()
    servers[0].process.kill()
    servers[0].process.wait()
    with ThreadPoolExecutor(len(proxy.clients)) as pool:
      assert set(pool.map(go_on, proxy.clients)) == {"b"}
    assert time.monotonic() - begin <= 1


def test_busy_clients_notice_nothing_of_upgrades(ports, servers):
  def work(client):
    first(client)
    while not is_over.is_set():
      first(client)

  is_over = threading.Event()
  with Proxy(ports, servers, "--session-by-application") as proxy, ThreadPoolExecutor(BUSY) as pool:
    clients = proxy.connect(f"directConnection=true&appName=busy{n}" for n in range(BUSY))
    tasks, last = [pool.submit(work, client) for client in clients], proxy.process.pid
    try:
      for _ in range(2):
        time.sleep(2)
        last = proxy.upgrade(last)
      time.sleep(2)
    finally:
      is_over.set()
    for task in tasks:
      task.result()
    os.kill(last, signal.SIGTERM)


@pytest.mark.needs("openssl")
def test_clients_use_tls_and_the_servers_need_not(ports, servers, certificates):
  options = "directConnection=true&tls=true&tlsCAFile="
  with Proxy(ports, servers, "--tls-cert", "server.pem", "--tls-key", "server.key") as proxy:
    first(proxy.connect([f"{options}authority.pem"])[0])
    for refused in (f"{options}stranger.pem", "directConnection=true"):
      with connect(proxy.port, refused, 2) as client, pytest.raises(pymongo.errors.PyMongoError):
        first(client)
