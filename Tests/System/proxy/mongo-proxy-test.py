"""Runs the proxy for MongoDB between a driver and two servers with different content: slow cursors
and transactions of many threads find what they began, clients of a server that is killed go on at
the other, and 50 busy clients notice nothing when other processes take over from the proxy.

`mongo-proxy-test.py [PORT]` uses ports from PORT on (21950) of this machine, and the program in
SHARDKV_BIN (.build/release). Driver and servers are PyPI's pymongo and secantusdb, in the virtual
environment SHARDKV_MONGO_VENV (.build/mongo-venv), which is made if it is not there; without PyPI
the test is skipped."""

import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from processes import Program, Wrong, end_on_signals, step
from tls import make, make_authority
from trial import read_port

# Before anything is installed.
PORT = read_port(__doc__, 21950)

BIN = os.path.abspath(os.environ.get("SHARDKV_BIN", ".build/release"))
VENV = os.environ.get("SHARDKV_MONGO_VENV", ".build/mongo-venv")
PACKAGES = ("pymongo==4.20.3", "secantusdb==0.7.0b3")
PATIENCE = 60.0
THREADS = 8
TASKS = 80
DOCUMENTS = 60
BUSY = 50


def prepare() -> None:
  """Goes on with the Python that has the driver."""
  python = f"{VENV}/bin/python"
  has_all = [python, "-c", "import pymongo, secantus"]
  if not os.path.exists(python) or subprocess.run(has_all, capture_output=True).returncode != 0:
    subprocess.run([sys.executable, "-m", "venv", VENV], check=True)
    install = [python, "-m", "pip", "install", "--quiet", *PACKAGES]
    if subprocess.run(install).returncode != 0:
      print(f"SKIPPED: {' and '.join(PACKAGES)} cannot be installed into {VENV}")
      sys.exit(0)
  os.execv(python, [python, *sys.argv])


try:
  import pymongo
  import pymongo.errors
  import secantus  # noqa: F401
except ImportError:
  if os.path.realpath(sys.prefix) == os.path.realpath(VENV):
    raise
  prepare()


class Server:
  """One that has its name in each document."""

  def __init__(self, name: str, port: int, folder: str) -> None:
    self.name, self.port, self.folder = name, port, folder
    with open(f"{folder}/{name}.log", "wb") as log:
      self.process = subprocess.Popen(
        [sys.executable, "-m", "secantus", "--host", "127.0.0.1", "--port", str(port),
         "--storage-path", f"{folder}/{name}", "--cache-size", "64M"],
        stdout=log, stderr=subprocess.STDOUT, cwd=folder)

  def fill(self) -> None:
    with connect(self.port, "directConnection=true") as client:
      client.test.things.insert_many(
        [{"_id": number, "server": self.name} for number in range(DOCUMENTS)])
      client.test.create_collection("written")

  def transactions(self, story: str) -> list[int]:
    """How many documents each has written here."""
    with connect(self.port, "directConnection=true") as client:
      found = client.test.written.find({"story": story})
      return list(Counter(document["transaction"] for document in found).values())

  def kill(self) -> None:
    self.process.kill()
    self.process.wait()


class Proxy(Program):
  """With two threads, so that connections of one client come to both."""

  def __init__(self, port: int, servers: list[Server], *more: str) -> None:
    self.port = port
    super().__init__(
      f"{servers[0].folder}/proxy.log", f"{BIN}/shardkv-proxy", "mongodb", "--listen", str(port),
      "--admin-listen", "off", "--worker-threads", "2", *more,
      *(str(server.port) for server in servers))


def connect(
  port: int, options: str, patience: float = PATIENCE
) -> "pymongo.MongoClient[dict[str, object]]":
  return pymongo.MongoClient(
    f"mongodb://127.0.0.1:{port}/?{options}", serverSelectionTimeoutMS=patience * 1_000)


def first(client: "pymongo.MongoClient[dict[str, object]]") -> object:
  """The name of the server that answers."""
  document = client.test.things.find_one()
  if document is None:
    raise Wrong("a server has no documents")
  return document["server"]


def in_threads(work: Callable[[int], None]) -> Counter[str]:
  """Does all tasks and gives what went wrong."""
  failures: Counter[str] = Counter()

  def one(task: int) -> None:
    try:
      work(task)
    except (pymongo.errors.PyMongoError, Wrong) as error:
      failures[f"{type(error).__name__}: {str(error)[:80]}"] += 1

  with ThreadPoolExecutor(THREADS) as pool:
    list(pool.map(one, range(TASKS)))
  return failures


class Story:
  """What clients do who know the proxy by one address."""

  def __init__(self, port: int, options: list[str]) -> None:
    self.name = options[0]
    self.clients = [connect(port, option) for option in options]
    self.seen: Counter[str] = Counter()

  def __enter__(self) -> "Story":
    return self

  def __exit__(self, *_: object) -> None:
    for client in self.clients:
      client.close()

  def read(self, task: int) -> None:
    """A slow cursor in small batches."""
    found: Counter[str] = Counter()
    for document in self.clients[task % len(self.clients)].test.things.find(batch_size=10):
      found[str(document["server"])] += 1
      time.sleep(0.002)
    if list(found.values()) != [DOCUMENTS]:
      raise Wrong(f"a cursor gave {found}")
    self.seen.update(found.keys())

  def write(self, task: int) -> None:
    """A slow transaction."""
    client = self.clients[task % len(self.clients)]
    own = {"story": self.name, "transaction": task}
    with client.start_session() as session, session.start_transaction():
      for number in range(3):
        client.test.written.insert_one({**own, "number": number}, session=session)
        time.sleep(0.005)
      count = client.test.written.count_documents(own, session=session)
      if count != 3:
        raise Wrong(f"a transaction sees {count} of its 3 documents")


def try_stories(port: int, options: list[str], servers: list[Server]) -> None:
  with Story(port, options) as story:
    if failures := in_threads(story.read):
      raise Wrong(f"cursors failed: {failures}")
    if len(story.seen) != len(servers):
      raise Wrong(f"not every server was asked: {story.seen}")
    if failures := in_threads(story.write):
      raise Wrong(f"transactions failed: {failures}")
    step(f"{TASKS} cursors and {TASKS} transactions, none failed; by server {dict(story.seen)}")
  counts = [count for server in servers for count in server.transactions(story.name)]
  if counts != [3] * TASKS:
    raise Wrong(f"transactions have not 3 documents at one server each: {counts}")


def try_kill(port: int, options: list[str], victim: Server) -> None:
  """Whoever was there goes on at the other within a second."""
  with Story(port, options) as story:
    before = Counter(str(first(client)) for client in story.clients)
    if before[victim.name] == 0:
      raise Wrong(f"nobody would notice: {before}")
    begin = time.monotonic()
    victim.kill()

    def go_on(client: "pymongo.MongoClient[dict[str, object]]") -> float:
      while True:
        try:
          name = first(client)
          break
        except pymongo.errors.PyMongoError:
          if time.monotonic() - begin > PATIENCE:
            raise
      if name == victim.name:
        raise Wrong(f"{name} answers, though it was killed")
      return time.monotonic() - begin

    with ThreadPoolExecutor(len(story.clients)) as pool:
      took = max(pool.map(go_on, story.clients))
    step(f"a server was killed; its {before[victim.name]} clients go on within {took:.2f} s")
    if took > 1:
      raise Wrong("that is more than a second")


def try_upgrades(port: int, servers: list[Server]) -> None:
  """Clients that never pause go on as if nothing had happened."""
  answers: Counter[int] = Counter()
  failures: Counter[str] = Counter()
  is_over = threading.Event()

  def work(number: int) -> None:
    with connect(port, f"directConnection=true&appName=busy{number}") as client:
      while not is_over.is_set():
        try:
          first(client)
          answers[number] += 1
        except (pymongo.errors.PyMongoError, Wrong) as error:
          failures[f"{type(error).__name__}: {str(error)[:80]}"] += 1

  with Proxy(port, servers, "--session-by-application") as proxy:
    last = proxy.process.pid
    try:
      with ThreadPoolExecutor(BUSY) as pool:
        tasks = [pool.submit(work, number) for number in range(BUSY)]
        try:
          for _ in range(2):
            time.sleep(2)
            last = proxy.upgrade(last)
          time.sleep(2)
        finally:
          is_over.set()
      for task in tasks:
        task.result()
    finally:
      if last != proxy.process.pid:
        os.kill(last, signal.SIGTERM)
  if failures or len(answers) < BUSY:
    raise Wrong(f"of {len(answers)} clients some fail during upgrades: {failures}")
  step(f"{sum(answers.values())} requests of {BUSY} clients during two upgrades, none failed")


def try_encrypted(port: int, servers: list[Server], folder: str) -> None:
  """Clients speak TLS with the proxy; servers need not know."""
  before = os.getcwd()
  os.chdir(folder)
  for name in ("authority", "stranger"):
    make_authority(name)
  make("proxy", "IP:127.0.0.1")
  os.chdir(before)
  options = f"directConnection=true&tls=true&tlsCAFile={folder}"
  with Proxy(port, servers, "--tls-cert", f"{folder}/proxy.pem",
             "--tls-key", f"{folder}/proxy.key"):
    with connect(port, f"{options}/authority.pem") as client:
      first(client)
    for refused in (f"{options}/stranger.pem", "directConnection=true"):
      with connect(port, refused, patience=2) as client:
        try:
          first(client)
        except pymongo.errors.PyMongoError:
          continue
        raise Wrong(f"this client is served: {refused}")
  step("clients speak TLS with the proxy, and only with one that their authority knows")


def main() -> None:
  end_on_signals()
  port = PORT
  balanced = ["loadBalanced=true"]
  # Clients that belong to both servers, though all have one address.
  plain = [f"directConnection=true&appName=app{number}" for number in range(THREADS)]
  with tempfile.TemporaryDirectory() as folder:
    servers = [Server(name, port + 1 + number, folder) for number, name in enumerate("ab")]
    try:
      for server in servers:
        server.fill()
      step("servers are there")
      with Proxy(port, servers, "--session-affinity=false") as proxy:
        with Story(proxy.port, plain[:1]) as story:
          failures = in_threads(story.read)
        if not failures:
          raise Wrong("the test sees nothing: without affinity cursors have to fail")
        step(f"without affinity {sum(failures.values())} of {TASKS} cursors fail")
      try_encrypted(port, servers, folder)
      try_upgrades(port, servers)
      with Proxy(port, servers, "--session-by-application") as proxy:
        step("each client has its server")
        try_stories(proxy.port, plain, servers)
        step("the driver keeps cursors and transactions to their connections: loadBalanced=true")
        try_stories(proxy.port, balanced, servers)
        try_kill(proxy.port, plain + balanced, servers[0])
    except (Wrong, pymongo.errors.PyMongoError) as error:
      sys.exit(f"mongo-proxy-test.py: {error}")
    finally:
      for server in servers:
        server.kill()
  step("done")


if __name__ == "__main__":
  main()
